package bootstrap

import (
	"encoding/binary"

	"wirepaxos/internal/crc32c"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

const (
	// FrameKind is byte 3 of a bootstrap frame.
	FrameKind = 8
	// FrameSize is the length of a request. No answer is longer, which prevents amplification.
	FrameSize = 1200
	// MaxStatus is the length of the longest encoded Status that an answer holds.
	MaxStatus = FrameSize - paxos.FrameHeaderSize
)

// Offsets in the header, which has the layout of any frame. WIRE.md, "Founding frames".
const (
	offKind       = 3
	offCheck      = 4
	offCovered    = 20
	offNonce      = 32
	offAnswer     = 40
	offLeadership = 41
	offByOrigin   = 42
	offVoters     = 43
	offRoster     = 44
	offIndex      = 48
	offPermits    = 49
	offOwner      = 52
	offGroup      = 56
	offSender     = 58
	offLength     = 62
)

var le = binary.LittleEndian

// Header is that of a request, or of its answer.
type Header struct {
	Answer   bool
	Nonce    uint64
	Index    uint8        // of the server in the requester's list
	Owner    paxos.NodeID // the requesting client, whose key signs both frames; 0: a server
	Group    paxos.Group
	Roster   uint32       // version of the sender's roster; 0: none, or the sender is not on it
	From, To paxos.NodeID // by the requester's list; switches steer by them

	Leadership Leadership // in an answer
	// Voters is the size of the sender's membership in an answer, or NoVoter; 0: it does not tell.
	Voters uint8
	// Permits, in an answer, is Status.Permits.
	Permits bool
}

// NoVoter is Header.Voters of a node that is not in the membership, or has lost its vote.
const NoVoter = 255

// Reply returns the header of the answer to a request.
func (h Header) Reply() Header {
	h.Answer = true
	h.From, h.To = h.To, h.From
	h.Roster, h.Permits = 0, false
	return h
}

// Is reports whether bytes claim to be a bootstrap frame.
func Is(frame []byte) bool {
	return len(frame) >= paxos.FrameHeaderSize && frame[offKind] == FrameKind &&
		le.Uint16(frame) == wire.Magic && frame[2] == wire.Version
}

// Write writes a frame into buf, which has a capacity of FrameSize, and returns it. A request has
// no status, but may have a JoinText. The guard is nil on a node without keys.
func Write(buf []byte, h Header, status []byte, g *seal.Guard) []byte {
	buf = buf[:FrameSize]
	clear(buf)
	var w paxos.FrameWriter
	w.Start(buf, paxos.FrameHeader{Incarnation: paxos.Incarnation(h.Nonce), Group: h.Group,
		Sender: h.From, Destination: h.To, Stream: uint32(h.Index)})
	buf[offKind], buf[offOwner] = FrameKind, uint8(h.Owner)
	le.PutUint32(buf[offRoster:], h.Roster)
	if n := copy(buf[paxos.FrameHeaderSize:], status); h.Answer {
		buf[offLeadership], buf[offVoters] = uint8(h.Leadership), h.Voters
		if h.Leadership == Claimed { // release 0.10.0 ignores a claim without this byte
			buf[offByOrigin] = 1
		}
		if h.Permits {
			buf[offPermits] = 1
		}
		buf[offAnswer], buf = 1, buf[:paxos.FrameHeaderSize+n]
	}
	le.PutUint16(buf[offLength:], uint16(len(buf)-paxos.FrameHeaderSize))
	if !g.Sign(buf[offCheck:offCovered], buf[offCovered:], h.Owner) {
		le.PutUint32(buf[offCheck:], crc32c.Update(0, buf[offCovered:]))
	}
	return buf
}

// Read validates a bootstrap frame (see Is). It returns the header and the status, a view of frame.
func Read(frame []byte, group paxos.Group, g *seal.Guard) (Header, []byte, paxos.Drop) {
	h := Header{Answer: frame[offAnswer] != 0, Nonce: le.Uint64(frame[offNonce:]),
		Index: frame[offIndex], Owner: paxos.NodeID(frame[offOwner]),
		Group: paxos.Group(le.Uint16(frame[offGroup:])), From: paxos.NodeID(frame[offSender]),
		To: paxos.NodeID(frame[paxos.DestinationOffset]), Roster: le.Uint32(frame[offRoster:]),
		Leadership: Leadership(frame[offLeadership]),
		Voters:     frame[offVoters], Permits: frame[offPermits] != 0}
	end := paxos.FrameHeaderSize + int(le.Uint16(frame[offLength:]))
	switch {
	case h.Group != group:
		return h, nil, wire.DropGroup
	case end > len(frame), !h.Answer && end != FrameSize:
		return h, nil, wire.DropShort
	case h.Owner >= paxos.MaxNodes:
		return h, nil, wire.DropSender
	}
	check, covered := frame[offCheck:offCovered], frame[offCovered:end]
	plain := le.Uint64(check) == uint64(crc32c.Update(0, covered)) && le.Uint64(check[8:]) == 0
	return h, frame[paxos.FrameHeaderSize:end], g.Verify(check, covered, h.Owner, plain)
}
