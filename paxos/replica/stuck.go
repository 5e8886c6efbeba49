package replica

import (
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"wirepaxos/internal/atomicfile"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
)

// A database has the commands of an instance that precede one that never ends, and cannot take them
// back. So disaster recovery must cut the log at that very command. The applier of a DiskMachine
// tracks its place in the log, and the watchdog writes that to a file after a stall or a panic.

// cursor is the applier's place in the log.
type cursor struct {
	place atomic.Uint64 // the storage.Place of the record that is being applied, or of the next
}

// passCall moves the cursor past a call of a value.
func (c *cursor) passCall() { c.place.Add(1) }

// pass moves the cursor past a record without calls.
func (c *cursor) pass(kind recordKind) {
	switch kind {
	case recordTask, recordMetadata, recordQueryHead, recordQuery:
	default:
		c.place.Add(uint64(storage.PlaceOf(1)))
	}
}

// expect notes that a value goes into the ring. It reports whether the cursor needs its place.
func (f *feeder) expect(kind recordKind, place storage.Place) (jumps bool) {
	jumps = place != f.expected
	f.expected = place + storage.PlaceOf(1)
	if kind == recordCalls {
		f.expected = place + 1 // no value begins there
	}
	return jumps
}

// stuckFile keeps a storage.Stuck on disk until the applier is past that command.
type stuckFile struct {
	path    string                        // "": there is no database
	content atomic.Pointer[storage.Stuck] // nil: the file must not exist
	writing sync.Mutex
}

func (f *stuckFile) open(c *Config) {
	base := statedir.NewState(nil, c.StateDir, c.File.Cluster, c.File.Group, c.Node).Base()
	f.path = filepath.Join(c.StateDir, base+"."+storage.StuckFile)
	content, _ := os.ReadFile(f.path) // a command that is still stuck writes it again
	f.content.Store(storage.ParseStuck(content))
}

// noteStuck sets the content for the command that is being applied. saveStuck must follow.
func (w *watchdog) noteStuck(i paxos.Instance) {
	place := storage.Place(w.applier.cursor.place.Load())
	w.stuck.content.Store(&storage.Stuck{Instance: i, Place: place})
}

// forgetStuck removes the file once the applier is past its command.
func (w *watchdog) forgetStuck() {
	s := w.stuck.content.Load()
	if s != nil && storage.Place(w.applier.cursor.place.Load()) > s.Place &&
		w.stuck.content.CompareAndSwap(s, nil) {
		go w.saveStuck()
	}
}

// saveStuck writes or removes the file. It may block: the command may stall because the disk does.
func (w *watchdog) saveStuck() {
	f := &w.stuck
	if f.path == "" {
		return
	}
	f.writing.Lock()
	defer f.writing.Unlock()
	s := f.content.Load()
	if s == nil {
		_ = os.Remove(f.path) // disaster recovery ignores it behind a checkpoint
	} else if err := atomicfile.Write(f.path, 0o600, atomicfile.Durable, s.Encode()); err != nil {
		w.warn("the place of a command that does not end cannot be recorded: %v", err)
	}
}
