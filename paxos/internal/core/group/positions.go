package group

import (
	"encoding/binary"

	"wirepaxos/paxos/internal/core/wire"
)

// Positions has the acknowledged WAL positions that a node has heard in all its runs, and those
// that its own log has skipped. The node keeps them on its disk, so that it still recognizes a
// restored log after its own restart (PROTOCOL.md, W6). The ledgers of its roles share one
// Positions.
type Positions struct {
	of       [wire.MaxNodes]ackedPositions
	runs     [wire.MaxNodes]Runs
	diverged [wire.MaxNodes]wire.Incarnation // see Judge; not on disk

	Own Skips

	// Changed is set when a position rises. Whoever stores the positions clears it.
	Changed bool
}

// The entries of the encoding. wal/FORMAT.md, "The note", describes them.
const (
	entrySize = 36

	offNode           = 0
	offLatestEpoch    = 4
	offLatestSequence = 8
	offBy             = 16
	offOthersSequence = 24
	offOthersEpoch    = 32

	tagRuns = 0x100 // plus a node
	offRuns = 4

	tagSkip   = 0x200 // plus its index
	offAfter  = 8
	offBefore = 16

	// MaxPositionBytes is the length of the longest encoding. It has room for all skips and
	// positions, and for the runs of at least 31 nodes.
	MaxPositionBytes = 111 * entrySize
)

var le = binary.LittleEndian

func (p *Positions) add(id wire.NodeID, w WALPosition, by wire.Incarnation) {
	if p == nil {
		return
	}
	if w.IsAfter(p.of[id].latest) {
		p.Changed = true
		p.runs[id].add(runOf(w.Sequence))
	}
	p.of[id].add(w, by)
}

// without returns the latest position of a node that any incarnation except asker has acknowledged.
func (p *Positions) without(id wire.NodeID, asker wire.Incarnation) WALPosition {
	if p == nil {
		return WALPosition{}
	}
	return p.of[id].without(asker)
}

// hasDiverged reports whether Judge has found that of the process which has sent m.
func (p *Positions) hasDiverged(m *wire.Message) bool {
	return p != nil && m.FromSeat != 0 && p.diverged[m.From] == m.FromIncarnation
}

// Encode writes the positions to b, which has MaxPositionBytes, and returns their length.
func (p *Positions) Encode(b []byte) (n int) {
	entry := func(tag int) []byte {
		e := b[n : n+entrySize]
		n += entrySize
		clear(e)
		le.PutUint32(e[offNode:], uint32(tag))
		return e
	}
	for i, k := range p.Own.list {
		if k.before != 0 {
			e := entry(tagSkip + i)
			le.PutUint64(e[offAfter:], k.after)
			le.PutUint64(e[offBefore:], k.before)
		}
	}
	for id := range p.of {
		if p.of[id].latest != (WALPosition{}) {
			p.of[id].encode(entry(id))
		}
	}
	for id := range p.runs {
		if p.runs[id] == (Runs{}) || n == MaxPositionBytes {
			continue
		}
		e := entry(tagRuns + id)
		for i, run := range p.runs[id] {
			le.PutUint32(e[offRuns+4*i:], run)
		}
	}
	return n
}

// Decode adopts the positions that Encode has written.
func (p *Positions) Decode(b []byte) {
	for ; len(b) >= entrySize; b = b[entrySize:] {
		switch tag := le.Uint32(b[offNode:]); {
		case tag < wire.MaxNodes:
			p.of[tag].decode(b)
			p.runs[tag].add(runOf(p.of[tag].latest.Sequence))
		case tag-tagRuns < wire.MaxNodes:
			for i := range keptRuns {
				p.runs[tag-tagRuns][i] = le.Uint32(b[offRuns+4*i:])
			}
		case tag-tagSkip < keptSkips:
			p.Own.list[tag-tagSkip] = skip{le.Uint64(b[offAfter:]), le.Uint64(b[offBefore:])}
		}
	}
}

func (s *ackedPositions) encode(b []byte) {
	le.PutUint32(b[offLatestEpoch:], uint32(s.latest.JoinEpoch))
	le.PutUint64(b[offLatestSequence:], s.latest.Sequence)
	le.PutUint64(b[offBy:], uint64(s.by))
	le.PutUint64(b[offOthersSequence:], s.others.Sequence)
	le.PutUint32(b[offOthersEpoch:], uint32(s.others.JoinEpoch))
}

func (s *ackedPositions) decode(b []byte) {
	s.latest.JoinEpoch = wire.Epoch(le.Uint32(b[offLatestEpoch:]))
	s.latest.Sequence = le.Uint64(b[offLatestSequence:])
	s.by = wire.Incarnation(le.Uint64(b[offBy:]))
	s.others.Sequence = le.Uint64(b[offOthersSequence:])
	s.others.JoinEpoch = wire.Epoch(le.Uint32(b[offOthersEpoch:]))
}
