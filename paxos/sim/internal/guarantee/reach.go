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
				delete(p.met, q)
			case p.settled[q] || !m.finds(p, q) || !m.finds(q, p):
			case !p.hasBegun() || !q.hasBegun():
			case p.isNew && !q.isNew, !m.hasRival(p, q, func(*Process) bool { return true }):
				p.settled[q] = true
			}
		}
	}
	for _, p := range m.processes {
		p.isNew = p.isNew && !p.hasBegun()
	}
}

// hasBegun reports whether a process has a cluster. One that starts empty must find that first.
func (p *Process) hasBegun() bool { return p.epoch != 0 }

// areTogether reports whether two processes surely hear each other. Either may be nil.
func areTogether(p, q *Process) bool { return p != nil && q != nil && p.settled[q] && q.settled[p] }

// mustHear reports whether p has to hear q sooner or later. It need not in two cases, each a row of
// "Faults that it does not survive". Without a key, q's name must lead to it even if they have met.
func (m *Model) mustHear(p, q *Process) bool {
	if !m.linked(p, q) || m.mayBeHidden(p, q) || m.mayBeIgnored(q) {
		return false
	}
	return m.finds(p, q) || (m.Keyed && hasMet(p, q))
}

func hasMet(p, q *Process) bool { return areTogether(p, q) && p.met[q] }

// mayBeIgnored reports whether a voter that has not met q may listen to a process without votes in
// its place. Its challenges then keep q in its rollback check, so all miss q's vote.
func (m *Model) mayBeIgnored(q *Process) bool {
	return slices.ContainsFunc(m.processes, func(p *Process) bool {
		return m.IsValid(p.Directory) && m.linked(p, q) && !hasMet(p, q) &&
			m.hasRival(p, q, (*Process).needsPerson)
	})
}

// needsPerson reports whether a second process of a member stays until an operator stops it: it was
// started empty, or has lost its disk.
func (p *Process) needsPerson() bool { return !p.hadVote || p.Directory == nil }

// mayBeHidden reports whether q is not at its listed port, and a copy of it reaches p.
func (m *Model) mayBeHidden(p, q *Process) bool {
	return q.Hidden && slices.ContainsFunc(m.processes, func(r *Process) bool {
		return r != q && r.Member == q.Member && r.hadVote && m.linked(p, r)
	})
}

// Service is what is promised after a quiet period.
type Service struct {
	Majority bool       // a majority of the voters is connected, so some member must answer
	Each     []*Process // those that reach the leader and a majority, and must all answer
	IsAll    bool       // those are all voters that run with a sound disk
}

// Owed returns the service that is promised after a quiet period.
func (m *Model) Owed() (owed Service) {
	var able []*Process
	for _, v := range m.voters {
		if p := m.original(v.Member); p != nil && !p.Paused && !p.Impaired {
			able = append(able, p)
		}
	}
	if !m.hasConnectedMajority(able) {
		return owed
	}
	owed.Majority = true
	leaders := able // any of them may come to lead
	if slices.Contains(m.processes, m.leader) && !m.leader.Paused {
		leaders = []*Process{m.leader}
	}
	for _, p := range able {
		if len(m.reached(p, leaders)) == len(leaders) && m.isMajority(m.reached(p, able)) {
			owed.Each = append(owed.Each, p)
		}
	}
	owed.IsAll = len(owed.Each) == len(able)
	return owed
}

// reached returns those of some processes that p reaches, which includes p itself.
func (m *Model) reached(p *Process, others []*Process) []*Process {
	return slices.DeleteFunc(slices.Clone(others), func(q *Process) bool {
		return p != q && !(m.mustHear(p, q) && m.mustHear(q, p))
	})
}

// hasConnectedMajority reports whether a majority among some processes all reach each other.
func (m *Model) hasConnectedMajority(able []*Process) bool {
	for set := 1<<len(able) - 1; set > 0; set-- {
		var group []*Process
		for i, p := range able {
			if set>>i&1 != 0 {
				group = append(group, p)
			}
		}
		missesOne := func(p *Process) bool { return len(m.reached(p, group)) < len(group) }
		if m.isMajority(group) && !slices.ContainsFunc(group, missesOne) {
			return true
		}
	}
	return false
}

// isMajority reports whether processes with valid directories are a majority of the voters. If none
// of them has delivered the last change, they must be one of the earlier voters too.
func (m *Model) isMajority(group []*Process) bool {
	knowsChange := slices.ContainsFunc(group, func(p *Process) bool { return p.epoch == m.epoch })
	return hasQuorum(group, m.voters) && (knowsChange || hasQuorum(group, m.former))
}

func hasQuorum(group []*Process, voters []Voter) bool {
	count := 0
	for _, p := range group {
		if slices.Contains(voters, p.Directory.Voter) {
			count++
		}
	}
	return count >= quorum(voters)
}
