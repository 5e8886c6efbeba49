package sim

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node"
)

// part records how much of a fragmented value an acceptor has received.
type part struct {
	acceptor   paxos.NodeID
	instance   paxos.Instance
	ballot     paxos.Ballot
	have, size uint32 // bytes
}

// parts is the latest fragments that the acceptors of a machine got, by instance.
type parts [64]part

// watchParts counts the values that a leader change interrupts: an acceptor has only a part of one
// when fragments of a later ballot come for the same instance.
func (m *machine) watchParts(s *node.Stepped) {
	if s.Role != cluster.Acceptor || m.w.plan.file.MaxValue == 0 {
		return
	}
	isPart := false
	for i := range s.In {
		a := &s.In[i]
		if a.Kind != wire.KindAccept || int(a.Total) == len(a.Data) {
			continue
		}
		p := &m.parts[a.Instance%paxos.Instance(len(m.parts))]
		if p.acceptor != s.Node || p.instance != a.Instance || p.ballot < a.Ballot {
			if p.acceptor == s.Node && p.instance == a.Instance && p.have < p.size {
				m.w.features[valuesTorn]++
				if p.size == a.Total && m.w.suite.Differ(a.Instance, p.ballot, a.Ballot) {
					m.w.features[valuesTornAlike]++
				}
			}
			*p = part{acceptor: s.Node, instance: a.Instance, ballot: a.Ballot, size: a.Total}
		}
		if p.ballot == a.Ballot {
			p.have += uint32(len(a.Data))
		}
		isPart = p.have < p.size
	}
	if isPart {
		m.w.faults.onPart()
	}
}

// tearing schedules the handovers of onPart.
type tearing struct {
	random random
	next   int64 // not earlier
}

// onPart sometimes has the leader hand over while an acceptor has only a part of a value.
func (f *faults) onPart() {
	t, w := &f.tearing, f.w
	if f.ended || !w.profile.tears || w.now < t.next {
		return
	}
	t.next = w.now + t.random.between(1*ms, 40*ms)
	f.after(t.random.below(200*us), func() {
		list := rolesOf[*paxos.Proposer](w.machines...)
		i := slices.IndexFunc(list, isLeader)
		if i < 0 || len(list) < 2 || list[i].m.pausedUntil > w.now {
			return
		}
		f.tally["handovers in the middle of a value"]++
		to := i + 1 + int(t.random.below(int64(len(list)-1)))
		w.askHandover(list[i], list[to%len(list)].id)
	})
}
