package delivery

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"math"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/runs"
	"wirepaxos/paxos/internal/shell/app"
)

// state is the application of a learner whose log is published. Its state is the number of values,
// and the table of their runs if there are any. After a restart a durable learner delivers the
// values since its checkpoint again.
type state struct {
	w  *Writer
	id paxos.NodeID
}

func (s state) Checkpoint() func(io.Writer) error {
	b := le.AppendUint64(le.AppendUint64(nil, magic), s.w.count)
	if len(s.w.learned.Runs()) > 0 {
		b = s.w.learned.Append(b)
	}
	return s.w.archive.before(func(w io.Writer) error {
		_, err := w.Write(b)
		return err
	})
}

// Backup implements app.Archive. The table and the values follow the number.
func (s state) Backup() func(io.Writer) error {
	count := s.w.count
	b := s.w.learned.Append(le.AppendUint64(le.AppendUint64(nil, magic), count))
	return func(w io.Writer) error {
		if _, err := w.Write(b); err != nil || s.id != s.w.learner {
			return err
		}
		return s.w.export(w, 0, count)
	}
}

var _ app.Archive = state{}

// Restore ignores the state of any other application, which the learner may have had before.
func (s state) Restore(r io.Reader) error {
	var words [2]uint64
	err := binary.Read(r, le, &words)
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return nil
	}
	if err != nil || words[0] != magic || s.id != s.w.learner {
		return err
	}
	t, err := runs.Read(r)
	if err != nil && err != io.EOF {
		return err
	}
	w := s.w
	w.moving.Lock()
	defer w.moving.Unlock()
	if t.Base == w.learned.Base { // else it is of the cluster before a disaster recovery
		w.learned = t
	}
	values := bufio.NewReader(r)
	if _, err := values.Peek(1); err != io.EOF {
		if err := w.load(values); err != nil {
			return err
		}
	}
	w.count = words[1]
	w.restore(&w.learned, w.count)
	return nil
}

// Read implements node.Reader. It tells readers of a new run before that has a value.
func (s state) Read(now paxos.Time, l *paxos.Learner, _ *paxos.Outbox) (due paxos.Time) {
	w := s.w
	if s.id != w.learner {
		return math.MaxInt64
	}
	if _, values, _ := l.Delivered(); l.Run() != w.run || values != w.count {
		w.follow(l.Run(), values)
	}
	w.setCatchingUp(isDurable(w.cluster) && !l.Fresh(now))
	return math.MaxInt64
}

// follow notes that the learner is in a run, and has so many values. It may have installed a
// snapshot, which does not say where the runs in between began. Its run then counts from the
// beginning of that gap, at which readers get an error anyway.
func (w *Writer) follow(run, count uint64) {
	if w.history() == 0 && run != 0 {
		w.name(HistoryOf(w.cluster, run))
	}
	w.learned.Base = w.history()
	history := w.learned.Base
	if run != 0 {
		history = HistoryOf(w.cluster, run)
	}
	w.learned.Begin(runs.Run{History: history, First: min(count, w.count)})
	w.run = run
	w.count = count
	w.reach(&w.learned, count)
}
