package store

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/tidwall/btree"
)

// A checkpoint is a sequence of records, each prefixed with its length as a uvarint. The first
// holds the clock, the latest version and, except in old checkpoints, the feature level. Then come
// records for the primary, the settings, the clock's state, the subscribers, the board, each
// script, each evictable script from the oldest on, each waiter and key, and each database's
// deletion versions. The last record is empty.

// loaders decode the output of a collection's save, by type. They copy the bytes that they keep.
var loaders = map[string]func(d *decoder) value{
	"hash": loadHash, "list": loadList, "set": loadSet, "zset": loadZset, "stream": loadStream,
}

// frozen is a copy-on-write snapshot of the store.
type frozen struct {
	now         time.Duration
	changes     uint64
	level       uint32
	primary     Primary
	settings    Settings
	clock       clockState
	subscribers subscribers
	board       Board
	databases   [Databases]database
	scripts     dict[*knownScript]
	evictable   *btree.Map[uint64, string]
	waiters     waiters // only all and last
}

// Checkpoint implements replica.Machine. Any number of snapshots may exist, and each write function
// is safe for concurrent use. A snapshot holds its memory while write is reachable.
//
//go:noinline
func (store *Store) Checkpoint() (write func(io.Writer) error) {
	s := datasetOf(store)
	return s.freeze().write
}

// CheckpointOnce is Checkpoint for a caller that runs write only once. It needs less memory, since
// write releases the old values of changed keys as it goes. A second call of write fails.
func (store *Store) CheckpointOnce() (write func(io.Writer) error) {
	var unwritten atomic.Pointer[frozen]
	unwritten.Store(datasetOf(store).freeze())
	return func(out io.Writer) error {
		f := unwritten.Swap(nil)
		if f == nil {
			return errors.New("the store's checkpoint was written already")
		}
		return f.writeWith(out, (*keyTable).drain)
	}
}

// Digest implements replica.VerifiedMachine. A checkpoint is canonical: its records are in the
// order of the keys' hashes, and say nothing of how a replica lays out its memory.
func (store *Store) Digest() (write func(io.Writer) error) { return store.Checkpoint() }

// freeze returns an immutable snapshot.
func (s *dataset) freeze() *frozen {
	f := s.state()
	for i := range s.databases {
		s.databases[i].keys.freeze()
	}
	s.epoch++
	s.frozenVersion = s.changes
	return f
}

// state returns the state, which is valid until the next change.
func (s *dataset) state() *frozen {
	f := &frozen{now: s.now, changes: s.changes, level: s.level, scripts: s.scripts.known.copy()}
	f.primary, f.settings, f.evictable = s.primary, s.settings, s.scripts.evictable.Copy()
	f.clock, f.subscribers = s.clockState, s.subscribers.copy()
	f.board = s.board
	f.waiters.all, f.waiters.last = s.waiters.all.Copy(), s.waiters.last
	for i, d := range s.databases {
		f.databases[i].keys = d.keys
		if d.removed != nil {
			removed := *d.removed
			f.databases[i].removed = &removed
		}
	}
	return f
}

// Kinds of records.
const (
	recordKey = iota
	recordRemoved
	recordScript
	recordPrimary     // from feature level 1 on
	recordSettings    // from feature level 2 on
	recordWaiter      // from feature level 6 on
	recordEvictable   // from feature level 7 on
	recordClock       // from feature level 10 on
	recordSubscribers // likewise
	recordPost        // from feature level 11 on
)

func (f *frozen) write(out io.Writer) error { return f.writeWith(out, (*keyTable).each) }

// writeWith visits the keys with keyTable.each or keyTable.drain.
func (f *frozen) writeWith(out io.Writer, visit func(*keyTable, func(slot) bool)) error {
	records := newRecordWriter(out)
	w, flush := &records.encoder, records.flush
	var shown view
	w.number(uint64(f.now))
	w.number(f.changes)
	w.number(uint64(f.level))
	flush()
	f.saveControl(w, flush)
	f.saveScripts(w, flush)
	f.waiters.all.Scan(func(_ Ticket, one *waiter) bool {
		w.number(recordWaiter)
		one.save(w, f.waiters.last)
		return flush()
	})
	for i := range f.databases {
		d := &f.databases[i]
		if d.removed != nil {
			w.number(recordRemoved)
			w.number(uint64(i))
			for _, version := range d.removed {
				w.number(version)
			}
			flush()
		}
		visit(&d.keys, func(s slot) bool {
			return records.write(func() {
				w.number(recordKey)
				w.number(uint64(i))
				s.save(w, &shown)
			})
		})
	}
	flush()
	return records.out.Flush()
}

// saveControl writes the state that concerns no key and no script.
func (f *frozen) saveControl(w *encoder, flush func() bool) {
	if f.primary.Epoch != 0 {
		w.number(recordPrimary)
		f.primary.save(w)
		flush()
	}
	if f.settings != (Settings{}) {
		w.number(recordSettings)
		f.settings.save(w)
		flush()
	}
	if f.clock != (clockState{}) {
		w.number(recordClock)
		f.clock.save(w)
		flush()
	}
	f.subscribers.save(w, flush)
	f.board.save(w, flush)
}

func (f *frozen) saveScripts(w *encoder, flush func() bool) {
	f.scripts.each(func(_ string, script *knownScript) bool {
		w.number(recordScript)
		w.text(script.text)
		return flush()
	})
	f.evictable.Scan(func(_ uint64, hash string) bool {
		w.number(recordEvictable)
		w.text(hash)
		return flush()
	})
}

// save writes a key for loadKey.
func (s slot) save(w *encoder, shown *view) {
	ends := s.expiry()
	w.text(s.key())
	w.number(uint64(ends.deadline))
	w.number(uint64(ends.unixMs))
	w.number(s.version())
	w.text(s.kind())
	shown.valueOf(s).save(w)
}

// Restore implements replica.Machine.
func (store *Store) Restore(in io.Reader) error {
	s := datasetOf(store)
	if s.Restoring != nil {
		s.Restoring()
	}
	parked := s.waiters.all.Keys()
	s.clear()
	s.scripts, s.primary, s.settings = newScripts(), Primary{}, Settings{}
	s.clockState = clockState{}
	s.notifyReplaced()
	r := &recordReader{in: bufio.NewReaderSize(in, 1<<16)}
	d := new(decoder)
	for first := true; r.next(d); first = false {
		if first {
			s.now, s.changes, s.level = time.Duration(d.number()), d.number(), 0
			if d.hasMore() {
				s.level = uint32(d.number())
			}
		} else {
			s.load(d)
		}
		if d.failed && r.err == nil {
			return errors.New("the store's checkpoint is malformed")
		}
	}
	if r.err != nil {
		return fmt.Errorf("read the store's checkpoint: %w", r.err)
	}
	s.notifyRestored(parked)
	s.notifyPosted(true)
	return nil
}

// load decodes any record but the first.
func (s *dataset) load(d *decoder) {
	kind := d.number()
	if kind == recordPrimary {
		s.setPrimary(loadPrimary(d))
		return
	}
	if kind == recordSettings {
		s.settings = loadSettings(d)
		return
	}
	if kind == recordClock {
		s.clockState = loadClock(d)
		return
	}
	if kind == recordSubscribers {
		s.updateSubscribers(d)
		return
	}
	if kind == recordPost {
		s.board = s.board.with(d)
		return
	}
	if kind == recordWaiter {
		s.waiters.load(d)
		return
	}
	if kind == recordScript {
		text := d.bytes()
		s.scripts.add(&knownScript{hash: hashScript(text), text: string(text)})
		return
	}
	if kind == recordEvictable {
		if script, ok := s.scripts.known.get(borrow(d.bytes())); ok {
			s.scripts.noteUse(script)
		} else {
			d.failed = true
		}
		return
	}
	database := &s.databases[d.database()]
	if d.failed {
		return
	}
	if kind == recordRemoved {
		database.removed = new([removedSize]uint64)
		for j := range database.removed {
			database.removed[j] = d.number()
		}
		return
	}
	if key := s.loadKey(d); !d.failed {
		database.put(key)
	}
}

func (s *dataset) loadKey(d *decoder) slot {
	key := d.bytes()
	ends, version, kind := expiry{int64(d.number()), int64(d.number())}, d.number(), d.bytes()
	// A packed value with a future version would escape copy-on-write. An entry uses its epoch.
	var v value
	if string(kind) == "string" {
		content := d.bytes()
		if version <= s.changes && packedSize(borrow(key), content, ends) != 0 {
			return newPacked(packedString, borrow(key), content, ends, version)
		}
		v = newText(content)
	} else if load := loaders[string(kind)]; load != nil {
		v = load(d)
	} else {
		d.failed = true
		return slot{}
	}
	e := &entry{key: string(key), value: v, expiry: ends, version: version, epoch: s.epoch}
	e.count()
	if e.isPackable() && version <= s.changes {
		return packCollection(e)
	}
	return slotOf(e)
}
