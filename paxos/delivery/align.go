package delivery

import (
	"bytes"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/runs"
)

// A log outlives its learner, and so may be ahead of the state that the next one finds, or of
// another history. The functions here align it with that state, which has a table of runs and a
// number of values. They belong to the owner of the state. PROTOCOL.md, "Runs".

// put publishes the value at a position. A replay repeats values that the log has. If one differs,
// the log goes on with the replay's, and put reports whether that was within one history.
func (w *Writer) put(t *runs.Table, position uint64, d *paxos.Delivery) (differs bool) {
	if position < w.next {
		own, _ := w.runs.Of(position)
		if history, _ := t.Of(position); history == own {
			differs = w.view.read(position, &w.replayed) == nil &&
				!bytes.Equal(w.replayed.Data, d.Data)
			if !differs {
				return false
			}
		}
		w.rewind(position)
	}
	if position > w.next || t.Latest() != w.runs.Latest() {
		w.reach(t, position)
	}
	w.append(d)
	return differs
}

// reach follows a state that has so many values, unless the log is ahead of it.
func (w *Writer) reach(t *runs.Table, count uint64) {
	if count < w.next {
		return
	}
	if w.runs != *t {
		w.publishRuns(t)
	}
	if count > w.next {
		w.jump(count)
	}
}

// restore follows a state that has replaced the last one. What the log has beyond it stays for the
// replay.
func (w *Writer) restore(t *runs.Table, count uint64) {
	w.dropOtherHistory(t, count)
	w.reach(t, count)
}

// dropOtherHistory empties the log unless it is a prefix of a state, or the other way round.
func (w *Writer) dropOtherHistory(t *runs.Table, count uint64) {
	if common := min(w.next, count); w.runs.Before(common) != t.Before(common) {
		w.discard(common)
	}
}

// endReplay drops the values that a start has not repeated. The cluster delivers them again, unless
// a restore has lost them.
func (w *Writer) endReplay(t *runs.Table, count uint64) {
	w.dropOtherHistory(t, count)
	if count < w.next {
		w.rewind(count)
	}
	w.reach(t, count)
}

// discard empties the log and its archive, and goes on at a position.
func (w *Writer) discard(position uint64) {
	w.archive.cut(0)
	w.jump(w.next)
	w.moveEmpty(position)
}

// rewind drops the values from a position on, which is below the end.
func (w *Writer) rewind(position uint64) {
	w.archive.cut(position)
	if position <= w.oldest {
		w.jump(w.next)
		w.moveEmpty(position)
		return
	}
	w.end = w.entry(position).offset
	w.lowerNext(position)
}

func (w *Writer) lowerNext(position uint64) {
	w.next = position
	w.memory.word64(atNext).Swap(position)
	w.publishRuns(&w.runs) // a reader that is copying a later value sees the revision
}

// moveEmpty moves an empty log to any position.
func (w *Writer) moveEmpty(position uint64) {
	if position >= w.next {
		w.jump(position)
		return
	}
	w.lowerNext(position)
	w.drop(position)
}
