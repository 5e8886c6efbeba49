package server

import (
	"time"

	"wirepaxos/cmd/paxoskv/store"
)

const (
	expiryPause = 100 * time.Millisecond // between two looks at the next deadline
	expiryGrace = time.Second            // for the leader, which need not be a replica of the store
)

// expireKeys submits an empty request when a key's deadline has passed and nobody writes. That
// moves the log's clock, which alone ends keys. The leader does it for all.
func (s *Server) expireKeys() {
	var before time.Duration // the log's clock
	var since time.Time      // when it was first seen
	for removing := false; s.ended.Err() == nil; {
		var now, at time.Duration
		s.replica.Peek(func() { now, at, _ = s.Store.NextExpiry() })
		if now != before || since.IsZero() {
			before, since = now, time.Now()
		}
		late := time.Since(since) - max(at-now, 0)
		switch {
		case removing && at > now:
			removing = false
		case removing, // one request removes only so many
			late >= 0 && (late >= s.quorum.atLeast(expiryGrace) || s.replica.Leads()):
			s.waitForPause(true)
			_, err := s.run(&store.Request{Protocol: 2}, writes)
			removing = err == nil
		}
		if !removing {
			s.sleep(expiryPause)
		}
	}
}
