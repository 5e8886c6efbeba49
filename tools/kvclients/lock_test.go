package kvclients

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"
)

// lease is how long a lock lasts unless its holder refreshes it.
const lease = 500 * time.Millisecond

// span is an interval in which a holder relied on the lock.
type span struct{ from, to time.Time }

// worker takes the lock again and again, and notes when it held it.
type worker struct {
	t     *testing.T
	locks *redislock.Client
	held  []span
}

// work takes the lock if it is free, refreshes it once, and releases it. The lease runs from before
// the request, so that the holder stops in time.
func (w *worker) work(ctx context.Context) {
	asked := time.Now()
	lock, err := w.locks.Obtain(ctx, "lock", lease, nil)
	if err != nil {
		return
	}
	s := span{from: time.Now()}
	ends := asked.Add(lease)
	time.Sleep(rand.N(10 * time.Millisecond))
	asked = time.Now()
	switch err := lock.Refresh(ctx, lease, nil); {
	case err == nil:
		ends = asked.Add(lease)
	case errors.Is(err, redislock.ErrNotObtained) && time.Now().Before(ends):
		w.t.Errorf("the lock was lost %v before its end", time.Until(ends))
	}
	time.Sleep(rand.N(10 * time.Millisecond))
	s.to = time.Now()
	if s.to.After(ends) {
		s.to = ends
	}
	_ = lock.Release(ctx) // else it ends by itself
	if s.from.Before(s.to) {
		w.held = append(w.held, s)
	}
}

// Whoever takes a lock on any replica holds it alone, while replicas are killed.
func (s *store) testLock(t *testing.T) {
	s.t = t
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	var workers []*worker
	var running sync.WaitGroup
	var done atomic.Bool
	for i := range 6 {
		client := redis.NewClient(&redis.Options{Addr: s.replicas()[i%3].Addr})
		defer client.Close()
		w := &worker{t: t, locks: redislock.New(client)}
		workers = append(workers, w)
		running.Go(func() {
			for ctx.Err() == nil && (!done.Load() || len(w.held) == 0) {
				w.work(ctx)
				time.Sleep(rand.N(5 * time.Millisecond))
			}
		})
	}
	for i := range 6 {
		time.Sleep(rand.N(500 * time.Millisecond))
		s.kill(i%3 + 1)
	}
	done.Store(true)
	running.Wait()
	var all []span
	for i, w := range workers {
		if len(w.held) == 0 {
			t.Errorf("worker %d did not get the lock in time", i)
		}
		all = append(all, w.held...)
	}
	slices.SortFunc(all, func(a, b span) int { return a.from.Compare(b.from) })
	for i := 1; i < len(all); i++ {
		if early := all[i-1].to.Sub(all[i].from); early > 0 {
			t.Errorf("two held the lock for %v", early)
		}
	}
	t.Logf("the lock was held %d times", len(all))
}
