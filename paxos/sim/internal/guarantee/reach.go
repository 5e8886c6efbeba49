package guarantee

import (
	"maps"
	"slices"
)

// Who reaches whom, and which processes must serve.

// linked reports whether two processes of different members run and can exchange frames.
func (m *Model) linked(p, q *Process) bool {
	return p.Member != q.Member && !p.Paused && !q.Paused && m.Network.Linked(p.Machine, q.Machine)
}

// finds reports whether p finds q. A hidden process is found only by the members that it sends to.
func (m *Model) finds(p, q *Process) bool {
	isUnheard := q.Hidden && !q.lists(p.Member)
	return !isUnheard && m.Network.Finds(p.Machine, q.Member, q.Machine)
}

// mayHear reports whether p could take q for q's member.
func (m *Model) mayHear(p, q *Process) bool {
	return m.linked(p, q) && (m.Keyed || p.knows[q.Machine])
}

// hasRival reports whether p could take another process than q for q's member.
func (m *Model) hasRival(p, q *Process) bool {
	return slices.ContainsFunc(m.processes, func(r *Process) bool {
		return r != q && r.Member == q.Member && !r.isNoticed() && m.mayHear(p, r)
	})
}

// settle updates which processes surely hear each other. Two that have met stay together until one
// ends or pauses, or their link is cut.
func (m *Model) settle(now int64) {
	for _, p := range m.processes {
		named := m.Network.Named(p.Machine)
		for _, machine := range named {
			p.knows[machine] = true
		}
		m.followNames(p, named, now)
		maps.DeleteFunc(p.awaited, func(_ *Process, until int64) bool { return now >= until })
	}
	for _, p := range m.processes {
		for _, q := range m.processes {
			switch {
			case !m.linked(p, q):
				delete(p.settled, q)
				delete(p.met, q)
			case p.settled[q] || !m.finds(p, q) || !m.finds(q, p):
			case !p.hasBegun() || !q.hasBegun():
			case p.isNew && !q.isNew, !m.hasRival(p, q):
				p.settled[q] = true
				p.awaited[q] = now + m.LeaveNs
			}
		}
	}
	for _, p := range m.processes {
		p.isNew = p.isNew && !p.hasBegun()
	}
}

// AwaitsPeers reports whether Received can have an effect on the process.
func (p *Process) AwaitsPeers() bool { return len(p.awaited) > 0 }

// Received records that p has taken a message of another process. A peer takes a moment to meet
// after a start, a repair or the move of a name. If a rival arrives first, p has not settled on it.
func (p *Process) Received(from *Process) {
	delete(p.awaited, from)
	for q := range p.awaited {
		if q.Member == from.Member && !from.isNoticed() {
			delete(p.awaited, q)
			delete(p.settled, q)
		}
	}
}

// aim is the machine to which a process sends its frames for a member, and from when on.
type aim struct {
	machine int
	from    int64
	before  int // the machine to which it may send them until then
}

// followNames updates the aims of a process. It follows a name to another machine only after the
// process at the present one has stopped answering, or if that one has never had a vote.
func (m *Model) followNames(p *Process, named []int, now int64) {
	for _, v := range p.voters {
		i := slices.IndexFunc(named,
			func(machine int) bool { return m.Network.Finds(p.Machine, v.Member, machine) })
		old, hasAim := p.aims[v.Member]
		holds := func(machine int) bool {
			return slices.ContainsFunc(m.processes, func(r *Process) bool {
				isThere := r.Member == v.Member && r.Machine == machine
				return isThere && m.linked(p, r) && r.hadVote && !r.isNoticed()
			})
		}
		switch {
		case i < 0 || p.Paused:
		case !hasAim:
			p.aims[v.Member] = aim{machine: named[i]}
		case now < old.from && holds(old.before): // it answers again in time
			p.aims[v.Member] = aim{machine: old.before}
		case named[i] != old.machine && !holds(old.machine):
			p.aims[v.Member] = aim{machine: named[i], from: now + m.LeaveNs, before: old.machine}
		}
	}
}

// sendsTo reports whether frames of p surely arrive at q.
func (m *Model) sendsTo(p, q *Process) bool {
	a, hasAim := p.aims[q.Member]
	isAimed := hasAim && a.machine == q.Machine && m.now >= a.from
	return isAimed && m.linked(p, q) && m.finds(p, q)
}

// hasBegun reports whether a process has a cluster. One that starts empty must find that first.
func (p *Process) hasBegun() bool { return p.epoch != 0 }

// areTogether reports whether two processes surely hear each other. Either may be nil.
func areTogether(p, q *Process) bool { return p != nil && q != nil && p.settled[q] && q.settled[p] }

// mustHear reports whether p has to hear q sooner or later, once no member runs twice. Without a
// key, q's name must lead to it even if they have met.
func (m *Model) mustHear(p, q *Process) bool {
	return m.linked(p, q) && (m.finds(p, q) || (m.Keyed && hasMet(p, q)))
}

func hasMet(p, q *Process) bool { return areTogether(p, q) && p.met[q] }

// needsPerson reports whether a second process of a member stays until an operator stops it: it was
// started empty, or has lost its disk.
func (p *Process) needsPerson() bool { return !p.hadVote || p.Directory == nil }

// Service is what is promised after a quiet period.
type Service struct {
	Majority bool       // a majority of the voters is connected, so some member must answer
	Each     []*Process // those that reach the leader and a majority, and must all answer
	IsAll    bool       // those are all voters that run with a sound disk
}

// Owed returns the service that is promised after a quiet period, once no member runs twice.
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
