package paxos

import "fmt"

// levels is by which rules a learner applies the log.
type levels struct {
	level Level // in force in the next instance
	needs Level // the log goes on at this one, which is too high; zero: it does not
	told  bool  // that was said
}

// canApply reports whether this learner may deliver a batch. One that raises the level above its
// own ends delivery (U2).
func (l *Learner) canApply(batch []byte) bool {
	return l.levels.needs == (Level{}) && (len(batch) != riseSize || l.canRise(batch))
}

func (l *Learner) canRise(batch []byte) bool {
	level, ok := riseIn(batch)
	return !ok || l.reaches(level)
}

// reaches reports whether this learner can apply a level. If not, it delivers nothing any more.
func (l *Learner) reaches(level Level) bool {
	if !l.cfg.Level.covers(level) {
		l.levels.needs = level
	}
	return l.levels.needs == (Level{})
}

// Ended reports whether delivery has ended for good: the application missed values, the log has
// forked, or it goes on at a level above the learner's.
func (l *Learner) Ended() bool { return l.missed != 0 || l.levels.needs != (Level{}) || l.Forked() }

// end is called in each step once delivery has ended. The learner unregisters, so that its
// watermark neither holds the log back nor lets it be trimmed.
func (l *Learner) end(out *Outbox) {
	if l.Forked() && !l.history.told {
		l.history.told = true
		l.Leave(out)
		out.event(l.Fork())
	}
	if s := &l.levels; s.needs != (Level{}) && !s.told {
		s.told = true
		l.Leave(out)
		out.event(Event{Kind: EventOutdated, Instance: l.next, Level: s.needs})
	}
}

// raise applies a rise of the level that was chosen in instance i.
func (l *Learner) raise(to Level, i Instance, out *Outbox) {
	if next := l.levels.level.or(to); next != l.levels.level {
		l.levels.level = next
		out.event(Event{Kind: EventLevel, Instance: i, Level: next})
	}
}

// Level returns the level that is in force in the next instance.
func (l *Learner) Level() Level { return l.levels.level }

// claimedLevel returns the level that this learner tells proposers it can apply (U4). AnyLevel
// stays: it marks a learner without an application.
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

// HoldsLevel reports whether only HoldLevel keeps this learner from offering a higher level.
func (l *Learner) HoldsLevel() bool { return !l.claimedLevel().covers(l.cfg.Level) }

// Outdated returns why delivery has ended, if that is because of the level.
func (l *Learner) Outdated() error {
	if l.levels.needs == (Level{}) {
		return nil
	}
	return outdated(l.levels.needs)
}

func outdated(needs Level) error {
	return fmt.Errorf("delivery has stopped: the log goes on at level %v, and this program is too "+
		"old for that: install the one that the others have, and start it again", needs)
}

// The level is a part of a learner's state, unless it is 0: an entry of client 0, as time and
// membership are. Learners from before there were levels take it for a damaged membership, and
// refuse the state.

// levelMark is where the other entries have an instance or a time, and neither is that high.
const levelMark = 1<<64 - 1

func (l Level) save(entry []byte) {
	clear(entry)
	put2(entry[8:], levelMark, l.bits())
}

// loadLevel reads an entry of client 0. ok is false if it is another one.
func loadLevel(entry []byte) (l Level, ok bool) {
	return levelOf(le.Uint64(entry[16:])), le.Uint64(entry[8:]) == levelMark
}
