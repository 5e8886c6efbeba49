package guarantee

import (
	"maps"
	"slices"
)

// What a disk remembers of the votes of its own member, and of the others.

// RecordNs is how long a node may take to record a vote that it has cast or received.
const RecordNs = 800e6

// maxMembers is above the number of every member.
const maxMembers = 64

// hearing is what a process had heard at some time.
type hearing struct {
	at    int64
	heard map[int]int
}

// record gives the directory of a process the votes that it heard long enough ago.
func (p *Process) record(now int64) {
	if p.Directory == nil || p.Paused || p.Impaired {
		p.unrecorded = nil
		return
	}
	p.unrecorded = append(p.unrecorded, hearing{now, maps.Clone(p.heard)})
	for ; now-p.unrecorded[0].at >= RecordNs; p.unrecorded = p.unrecorded[1:] {
		for member, vote := range p.unrecorded[0].heard {
			p.Directory.recorded[member] = max(p.Directory.recorded[member], vote)
		}
	}
}

// remembers reports whether q knows of a vote that p lacks, from this run or from its disk.
func (q *Process) remembers(p *Process) bool {
	return max(q.heard[p.Member], q.Directory.recorded[p.Member]) > p.Directory.vote
}

// refuses reports whether q has a member's valid directory, and evidence against p. It has none
// against a process without a vote, or under another join epoch.
func (m *Model) refuses(q, p *Process) bool {
	lacksVotes := slices.Contains(m.voters, p.Directory.Voter) && !m.isComplete(p.Directory)
	return lacksVotes && m.IsValid(q.Directory) && q.remembers(p)
}

// LoseLastVote records that a backup was taken before the last vote was on disk.
func (d *Directory) LoseLastVote() { d.vote = max(0, d.vote-1) }

// LoseEnd records that a directory has zeros in place of its last writes, and that its last vote
// was older than RecordNs. It is no longer valid, and has to notice that by itself.
func (d *Directory) LoseEnd() { d.vote, d.lostEnd = 0, true }
