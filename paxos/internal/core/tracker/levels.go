package tracker

import "wirepaxos/paxos/internal/core/wire"

// Levels tracks the learners' feature levels. A leader raises the level as soon as all learners
// support a higher one (U4).
type Levels struct {
	ids          []wire.NodeID // all learners
	missingAfter wire.Time
	of           [wire.MaxNodes]levelReport
	InForce      wire.Level // the highest that any learner has delivered
	since        wire.Time  // when this proposer began to lead
}

// NewLevels returns a tracker that ignores a learner once it has been silent for missingAfter.
func NewLevels(learners []wire.NodeID, missingAfter wire.Time) Levels {
	return Levels{ids: learners, missingAfter: missingAfter}
}

// Relist replaces the list of all learners.
func (t *Levels) Relist(learners []wire.NodeID) { t.ids = learners }

// Lead restarts the wait for unresponsive learners.
func (t *Levels) Lead(now wire.Time) { t.since = now }

// levelReport is the feature level in a learner's last lease renewal.
type levelReport struct {
	level wire.Level // the highest that it supports
	heard wire.Time
}

// Note records the feature levels in a learner's lease renewal.
func (t *Levels) Note(now wire.Time, m *wire.Message) {
	t.of[m.From] = levelReport{wire.SupportedLevel(m), now}
	t.InForce = wire.MaxLevel(t.InForce, wire.LevelInForce(m))
}

// counts reports whether a learner was heard recently enough to limit the feature level.
func (t *Levels) counts(now wire.Time, id wire.NodeID) bool {
	return now-max(t.of[id].heard, t.since) < t.missingAfter
}

// Possible returns the highest feature level that all recently heard learners support.
func (t *Levels) Possible(now wire.Time) wire.Level {
	level := wire.Level{Library: wire.AnyLevel, Application: wire.AnyLevel}
	for _, id := range t.ids {
		if t.counts(now, id) {
			level = wire.MinLevel(level, t.of[id].level)
		}
	}
	return withoutAny(level)
}

// Laggards returns the learners that support a lower feature level than others do.
func (t *Levels) Laggards(now wire.Time) (list []wire.NodeID) {
	wanted := wire.Level{}
	for _, id := range t.ids {
		if t.counts(now, id) {
			wanted = wire.MaxLevel(wanted, withoutAny(t.of[id].level))
		}
	}
	for _, id := range t.ids {
		if t.counts(now, id) && !wire.Covers(t.of[id].level, wanted) {
			list = append(list, id)
		}
	}
	return list
}

// withoutAny replaces the components that are AnyLevel with 0.
func withoutAny(l wire.Level) wire.Level {
	if l.Library == wire.AnyLevel {
		l.Library = 0
	}
	if l.Application == wire.AnyLevel {
		l.Application = 0
	}
	return l
}
