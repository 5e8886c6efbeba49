package transfer

import (
	"errors"
	"io"

	"wirepaxos/internal/crc32c"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/wal"
)

// look collects finished file I/O.
func (t *receiver) look(x *Transfer, l *paxos.Learner, out *paxos.Outbox) {
	if t.exchange.Ended(x.now) {
		t.wrote(x.now)
	}
	if t.check.Ended(x.now) {
		t.checked(x.now, l)
	}
	if t.restore.Ended(x.now) {
		t.restored(x.now, l, out)
	}
	if t.stage == following && t.checkpoint != nil { // the learner's own checkpoint needs the space
		t.discard(x)
	}
}

// work starts any file I/O that is due.
func (t *receiver) work(x *Transfer, l *paxos.Learner, mayRestore bool) {
	switch {
	case t.stage == abandoning:
		if !t.busy() {
			t.discard(x)
			if t.restarts.isOver(x.now) {
				t.restart(x.now, l)
			}
		}
		return
	case t.stage == waiting && mayRestore:
		t.stage = restoring
		t.restore.Begin(x.start)
	case t.stage == fetching && t.in.last && t.in.stored == t.in.have && !t.exchange.Running():
		t.checkpoint, t.length = t.in.file, t.in.have
		t.tail(0)
		t.stage, t.askAt = checking, x.now
		t.check.Begin(x.start)
	}
	if t.exchange.Idle(x.now) && t.writes.isOver(x.now) && t.in.prepare() {
		t.exchange.Begin(x.start)
	}
}

// busy reports whether another goroutine uses the receiver's files.
func (t *receiver) busy() bool {
	return t.exchange.Running() || t.check.Running() || t.restore.Running()
}

// readCheckpoint checks the checkpoint, or gives it to the application. It runs on another
// goroutine.
func (t *receiver) readCheckpoint() error {
	r := io.NewSectionReader(unlessEnded{t}, 0, int64(t.length))
	state, application, err := wal.ReadCheckpoint(r)
	switch {
	case err != nil:
		return err
	case t.stage == restoring && t.state != nil:
		return t.state.Restore(application)
	}
	t.learner = state
	_, err = io.Copy(io.Discard, application)
	return err
}

// unlessEnded reads the checkpoint until the process ends.
type unlessEnded struct{ *receiver }

func (t unlessEnded) ReadAt(b []byte, at int64) (int, error) {
	if t.over.Load() {
		return 0, errOver
	}
	return t.checkpoint.ReadAt(b, at)
}

// wrote continues after a write of received bytes. A retry writes all of them again, to a disk that
// may also have votes to write, so the receiver backs off.
func (t *receiver) wrote(now paxos.Time) {
	if t.exchange.Err() != nil {
		t.writes.fail(now, wal.RetryWork, maxWritePauseNs)
		return
	}
	t.writes.reset()
	t.in.wrote()
}

// checked continues after the checkpoint was verified.
func (t *receiver) checked(now paxos.Time, l *paxos.Learner) {
	switch {
	case t.check.Err() != nil:
		t.stage, t.bad = abandoning, t.token
	case t.learner.Instance <= obsolete(l): // the learner has caught up meanwhile
		t.stage, t.heard = following, now
	case l.Freeze(&t.learner) != nil:
		t.stage, t.bad = abandoning, t.token
	default:
		t.stage = waiting
	}
}

// restored continues after Restore. If that has failed, the application has no state: the learner
// delivers nothing until it has installed another snapshot. Each one costs its sender a checkpoint,
// so the receiver backs off.
func (t *receiver) restored(now paxos.Time, l *paxos.Learner, out *paxos.Outbox) {
	if t.restore.Err() != nil {
		t.restarts.fail(now, longestWait*t.retry, maxBackoffNs)
		t.stage, t.bad = abandoning, t.token
		return
	}
	l.Thaw(&t.learner, t.others[t.sender], out)
	t.restarts.reset()
	t.stage, t.heard = following, now
}

// follow delivers the next records of the tail: the log after the checkpoint.
func (t *receiver) follow(l *paxos.Learner, out *paxos.Outbox) {
	next, _, _ := l.Delivered()
	unused := t.in.unused()
	for rest := unused; len(t.records) < followRecords && len(unused)-len(rest) < followBytes; {
		r, size, err := readTail(rest)
		leavesGap := size > 0 && r.Instance > next
		if err != nil || leavesGap {
			t.stage, t.bad = abandoning, t.token
			return
		}
		t.dry = size == 0
		if t.dry {
			break
		}
		next = max(next, r.Instance+1)
		t.records, rest = append(t.records, r), rest[size:]
	}
	n := l.CatchUp(t.records, out)
	t.full = n < len(t.records)
	for _, r := range t.records[:n] {
		t.in.used += uint64(tailHeader + len(r.Data))
	}
	t.dry = t.dry && !t.full
}

var errTail = errors.New("a record of the tail is damaged")

// readTail parses the first log record in b. size is 0 if the record is incomplete.
func readTail(b []byte) (r paxos.Record, size int, err error) {
	if len(b) < tailHeader {
		return r, 0, nil
	}
	length := int(le.Uint32(b[8:]))
	if length > burstBytes-tailHeader {
		return r, 0, errTail
	}
	size = tailHeader + length
	if size > len(b) {
		return r, 0, nil
	}
	r.Instance, r.Data = paxos.Instance(le.Uint64(b)), b[tailHeader:size:size]
	if crc32c.Update(crc32c.Update(0, b[:12]), r.Data) != le.Uint32(b[12:]) {
		return r, 0, errTail
	}
	return r, size, nil
}

// enough reports whether the transfer can end: acceptors have the rest, or the learner has stopped
// for good. Once the log tail is delivered and saved, trimming waits for this learner again.
func (t *receiver) enough(x *Transfer, l *paxos.Learner) bool {
	if t.busy() {
		return false
	}
	if t.stage == following && t.drained() && x.saved {
		t.lagging = false
	}
	needsNoSnapshot := t.stage == fetching && !l.Behind() && !l.Frozen()
	hasCaughtUp := t.stage == following && l.Counts()
	return l.Ended() || needsNoSnapshot || hasCaughtUp
}

// drained reports whether all of the tail that the sender had is delivered.
func (t *receiver) drained() bool { return t.in.last && t.in.backlog() == 0 }

// report tells the operator how far the log of the sender has brought the learner.
func (t *receiver) report(l *paxos.Learner, out *paxos.Outbox) {
	if t.fromLog && t.in.used > 0 {
		watermark, _, _ := l.Delivered()
		outbox.Emit(out, paxos.Event{Kind: paxos.EventCaughtUp, Instance: watermark,
			Node: t.others[t.sender]})
	}
	t.fromLog = false
}

// end ends the transfer. If the learner is behind again soon, it goes on with the tail.
func (t *receiver) end(x *Transfer) {
	if t.stage == fetching {
		t.token = 0
	}
	t.discard(x)
	t.stage, t.lagging = resting, false
	t.at = t.in.used
	t.in = download{}
	t.length = 0
	t.records = nil
	t.learner = paxos.LearnerState{}
}

// discard closes the files on other goroutines, since closing is slow.
func (t *receiver) discard(x *Transfer) {
	for _, f := range []Scratch{t.checkpoint, t.in.file} {
		if f != nil {
			x.start(wal.NewWork(t.role, "cannot close a file", f.Close))
		}
	}
	t.checkpoint, t.in.file = nil, nil
}
