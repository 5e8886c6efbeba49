package server

import (
	"slices"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/store"
)

const (
	expiryInterval = 100 * time.Millisecond // between checks of the next expiry time
	expiryGrace    = time.Second            // extra wait of followers; the leader may run no store
)

// expireKeys submits an empty request when a key's expiry time passes in an idle store. Normally
// only the leader does this. It ends at feature level 8, at which Store.Expire takes over.
func (s *Server) expireKeys() {
	var before time.Duration // the replicated clock
	var since time.Time      // when it was first seen
	for removing := false; s.ended.Err() == nil; {
		var now, at time.Duration
		var level uint32
		s.replica.Peek(func() {
			now, at, _ = s.Store.NextExpiry()
			level = s.Store.AppliedLevel()
		})
		if level >= feature.ExpiryTicks {
			return
		}
		if now != before || since.IsZero() {
			before, since = now, time.Now()
		}
		late := time.Since(since) - max(at-now, 0)
		switch {
		case removing && at > now:
			removing = false
		case removing, // one request removes a limited number of keys
			late >= 0 && (late >= s.quorum.atLeast(expiryGrace) || s.replica.Leads()):
			s.waitForPause(true)
			_, err := s.write(&store.Request{Protocol: 2})
			removing = err == nil
		}
		if !removing {
			s.sleep(expiryInterval)
		}
	}
}

// readKeys runs fn as a linearizable read of some keys of the connection's database. If the time of
// one of them may be over, an empty log entry advances the replicated clock first.
func (c *conn) readKeys(keys [][]byte, fn func()) error {
	s := c.server
	s.checkSuspension(time.Now())
	needsLog := false
	err := s.read(func() {
		needsLog = slices.ContainsFunc(keys, func(key []byte) bool {
			return s.Store.MayHaveExpired(c.database, key)
		})
		if !needsLog {
			fn()
		}
	})
	if err != nil || !needsLog {
		return err
	}
	_, err = s.runWatched(reads, func() (store.Result, error) {
		return s.write(&store.Request{Protocol: 2})
	})
	if err != nil {
		return err
	}
	return s.read(fn)
}
