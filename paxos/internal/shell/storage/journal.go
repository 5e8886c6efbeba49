package storage

import (
	"fmt"
	"io"
	"sync/atomic"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/transfer"
	"wirepaxos/paxos/wal"
)

// Journal is a learner's persistent state: its records of the delivered instances in the node's
// log, and a checkpoint that replaces a prefix of them.
//
// A full, hung or failed disk does not stop the learner. It reports itself as lagging before the
// cluster has to wait for it. Once the write buffer is full, it delivers without journaling, which
// leaves a gap. When the disk recovers, a checkpoint closes the gap and the learner counts again.
type Journal struct {
	Loss       *Loss
	State      transfer.State // nil: there is no application
	Corruption error          // why a part of the state is lost; nil: none is, or it is safe again
	Repaired   error          // damage to the checkpoint that the start made up for by parity
	Resumed    bool           // the start found state on disk, and no part of it is lost

	nodeLog *NodeLog
	voted   func(*paxos.Record) bool
	service Service
	disk    DiskState // of the service, or nil

	prefersLog bool // a snapshot costs a peer more than the log, whatever their sizes

	marks     []mark // in the order of the log
	gaps      uint64 // so far
	transfers uint64 // gaps caused by installing a snapshot

	last, next checkpoint // the one on disk, and the one in progress
	save       save
	due        triggers
	stall      stall
	opening    opening
}

// checkpoint describes a checkpoint of the learner.
type checkpoint struct {
	at   paxos.Instance // it has everything below
	gaps uint64         // how many of the journal's gaps it covers

	// While the checkpoint is in progress, these belong to the goroutine that writes it.
	size  int64
	limit int64 // see logLimit
}

// save is the writing of the next checkpoint.
type save struct {
	work     *wal.Work
	active   bool
	failed   bool // the last checkpoint was not written, so another one is due
	compacts bool // this one frees the journal before it
	beganAt  paxos.Time
	retryAt  paxos.Time // after it has failed

	// The frozen states of the learner and the application.
	learner paxos.LearnerState
	write   func(io.Writer) error
}

// triggers are what makes a checkpoint due.
type triggers struct {
	wanted  bool  // one is due, so that damaged files are no longer needed
	segment int64 // bytes of a segment of the node's log

	// As of the beginning of the last checkpoint.
	growth  int64       // of the node's log
	applied paxos.Time  // app.Timed.ApplyTime
	level   paxos.Level // the cluster version
}

// stall tracks a disk that takes no writes.
type stall struct {
	timeout paxos.Time // time without write progress until the disk counts as stalled
	active  bool
	lagging bool // set by a stall with a backlog, until the journal is complete again

	// The backlog limits: half of what acceptors retain.
	maxUnsynced      paxos.Instance
	maxUnsyncedBytes uint64
}

// opening is what OpenJournal has left for the running learner to finish.
type opening struct {
	at     paxos.Time
	safeAt paxos.Instance // a loss ends when all below is on disk; 0: not known yet
	keeps  bool           // see keepCheckpoint

	removeOld *wal.Work // removes the journal of format 1; nil: there is none
	compacted bool      // a checkpoint of this run has replaced all records before it
}

// countingWriter counts what is written.
type countingWriter struct {
	w     io.Writer
	bytes *atomic.Int64
}

func (c countingWriter) Write(b []byte) (int, error) {
	c.bytes.Add(int64(len(b)))
	return c.w.Write(b)
}

// mark maps a journal position to the delivered watermark that is durable once it is synced.
type mark struct {
	position uint64
	below    paxos.Instance
}

const (
	maxMarks      = 64
	stallTimeouts = 2 // leader timeouts

	// A checkpoint is due when the log has grown by its logLimit, and by this many segments.
	minSegments = 3

	// After a failed checkpoint the next one waits this many times as long as that has taken.
	retryFactor, maxRetryNs = 3, 10e9

	// A checkpoint is due after 2 s of applying, and 1 s more for each 25 MB of its size.
	maxReplayNs, replayNsPerByte = 2e9, 40
)

// CheckpointFile is the suffix of a learner's checkpoint file.
const CheckpointFile = "checkpoint"

// YieldedFile is the suffix of the mark of a node that has yielded to a duplicate.
const YieldedFile = "yielded"

// NodeLog returns the node's log.
func (j *Journal) NodeLog() *NodeLog { return j.nodeLog }

// Log returns the log that takes the learner's records. Any goroutine may call it.
func (j *Journal) Log() *Log { return &j.nodeLog.Log }

// BeforeStep tells the learner how far the journal is synced, and detects a stalled disk. Only a
// working disk exerts backpressure through out.Room.
func (j *Journal) BeforeStep(now paxos.Time, l *paxos.Learner, out *paxos.Outbox) {
	log := j.Log()
	written, n := log.WAL.Written(), 0
	for n < len(j.marks) && j.marks[n].position <= written {
		n++
	}
	if n > 0 {
		l.Saved(j.marks[n-1].below)
		j.marks = j.marks[:copy(j.marks, j.marks[n:])]
	}
	j.nodeLog.WAL.NoteSaved(l.SavedBelow())
	room, works := j.nodeLog.WAL.DeliveryRoom()
	j.stall.active = log.stalledFor(now) >= j.stall.timeout || !works
	if !j.stall.active {
		out.Room = room
	}
}

// AfterStep appends the instances that the learner delivered in a step.
func (j *Journal) AfterStep(l *paxos.Learner, out *paxos.Outbox) {
	switch {
	case len(out.Log) == 0:
	case !j.accepts(out.Log):
		j.skip()
	default:
		j.nodeLog.WAL.AppendDelivered(out.Log, j.voted)
		j.nodeLog.dirty = true
	}
	if t := l.Counters.Transfers; t != j.transfers {
		j.transfers = t
		j.skip()
	}
	if len(out.Log) > 0 {
		j.addMark(l)
	}
}

// WantsCheckpoint reports whether a checkpoint is due: to close a gap, to compact the log, to
// shorten its replay, to replace damaged or old files, or to record a new cluster version.
func (j *Journal) WantsCheckpoint(l *paxos.Learner) bool {
	switch {
	case j.opening.keeps && !l.Fresh(j.opening.at):
		return false
	case j.due.wanted && j.last.size == 0 && l.High() == 0:
		return false // an empty state would tie the directory to settings that may be wrong
	case j.save.failed:
		return true
	case j.HasGap() && !j.stall.active:
		return true
	case j.logIsFull(l):
		return true
	case j.due.level != l.Level():
		return true
	case j.Loss.Pending():
		return false // no checkpoint compacts the journal now
	}
	return j.logIsLong(l) || j.replayIsLong() || j.due.wanted
}

// logIsFull reports whether the log cannot grow, and a checkpoint would let it reuse segments.
func (j *Journal) logIsFull(l *paxos.Learner) bool {
	if !j.stall.active {
		return false
	}
	delivered, _, _ := l.Delivered()
	return delivered > j.last.at && j.Log().WAL.IsFull()
}

// logIsLong reports whether a checkpoint would free enough of the log.
func (j *Journal) logIsLong(l *paxos.Learner) bool {
	delivered, _, _ := l.Delivered()
	return delivered > j.last.at &&
		j.nodeLog.WAL.Growth()-j.due.growth >= max(minSegments*j.due.segment, j.last.limit)
}

// logLimit returns by how much the log may grow after a checkpoint of some size: by that size, or
// by twice as much if the disk has room for that, another checkpoint and a snapshot.
func (j *Journal) logLimit(size int64) int64 {
	if free, ok := wal.FreeSpace(j.nodeLog.Store); ok && free >= 3*size {
		return 2 * size
	}
	return size
}

// History returns the instances from some instance on, for a learner that has missed them, or nil
// if the log does not reach that far. cheap says that a snapshot would be no better.
func (j *Journal) History(from paxos.Instance) (h *wal.History, cheap bool) {
	h = j.nodeLog.WAL.History(j.nodeLog.Store, from)
	return h, h != nil && (from >= j.last.at || h.Bytes() <= j.last.size || j.prefersLog)
}

// replayIsLong reports whether a restart would repeat much more work than a checkpoint costs.
func (j *Journal) replayIsLong() bool {
	if j.disk != nil { // a replay skips what the database has
		return false
	}
	replay := j.service.ApplyTime() - j.due.applied
	return replay >= maxReplayNs+j.last.size*replayNsPerByte
}

// Saving reports whether a checkpoint is being written.
func (j *Journal) Saving() bool { return j.save.active }

// Lagging reports whether the cluster should stop waiting for this learner's disk.
func (j *Journal) Lagging() bool { return j.stall.lagging }

// CheckpointWork returns the write of checkpoints, for its last outcome.
func (j *Journal) CheckpointWork() *wal.Work { return j.save.work }

// Poll advances the checkpoint in progress and updates Lagging. start runs work off the loop.
func (j *Journal) Poll(now paxos.Time, l *paxos.Learner, start func(*wal.Work)) {
	j.pollCheckpoint(now, l, start)
	switch {
	case j.stall.active:
		j.stall.lagging = j.stall.lagging || j.backlogged(l)
	case !j.HasGap():
		j.stall.lagging = false
	}
	if j.Loss.Pending() && j.isSafe(l) && j.Loss.Resolve(now, start) {
		j.Corruption = nil
		j.due.wanted = true
	}
	if o := &j.opening; o.removeOld != nil && o.compacted && o.removeOld.Poll(now, start) {
		o.removeOld = nil
	}
}

func (j *Journal) pollCheckpoint(now paxos.Time, l *paxos.Learner, start func(*wal.Work)) {
	s := &j.save
	switch {
	case !s.active:
	case s.failed: // a frozen state is written once: the next try freezes another
		s.active = !s.work.Idle(now) || now < s.retryAt
		s.write = nil
	case !s.work.Running():
		s.beganAt = now
		s.work.Begin(start)
	case !s.work.Ended(now):
	case s.work.Err() != nil: // each try may fill the disk again, so most of the time has none
		s.failed = true
		s.retryAt = now + min(retryFactor*(now-s.beganAt), maxRetryNs)
	default:
		j.endCheckpoint(l)
	}
}

// endCheckpoint notes that the checkpoint in progress is on disk.
func (j *Journal) endCheckpoint(l *paxos.Learner) {
	j.save.active = false
	j.save.write = nil // the frozen state may hold much memory
	j.last = j.next
	if j.save.compacts {
		j.nodeLog.WAL.NoteCheckpoint(j.last.at)
		j.opening.compacted = true
	}
	l.Saved(j.last.at)
	j.addMark(l)
}

// isSafe reports whether the learner has caught up with a leader since it started, and has that
// state on disk.
func (j *Journal) isSafe(l *paxos.Learner) bool {
	if !l.Fresh(j.opening.at) {
		return false
	}
	if j.opening.safeAt == 0 {
		j.opening.safeAt, _, _ = l.Delivered()
	}
	return l.SavedBelow() >= j.opening.safeAt
}

// backlogged reports whether the unsynced backlog will soon hold the cluster back.
func (j *Journal) backlogged(l *paxos.Learner) bool {
	log := j.Log().WAL
	return j.HasGap() || log.Appended()-log.Written() > j.stall.maxUnsyncedBytes ||
		l.High()-l.SavedBelow() > j.stall.maxUnsynced
}

// accepts reports whether to append the records of a step. While the disk is stalled, they must fit
// the write buffer and must not follow a gap.
func (j *Journal) accepts(records []paxos.Record) bool {
	if !j.stall.active {
		return true
	}
	size := 0
	for i := range records {
		size += outbox.LogSize(len(records[i].Data))
	}
	room, works := j.nodeLog.WAL.DeliveryRoom()
	return works && !j.HasGap() && size <= room
}

// skip records a gap.
func (j *Journal) skip() {
	j.gaps++
	j.marks = j.marks[:0]
}

// Complete reports whether the journal has all that the learner delivered. It is true if j is nil.
func (j *Journal) Complete(l *paxos.Learner) bool {
	if j == nil {
		return true
	}
	return !j.HasGap() && j.transfers == l.Counters.Transfers
}

// HasGap reports whether delivered instances are in neither the journal nor the checkpoint.
func (j *Journal) HasGap() bool { return j.last.gaps != j.gaps }

// addMark records the delivered watermark at the end of the journal, unless there is a gap.
func (j *Journal) addMark(l *paxos.Learner) {
	if j.HasGap() {
		return
	}
	if len(j.marks) == maxMarks {
		j.marks = j.marks[:maxMarks-1]
	}
	below, _, _ := l.Delivered()
	j.marks = append(j.marks, mark{j.Log().WAL.Appended(), below})
}

// BeginCheckpoint freezes the state of learner and application. Another goroutine writes it.
func (j *Journal) BeginCheckpoint(l *paxos.Learner) {
	s := &j.save
	if s.work.Running() {
		panic(fmt.Sprintf("storage: a checkpoint begins while that of instance %d is written",
			j.next.at))
	}
	s.compacts = !j.Loss.Pending() // the journal behind a damaged checkpoint may reach further
	if s.compacts {
		j.due.wanted = false
		j.due.growth = j.nodeLog.WAL.Growth()
	}
	s.learner = l.State(s.learner.Sessions[:0])
	s.write = j.freeze(l)
	j.next = checkpoint{at: s.learner.Instance, gaps: j.gaps}
	j.due.level = l.Level()
	j.due.applied = j.service.ApplyTime()
	s.active = true
	s.failed = false
}
