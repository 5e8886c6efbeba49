package delivery

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
)

// submitter owns a tray: an array of submission slots (cells). It is safe for concurrent use.
type submitter struct {
	log   *Log
	tray  tray
	free  chan int // cells
	cells []waiter

	closing atomic.Bool
	over    chan struct{} // closed when no answer comes any more
	running sync.WaitGroup
}

// waiter waits for the answer of a cell.
type waiter struct {
	state  atomic.Uint32
	answer chan answer // capacity 1
}

type answer struct {
	status   Status
	position uint64
}

// States of a waiter.
const (
	idle      = iota
	waits     // for the answer
	abandoned // the learner has taken the value, and the goroutine has gone
)

var errService = errors.New("the cluster runs a service, which applies only the commands of its " +
	"replicas and their clients: submit it through one of those")

// Submit appends a value to the log of all learners, and returns its position. An error is
// NotApplied or Unknown, and says why. The position is NoPosition if this learner missed the value.
func (l *Log) Submit(ctx context.Context, value []byte) (position uint64, err error) {
	s, err := l.submitting()
	if err != nil {
		return 0, fmt.Errorf("%w: %w", NotApplied, err)
	}
	if maxSize := l.file.layout.largest; len(value) > maxSize {
		return 0, fmt.Errorf("%w: it has %d bytes, and the cluster takes %d", NotApplied,
			len(value), maxSize)
	}
	var cell int
	select {
	case cell = <-s.free:
	case <-ctx.Done():
		return 0, fmt.Errorf("%w: %w", NotApplied, l.explain(ctx.Err()))
	case <-s.over:
		return 0, fmt.Errorf("%w: %w", NotApplied, ErrEnded)
	}
	s.cells[cell].state.Store(waits)
	s.ask(cell, value)
	a, err := s.await(ctx, cell)
	switch {
	case a.status == Applied:
		return a.position, nil
	case err == nil && l.isStopped():
		err = ErrEnded
	case err == nil && a.status == NotApplied:
		err = errService
	case err == nil:
		err = errors.New("the session of its learner expired, or the learner was killed")
	}
	return 0, fmt.Errorf("%w: %w", a.status, err)
}

// await returns the answer in a cell that was asked, and the reason if it has given up.
func (s *submitter) await(ctx context.Context, cell int) (answer, error) {
	if s.log.isStopped() { // a learner that stops later answers the cell
		return s.giveUp(cell), ErrEnded
	}
	select {
	case a := <-s.cells[cell].answer:
		s.free <- cell
		return a, nil
	case <-ctx.Done():
		return s.giveUp(cell), s.log.explain(ctx.Err())
	case <-s.over:
		return s.giveUp(cell), ErrEnded
	}
}

// isStopped reports whether the learner has stopped cleanly, and has left the log for its return.
func (l *Log) isStopped() bool { return l.memory.word32(atStopped).Load() == uint32(l.Starts()) }

// explain adds the reason for a missing answer, if known, to a context's error.
func (l *Log) explain(err error) error {
	if l.Running() {
		return err
	}
	return fmt.Errorf("%w: the learner was killed", err)
}

// submitting returns the submitter of the log, and locks a tray the first time. The kernel releases
// the lock when this process ends in any way.
func (l *Log) submitting() (*submitter, error) {
	l.claim.Lock()
	defer l.claim.Unlock()
	if l.submitter != nil {
		return l.submitter, nil
	}
	f := &l.file.layout
	if f.events {
		return nil, errService
	}
	if f.trays == 0 {
		return nil, l.file.errorf("its learner submits nothing: make its node a client too, with " +
			`roles = ["learner", "client"] in the cluster file`)
	}
	for i := range f.trays {
		if l.file.lock(1 + i) {
			l.submitter = newSubmitter(l, l.shared.tray(f, i))
			return l.submitter, nil
		}
	}
	return nil, l.file.errorf("%d processes submit already, and there is no room for another one",
		f.trays)
}

// newSubmitter empties a tray that its last owner may have left in any state.
func newSubmitter(l *Log, t tray) *submitter {
	s := &submitter{log: l, tray: t, free: make(chan int, t.layout.cells),
		cells: make([]waiter, t.layout.cells), over: make(chan struct{})}
	for cell := range s.cells {
		s.cells[cell].answer = make(chan answer, 1)
		if state := t.state(cell); state.CompareAndSwap(cellAsked, cellFree) ||
			state.CompareAndSwap(cellAnswered, cellFree) || state.Load() == cellFree {
			s.free <- cell
		} else {
			s.cells[cell].state.Store(abandoned)
		}
	}
	s.running.Go(s.collect)
	return s
}

// ask puts a value into a submission slot and tells the learner.
func (s *submitter) ask(cell int, value []byte) {
	c := s.tray.cell(cell)
	c.word32(atCellLength).Store(uint32(len(value)))
	copy(c[cellHeader:], value)
	s.tray.state(cell).Swap(cellAsked)
	s.log.shared.word32(atSubmitted).Add(1)
	s.log.shared.bell(atAsked).ring()
}

// giveUp cancels a submission. It returns Unknown, or the answer, if it is too late for that.
func (s *submitter) giveUp(cell int) answer {
	w := &s.cells[cell]
	switch {
	case s.tray.state(cell).CompareAndSwap(cellAsked, cellFree):
		w.state.Store(idle)
		s.free <- cell
		return answer{status: NotApplied}
	case w.state.CompareAndSwap(waits, abandoned):
		return answer{status: Unknown}
	}
	a := <-w.answer // it has just come
	s.free <- cell
	return a
}

// collect passes on the answers until the log has ended or is closed.
func (s *submitter) collect() {
	defer close(s.over)
	answered := func() bool {
		for cell := range s.cells {
			if s.tray.state(cell).Load() == cellAnswered {
				return true
			}
		}
		return s.closing.Load() || s.log.ended.Load() != 0
	}
	for last := false; !last; {
		s.tray.answered.sleep(answered, 0)
		last = s.closing.Load() || s.log.ended.Load() != 0
		for cell := range s.cells {
			s.pass(cell)
		}
	}
}

// pass passes on the answer in a submission slot, if there is one.
func (s *submitter) pass(cell int) {
	state, w := s.tray.state(cell), &s.cells[cell]
	if state.Load() != cellAnswered {
		return
	}
	c := s.tray.cell(cell)
	a := answer{Status(c.word32(atCellStatus).Load()), c.word64(atCellPosition).Load()}
	state.Store(cellFree)
	if w.state.CompareAndSwap(waits, idle) {
		w.answer <- a // whoever gets it frees the cell
		return
	}
	w.state.Store(idle)
	s.free <- cell
}

func (s *submitter) close() {
	s.closing.Store(true)
	s.tray.answered.wake()
	s.running.Wait()
}
