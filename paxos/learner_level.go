package paxos

import (
	"wirepaxos/paxos/internal/outbox"
	"wirepaxos/paxos/internal/wire"
)

// levels is a learner's feature level state.
type levels struct {
	level Level // in force in the next instance
	needs Level // an unsupported feature level that the log requires; zero: none
	told  bool  // EventOutdated was emitted
}

// canApply reports whether this learner may deliver a batch. A batch that switches to an
// unsupported feature level ends delivery (U2).
func (l *Learner) canApply(batch []byte) bool {
	return l.levels.needs == (Level{}) && (len(batch) != wire.LevelBatchSize || l.canRaise(batch))
}

func (l *Learner) canRaise(batch []byte) bool {
	level, ok := wire.LevelIn(batch)
	return !ok || l.reaches(level)
}

// reaches reports whether this learner supports a feature level. If not, delivery ends for good.
func (l *Learner) reaches(level Level) bool {
	if !wire.Covers(l.cfg.Level, level) {
		l.levels.needs = level
	}
	return l.levels.needs == (Level{})
}

// Ended reports whether delivery has ended for good: the application missed values, the log has
// forked, or it requires an unsupported feature level.
func (l *Learner) Ended() bool {
	return l.snapshot.missed != 0 || l.levels.needs != (Level{}) || l.Forked()
}

// end is called in each step once delivery has ended. The learner unregisters, so that its
// watermark neither holds the log back nor lets it be trimmed.
func (l *Learner) end(out *Outbox) {
	if l.Forked() && !l.history.told {
		l.history.told = true
		l.Leave(out)
		outbox.Emit(out, l.Fork())
	}
	if s := &l.levels; s.needs != (Level{}) && !s.told {
		s.told = true
		l.Leave(out)
		outbox.Emit(out, Event{Kind: EventOutdated, Instance: l.next, Level: s.needs})
	}
}

// raise applies a feature-level upgrade that was chosen in instance i.
func (l *Learner) raise(to Level, i Instance, out *Outbox) {
	if next := wire.MaxLevel(l.levels.level, to); next != l.levels.level {
		l.levels.level = next
		outbox.Emit(out, Event{Kind: EventLevel, Instance: i, Level: next})
	}
}

// Level returns the feature level that is in force in the next instance.
func (l *Learner) Level() Level { return l.levels.level }

// claimedLevel returns the feature level that this learner advertises to proposers (U4). It
// preserves AnyLevel, which marks a learner without an application.
func (l *Learner) claimedLevel() Level {
	if !l.cfg.HoldLevel {
		return l.cfg.Level
	}
	held := l.levels.level
	if l.cfg.Level.Application == AnyLevel {
		held.Application = AnyLevel
	}
	return held
}

// HoldsLevel reports whether only HoldLevel keeps this learner from advertising a higher level.
func (l *Learner) HoldsLevel() bool { return !wire.Covers(l.claimedLevel(), l.cfg.Level) }

// Outdated returns an error if delivery has ended because of an unsupported feature level.
func (l *Learner) Outdated() error {
	if l.levels.needs == (Level{}) {
		return nil
	}
	return outbox.OutdatedError(l.levels.needs)
}

// A checkpoint stores a non-zero feature level in a metadata entry (client id 0), like time and
// membership. Learners that predate feature levels reject it as a damaged membership.

// levelMark tags a feature-level entry. Other entries have a lower number there: instance or time.
const levelMark = 1<<64 - 1

// loadLevel reads the feature level from a checkpoint entry. ok is false for other metadata.
func loadLevel(entry []byte) (l Level, ok bool) {
	return wire.LevelOf(le.Uint64(entry[16:])), le.Uint64(entry[8:]) == levelMark
}

func saveLevel(l Level, entry []byte) {
	clear(entry)
	wire.Put2(entry[8:], levelMark, wire.LevelBits(l))
}
