package check

import (
	"bytes"
	"slices"

	"wirepaxos/paxos"
)

// Survives checks the promise to the users of durable replicas:
//
//	survival  if any minority of the voters vanished now, the disks of the other voters could
//	          rebuild every answered value
//
// It reads only the bytes on the disks, and knows no rule of trimming. files returns the synced
// files of a node, by name. The nodes in lost have lost their disks, and are part of every
// minority. complete is the latest epoch of which an operator was told that it holds. Until then a
// minority must be one of both the old and the new voters.
func (s *Suite) Survives(files func(paxos.NodeID) map[string][]byte, lost paxos.NodeSet,
	complete paxos.Epoch) {
	if s.Answered() == 0 {
		return
	}
	answered := s.Answered() - 1
	latest := s.ledger.latest()
	after, before := latest.voters(), s.ledger.ofEpoch(max(complete, latest.epoch-1)).voters()
	voters := before | after
	var disks [paxos.MaxNodes]*Holdings
	for _, id := range nodesOf(voters &^ lost) {
		disks[id] = ReadHoldings(files(id))
	}
	for rest := voters &^ lost; rest != 0; rest = (rest - 1) & voters &^ lost {
		if 2*(rest&before).Len() <= before.Len() || 2*(rest&after).Len() <= after.Len() {
			continue
		}
		if i := s.rebuild(&disks, nodesOf(rest), answered); i <= answered {
			s.Fail("survival", "if nodes %v vanished, no disk of nodes %v would have instance %d, "+
				"and instance %d is answered", nodesOf(voters&^rest), nodesOf(rest), i, answered)
			return
		}
	}
}

// Answered returns the instance behind the last answered value. Replicas answer as they deliver.
func (s *Suite) Answered() paxos.Instance {
	if len(s.order.values) == 0 {
		return 0
	}
	return s.order.values[len(s.order.values)-1].instance + 1
}

// rebuild returns the first instance that the disks of some nodes lack, or one above last.
func (s *Suite) rebuild(disks *[paxos.MaxNodes]*Holdings, nodes []paxos.NodeID,
	last paxos.Instance) (i paxos.Instance) {
	for _, id := range nodes {
		i = max(i, disks[id].State)
	}
	hasVote := func(id paxos.NodeID) bool {
		chosen, _ := s.ledger.chosen(i)
		vote, ok := disks[id].votes[i]
		return ok && bytes.Equal(vote, chosen)
	}
	for i <= last && slices.ContainsFunc(nodes, hasVote) {
		i++
	}
	return i
}

func nodesOf(s paxos.NodeSet) (ids []paxos.NodeID) {
	for ; s != 0; s &= s - 1 {
		ids = append(ids, s.Least())
	}
	return ids
}
