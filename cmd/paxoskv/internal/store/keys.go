package store

import (
	"github.com/tidwall/btree"
)

// Databases is how many databases a store has, each with keys of its own.
const Databases = 16

// entry is a key with its value, unless that is packed.
type entry struct {
	key   string
	value value
	expiry
	version uint64 // of its last change
	epoch   uint32 // Store.epoch when the entry was created: see Store.Checkpoint
	isView  bool   // a temporary view of a packed value
	saving  uint16 // see savingOf, as of the last settle
	counted int    // bytes, as of the last settle
	made    uint64 // see undo.number
}

// count updates what an entry counts towards the memory of its database.
func (e *entry) count() {
	e.counted, e.saving = len(e.key)+entrySize+e.value.size(), uint16(savingOf(e.value))
}

// expiry is when a key expires. The replicated clock decides expiry, while clients see the time
// they asked for. Both are in milliseconds, since Redis allows times that overflow time.Duration.
type expiry struct {
	deadline int64 // on the replicated clock (see lastExpired); 0: never
	unixMs   int64 // Unix time reported to clients
}

// value is a key's value: *text, *hash, *list, *set, *zset or *stream.
type value interface {
	kind() string // as TYPE calls it
	len() int     // number of elements; at 0 the key is deleted
	size() int    // approximate bytes of memory, the same on every replica
	// clone returns a value that can change while this one is read on another goroutine.
	clone() value
	// save writes the value to a checkpoint. loaders has its counterpart.
	save(w *encoder)
}

// database has the keys of one database.
type database struct {
	keys      keyTable
	deadlines *btree.BTreeG[due]
	bytes     int // of memory: see value.size
	saving    int // the part of bytes that packing saves: see savingOf
	// removed holds the version of each key's last deletion, indexed by hash. A collision may abort
	// a transaction spuriously, and its client then retries.
	removed  *[removedSize]uint64
	made     uint64   // see undo.number
	unpacked []string // keys for packCollections
}

const removedSize = 1 << 14

func newDatabase() database {
	return database{deadlines: newDeadlines()}
}

// put adds a slot. It returns the one that the key had.
func (d *database) put(new slot) (old slot) {
	old = d.keys.put(new)
	if old.exists() {
		d.forget(old)
	}
	d.bytes += new.counted()
	d.saving += new.saving()
	d.moveDeadline(new.key(), expiry{}, new.expiry())
	return old
}

// take removes a key. It returns the slot that it had.
func (d *database) take(key string) (old slot) {
	old = d.keys.get(key)
	if old.exists() {
		d.keys.remove(old)
		d.forget(old)
	}
	return old
}

// forget updates memory usage and the expiry index for a removed slot.
func (d *database) forget(s slot) {
	d.bytes -= s.counted()
	d.saving -= s.saving()
	d.moveDeadline(s.key(), s.expiry(), expiry{})
}

// recount updates memory usage for an entry that has changed.
func (d *database) recount(e *entry) {
	counted, saving, wasPackable := e.counted, e.saving, e.isPackable()
	e.count()
	d.bytes += e.counted - counted
	d.saving += int(e.saving) - int(saving)
	if e.isPackable() && !wasPackable {
		d.unpacked = append(d.unpacked, e.key)
	}
}

// moveDeadline accounts for a change of a key's expiry. It retains the key string.
func (d *database) moveDeadline(key string, old, new expiry) {
	if old.deadline == new.deadline {
		return
	}
	if old.deadline != 0 {
		d.deadlines.Delete(due{old.deadline, key})
	}
	if new.deadline != 0 {
		d.deadlines.Set(due{new.deadline, key})
	}
}

// lastRemoval returns the version that a key has while it is missing.
func (d *database) lastRemoval(key string) uint64 {
	if d.removed == nil {
		return 0
	}
	return d.removed[hashOf(key)%removedSize]
}

func (d *database) noteRemoval(key string, version uint64) {
	if d.removed == nil {
		d.removed = new([removedSize]uint64)
	}
	d.removed[hashOf(key)%removedSize] = version
}

// noteAllRemoved gives all missing keys a version. It leaves the old table to the undo log.
func (d *database) noteAllRemoved(version uint64) {
	d.removed = new([removedSize]uint64)
	for i := range d.removed {
		d.removed[i] = version
	}
}

// due is a key with an expiry time.
type due struct {
	deadline int64
	key      string
}

func newDeadlines() *btree.BTreeG[due] {
	return btree.NewBTreeGOptions(func(a, b due) bool {
		return a.deadline < b.deadline || a.deadline == b.deadline && a.key < b.key
	}, btree.Options{NoLocks: true})
}
