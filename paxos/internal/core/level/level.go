// Package level keeps a learner from applying what its program does not understand. PROTOCOL.md,
// "Level", has the rules.
package level

import "wirepaxos/paxos/internal/core/wire"

// State is a learner's feature level. Once the log needs a level that the learner does not
// support, State admits nothing more (U2).
type State struct {
	supported wire.Level
	hold      bool
	inForce   wire.Level
	needs     wire.Level
}

// New returns the state at level zero. With hold the learner advertises no higher level than is in
// force.
func New(supported wire.Level, hold bool) State { return State{supported: supported, hold: hold} }

// Admits reports whether the learner may deliver a batch.
func (s *State) Admits(batch []byte) bool {
	return !s.Ended() && (len(batch) != wire.LevelBatchSize || s.admitsRaise(batch))
}

func (s *State) admitsRaise(batch []byte) bool {
	level, ok := wire.LevelIn(batch)
	return !ok || s.Require(level)
}

// Require reports whether the learner supports a level. If not, delivery ends for good.
func (s *State) Require(level wire.Level) bool {
	if !wire.Covers(s.supported, level) {
		s.needs = level
	}
	return !s.Ended()
}

// Raise applies an upgrade that was admitted, and reports whether the level has changed.
func (s *State) Raise(to wire.Level) bool {
	was := s.inForce
	s.inForce = wire.MaxLevel(was, to)
	return s.inForce != was
}

// Restore takes the level of a checkpoint, which has passed Require.
func (s *State) Restore(level wire.Level) { s.inForce = level }

// InForce returns the level of the next instance.
func (s *State) InForce() wire.Level { return s.inForce }

// Ended reports whether the log needs a level that the learner does not support.
func (s *State) Ended() bool { return s.needs != (wire.Level{}) }

// Needs returns that level.
func (s *State) Needs() wire.Level { return s.needs }

// Claimed returns the level to advertise to proposers (U4). It preserves AnyLevel, which marks a
// learner without an application.
func (s *State) Claimed() wire.Level {
	if !s.hold {
		return s.supported
	}
	held := s.inForce
	if s.supported.Application == wire.AnyLevel {
		held.Application = wire.AnyLevel
	}
	return held
}

// Held reports whether only the hold keeps the learner from advertising a higher level.
func (s *State) Held() bool { return !wire.Covers(s.Claimed(), s.supported) }
