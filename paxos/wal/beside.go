package wal

import (
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/internal/shell/paced"
)

// This file creates and discards the segments of a log on a disk. A Writer does that on another
// goroutine, for one segment at a time, while it goes on with group commits.

const (
	// fillStep is how many zeros are written at once. A vote may queue behind them in the device,
	// so they should take about as long as its own write.
	fillStep = 64 << 10

	// A group commit above busyCommitBytes shows a load, from which zeros would take the disk.
	busyCommitBytes = fillStep / 4

	// After a step the disk is left alone for fillPauses times as long, maxFillPauseNs at most.
	fillPauses     = 4
	maxFillPauseNs = 10e6
)

// isBusy reports whether a segment is being created or discarded beside the group commits.
func (l *Log) isBusy() bool { return l.progress.busySince.Load() != 0 }

// awaitsSpace reports whether group commits must wait until the disk has granted the next segment's
// space. If the disk is full, the log needs the rest of the current segment: see publish.
func (l *Log) awaitsSpace() bool { return l.isBusy() && l.creation.filled == 0 && l.starved() }

// hurries reports whether the log does without the remaining zeros of a new segment: it is under
// load, is half a segment into its reserve, has met a full disk, or is about to end.
func (l *Log) hurries() bool {
	ahead := len(l.free)*l.cfg.Segment + l.rest()
	usesReserve := ahead < max(1, l.reserved())*l.cfg.Segment-l.cfg.Segment/2
	underLoad := len(l.write.op.data) > busyCommitBytes
	ends := l.asked.close.Load() || l.stopped()
	return underLoad || usesReserve || l.creation.retryAt != 0 || ends
}

// runBeside performs an operation that creates or discards a segment, or writes the note.
func (w *Writer) runBeside(op Op) {
	var err error
	if op.discard || op.note {
		err = op.Do(w.store)
	} else {
		err = w.create(op)
	}
	w.inTurn(func() { w.log.Finish(op, dataplane.Now(), err) })
	w.rouse()
	w.wake()
}

// create creates a segment, with as many zeros as there is time for. The rest is only allocated.
func (w *Writer) create(op Op) error {
	if err := checkSpace(w.store, op.size, op.reserve); err != nil {
		return err
	}
	f, fills := w.store.(filler)
	for step, first := fillStep, true; fills; first = false {
		began := dataplane.Now()
		whole, err := f.fill(int(op.segment), step)
		if err != nil {
			return err
		}
		fills = !whole
		if step == 0 { // the file system allocates nothing in advance
			step = paced.Step
		}
		now := dataplane.Now()
		w.inTurn(func() {
			w.log.noteStep(now)
			if step == fillStep && w.log.hurries() {
				step = 0
			}
		})
		if first {
			w.rouse() // see awaitsSpace
		}
		if fills && step == fillStep {
			time.Sleep(time.Duration(min(fillPauses*(now-began), maxFillPauseNs)))
		}
	}
	return w.store.Create(int(op.segment))
}

// noteStep records that a new segment has its space, and that its creation does not hang.
func (l *Log) noteStep(now int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now-l.progress.busySince.Swap(now) > hangNs {
		l.meter.stats.Hangs++
	}
	l.creation.filled += fillStep
}

// inTurn calls f as the writer calls the log.
func (w *Writer) inTurn(f func()) {
	w.alone.RLock()
	defer w.alone.RUnlock()
	w.turn.Lock()
	defer w.turn.Unlock()
	f()
}
