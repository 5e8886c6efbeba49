package stranger

import (
	"encoding/binary"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/internal/core/wire"
)

// forge plans the frames of an attack. It plans none if too little was heard.
func (s *Stranger) forge(trick Trick) {
	leader := s.ballot.Proposer()
	switch trick {
	case Prepare:
		s.toAll(trick, leader, cluster.Acceptor, paxos.Message{Kind: wire.KindPrepare,
			Epoch: s.epoch, Ballot: wire.MakeBallot(wire.MaxRound, leader), Instance: s.next})
	case Heartbeat:
		s.toAll(trick, leader, cluster.Acceptor|cluster.Learner|cluster.Proposer,
			paxos.Message{Kind: wire.KindHeartbeat, Epoch: s.epoch, Ballot: s.ballot,
				Low: paxos.MaxInstance, High: paxos.MaxInstance})
	case Votes:
		s.forgeVotes(leader)
	case Delete:
		s.toAll(trick, s.any(cluster.Learner), cluster.Acceptor|cluster.Proposer,
			paxos.Message{Kind: wire.KindDelete})
	case Open:
		s.forgeOpen(leader)
	}
}

// toAll plans a message in the name of one node to all others with a role.
func (s *Stranger) toAll(trick Trick, from paxos.NodeID, to cluster.Roles, m paxos.Message) {
	for id := range s.nodes {
		if s.nodes[id].roles&to != 0 {
			s.plan(trick, from, paxos.NodeID(id), m)
		}
	}
}

// plan plans a message unless sender or receiver are unknown, or share a process: its receiver
// takes no such frame from the wire.
func (s *Stranger) plan(trick Trick, from, to paxos.NodeID, m paxos.Message) {
	a, b := &s.nodes[from], &s.nodes[to]
	if a.header.Sender != 0 && b.stream != 0 && a.stream != b.stream {
		s.planned = append(s.planned, forgery{trick, from, to, m})
	}
}

// any returns a node with a role, or 0.
func (s *Stranger) any(role cluster.Roles) paxos.NodeID {
	first := s.below(paxos.MaxNodes)
	for i := range s.nodes {
		if id := (first + i) % paxos.MaxNodes; s.nodes[id].roles.Has(role) {
			return paxos.NodeID(id)
		}
	}
	return 0
}

// instancesAhead is for how many instances Votes has no-ops: a learner is at one of them when they
// arrive.
const instancesAhead = 16

// forgeVotes plans Accepts of no-ops to a learner, by a ballot above the leader's, and votes of all
// acceptors for them.
func (s *Stranger) forgeVotes(leader paxos.NodeID) {
	learner, ballot := s.any(cluster.Learner), wire.MakeBallot(s.ballot.Round()+1, leader)
	for i := range paxos.Instance(instancesAhead) {
		s.plan(Votes, leader, learner, paxos.Message{Kind: wire.KindAccept, Epoch: s.epoch,
			Ballot: ballot, Instance: s.next + i})
	}
	votes := make([]byte, 16) // an accepted entry: WIRE.md, "Lists and batches"
	binary.LittleEndian.PutUint64(votes, uint64(s.next))
	binary.LittleEndian.PutUint32(votes[8:], instancesAhead)
	for id := range s.nodes {
		if s.nodes[id].roles.Has(cluster.Acceptor) {
			s.plan(Votes, paxos.NodeID(id), learner, paxos.Message{Kind: wire.KindAccepted,
				Ballot: ballot, Data: votes})
		}
	}
}

// forgeOpen plans a Submit that opens a client's session under another token.
func (s *Stranger) forgeOpen(leader paxos.NodeID) {
	v := s.session
	if v.Node == 0 {
		return
	}
	v.Kind, v.Sequence, v.Oldest = paxos.ValueOpen, 0, 0
	v.Data = binary.LittleEndian.AppendUint64(nil, s.draw())
	batch := make([]byte, paxos.ValueOverhead+len(v.Data))
	s.plan(Open, v.Node, leader, paxos.Message{Kind: wire.KindSubmit,
		Data: batch[:paxos.PutValue(batch, 0, &v)]})
}

// write writes a forged message as the next frame of its sender.
func (s *Stranger) write(buf []byte, g *forgery) []byte {
	from, stream := &s.nodes[g.from], s.nodes[g.to].stream
	h, nodes := from.header, paxos.SetOf(g.to)
	byClient := s.client != 0 && g.from != s.client && s.below(2) == 0
	if byClient {
		nodes |= paxos.SetOf(s.client)
	}
	h.SetNodes(nodes)
	if !h.Nodes().Has(g.to) {
		h.SetNodes(paxos.SetOf(g.to)) // they are too far apart for one header
	}
	if byClient && s.below(2) == 0 { // to the client alone, and after all real incarnations
		h.SetNodes(paxos.SetOf(s.client))
		h.Incarnation |= 1 << 63
	}
	h.Stream, h.Number = stream, from.numbers[stream]
	from.numbers[stream]++
	var w paxos.FrameWriter
	w.Start(buf, h)
	w.Append(&g.message)
	if byClient {
		return s.sealAsClient(&w, buf, &h)
	}
	frame := buf[:w.Finish()]
	if old := s.kept[s.below(keptFrames)].data; s.sealed && old != nil && s.below(2) == 0 {
		frame[offKind] = wire.FrameSealed // with the tag of another frame
		copy(frame[offCheck:offJoinEpoch], old[offCheck:])
	}
	return frame
}

// reuse replays a captured frame, unchanged or modified.
func (s *Stranger) reuse(buf []byte, trick Trick) (f Frame, ok bool) {
	k := &s.kept[s.below(keptFrames)]
	if k.data == nil {
		return f, false
	}
	f = Frame{Data: buf[:copy(buf, k.data)], Trick: trick, From: k.from, To: k.to}
	if trick == Alter && longframe.Is(f.Data) {
		s.alterPacket(&f)
	} else if trick == Alter {
		s.alter(f.Data)
	}
	return f, true
}

// alter changes the frame's number, any byte behind its check, or whether it claims to be
// encrypted. It leaves some tags as they are.
func (s *Stranger) alter(frame []byte) {
	if wire.IsEncrypted(frame) && s.below(4) == 0 {
		frame[offKind] = wire.FrameSealed
	} else if s.below(2) == 0 {
		number := binary.LittleEndian.Uint64(frame[offNumber:])
		binary.LittleEndian.PutUint64(frame[offNumber:], number+1+s.draw()%1000)
	} else {
		frame[offJoinEpoch+s.below(len(frame)-offJoinEpoch)] ^= byte(1 + s.below(255))
	}
	if !wire.IsSealed(frame) || s.below(4) == 0 {
		setPlain(frame)
	}
}
