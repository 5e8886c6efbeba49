package storage

import (
	"errors"
	"io"
	"io/fs"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// DiskState is an application that keeps its state in a database of its own. Its checkpoints only
// say how far that database was synced. wal/FORMAT.md, "A database", has the rules.
type DiskState interface {
	// Sync is Checkpoint without the state. write returns once the database is synced.
	Sync() (write func(io.Writer) error)
	// Lacks returns an error if the database has less than a checkpoint says.
	Lacks(checkpoint io.Reader) error
	// Replayed ends a start. Unless the database is known to this directory, it returns an error if
	// that has more than checkpoint and log.
	Replayed(known bool) error
	// Ahead reports whether the database may have more than the learner has delivered.
	Ahead() bool
}

// Omission begins the application's part of a checkpoint that leaves the state to the database.
const Omission = "the state is on disk"

// DatabaseLoss begins the error of DiskState.Lacks, and so the record of that loss.
const DatabaseLoss = "its database has"

// DatabaseFile is the suffix of an empty file. It says that the application's database has only
// this cluster's history, even where it is ahead of the log.
const DatabaseFile = "database"

// lostByDatabase returns why the checkpoint is of no use: the database is missing or old. It leaves
// other faults to restoreCheckpoint.
func (j *Journal) lostByDatabase() error {
	if j.disk == nil {
		return nil
	}
	file, err := j.nodeLog.Dir.Open(CheckpointFile)
	if err != nil {
		return nil
	}
	defer file.Close()
	_, application, err := wal.ReadCheckpoint(file)
	if err != nil {
		return nil
	}
	return j.disk.Lacks(application)
}

// adoptDatabase ties the database to the state directory, before it gets a new command.
func (j *Journal) adoptDatabase() error {
	file, err := j.nodeLog.Dir.Open(DatabaseFile)
	switch {
	case err == nil:
		file.Close()
		return j.disk.Replayed(true)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	if err := j.disk.Replayed(false); err != nil {
		return err
	}
	return j.nodeLog.Dir.Replace(DatabaseFile, func(io.Writer) error { return nil })
}

// freeze returns the application's part of a checkpoint, or nil.
func (j *Journal) freeze(l *paxos.Learner) (write func(io.Writer) error) {
	switch {
	case j.disk != nil && l.Level().Library >= wire.LevelCommands:
		return j.disk.Sync()
	case j.State != nil:
		return j.State.Checkpoint()
	}
	return nil
}
