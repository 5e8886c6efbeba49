package server

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A probe gives up after probeTimeout, not counting the time in which it could not be answered.
// Progress starts that time again.
func TestProbe(t *testing.T) {
	const never, long, minute = time.Hour, 5 * time.Second, time.Minute
	const later, told, bound = long + time.Second, long + probeTimeout, 40 * time.Second
	for name, c := range map[string]struct {
		// From the start on, the store is busy, the process stalls, the replica advances, and
		// clients get answers for so long.
		busy, stall, advances, serves time.Duration

		answer time.Duration // of the first read
		others bool          // other reads are answered at once
		lost   bool
		took   time.Duration
	}{
		"answered":  {answer: time.Millisecond, took: time.Millisecond},
		"no quorum": {answer: never, lost: true, took: probeTimeout},

		"behind a long request": {busy: long, answer: later, took: later},
		"after a stall":         {stall: long, answer: later, took: later},
		"no quorum behind it":   {busy: long, answer: never, lost: true, took: told},
		"hung store":            {busy: never, answer: never, lost: true, took: bound},
		"hung store, live log": {busy: never, advances: never, answer: never, lost: true,
			took: bound},
		"busy store that serves": {busy: never, serves: never, answer: minute, took: minute},

		"behind a slow link":     {advances: never, answer: minute, took: minute},
		"advances, then cut off": {advances: long, answer: never, lost: true, took: told},
		"serves, then cut off":   {serves: long, answer: never, lost: true, took: told},
		"another passes":         {advances: never, answer: never, others: true, took: peekTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var reads atomic.Int64
			p := prober{
				timeout: func() time.Duration { return probeTimeout },
				read: func(ctx context.Context) error {
					if reads.Add(1) > 1 && c.others {
						return nil
					}
					select {
					case <-time.After(c.answer):
					case <-ctx.Done():
					}
					return ctx.Err()
				},
				idle: func() bool {
					time.Sleep(c.stall - time.Since(began))
					busy := time.Since(began) < c.busy
					if busy {
						time.Sleep(peekTimeout) // as peek does
					}
					return !busy
				},
				answered: func() uint64 { return uint64(min(time.Since(began), c.serves)) },
				progress: func() uint64 { // each step takes a new read
					asked := time.Duration(reads.Load()) * peekTimeout
					return uint64(min(time.Since(began), c.advances, asked))
				},
			}
			err := p.probe(t.Context())
			if took := time.Since(began); (err != nil) != c.lost || took != c.took {
				t.Errorf("%s: %v after %v, want an end after %v", name, err, took, c.took)
			}
		})
	}
}

func TestAdviceToClientsNamesTheStore(t *testing.T) {
	got := errDown{errors.New("add it again with `wirepaxos admin members add 1`")}.Error()
	if got != "CLUSTERDOWN add it again with `paxoskv admin members add 1`" {
		t.Error(got)
	}
}
