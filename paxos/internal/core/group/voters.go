package group

import "wirepaxos/paxos/internal/core/wire"

// Voters is a membership indexed by each acceptor's position in the cluster file. An acceptor that
// the file does not name counts for the quorum size, but its votes are not seen.
type Voters struct {
	Membership wire.Membership
	Before     [wire.MaxAcceptors]wire.Epoch // join epoch of its votes below From; 0: no vote
	Current    [wire.MaxAcceptors]wire.Epoch // likewise at and above From

	NodesBefore, NodesNow   wire.NodeSet
	QuorumBefore, QuorumNow int

	// OldRetired says that a proposer does without the voters below From in its present ballot. It
	// proposes nothing in their instances, which its own learner has delivered (M9).
	OldRetired bool
}

// NewVoters returns the first membership. p indexes the acceptors.
func NewVoters(m *wire.Members, p *Index) (s Voters) {
	s.Set(m.FirstMembership(), p)
	return s
}

// Set replaces the membership.
func (s *Voters) Set(m wire.Membership, p *Index) {
	*s = Voters{Membership: m}
	for _, v := range m.Voters() {
		k := p.Of(v.Node)
		if v.Before {
			s.NodesBefore |= wire.SetOf(v.Node)
			if k >= 0 {
				s.Before[k] = v.Seat
			}
		}
		if v.Now {
			s.NodesNow |= wire.SetOf(v.Node)
			if k >= 0 {
				s.Current[k] = v.Seat
			}
		}
	}
	s.QuorumBefore, s.QuorumNow = wire.Quorum(s.NodesBefore.Len()), wire.Quorum(s.NodesNow.Len())
}

// NeedsOld reports whether the voters below From still count, for a proposer with a low watermark.
func (s *Voters) NeedsOld(low wire.Instance) bool { return s.Open(low) < s.Membership.From }

// Open returns the first instance whose voters still count, for a proposer with a low watermark.
func (s *Voters) Open(low wire.Instance) wire.Instance {
	if s.OldRetired {
		return max(low, s.Membership.From)
	}
	return low
}

// Quorum returns the quorum size of an instance.
func (s *Voters) Quorum(i wire.Instance) int {
	if i < s.Membership.From {
		return s.QuorumBefore
	}
	return s.QuorumNow
}

// Nodes returns the voters of an instance.
func (s *Voters) Nodes(i wire.Instance) wire.NodeSet {
	if i < s.Membership.From {
		return s.NodesBefore
	}
	return s.NodesNow
}

// NodesFrom returns the voters of an instance and of all later ones.
func (s *Voters) NodesFrom(i wire.Instance) wire.NodeSet { return s.Nodes(i) | s.NodesNow }

// Span returns the instances [from, until) in which acceptor k votes under a join epoch (M4).
func (s *Voters) Span(k int, joinEpoch wire.Epoch) (from, until wire.Instance) {
	if s.Current[k] == joinEpoch {
		until = wire.MaxInstance + 1
	} else {
		until = s.Membership.From
	}
	if s.Before[k] != joinEpoch {
		from = s.Membership.From
	}
	if joinEpoch == 0 {
		return 0, 0
	}
	return from, until
}

// Votes reports whether acceptor k votes in any instance.
func (s *Voters) Votes(k int) bool { return s.Current[k]|s.Before[k] != 0 }
