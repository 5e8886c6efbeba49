package guarantee

import "slices"

// What is promised while a directory with old votes runs.

// Advance brings the model up to date. Call it after each step, and several times a second.
func (m *Model) Advance(now int64) {
	m.settle()
	m.markCopies()
	for _, p := range m.processes {
		if p.besideAt == 0 || !m.isBesideOriginal(p) {
			p.besideAt = now
		}
		p.IsSeen = now-p.besideAt >= m.NoticeNs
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

// isBesideOriginal reports whether a voter hears both a process with old votes and the process
// with the valid directory, while the first can write and the disk of the second does not hang.
func (m *Model) isBesideOriginal(p *Process) bool {
	o := m.original(p.Member)
	if o == nil || o == p || o.Hangs || p.Impaired {
		return false
	}
	if p.Directory == nil || !p.hadVote || p.isApart() {
		return false
	}
	isThird := func(q *Process) bool { return q.Member == p.Member && q != p && q != o }
	if slices.ContainsFunc(m.processes, isThird) { // no time is promised for several copies
		return false
	}
	return slices.ContainsFunc(m.processes, func(q *Process) bool {
		isWitness := m.IsValid(q.Directory) && !q.Hidden
		return isWitness && areTogether(q, o) && m.linked(p, q) && m.finds(p, q)
	})
}

// judgeStale says why a process that lacks votes takes the history outside the promise, or "". It
// is harmless if the voters stay with the original, or if one of them knows what it lacks.
func (m *Model) judgeStale(p *Process) string {
	o := m.original(p.Member)
	isHeard, isKnown := false, false
	for _, q := range m.processes {
		if !q.hasVotes() || m.isStale(q) || !m.mayHear(q, p) || areTogether(q, o) {
			continue
		}
		isHeard = true
		remembers := q.heard[p.Member] > p.Directory.vote
		isKnown = isKnown || (remembers && areTogether(q, p))
	}
	switch {
	case !isHeard || isKnown:
		return ""
	case o != nil:
		return SplitCopies
	}
	return UnseenRestore
}

// judgeApart is judgeStale for one of the copies of a majority. Those are harmless while no other
// process reaches them, or while all voters run and stay with each other.
func (m *Model) judgeApart(p *Process) string {
	isReached := false
	for _, q := range m.processes {
		if q.isApart() || q.isNoticed() || !m.linked(p, q) {
			continue
		}
		if q.knows[p.Machine] && !m.IsValid(q.Directory) { // it may join their cluster
			return CopiedMajority
		}
		isReached = true
	}
	if !isReached {
		return ""
	}
	if m.original(p.Member) == nil { // it may have been removed
		return CopiedMajority
	}
	for _, v := range m.voters {
		for _, w := range m.voters {
			a, b := m.original(v.Member), m.original(w.Member)
			if v != w && !areTogether(a, b) {
				return CopiedMajority
			}
		}
	}
	return ""
}
