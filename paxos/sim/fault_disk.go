package sim

import (
	"slices"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/wal"
)

// breakDisk makes a disk slow, full or gone for a while. What the node has to write waits. Disks of
// clients keep working: a client ends if it cannot keep its sessions.
func (f *faults) breakDisk() {
	m := f.pickMachine(&f.aimed)
	kind, length := f.aimed.below(3), f.aimed.between(5*ms, 300*ms)
	if m.has(cluster.Client) {
		return
	}
	d := m.disk
	switch kind {
	case 0:
		f.tally["slow disks"]++
		d.lagNs = 200 * ms
	case 1:
		f.tally["full disks"]++
		d.isFull, d.copies = true, f.w.profile.durable && f.aimed.percent(50)
	default:
		f.tally["disks gone"]++
		d.isGone = true
	}
	f.w.trace.event(m, "has a disk that is late by %d ms, full: %v, gone: %v", d.lagNs/ms,
		d.isFull, d.isGone)
	f.after(length, func() { f.repairDisk(m) })
}

// repairDisk makes a disk work again, and restarts a process that has to end because of it.
func (f *faults) repairDisk(m *machine) {
	m.disk.repair()
	if m.up() && m.node.Err() != nil {
		f.tally["logs that failed"]++
		f.crash(m)
		m.start()
	}
}

// loseDisk sometimes replaces the disk of a crashed machine by an empty one, as if it were not
// mounted. Clients keep theirs.
func (f *faults) loseDisk(m *machine) {
	if m.has(cluster.Client) || !f.disks.percent(30) ||
		f.w.profile.durable && !f.mayLoseVotes(m) {
		return
	}
	f.emptyDisk(m)
}

// emptyDisk replaces the disk of a crashed machine by an empty one.
func (f *faults) emptyDisk(m *machine) {
	f.loseVotes(m)
	f.tally["lost disks"]++
	m.disk, m.diskLost, m.diskFrom = newDisk(), true, f.w.now
	f.w.trace.event(m, "loses its disk")
}

// logHeader is how many bytes of a group commit's header rot may flip. Any flip there is damage.
const logHeader = 100

// rot flips a bit in the WAL of an acceptor that the cluster can do without. It spares the last
// writes, since damage looks like a torn write until a later group commit confirms it. An idle WAL
// ends with an empty group commit that confirms the previous one. Then rot damages one of these two
// and restarts the acceptor before it writes more. A machine with a learner always restarts at
// once, because the learner must not rely on state that it has lost.
func (f *faults) rot() {
	m := f.pickMachine(&f.disks)
	file, spared := m.disk.latest, wal.MaxWrites+1
	if m.rests() {
		spared = 2
	}
	if file == nil || len(file.groupCommits) <= spared || len(m.acceptors()) != 1 ||
		!f.mayLoseVotes(m) ||
		m.has(cluster.Learner) && !(m.up() && f.mayCrash(m) && f.otherLearner(m)) {
		return
	}
	last, rests := int64(len(file.groupCommits)-1), m.rests()
	groupCommit := f.disks.below(last + 1 - int64(spared))
	f.tally["rotten logs"]++
	if rests {
		f.tally["rotten ends of logs"]++
		groupCommit = last - f.disks.below(2)
	}
	f.loseVotes(m)
	file.written[file.groupCommits[groupCommit]+f.disks.below(logHeader)] ^= 1 << f.disks.below(8)
	f.w.trace.event(m, "has a log with a bit that flipped")
	if rests || m.has(cluster.Learner) {
		f.crash(m)
		clear(m.disk.saved[:]) // the damaged log may have been a learner's
		f.restart(m)
	}
}

// pickFile picks the cluster file with which a machine starts: sometimes one that differs from that
// of all others, as if somebody had changed it on one machine. Only one machine at a time has such
// a file; it gets the right one later.
func (f *faults) pickFile(m *machine) {
	m.file = f.w.plan.file
	if f.misled == m {
		f.misled = nil
	}
	if f.misled != nil || f.w.profile.rots || f.w.profile.roster || !f.files.percent(15) {
		return
	}
	other := *m.file
	kind := f.files.below(3)
	if f.w.profile.durable && !f.mayLoseVotes(m) {
		// A majority that runs with another file makes another history, and keeps it on disk.
		return
	}
	if kind == 2 && m.has(cluster.Proposer) && slices.Contains(m.ids, m.file.Nodes[0].ID) {
		kind = 1 // as the only acceptor of its file it would be a valid cluster of its own
	}
	if kind > 0 {
		f.loseVotes(m) // acceptors that voted under this file cannot vote under the right one
	}
	switch kind {
	case 0:
		other.Sessions++
	case 1: // also changes the delay before a membership change takes effect
		other.Window *= 2
	case 2: // with fewer acceptors, what it takes for a quorum is a minority
		other.Nodes = nil
		for i, n := range m.file.Nodes {
			if i > 0 && n.Roles.Has(cluster.Acceptor) && !slices.Contains(m.ids, n.ID) {
				n.Roles &^= cluster.Acceptor
				if n.Roles == 0 {
					n.Roles = cluster.Learner
				}
			}
			other.Nodes = append(other.Nodes, n)
		}
	}
	m.file, f.misled = &other, m
	f.tally["starts with another cluster file"]++
	f.w.trace.event(m, "has another cluster file")
	f.after(f.files.between(20*ms, 200*ms), f.correctFile)
}

// correctFile restarts the machine that has another cluster file with the right one.
func (f *faults) correctFile() {
	m := f.misled
	f.misled = nil
	if m == nil {
		return
	}
	m.file = f.w.plan.file
	if m.up() {
		f.crash(m)
		f.restart(m)
	}
}
