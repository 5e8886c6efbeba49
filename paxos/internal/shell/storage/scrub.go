package storage

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/wal"
)

// This file has the steps by which a scrub heals a node's files from memory.

// Rewrite makes the acceptor log its whole state again, and reports whether that has begun. It does
// not begin during an earlier rewrite. Call it between two steps.
func (d *AcceptorLog) Rewrite(a *paxos.Acceptor) bool {
	if d.rewriting {
		return false
	}
	d.rewriting = true
	d.WAL.RewriteBegins()
	a.Rewrite()
	return true
}

// RequestCheckpoint makes a checkpoint due.
func (j *Journal) RequestCheckpoint() { j.due.wanted = true }

// CheckpointPending reports whether a requested checkpoint is not on disk yet.
func (j *Journal) CheckpointPending() bool { return j.due.wanted || j.save.active }

// CheckpointPath returns the path of the checkpoint, or "" if the learner has none.
func (j *Journal) CheckpointPath() string {
	if j.last.size == 0 {
		return ""
	}
	return checkpointPath(j.nodeLog.Dir)
}

// Of returns the writer of a log that was started.
func (w *Writers) Of(l *Log) *wal.Writer { return w.writers[l.WAL] }
