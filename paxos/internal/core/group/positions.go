package group

import (
	"encoding/binary"

	"wirepaxos/paxos/internal/core/wire"
)

// Positions has the acknowledged WAL positions that a node has heard in all its runs. The node
// keeps them on its disk, so that it still recognizes a restored log after its own restart
// (PROTOCOL.md, W6). The ledgers of its roles share one Positions.
type Positions struct {
	of [wire.MaxNodes]ackedPositions

	// Changed is set when a position rises. Whoever stores the positions clears it.
	Changed bool
}

// Offsets in an entry of the encoding. wal/FORMAT.md, "The note", describes it.
const (
	offNode           = 0
	offLatestEpoch    = 4
	offLatestSequence = 8
	offBy             = 16
	offOthersSequence = 24
	offOthersEpoch    = 32
	entrySize         = 36

	// MaxPositionBytes is the length of the longest encoding.
	MaxPositionBytes = wire.MaxNodes * entrySize
)

var le = binary.LittleEndian

func (p *Positions) add(id wire.NodeID, w WALPosition, by wire.Incarnation) {
	if p == nil {
		return
	}
	p.Changed = p.Changed || w.IsAfter(p.of[id].latest)
	p.of[id].add(w, by)
}

// without returns the latest position of a node that any incarnation except asker has acknowledged.
func (p *Positions) without(id wire.NodeID, asker wire.Incarnation) WALPosition {
	if p == nil {
		return WALPosition{}
	}
	return p.of[id].without(asker)
}

// Encode writes the positions to b, which has MaxPositionBytes, and returns their length.
func (p *Positions) Encode(b []byte) (n int) {
	for id := range p.of {
		s := &p.of[id]
		if s.latest == (WALPosition{}) {
			continue
		}
		le.PutUint32(b[n+offNode:], uint32(id))
		le.PutUint32(b[n+offLatestEpoch:], uint32(s.latest.JoinEpoch))
		le.PutUint64(b[n+offLatestSequence:], s.latest.Sequence)
		le.PutUint64(b[n+offBy:], uint64(s.by))
		le.PutUint64(b[n+offOthersSequence:], s.others.Sequence)
		le.PutUint32(b[n+offOthersEpoch:], uint32(s.others.JoinEpoch))
		n += entrySize
	}
	return n
}

// Decode adopts the positions that Encode has written.
func (p *Positions) Decode(b []byte) {
	for ; len(b) >= entrySize; b = b[entrySize:] {
		id := le.Uint32(b[offNode:])
		if id >= wire.MaxNodes {
			continue
		}
		s := &p.of[id]
		s.latest.JoinEpoch = wire.Epoch(le.Uint32(b[offLatestEpoch:]))
		s.latest.Sequence = le.Uint64(b[offLatestSequence:])
		s.by = wire.Incarnation(le.Uint64(b[offBy:]))
		s.others.Sequence = le.Uint64(b[offOthersSequence:])
		s.others.JoinEpoch = wire.Epoch(le.Uint32(b[offOthersEpoch:]))
	}
}
