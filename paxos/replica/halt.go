package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"wirepaxos/paxos/internal/shell/frozen"
	"wirepaxos/paxos/node"
)

// A replica that ends halts its applier. That drops the records in the ring, and fails the streams
// of checkpoints and restores. To the disk this is a crash: the last whole checkpoint and the log
// stay, and the next start goes on from them.

// When Close, or an Open that fails, stops waiting, in samples of the watchdog.
const (
	haltSamples    = 4  // it halts the applier
	abandonSamples = 20 // it leaves a checkpoint or restore running
)

var (
	errHalted = fmt.Errorf("%w%.0w", ErrClosed, frozen.ErrEnded)
	errInUse  = errors.New("the state machine has not returned from a checkpoint, Restore or " +
		"Sync, and stays in use: these should end at the first error of their stream")
)

// halted reports whether the applier drops its records. A command that More has announced is still
// applied.
func (a *applier) halted() bool { return !a.more && a.halting.Load() }

// stream is the reader of a restore or the writer of a frozen state, until the applier halts.
type stream struct {
	applier *applier
	r       io.Reader
	w       io.Writer
}

func (s stream) Read(b []byte) (int, error) {
	if s.applier.halting.Load() {
		return 0, errHalted
	}
	return s.r.Read(b)
}

func (s stream) Write(b []byte) (int, error) {
	if s.applier.halting.Load() {
		return 0, errHalted
	}
	return s.w.Write(b)
}

// interruptible runs work on the whole state, which may take long. If the applier halts meanwhile,
// the work has failed, even if the state machine has ignored the error of its stream.
func (a *applier) interruptible(work func() error) error {
	a.progress.long.Add(1)
	defer a.progress.long.Add(-1)
	err := work()
	if a.halting.Load() {
		return cmp.Or(a.database.failed(), errHalted)
	}
	return err
}

// await waits until done is closed, and halts an applier that takes long. It returns an error if it
// leaves the state machine running.
func (w *watchdog) await(done <-chan struct{}) error {
	a := w.applier
	for samples := 1; ; samples++ {
		select {
		case <-done:
			return nil
		case <-time.After(samplePause):
		}
		if samples == haltSamples {
			a.halting.Store(true)
		}
		if s := w.current(); s != nil {
			a.halting.Store(true)
			return s
		}
		if samples >= abandonSamples && a.progress.long.Load() > 0 {
			return errInUse
		}
	}
}

// openUntil is openHost, unless ctx ends first.
func (r *Replica) openUntil(ctx context.Context, c *Config, s node.Spec) error {
	stop := context.AfterFunc(ctx, func() {
		r.applier.halting.Store(true)
		close(r.applier.canceled)
	})
	s.Cancel = ctx.Done()
	err := r.openHost(c, s)
	if stop() {
		return err
	}
	if err == nil {
		r.host.Close()
	}
	return ctx.Err()
}

// abort ends the applier after Open has failed with err.
func (r *Replica) abort(err error) error {
	defer r.end()
	r.applier.share.stop()
	ended := make(chan struct{})
	go func() {
		r.running.Wait()
		_ = r.applier.events.close() // keep the original error
		close(ended)
	}()
	if running := r.watchdog.await(ended); running != nil {
		return fmt.Errorf("%w; %w", err, running)
	}
	return err
}

// Canceled implements storage.Service.
func (f *feeder) Canceled() error {
	select {
	case <-f.to.canceled:
		return errHalted
	default:
		return nil
	}
}
