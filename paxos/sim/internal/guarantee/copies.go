package guarantee

import (
	"cmp"
	"slices"
)

// What is promised while a directory with old votes runs.

// Advance brings the model up to date. Call it after each step, and several times a second.
func (m *Model) Advance(now int64) {
	m.settle(now)
	m.markCopies()
	for _, p := range m.processes {
		isBeside := m.isBesideOriginal(p)
		if isBeside && p.wasBeside {
			p.besideNs += (now - m.now) / m.countRivals(p.Member)
		} else {
			p.besideNs = 0
		}
		p.wasBeside = isBeside
		isSeen := p.besideNs >= m.NoticeNs
		p.IsSeen = isSeen && !p.needsPerson()
		p.IsSeenWithoutVotes = isSeen && p.needsPerson()
		p.record(now)
		if p.IsSeen {
			p.Directory.Noticed = true
		}
		switch {
		case m.Left != "":
		case p.isApart() && !p.isNoticed():
			m.Left = m.judgeApart(p)
		case m.isStale(p):
			m.Left = m.judgeStale(p)
		}
	}
	m.now = now
}

// markCopies finds equal directories that run at once, and copies of a majority.
func (m *Model) markCopies() {
	var copies []*Process
	var members []int
	for _, p := range m.processes {
		if m.IsValid(p.Directory) && m.original(p.Member) != p {
			p.Directory.twin = true
		}
		if p.hasVotes() && !m.IsValid(p.Directory) {
			copies = append(copies, p)
			if !slices.Contains(members, p.Member) {
				members = append(members, p.Member)
			}
		}
	}
	if len(members) >= m.minQuorum && slices.ContainsFunc(copies, m.isStale) {
		for _, p := range copies {
			p.Directory.Apart = true
		}
	}
}

// Fenced records that a process has yielded. Of two directories with the same votes either may
// stay, so an equal one that runs becomes the valid one, unless that is fenced or noticed. If it is
// among copies of a majority, those have evidently reached the cluster. Neither holds for a process
// that has voted: its peers know it, so it is the original.
func (m *Model) Fenced(p *Process) {
	own := p.Directory
	if own == nil {
		return
	}
	own.fenced = true
	if p.hasVoted {
		return
	}
	for _, q := range m.processes {
		d := q.Directory
		if d == nil || !d.twin || d.fenced || d.Noticed {
			continue
		}
		isEqual := d.Voter == own.Voter && d.vote == own.vote
		switch {
		case !isEqual || !m.IsValid(own):
		case d.Apart:
			m.Left = cmp.Or(m.Left, CopiedMajority)
		default:
			d.twin = false
			own.twin = true
		}
	}
}

// countRivals returns how many processes of a member run beside the first, and at least 1. A peer
// examines one at a time.
func (m *Model) countRivals(member int) (n int64) {
	for _, p := range m.processes {
		if p.Member == member {
			n++
		}
	}
	return max(1, n-1)
}

// isBesideOriginal reports whether a voter hears both a second process of a member and the process
// with the valid directory, while the first can write and the disk of the second does not hang.
func (m *Model) isBesideOriginal(p *Process) bool {
	o := m.original(p.Member)
	if o == nil || o == p || o.Hangs || p.isApart() {
		return false
	}
	if p.Impaired && !p.needsPerson() {
		return false
	}
	return slices.ContainsFunc(m.processes, func(q *Process) bool {
		isWitness := m.IsValid(q.Directory) && !q.Hidden && p.lists(q.Member)
		_, isAwaited := q.awaited[o]
		return isWitness && areTogether(q, o) && !isAwaited && m.sendsTo(p, q)
	})
}

// lists reports whether a process knows of a member. It sends nothing to one that joined later.
func (p *Process) lists(member int) bool {
	return slices.ContainsFunc(p.voters, func(v Voter) bool { return v.Member == member })
}

// judgeStale says why a process that lacks votes takes the history outside the promise, or "". It
// is harmless if each voter stays with the original or refuses it, or if one of them can tell it
// what it lacks.
func (m *Model) judgeStale(p *Process) string {
	o := m.original(p.Member)
	isHeard, isKnown := false, false
	for _, q := range m.processes {
		if !q.hasVotes() || m.isStale(q) || !m.mayHear(q, p) || areTogether(q, o) {
			continue
		}
		isHeard = isHeard || !m.refuses(q, p)
		isKnown = isKnown || (q.remembers(p) && areTogether(q, p))
	}
	switch {
	case !isHeard || isKnown || p.Directory.lostEnd:
		return ""
	case o != nil:
		return SplitCopies
	}
	return UnseenRestore
}

// judgeApart is judgeStale for one of the copies of a majority. It is harmless while all that could
// hear it stay with its original, or refuse it.
func (m *Model) judgeApart(p *Process) string {
	o := m.original(p.Member)
	for _, q := range m.processes {
		if q.isApart() || q.isNoticed() || !m.mayHear(q, p) || m.refuses(q, p) {
			continue
		}
		mayJoinCopies := q.knows[p.Machine] && !m.IsValid(q.Directory)
		if mayJoinCopies || !areTogether(q, o) {
			return CopiedMajority
		}
	}
	return ""
}
