package guarantee

import "slices"

// Who reaches whom, and which processes must serve.

// linked reports whether two processes of different members run and can exchange frames.
func (m *Model) linked(p, q *Process) bool {
	return p.Member != q.Member && !p.Paused && !q.Paused && m.Network.Linked(p.Machine, q.Machine)
}

func (m *Model) finds(p, q *Process) bool { return m.Network.Finds(p.Machine, q.Member, q.Machine) }

// mayHear reports whether p could take q for q's member.
func (m *Model) mayHear(p, q *Process) bool {
	return m.linked(p, q) && (m.Keyed || p.knows[q.Machine])
}

// hasRival reports whether p could take another process than q for q's member, and one that counts.
func (m *Model) hasRival(p, q *Process, counts func(*Process) bool) bool {
	return slices.ContainsFunc(m.processes, func(r *Process) bool {
		return r != q && r.Member == q.Member && !r.isNoticed() && m.mayHear(p, r) && counts(r)
	})
}

// settle updates which processes surely hear each other. Two that have met stay together until one
// ends or pauses, or their link is cut.
func (m *Model) settle() {
	for _, p := range m.processes {
		for _, machine := range m.Network.Named(p.Machine) {
			p.knows[machine] = true
		}
	}
	for _, p := range m.processes {
		for _, q := range m.processes {
			switch {
			case !m.linked(p, q):
				delete(p.settled, q)
			case p.settled[q] || !m.finds(p, q) || !m.finds(q, p):
			case p.isNew && !q.isNew, !m.hasRival(p, q, func(*Process) bool { return true }):
				p.settled[q] = true
			}
		}
	}
	for _, p := range m.processes {
		p.isNew = false
	}
}

// areTogether reports whether two processes surely hear each other. Either may be nil.
func areTogether(p, q *Process) bool { return p != nil && q != nil && p.settled[q] && q.settled[p] }

// mustHear reports whether p has to hear q sooner or later. It need not while it could hear a
// process that only a person ends: one without votes, or with a faulty disk, or a test cluster's.
// Nor need two processes look for each other if names have led both to other ones, and
// a hidden process need not be found beside any second one.
func (m *Model) mustHear(p, q *Process) bool {
	needsPerson := func(r *Process) bool {
		return !r.hadVote || r.Directory == nil || r.Impaired || r.isApart()
	}
	if !m.linked(p, q) || (m.mayBeMisled(p, q) && m.mayBeMisled(q, p)) {
		return false
	}
	isSecond := func(r *Process) bool { return r != q && r.Member == q.Member }
	if q.Hidden && slices.ContainsFunc(m.processes, isSecond) {
		return false
	}
	return m.finds(p, q) && !m.hasRival(p, q, needsPerson)
}

// mayBeMisled reports whether a name has led p to another process of q's member.
func (m *Model) mayBeMisled(p, q *Process) bool {
	return slices.ContainsFunc(m.processes, func(r *Process) bool {
		return r != q && r.Member == q.Member && m.linked(p, r) && p.knows[r.Machine]
	})
}

// Owed says which service is promised after a quiet period. If majority is set, some member must
// answer. each lists the processes that must all answer, since nothing separates any valid voters.
func (m *Model) Owed() (majority bool, each []*Process) {
	var able []*Process
	isWhole := true
	for _, v := range m.voters {
		p := m.original(v.Member)
		switch {
		case p == nil:
		case p.Paused || p.Impaired:
			isWhole = false
		default:
			able = append(able, p)
		}
	}
	all := 1<<len(able) - 1
	for set := all; set > 0; set-- {
		var group []*Process
		for i, p := range able {
			if set>>i&1 != 0 {
				group = append(group, p)
			}
		}
		if !hasQuorum(group, m.voters) || !hasQuorum(group, m.former) || !m.isConnected(group) {
			continue
		}
		if set == all && isWhole {
			return true, group
		}
		return true, nil
	}
	return false, nil
}

func hasQuorum(group []*Process, voters []Voter) bool {
	count := 0
	for _, p := range group {
		if slices.Contains(voters, p.Directory.Voter) {
			count++
		}
	}
	return voters == nil || count >= quorum(voters)
}

func (m *Model) isConnected(group []*Process) bool {
	for _, p := range group {
		for _, q := range group {
			if p != q && !m.mustHear(p, q) {
				return false
			}
		}
	}
	return true
}
