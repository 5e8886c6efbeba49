package bench

import (
	"math/bits"

	"wirepaxos/internal/splitmix"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// Machines share no clock, but each role can tell how long it held a value:
//
//   - the client of an open loop, from the due time to its Submit;
//   - the leader, from the Submit to its Accept;
//   - an acceptor, from the Accept until its vote leaves, which waits for the disk;
//   - the learner, from having the value and a quorum of votes to its Reply.
//
// The tables are direct-mapped. If a later entry evicts one that is still needed, that time stays
// unknown.

const holdTable = 1 << 15

// holdKey names a value (client, sequence) or an instance (0, instance) at one role of a node.
type holdKey struct {
	client, number uint64
	node           paxos.NodeID
	role           cluster.Roles
}

// hold is what a role knows of a value or an instance that it has not passed on yet.
type hold struct {
	key     holdKey
	arrived paxos.Time // for the votes of an instance: the last one of the quorum

	instance paxos.Instance // of a value at a learner

	voters paxos.NodeSet // of an instance at a learner
	voter  paxos.NodeID  // the last of them

	fromNote, toNote uint64 // the notes of an instance at an acceptor, until it votes
}

// holdOf returns the entry for a key, and reports whether it has that key.
func (s *StageNotes) holdOf(key holdKey) (h *hold, found bool) {
	base := splitmix.Mix(key.client ^ uint64(key.node)<<8 ^ uint64(key.role))
	number := key.number
	if key.client != 0 {
		number /= s.every
	}
	h = &s.holds[(base+number)%holdTable]
	return h, h.key == key
}

// arrive notes when the sampled values in the messages of one kind first reached a role.
func (s *StageNotes) arrive(t *Step, kind paxos.Kind) {
	s.eachSampled(kind, t.In, func(m *paxos.Message, id valueID) {
		key := holdKey{id.Client, id.Sequence, t.Node, t.Role}
		if h, found := s.holdOf(key); !found {
			*h = hold{key: key, arrived: t.Began, instance: m.Instance}
		}
	})
}

// due notes when a value of an open loop was due. A loop has only one load, so no node is named.
func (s *StageNotes) due(id valueID, at paxos.Time) {
	if id.Sequence%s.every == 0 {
		key := holdKey{id.Client, id.Sequence, 0, cluster.Client}
		h, _ := s.holdOf(key)
		*h = hold{key: key, arrived: at}
	}
}

// passedOn completes a note of the leader, or with node 0 of the client.
func (s *StageNotes) passedOn(n *StageNote, node paxos.NodeID, role cluster.Roles) {
	if h, found := s.holdOf(holdKey{n.Client, n.Sequence, node, role}); found {
		n.hold(n.At - h.arrived)
	}
}

// awaitVote keeps the acceptor's latest note open until it votes in the instance. If the Accept is
// repeated before that, the first one counts.
func (s *StageNotes) awaitVote(t *Step, instance paxos.Instance) {
	key := holdKey{0, uint64(instance), t.Node, cluster.Acceptor}
	h, found := s.holdOf(key)
	switch {
	case !found:
		*h = hold{key: key, arrived: t.Began, fromNote: s.n - 1, toNote: s.n}
	case h.toNote == s.n-1:
		h.toNote = s.n
	}
}

// Voted completes the notes of an acceptor whose messages leave now. Call it for those that have
// waited for its log.
func (s *StageNotes) Voted(now paxos.Time, node paxos.NodeID, messages []paxos.Message) {
	eachVote(messages, func(_ *paxos.Message, instance paxos.Instance) {
		h, found := s.holdOf(holdKey{0, uint64(instance), node, cluster.Acceptor})
		if !found {
			return
		}
		for i := max(h.fromNote, s.n-min(s.n, stageRing)); i < h.toNote; i++ {
			s.ring[i%stageRing].hold(now - h.arrived)
		}
		*h = hold{}
	})
}

// countVotes notes when a learner got a quorum for each instance, and from which acceptor.
func (s *StageNotes) countVotes(t *Step) {
	eachVote(t.In, func(m *paxos.Message, instance paxos.Instance) {
		key := holdKey{0, uint64(instance), t.Node, cluster.Learner}
		h, found := s.holdOf(key)
		if !found {
			*h = hold{key: key}
		}
		if !s.isQuorum(h.voters) {
			h.voters |= paxos.SetOf(m.From)
			h.voter, h.arrived = m.From, t.Began
		}
	})
}

func (s *StageNotes) isQuorum(voters paxos.NodeSet) bool {
	return bits.OnesCount64(uint64(voters)) >= s.quorum
}

// delivered completes a note of a learner.
func (s *StageNotes) delivered(n *StageNote) {
	value, found := s.holdOf(holdKey{n.Client, n.Sequence, n.Node, cluster.Learner})
	if !found {
		return
	}
	votes, found := s.holdOf(holdKey{0, uint64(value.instance), n.Node, cluster.Learner})
	if found && s.isQuorum(votes.voters) {
		n.Peer = votes.voter
		n.hold(n.At - max(value.arrived, votes.arrived))
	}
}

// hold sets HeldNs, to at least 1 since 0 means unknown.
func (n *StageNote) hold(ns int64) { n.HeldNs = max(ns, 1) }

// eachVote visits the instances that the votes among messages name.
func eachVote(messages []paxos.Message, visit func(*paxos.Message, paxos.Instance)) {
	for i := range messages {
		m := &messages[i]
		if m.Kind != paxos.KindAccepted {
			continue
		}
		first, n, rest := paxos.NextAcceptedRange(m.Data)
		for ; n > 0; first, n, rest = paxos.NextAcceptedRange(rest) {
			for k := range paxos.Instance(min(n, holdTable)) {
				visit(m, first+k)
			}
		}
	}
}
