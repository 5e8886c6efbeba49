// Package app declares the parts of node.Service that the journal and the snapshots ask for.
package app

import (
	"io"

	"wirepaxos/paxos"
)

// Timed is a node.State that measures its work.
type Timed interface {
	// ApplyTime returns the time spent applying values since the start, replay included.
	ApplyTime() paxos.Time
}

// Database is a node.State that outlives the process.
type Database interface {
	// Ahead reports whether the database may have more than the learner has delivered.
	Ahead() bool
}

// Archive is a node.State whose checkpoints leave out what it keeps in files of its own.
type Archive interface {
	// Backup is Checkpoint with all of that. Restore takes its result.
	Backup() (write func(io.Writer) error)
}

// Publisher is a node.State that may keep events for followers.
type Publisher interface {
	// KeepsEvents reports whether it does. A snapshot then leaves a gap in them, and the log none.
	KeepsEvents() bool
}
