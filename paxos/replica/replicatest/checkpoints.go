package replicatest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"
	"testing/iotest"
	"time"
)

// The trials of Checkpoint and Restore.

// freeze calls Checkpoint, and returns a function that writes the checkpoint once.
func (r *run) freeze() func() ([]byte, error) {
	write := r.machine.Checkpoint()
	return sync.OnceValues(func() ([]byte, error) {
		if write == nil {
			return nil, errors.New("it returns nil in place of a function")
		}
		var b bytes.Buffer
		err := guard(func() error { return write(&b) })
		return b.Bytes(), err
	})
}

// resume restores the checkpoint of the first stop, and then visits all of them.
func (r *run) resume(checkpoint io.Reader, stops ...stop) error {
	r.position, r.emitted = stops[0].position, 0
	if r.position > 0 {
		r.emitted = r.emissions[r.position-1].total
	}
	err := r.machine.Restore(checkpoint)
	if err == nil {
		err = r.visit(stops...)
	}
	if err != nil {
		return fmt.Errorf("restored at position %d: %w", stops[0].position, err)
	}
	return nil
}

func (s *script) takeCheckpoints() (err error) {
	r := s.start()
	for i, at := range s.stops {
		if err = r.advance(at.position); err != nil {
			return err
		}
		s.stops[i].checkpoint, err = r.freeze()()
		if err = cmp.Or(err, r.visit(at)); err != nil {
			return err
		}
	}
	return nil
}

// restoreNew is a restart. A part of the state that no query shows may show in later results.
func (s *script) restoreNew() error {
	for i, at := range s.stops {
		if err := s.start().resume(bytes.NewReader(at.checkpoint), s.stops[i:]...); err != nil {
			return err
		}
	}
	return nil
}

// restoreUsed gives a running replica snapshots: later states, and then earlier ones.
func (s *script) restoreUsed() error {
	r := s.start()
	for _, at := range s.stops {
		if err := r.resume(bytes.NewReader(at.checkpoint), at); err != nil {
			return err
		}
	}
	for i, at := range s.stops {
		if err := r.resume(bytes.NewReader(at.checkpoint), s.stops[i:]...); err != nil {
			return err
		}
	}
	return nil
}

func (s *script) restoreSlowly() error {
	for _, at := range s.stops {
		err := s.start().resume(iotest.OneByteReader(bytes.NewReader(at.checkpoint)), at)
		if err != nil {
			return err
		}
	}
	return nil
}

// writeLate writes each checkpoint after further commands.
func (s *script) writeLate() error {
	r := s.start()
	for i, at := range s.stops[:len(s.stops)-1] {
		write := r.freeze()
		// Apply may wait until the frozen state is released, as a database does to grow its file.
		timer := time.AfterFunc(250*time.Millisecond, func() { _, _ = write() })
		err := r.advance(s.stops[i+1].position)
		timer.Stop()
		checkpoint, writeErr := write()
		if err = cmp.Or(err, writeErr); err != nil {
			return err
		}
		if err = s.start().resume(bytes.NewReader(checkpoint), s.stops[i:]...); err != nil {
			return fmt.Errorf("frozen at position %d, written at %d, and %w", at.position,
				r.position, err)
		}
	}
	return nil
}

// fullDisk is a writer that fails.
type fullDisk struct{ failed bool }

func (d *fullDisk) Write([]byte) (int, error) {
	d.failed = true
	return 0, errors.New("no space left on the test's device")
}

func (s *script) failWrites() error {
	r := s.start()
	for _, at := range s.stops {
		if err := r.visit(at); err != nil {
			return err
		}
		var disk fullDisk
		if r.machine.Checkpoint()(&disk) == nil && disk.failed {
			return errors.New("it returns nil although the disk is full")
		}
	}
	return nil
}
