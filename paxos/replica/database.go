package replica

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"sync/atomic"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/storage"
)

// DiskMachine is a Machine that keeps its state in a database on disk. See "On disk" in the
// package's description.
//
// The database has a position: the number of commands in it. Apply stores Command.Position+1 with
// the effect of each command, atomically, also if there is no effect. Checkpoint and Restore carry
// the position with the state. A crash in Restore must leave the old state, the new one, or none.
type DiskMachine interface {
	Machine
	// Sync makes all that Apply and Restore have done durable, and returns the position. Open calls
	// it first. An error stops the replica.
	Sync() (position uint64, err error)
	// Err is called after each Apply, Expire and Restore. An error says that the database has
	// failed. The replica then drops the result and stops, and the other replicas go on.
	Err() error
}

// database is what the applier knows about a DiskMachine.
//
// The database may be ahead of this replica's log, while client sessions and parts of commands are
// not. So the applier never jumps to the database's position. It takes each value after the
// checkpoint again, and only leaves out the calls of Apply.
type database struct {
	disk   DiskMachine // nil: the state is in memory
	stored uint64      // the database's position after the start or the last Restore
	ahead  atomic.Bool // stored is above applier.position
	// current says that a value of this run came back since the last Restore. Until then the
	// database may be ahead by ticks, which its position does not show.
	current bool

	starting     bool   // Restore gets this replica's own checkpoint
	checkpointed uint64 // the position in that checkpoint

	failure atomic.Pointer[error]
	stops   chan struct{} // closed at a failure
}

// openDatabase reads the position of the state machine, if that is a DiskMachine. Call it before
// anything runs.
func (a *applier) openDatabase(f *cluster.File) (err error) {
	m, ok := a.machine.(DiskMachine)
	if !ok {
		return nil
	}
	a.database.disk = m
	a.database.stops = make(chan struct{})
	a.database.starting = f.Storage == cluster.StorageWAL
	a.database.stored, err = m.Sync()
	if err != nil {
		return fmt.Errorf("the database cannot be synced: %w", err)
	}
	a.database.ahead.Store(a.database.stored > 0)
	if a.database.stored > 0 && f.Storage != cluster.StorageWAL {
		return fmt.Errorf(`the database has %d commands, and with storage = "memory" nothing `+
			`shows that they are this cluster's: use storage = "wal", or start with an empty `+
			`database`, a.database.stored)
	}
	return nil
}

// works reports whether err is nil. Otherwise it halts the applier, and has the replica stop.
func (a *applier) works(err error) bool {
	if err != nil && a.database.failed() == nil {
		failure := fmt.Errorf("its database has failed: %w", err)
		a.database.failure.Store(&failure)
		a.more = false
		a.halting.Store(true)
		close(a.database.stops)
	}
	return err == nil
}

// failed returns why the database has stopped the replica, or nil.
func (d *database) failed() error {
	if failure := d.failure.Load(); failure != nil {
		return *failure
	}
	return nil
}

// checkHistory is called for each value that this run has submitted. Such a value follows all
// commands of earlier runs in the log, unless the cluster has lost some.
func (a *applier) checkHistory() {
	a.database.current = true
	if a.position < a.database.stored && !a.halted() {
		a.works(fmt.Errorf("it has %d commands, and the cluster has lost the last %d: %s",
			a.database.stored, a.database.stored-a.position, replaceAdvice))
	}
}

// mayBeAhead reports whether the database may hold the effect of records that are yet to come.
func (a *applier) mayBeAhead() bool {
	d := &a.database
	mayHaveTicks := d.disk != nil && a.deadlines.timed != nil && !d.current
	if mayHaveTicks && a.position == d.stored {
		return true
	}
	return d.ahead.Load()
}

const replaceAdvice = "if another replica has the state, start this one with an empty database"

// sync syncs the database, and returns its position. That must be at least the applier's.
func (a *applier) sync() (position uint64, ok bool) {
	position, err := a.database.disk.Sync()
	if err == nil && position < a.position {
		err = fmt.Errorf("Sync returns position %d: store Command.Position+1 in each Apply, and "+
			"carry it in Checkpoint and Restore", position)
	}
	return position, a.works(err)
}

// restoreDisk gives the database a state, unless a start finds it far enough. A checkpoint that
// omits the state gets here only in that case: see Lacks.
func (a *applier) restoreDisk(r io.Reader) error {
	a.database.current = false
	if !a.database.starting || a.database.stored < a.position {
		err := a.database.disk.Restore(r)
		if !a.works(a.database.disk.Err()) || err != nil {
			return cmp.Or(a.database.failed(), err)
		}
		a.database.stored, _ = a.sync()
	}
	a.database.ahead.Store(a.position < a.database.stored)
	return a.database.failed()
}

// omission begins a checkpoint that leaves the state to the database. To a program without
// DiskMachine it is a position and a part of an impossible length, so that program does not start.
const omission = storage.Omission

// readPosition reads the position at the start of a checkpoint, and returns the rest.
func readPosition(r io.Reader) (position uint64, rest io.Reader, omitted bool, err error) {
	var head [len(omission)]byte // a position and the end of the parts are as long
	_, err = io.ReadFull(r, head[:])
	if err == nil && string(head[:]) == omission {
		err = binary.Read(r, binary.LittleEndian, &position)
		return position, r, true, err
	}
	rest = io.MultiReader(bytes.NewReader(head[8:]), r)
	return binary.LittleEndian.Uint64(head[:]), rest, false, err
}

// diskState is the feeder of a DiskMachine, as the node sees it.
type diskState struct{ *feeder }

// Ahead implements storage.DiskState.
func (s diskState) Ahead() bool { return s.to.database.ahead.Load() }

// Sync implements storage.DiskState.
func (s diskState) Sync() (write func(io.Writer) error) {
	return s.later(func() func(io.Writer) error {
		if _, ok := s.to.sync(); !ok {
			return nil
		}
		prefix := s.to.withPrefix(func(io.Writer) error { return nil }, forCheckpoint)
		return s.to.events.saveBefore(func(w io.Writer) error {
			_, err := io.WriteString(w, omission)
			return cmp.Or(err, prefix(w))
		})
	})
}

// Lacks implements storage.DiskState.
func (s diskState) Lacks(checkpoint io.Reader) error {
	position, _, omitted, err := readPosition(checkpoint)
	if err != nil || !omitted || position <= s.to.database.stored {
		return nil
	}
	s.to.database.checkpointed = position
	return fmt.Errorf(storage.DatabaseLoss+" %d commands, and had synced %d",
		s.to.database.stored, position)
}

// Replayed implements storage.DiskState.
func (s diskState) Replayed(known bool) error {
	return s.call(func() error {
		s.to.database.starting = false
		logged := max(s.to.position, s.to.database.checkpointed)
		if !known && s.to.database.stored > logged {
			return fmt.Errorf("the database has %d commands, and the state directory has never "+
				"been used with it and accounts for %d: name the directory that belongs to it; "+
				"or, %s", s.to.database.stored, logged, replaceAdvice)
		}
		return nil
	})()
}
