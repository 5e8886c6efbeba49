package check

import "wirepaxos/paxos"

// MajorityHas reports whether the acceptors that remember their votes are a majority of each of the
// last two memberships. Either may still be in force.
func (s *Suite) MajorityHas(remembers func(paxos.NodeID) bool) bool {
	l := s.ledger
	for _, m := range l.lastTwo() {
		if m.votes(func(id paxos.NodeID, joinEpoch paxos.Epoch) bool {
			return joinEpoch == l.lastJoinEpoch(id) && remembers(id)
		}) < m.quorum() {
			return false
		}
	}
	return true
}

// MajorityMayHave reports whether a majority of either of the last two memberships may remember its
// votes. remembers reports whether an acceptor may have kept its state since it joined.
func (s *Suite) MajorityMayHave(remembers func(id paxos.NodeID, since int64) bool) bool {
	l := s.ledger
	for _, m := range l.lastTwo() {
		if m.votes(func(id paxos.NodeID, joinEpoch paxos.Epoch) bool {
			return remembers(id, l.ofEpoch(joinEpoch).since)
		}) >= m.quorum() {
			return true
		}
	}
	return false
}

func (l *ledger) lastTwo() []membership { return l.memberships[max(0, len(l.memberships)-2):] }

// votes returns how many acceptors of a membership count.
func (m *membership) votes(counts func(id paxos.NodeID, joinEpoch paxos.Epoch) bool) (n int) {
	for id, joinEpoch := range m.joinEpochs {
		if joinEpoch != 0 && counts(paxos.NodeID(id), joinEpoch) {
			n++
		}
	}
	return n
}

// lastJoinEpoch returns a node's latest join epoch, which supersedes its earlier ones.
func (l *ledger) lastJoinEpoch(id paxos.NodeID) (joinEpoch paxos.Epoch) {
	for i := range l.memberships {
		joinEpoch = max(joinEpoch, l.memberships[i].joinEpochs[id])
	}
	return joinEpoch
}
