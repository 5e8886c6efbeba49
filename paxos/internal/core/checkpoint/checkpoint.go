// Package checkpoint encodes a learner's replicated state, apart from the sessions.
//
// It precedes the sessions, in entries of their size with client id 0. What still has its initial
// value is omitted. WIRE.md has the layout.
package checkpoint

import (
	"encoding/binary"
	"slices"

	"wirepaxos/paxos/internal/core/lineage"
	"wirepaxos/paxos/internal/core/logclock"
	"wirepaxos/paxos/internal/core/session"
	"wirepaxos/paxos/internal/core/wire"
)

// Head is the metadata of a checkpoint or snapshot.
type Head struct {
	Time    logclock.Learner
	Members wire.Membership
	Level   wire.Level
	Terms   lineage.Terms
	Roster  wire.Roster
	Run     uint64 // paxos.Learner.Run
}

// The second word of an entry is one of these marks, or a lower number: instance or time.
const (
	// Learners that predate feature levels reject a level as a damaged membership. The terms follow
	// the level: release 0.2.0 ignores those bytes, and reads the level from each such entry.
	levelMark, termsOffset = 1<<64 - 1, 24

	// The run follows the terms. Releases up to 0.10.0 ignore it, and write 0.
	runOffset = session.EntrySize - 8

	// The encoded roster takes as many entries as it needs.
	rosterMark, rosterOffset = levelMark - 1, 16
)

var le = binary.LittleEndian

// Append appends the entries to b.
func (h *Head) Append(b []byte) []byte {
	entry := func() []byte {
		b = append(b, make([]byte, session.EntrySize)...)
		return b[len(b)-session.EntrySize:]
	}
	if h.Time != (logclock.Learner{}) {
		h.Time.Save(entry())
	}
	if h.Members.Epoch != wire.FirstEpoch {
		h.Members.Encode(entry()[8:])
	}
	entries := h.Terms.Entries()
	if h.Level != (wire.Level{}) || h.Run != 0 {
		entries = max(entries, 1)
	}
	for k := range entries {
		e := entry()
		wire.Put2(e[8:], levelMark, wire.LevelBits(h.Level))
		h.Terms.Save(e[termsOffset:], k)
		le.PutUint64(e[runOffset:], h.Run)
	}
	if h.Roster.Version != 0 {
		roster := wire.EncodeRoster(h.Roster)
		for part := range slices.Chunk(roster, session.EntrySize-rosterOffset) {
			e := entry()
			le.PutUint64(e[8:], rosterMark)
			copy(e[rosterOffset:], part)
		}
	}
	return b
}

// Read reads the entries at the start of b, and returns the sessions behind them. first is the
// membership of a checkpoint that names none. ok is false if an entry is damaged.
func Read(b []byte, first wire.Membership) (h Head, sessions []byte, ok bool) {
	var roster []byte
	h.Members, ok = first, true
	for ; ok && len(b) >= session.EntrySize && le.Uint64(b) == 0; b = b[session.EntrySize:] {
		time, isTime := logclock.Load(b)
		switch {
		case le.Uint64(b[8:]) == rosterMark:
			roster = append(roster, b[rosterOffset:session.EntrySize]...)
		case isTime:
			h.Time = time
		case le.Uint64(b[8:]) == levelMark:
			h.Level = wire.LevelOf(le.Uint64(b[16:]))
			h.Terms.Load(b[termsOffset:])
			h.Run = le.Uint64(b[runOffset:])
		default:
			h.Members, ok = wire.DecodeMembership(b[8:session.EntrySize])
		}
	}
	if ok && roster != nil {
		h.Roster, ok = wire.DecodeRoster(roster)
	}
	h.Terms.Continue(h.Time.Ballot)
	return h, b, ok
}
