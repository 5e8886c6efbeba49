package group

import (
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Ledger guards a role against acceptors that have lost their state.
//
// With storage "memory", only the first incarnation heard under a join epoch counts, since a later
// one has lost its promises. A restarted acceptor stays silent by itself until it rejoins, unless
// its state directory was copied or restored. All incarnations of a durable acceptor count, and the
// ledger records their acknowledged WAL positions for the rollback check (PROTOCOL.md, W5).
type Ledger struct {
	Durable   bool
	Recorded  *Positions // of the node; may be nil
	joinEpoch [wire.MaxAcceptors]wire.Epoch
	first     [wire.MaxAcceptors]wire.Incarnation
	acked     [wire.MaxAcceptors]ackedPositions
}

// WALPosition is an acknowledged WAL position: the number of a group commit under a join epoch.
type WALPosition struct {
	JoinEpoch wire.Epoch
	Sequence  uint64
}

func (w WALPosition) IsAfter(o WALPosition) bool {
	return w.JoinEpoch > o.JoinEpoch || w.JoinEpoch == o.JoinEpoch && w.Sequence > o.Sequence
}

// ackedPositions holds the WAL positions that an acceptor has acknowledged.
type ackedPositions struct {
	latest WALPosition
	by     wire.Incarnation // that acknowledged latest
	others WALPosition      // the latest of all other incarnations
}

func (s *ackedPositions) add(w WALPosition, by wire.Incarnation) {
	switch {
	case !w.IsAfter(s.latest):
		if by != s.by && w.IsAfter(s.others) {
			s.others = w
		}
	case by == s.by:
		s.latest = w
	default:
		*s = ackedPositions{latest: w, by: by, others: s.latest}
	}
}

// without returns the latest position that any incarnation except asker has acknowledged.
func (s *ackedPositions) without(asker wire.Incarnation) WALPosition {
	if asker == s.by {
		return s.others
	}
	return s.latest
}

// Admit reports whether m, a promise or vote of acceptor k, counts. It increments restarted if m is
// from a later incarnation.
func (v *Ledger) Admit(k int, m *wire.Message, restarted *uint64) bool {
	if v.Durable {
		if wire.IsRolledBack(m) {
			return false
		}
		// A message without a position did not wait for the disk.
		if wire.WALPosition(m) != 0 {
			w := WALPosition{m.FromSeat, wire.WALPosition(m)}
			v.acked[k].add(w, m.FromIncarnation)
			v.Recorded.add(m.From, w, m.FromIncarnation)
		}
		return true
	}
	if m.FromSeat > v.joinEpoch[k] {
		v.joinEpoch[k], v.first[k] = m.FromSeat, m.FromIncarnation
	}
	if v.first[k] == m.FromIncarnation {
		return true
	}
	if m.FromSeat == v.joinEpoch[k] {
		*restarted++ // else m is a late message from an earlier join epoch
	}
	return false
}

// Answer replies to the rollback check of acceptor k with the highest WAL position that its other
// incarnations have acknowledged.
func (v *Ledger) Answer(k int, m *wire.Message, out *outbox.Outbox) {
	w := out.Send(wire.KindWord, m.From)
	wire.SetRecaller(w, m.FromIncarnation)
	if k >= 0 {
		heard := v.acked[k].without(m.FromIncarnation)
		w.Flags = wire.FlagLast
		recorded := v.Recorded.without(m.From, m.FromIncarnation)
		if m.Flags&wire.FlagRecorded != 0 && recorded.IsAfter(heard) {
			heard = recorded
			w.Flags |= wire.FlagRecorded
		}
		if v.Recorded.hasDiverged(m) {
			w.Flags |= wire.FlagDiverged
		}
		w.Generation = uint32(heard.JoinEpoch)
		wire.SetWALPosition(w, heard.Sequence)
	}
}
