package replica

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// faulty is a journal whose first checkpoint fails halfway, and whose Restore may fail.
type faulty struct {
	journal
	t                *testing.T
	writes, restores atomic.Int64
	rejects          atomic.Bool
}

func (m *faulty) Checkpoint() func(io.Writer) error {
	write, called := m.journal.Checkpoint(), false
	return func(w io.Writer) error {
		if called {
			m.t.Error("a frozen state is written twice")
		}
		called = true
		if m.writes.Add(1) == 1 {
			io.WriteString(w, "half")
			return errors.New("the cursor has failed")
		}
		return write(w)
	}
}

func (m *faulty) Restore(r io.Reader) error {
	m.restores.Add(1)
	if m.rejects.Load() {
		return errors.New("unknown format")
	}
	return m.journal.Restore(r)
}

// After a failed checkpoint the state is frozen again.
func TestFailedCheckpoint(t *testing.T) {
	d, m := newDurable(t), &faulty{t: t}
	d.open(0)
	d.open(1)
	must(t, d.openWith(2, m))
	until(t, "the checkpoint of the first level is retried", func() bool {
		return m.writes.Load() > 1
	})
	d.close(2)
	d.open(2)
}

// A replica whose Restore fails says so, and recovers once that works.
func TestFailedRestore(t *testing.T) {
	d, m := newDurable(t), &faulty{t: t}
	must(t, d.file.Set("storage=memory"))
	d.file.Timing.Lease = 200 * time.Millisecond
	d.open(0)
	d.open(1)
	until(t, "the log is trimmed", func() bool {
		_, err := d.replicas[0].Submit(within(t, time.Minute), []byte("x"))
		must(t, err)
		s, err := d.replicas[0].Status()
		return err == nil && s.Acceptors[0].Low > 1
	})
	m.rejects.Store(true)
	must(t, d.openWith(2, m))
	until(t, "the status has the error", func() bool {
		s, err := d.replicas[2].Status()
		return err == nil && slices.ContainsFunc(s.Trouble,
			func(line string) bool { return strings.Contains(line, "unknown format") })
	})
	m.rejects.Store(false)
	want := linesOf(t, d.replicas[0], d.machines[0])
	if got := linesOf(t, d.replicas[2], &m.journal); !slices.Equal(got, want) {
		t.Errorf("it has %d commands of %d", len(got), len(want))
	}
}
