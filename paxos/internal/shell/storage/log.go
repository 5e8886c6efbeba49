// Package storage connects the roles on a poll loop to their state directory. The loop never waits
// for a disk: it appends to memory, other goroutines write and sync, and each cycle polls their
// progress.
//
// A node has one NodeLog. Its AcceptorLog holds back promises and votes until their group commit.
// Its Journal records there what the learner delivered, and compacts that with checkpoints. A start
// converts the files of earlier releases (convert.go). Writers runs the goroutines that write the
// logs.
//
// A Loss preserves damaged files, and Evidence those of a diverged replica. A Pin stores the
// outcome of bootstrap.
package storage

import (
	"math"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/wal"
)

// Log is the loop's end of a WAL.
type Log struct {
	WAL   *wal.Log
	Store wal.Store
	// LoopTimed makes the loop end the writer's group commit delay. It is for a log on tmpfs,
	// where a timer for each delay would wake another thread.
	LoopTimed bool

	dirty bool       // records were appended in this cycle
	ended paxos.Time // when the loop last ended a group commit delay

	progressAt paxos.Time // when a write last completed, or none was pending
	written    uint64     // the synced position at that time
}

// stalledFor returns for how long records have waited without any write completing. Call it in each
// step, before append.
func (l *Log) stalledFor(now paxos.Time) paxos.Time {
	if written := l.WAL.Written(); written != l.written || written == l.WAL.Appended() {
		l.written, l.progressAt = written, now
	}
	return now - l.progressAt
}

// append buffers records for the next group commit. low is as in wal.Log.Append.
func (l *Log) append(records []paxos.Record, low paxos.Instance) {
	l.WAL.Append(records, low)
	l.dirty = l.dirty || len(records) > 0
}

// Deadline returns when the loop must wake the writer to end its group commit delay.
func (l *Log) Deadline() paxos.Time {
	end := l.WAL.PauseEnds()
	if l.LoopTimed && end > l.ended && l.WAL.Written() != l.WAL.Appended() {
		return end
	}
	return math.MaxInt64
}

// TakeWakeup reports whether the writer must be woken: since the last call the log got records, or
// the group commit delay ended.
func (l *Log) TakeWakeup(now paxos.Time) bool {
	wake := l.dirty
	l.dirty = false
	if due := l.Deadline(); due <= now {
		wake, l.ended = true, due
	}
	return wake
}

// LogBase returns the prefix of the names of a log's files. The node's log has the acceptor's.
func LogBase(s *statedir.State, role cluster.Roles) string {
	if role == cluster.Learner {
		return s.Base() + ".learner"
	}
	return s.Base()
}

// Writers writes the logs of a process's acceptors and learners, each on a goroutine of its own.
type Writers struct {
	files    []*wal.Files
	writers  map[*wal.Log]*wal.Writer
	InMemory bool // set by Open: the state directory is on a memory file system

	Wrap func(wal.Store) wal.Store // node.Spec.Disk; may be nil
}

// Open opens the files of a log in the node's state directory.
func (w *Writers) Open(s *statedir.State, role cluster.Roles) (wal.Store, error) {
	f, err := wal.OpenDir(s.Dir(), LogBase(s, role), config.DefaultSizes().LogSegment)
	if err != nil {
		return nil, err
	}
	w.files, w.InMemory = append(w.files, f), s.Volatile()
	if w.Wrap != nil {
		return w.Wrap(f), nil
	}
	return f, nil
}

// Start starts a log's writer. It calls wakeLoop after a sync, so that held messages are sent.
func (w *Writers) Start(l *wal.Log, s wal.Store, wakeLoop func()) {
	if w.writers == nil {
		w.writers = map[*wal.Log]*wal.Writer{}
	}
	w.writers[l] = wal.Start(l, s, w.InMemory, wakeLoop)
}

// Wake tells a log's writer that records are pending.
func (w *Writers) Wake(l *wal.Log) { w.writers[l].Wake() }

// Stop flushes the pending records and stops the writers.
func (w *Writers) Stop() {
	for _, writer := range w.writers {
		writer.Stop()
	}
}

// Close closes the files. Call it after Stop.
func (w *Writers) Close() {
	for _, f := range w.files {
		f.Close()
	}
}
