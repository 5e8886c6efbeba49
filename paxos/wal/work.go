package wal

import (
	"errors"
	"fmt"
	"sync/atomic"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/frozen"
)

// Work is a background disk operation that a role waits for. Another goroutine calls Do while the
// loop keeps running. The loop polls for the outcome, and retries after a failure.
type Work struct {
	role     string // the waiting role, for messages
	effect   string // what the role does not do until then
	do       func() error
	failed   bool        // the last attempt failed, and Tell has warned
	err      error       // of do
	finished atomic.Bool // Do has set err, and the loop has not read it

	// These belong to the loop.
	running bool // Do was asked for
	retryAt paxos.Time
	lastErr error
	full    bool // of lastErr; errors.Is allocates now and then, for a cache of the runtime
}

// RetryWork is the time between two tries.
const RetryWork paxos.Time = 100e6

// NewWork returns a Work. role and effect are for messages: the waiting role, and what it cannot do
// until do succeeds.
func NewWork(role, effect string, do func() error) *Work {
	return &Work{role: role, effect: effect, do: do}
}

// Do does the work. It is called once for each time that the work was begun.
func (w *Work) Do() error { return w.finish(w.do()) }

func (w *Work) finish(err error) error {
	w.err = err
	w.finished.Store(true) // from here on w belongs to the loop
	return err
}

// Tell is Do, and warns when the work begins to fail and when it succeeds again.
func (w *Work) Tell(warn func(format string, args ...any)) {
	failed := w.failed
	err := w.do()
	w.failed = err != nil
	if err != nil && !failed && !errors.Is(err, frozen.ErrEnded) {
		warn("%s %s: %v; it keeps trying", w.role, w.effect, err)
	} else if err == nil && failed {
		warn("%s: the state directory can be written again", w.role)
	}
	_ = w.finish(err) // already reported
}

// Trouble returns a health warning if the last attempt failed, or else "".
func (w *Work) Trouble() string {
	if w == nil || w.lastErr == nil {
		return ""
	}
	return fmt.Sprintf("%s %s: %v", w.role, w.effect, w.lastErr)
}

// Running reports whether the work was begun, and the loop has not seen its end.
func (w *Work) Running() bool { return w.running }

// Err returns the last outcome that the loop has collected.
func (w *Work) Err() error { return w.lastErr }

// Poll starts the write unless it is under way, and reports once that it has succeeded.
func (w *Work) Poll(now paxos.Time, start func(*Work)) bool {
	if w.Idle(now) {
		w.Begin(start)
	}
	return w.Ended(now) && w.lastErr == nil
}

// LacksSpace reports whether the last attempt has failed on a full disk.
func (w *Work) LacksSpace() bool { return w.full }

// Idle reports whether the write may begin: it is not under way, and has not just failed.
func (w *Work) Idle(now paxos.Time) bool { return !w.running && now >= w.retryAt }

// Begin has start call Do on another goroutine.
func (w *Work) Begin(start func(*Work)) {
	w.running = true
	start(w)
}

// Over reports whether a write has finished and Ended has not collected it yet.
func (w *Work) Over() bool { return w.running && w.finished.Load() }

// Ended reports once that a write has ended. lastErr is its outcome.
func (w *Work) Ended(now paxos.Time) bool {
	if !w.Over() {
		return false
	}
	w.running = false
	w.finished.Store(false)
	w.lastErr = w.err
	w.full = isFull(w.err)
	if w.lastErr != nil {
		w.retryAt = now + RetryWork
	}
	return true
}
