package paxos

import (
	"wirepaxos/paxos/internal/session"
	"wirepaxos/paxos/internal/wire"
)

// Roster returns the latest roster that was delivered. A learner allocates when that changes.
func (l *Learner) Roster() Roster { return l.roster }

// applyRoster applies a roster that was chosen in instance i, if it is the next version and keeps
// every replica whose vote may still be needed (G1).
func (l *Learner) applyRoster(v *Value, i Instance) {
	next, ok := wire.DecodeRoster(v.Data)
	ok = ok && next.Version == l.roster.Version+1 && i >= l.cfg.Members.First &&
		l.levels.level.Library >= wire.LevelRoster
	for _, e := range l.roster.Replicas {
		ok = ok && (next.Has(e.Node) || !l.voters.NodesFrom(i).Has(e.Node))
	}
	if !ok {
		l.Counters.VoidChanges++
		return
	}
	l.roster = next
}

// A checkpoint stores the encoded roster in as many metadata entries as it needs.
const (
	rosterMark   = levelMark - 1
	rosterOffset = 16
	rosterChunk  = session.EntrySize - rosterOffset
)

// rosterEntries returns how many entries a roster takes.
func rosterEntries(r Roster) int {
	if r.Version == 0 {
		return 0
	}
	return (wire.RosterSize(r) + rosterChunk - 1) / rosterChunk
}

// saveRoster writes the entries of a roster to b, and returns their length.
func saveRoster(r Roster, b []byte) (n int) {
	if r.Version == 0 {
		return 0
	}
	for rest := wire.EncodeRoster(r); len(rest) > 0; n += session.EntrySize {
		entry := b[n : n+session.EntrySize]
		clear(entry)
		le.PutUint64(entry[8:], rosterMark)
		rest = rest[copy(entry[rosterOffset:], rest):]
	}
	return n
}
