package replica

import (
	"sync/atomic"

	"wirepaxos/internal/wait"
)

// eventSync runs the linearizable reads that place the followers of new events, one at a time. It
// belongs to the loop.
type eventSync struct {
	reads   *reads
	open    *request // the read with the number begun; nil: it has ended
	begun   uint64
	wanted  uint64
	applied atomic.Uint64 // the number of the last read that has run
}

// Sync implements call.Events.
func (s *eventSync) Sync() (number uint64) {
	s.wanted = s.begun + 1
	s.Synced()
	return s.wanted
}

// Synced implements call.Events.
func (s *eventSync) Synced() (number uint64) {
	applied := s.applied.Load()
	hasEnded := s.open == nil || applied == s.begun || wait.Poll(s.open.done)
	if hasEnded && s.wanted > s.begun {
		s.begun++
		begun := s.begun
		s.open = newRead(func() {
			s.applied.Store(begun)
			s.reads.prompt()
		})
		s.reads.add(s.open)
	}
	return applied
}
