package call

import (
	"math"

	"wirepaxos/paxos"
)

// The frames by which a Follower gets a service's events. WIRE.md, "Events".

// Newest, as the index at which to follow, stands for the replica's next event.
const Newest = math.MaxUint64

// MaxEvent is the length of the longest event.
const MaxEvent = paxos.MaxValueBytes

// Supply says what a replica has for a Follower. The higher of two refusals is the better reason.
type Supply uint8

const (
	supplyEvents  Supply = iota // the frame has events
	supplyWaiting               // the replica holds the request
	supplyBusy                  // it does not serve now, or has too many followers

	KeepsNone    // it keeps no events
	Withheld     // the cluster's library level is too low for events
	Gone         // the event is older than the replica's oldest
	OtherHistory // the index counts in another cluster or run, or a restore has lost it

	// Unplaced ends a follower of new events that no replica has placed in time. It is never sent.
	Unplaced
)

// provesPast is the supply of a request whose history changes with the runs of its events. A
// follower of release 0.11.0 keeps one history, which therefore proves only the cluster.
const provesPast = supplyWaiting

// cursor is a place in the events: a byte of one of them.
type cursor struct {
	index  uint64
	offset uint32
}

// end returns the number of events of which a follower at the cursor has some bytes.
func (c cursor) end() uint64 {
	if c.offset > 0 {
		return c.index + 1
	}
	return c.index
}

// followHead is the body of a Follow frame, and begins that of an Events frame.
type followHead struct {
	follower uint32 // among those of its caller
	round    uint32 // counts how often the follower has gone back
	number   uint32 // of the frame of events that begins at the cursor
	credit   uint16 // in a request: so many frames from number on are welcome; 0 ends it
	supply   Supply // in a request: provesPast, or 0
	history  uint64 // of the frame's events, or else of those before the cursor; 0: not known
	cursor
}

const (
	followHeadSize = 35
	bundleHeader   = 2 // the length of a body in a frame of typeBundle

	// A piece is an event or a part of one, after its length u16. That has the bit continued unless
	// the piece ends the event.
	pieceHeader = 2
	continued   = 1 << 15
)

func (h *followHead) append(b []byte) []byte {
	b = le.AppendUint32(le.AppendUint32(le.AppendUint32(b, h.follower), h.round), h.number)
	b = append(le.AppendUint16(b, h.credit), byte(h.supply))
	return le.AppendUint32(le.AppendUint64(le.AppendUint64(b, h.history), h.index), h.offset)
}

// parseFollow returns the head of a body, and the rest. It takes any bytes.
func parseFollow(b []byte) (h followHead, pieces []byte, ok bool) {
	if len(b) < followHeadSize {
		return h, nil, false
	}
	h = followHead{follower: le.Uint32(b), round: le.Uint32(b[4:]), number: le.Uint32(b[8:]),
		credit: le.Uint16(b[12:]), supply: Supply(b[14]), history: le.Uint64(b[15:]),
		cursor: cursor{le.Uint64(b[23:]), le.Uint32(b[31:])}}
	return h, b[followHeadSize:], h.offset <= MaxEvent && h.supply <= OtherHistory
}

// cutPiece returns the first of valid pieces, whether it ends its event, and the others.
func cutPiece(pieces []byte) (data []byte, ends bool, rest []byte) {
	word := le.Uint16(pieces)
	end := pieceHeader + int(word&^continued)
	return pieces[pieceHeader:end:end], word&continued == 0, pieces[end:]
}

// after returns the cursor behind pieces that begin at c. ok is false if they are not valid.
func (c cursor) after(pieces []byte) (_ cursor, ok bool) {
	for len(pieces) > 0 {
		free := len(pieces) - pieceHeader
		if free < 0 || int(le.Uint16(pieces)&^continued) > free {
			return c, false
		}
		data, ends, rest := cutPiece(pieces)
		c.offset += uint32(len(data))
		if c.offset > MaxEvent {
			return c, false
		}
		if ends {
			c = cursor{index: c.index + 1}
		}
		pieces = rest
	}
	return c, true
}

// isBefore compares two numbers that wrap around.
func isBefore(a, b uint32) bool { return int32(a-b) < 0 }
