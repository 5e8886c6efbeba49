package transport

import (
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// stream numbers the frames to one process, or to the multicast address. A gap in the numbers is a
// lost frame.
type stream struct {
	id   uint32 // the lowest node id of the process, or multicastStream
	next uint64
}

const multicastStream = 0

// sender is another process from which frames arrive.
type sender struct {
	incarnation paxos.Incarnation
	next        [2]uint64 // next number: of frames to this process, and of multicast ones
	frames      uint64
	lost        uint64
	differs     bool // its cluster file has other settings, and its frames are dropped
}

// admit returns the reason to drop a frame with this header, or DropNone.
func (t *Transport) admit(pt *port, from dataplane.Peer, h *paxos.FrameHeader) paxos.Drop {
	if t.roles[h.Sender] == 0 {
		return wire.DropSender
	}
	if !t.comesFrom(pt, from, h.Sender) {
		return wire.DropSource
	}
	s := &t.senders[t.routes[h.Sender].process]
	s.differs = h.Settings != t.id.settings
	if s.differs {
		return wire.DropSettings
	}
	if s.incarnation != h.Incarnation {
		*s = sender{incarnation: h.Incarnation}
		t.restartLink(h)
	}
	t.epochs[h.Sender] = h.Seat
	s.count(h, uint32(t.id.process))
	return paxos.DropNone
}

// comesFrom reports whether a frame arrived on the route to its sender, or was forwarded from
// another host by a process that shares this one's NIC.
func (t *Transport) comesFrom(pt *port, from dataplane.Peer, id paxos.NodeID) bool {
	r := &t.routes[id]
	if r.port == pt && r.peer == from {
		return true
	}
	return pt.forwarders>>from&1 != 0 && r.port != nil && !r.forward
}

// count counts a frame and the gap before it. A reordered frame counts as lost until it arrives.
func (s *sender) count(h *paxos.FrameHeader, here uint32) {
	next := &s.next[0]
	switch h.Stream {
	case here:
	case multicastStream:
		next = &s.next[1]
	default:
		return // it is only forwarded
	}
	s.frames++
	switch {
	case h.Number >= *next:
		if *next != 0 { // frames from before this process listened are not lost
			s.lost += h.Number - *next
		}
		*next = h.Number + 1
	case s.lost > 0:
		s.lost--
	}
}

// IncarnationOf returns the incarnation in the last accepted frame from a node's process, or 0.
func (t *Transport) IncarnationOf(id paxos.NodeID) paxos.Incarnation {
	return t.senders[t.routes[id].process].incarnation
}
