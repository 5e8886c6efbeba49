package stranger

import (
	"encoding/binary"

	"wirepaxos/internal/crc32c"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/internal/core/wire"
)

// Offsets in a frame: WIRE.md, "Frame".
const (
	offKind      = 3
	offCheck     = 4
	offJoinEpoch = 20 // CRC and tag cover everything from here on
	offCluster   = 24
	offNumber    = 40
	offGroup     = 56
)

// kept is a captured frame.
type kept struct {
	data     []byte
	from, to paxos.NodeID
}

const keptFrames = 256

// Hear records a frame from the network. It accepts any bytes.
func (s *Stranger) Hear(frame []byte) {
	var p longframe.Packet
	if p.Parse(frame) {
		s.hearPacket(&p, frame)
	} else if h, ok := s.hearFrame(frame); ok {
		s.keep(frame, h.Sender, h.Destination)
	}
}

// hearFrame learns from a frame, and returns its header if it has a valid one.
func (s *Stranger) hearFrame(frame []byte) (h paxos.FrameHeader, ok bool) {
	h, rest, ok := read(frame)
	if !ok {
		return h, false
	}
	n := &s.nodes[h.Sender]
	n.header, s.sealed = h, wire.IsSealed(frame)
	if h.Stream != 0 && h.Stream < paxos.MaxNodes {
		n.numbers[h.Stream] = h.Number + 1
		s.nodes[h.Destination].stream = h.Stream
	}
	if wire.IsEncrypted(frame) {
		return h, true
	}
	m := paxos.Message{From: h.Sender}
	for drop := paxos.DropNone; len(rest) > 0; {
		rest, drop = paxos.Decode(rest, &m)
		if drop != paxos.DropNone {
			break
		}
		s.learn(n, &m)
	}
	return h, true
}

// read parses a frame of any cluster.
func read(frame []byte) (h paxos.FrameHeader, messages []byte, ok bool) {
	if len(frame) < paxos.FrameHeaderSize {
		return h, nil, false
	}
	parse := paxos.ParseFrame
	if wire.IsSealed(frame) {
		parse = wire.ParseSealed
	}
	h, messages, drop := parse(frame, paxos.Cluster(binary.LittleEndian.Uint64(frame[offCluster:])),
		paxos.Group(binary.LittleEndian.Uint16(frame[offGroup:])))
	return h, messages, drop == paxos.DropNone
}

// setPlain turns a frame into an unauthenticated one with a valid CRC.
func setPlain(frame []byte) {
	frame[offKind] = wire.FrameMessages
	clear(frame[offCheck:offJoinEpoch])
	binary.LittleEndian.PutUint32(frame[offCheck:],
		crc32c.Update(binary.LittleEndian.Uint32(frame), frame[offJoinEpoch:]))
}

// keep samples frames. Higher slots are replaced less often, so the last ones hold frames of
// earlier incarnations.
func (s *Stranger) keep(frame []byte, from, to paxos.NodeID) {
	i := s.below(keptFrames)
	k := &s.kept[i]
	if k.data != nil && s.below(i+1) != 0 {
		return
	}
	k.data = append(k.data[:0], frame...)
	k.from, k.to = from, to
}

// learn notes what a message of node n shows.
func (s *Stranger) learn(n *heard, m *paxos.Message) {
	s.epoch = max(s.epoch, m.Epoch)
	switch m.Kind {
	case wire.KindPrepare, wire.KindAccept, wire.KindHeartbeat:
		n.roles |= cluster.Proposer
		s.ballot = max(s.ballot, m.Ballot)
		s.next = max(s.next, m.High)
		if m.Kind == wire.KindAccept {
			s.next = max(s.next, m.Instance+1)
			s.learnSession(m.Data)
		}
	case wire.KindPromise, wire.KindAccepted, wire.KindHeard, wire.KindPreempted:
		n.roles |= cluster.Acceptor
	case wire.KindReply, wire.KindSession:
		n.roles |= cluster.Learner
	case wire.KindHi:
		if m.Flags&wire.FlagClient != 0 {
			n.roles |= cluster.Client
		} else {
			n.roles |= cluster.Learner
		}
	case wire.KindSubmit:
		n.roles |= cluster.Client
		s.learnSession(m.Data)
	}
}

// learnSession notes whose values are in a batch.
func (s *Stranger) learnSession(batch []byte) {
	var v paxos.Value
	for ok := true; len(batch) > 0; {
		batch, ok = paxos.NextValue(batch, &v)
		if !ok {
			return
		}
		if v.Kind == paxos.ValueData {
			s.session = v
			s.session.Data = nil
		}
	}
}
