package replica

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/frozen"
)

// endless is a journal whose checkpoints and restores can go on until their stream fails. They then
// report success, which must not count.
type endless struct {
	journal
	isEndless atomic.Bool
	began     atomic.Bool
	deaf      chan struct{} // they wait for it instead; may be nil
}

func (m *endless) stall(move func([]byte) (int, error)) {
	m.began.Store(true)
	if m.deaf != nil {
		<-m.deaf
	}
	for _, err := move(nil); err == nil; _, err = move(nil) {
		time.Sleep(time.Millisecond)
	}
}

func (m *endless) Checkpoint() func(io.Writer) error {
	write := m.journal.Checkpoint()
	return func(w io.Writer) error {
		if !m.isEndless.Load() {
			return write(w)
		}
		m.stall(w.Write)
		return nil
	}
}

func (m *endless) Restore(r io.Reader) error {
	m.stall(r.Read)
	return nil
}

// startAlone returns a cluster of one replica, with a checkpoint and a command after it.
func startAlone(t *testing.T, m Machine) (*durable, Config) {
	d := newDurable(t)
	d.file.Nodes = d.file.Nodes[:1]
	must(t, d.openWith(0, m))
	r := d.replicas[0]
	_, err := r.Submit(within(t, time.Minute), []byte("first"))
	must(t, err)
	r.RequestCheckpoint()
	until(t, "there is a checkpoint", func() bool { return d.hasCheckpoint(0) })
	_, err = r.Submit(within(t, time.Minute), []byte("second"))
	must(t, err)
	return d, Config{File: d.file, Node: 1, StateDir: d.dirs[0]}
}

func (d *durable) hasCheckpoint(i int) bool {
	names, err := filepath.Glob(filepath.Join(d.dirs[i], "*.checkpoint"))
	must(d.t, err)
	return len(names) > 0
}

// checkAlone starts the replica of startAlone again, which has no peer to heal it.
func (d *durable) checkAlone() {
	d.t.Helper()
	d.open(0)
	got := linesOf(d.t, d.replicas[0], d.machines[0])
	if !slices.Equal(got, []string{"first", "second"}) || !d.replicas[0].Resumed() {
		d.t.Errorf("it has %q; resumed: %v", got, d.replicas[0].Resumed())
	}
}

func (m *endless) beginCheckpoint(t *testing.T, r *Replica) {
	m.isEndless.Store(true)
	until(t, "a checkpoint begins", func() bool {
		r.RequestCheckpoint()
		return m.began.Load()
	})
}

func TestCloseEndsCheckpoint(t *testing.T) {
	t.Parallel()
	m := &endless{}
	d, _ := startAlone(t, m)
	m.beginCheckpoint(t, d.replicas[0])
	d.close(0)
	d.checkAlone()
}

func TestCloseLeavesDeafCheckpoint(t *testing.T) {
	t.Parallel()
	m := &endless{deaf: make(chan struct{})}
	d, c := startAlone(t, m)
	r := d.replicas[0]
	d.replicas[0] = nil
	m.beginCheckpoint(t, r)
	if err := r.Close(); !errors.Is(err, errInUse) {
		t.Errorf("Close returns %v", err)
	}
	close(m.deaf)
	until(t, "the state directory is free", func() bool {
		c.Machine = &journal{}
		r, err := Open(c)
		return err == nil && r.Close() == nil
	})
	d.checkAlone()
}

func TestCancelEndsRestore(t *testing.T) {
	t.Parallel()
	for name, deaf := range map[string]chan struct{}{"reads": nil, "deaf": make(chan struct{})} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d, c := startAlone(t, &journal{})
			d.close(0)
			m := &endless{deaf: deaf}
			c.Machine = m
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			opened := make(chan error)
			go func() {
				_, err := OpenContext(ctx, c)
				opened <- err
			}()
			until(t, "the restore begins", m.began.Load)
			cancel()
			err := <-opened
			if !errors.Is(err, context.Canceled) || errors.Is(err, errInUse) != (deaf != nil) {
				t.Errorf("OpenContext returns %v", err)
			}
			if deaf != nil {
				close(deaf)
			}
			d.checkAlone()
		})
	}
}

// A replay does not wait for space in the ring once it is canceled.
func TestCancelEndsReplay(t *testing.T) {
	c := newCallee(&journal{})
	close(c.applier.canceled)
	command := append([]byte{kindCommand}, make([]byte, 60_000)...)
	for range 2 * ringBytes / len(command) {
		c.deliver(&paxos.Delivery{Sequence: 1, Data: command})
	}
	if err := c.applier.feeder.Canceled(); !errors.Is(err, frozen.ErrEnded) {
		t.Errorf("the journal learns %v", err)
	}
}
