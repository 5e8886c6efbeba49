package store

import (
	"errors"
	"math/rand/v2"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/garbage"
)

// call is the execution context of a command. It lives as long as its request.
type call struct {
	*dataset
	command  *Command
	args     [][]byte // name and arguments
	out      Replies
	database int
	position uint64 // log position of the request, which seeds random numbers
	client   uint64 // Request.Client, if there is an Observer
	random   *rand.Rand
	meter
	pacer garbage.Pacer // it outlasts the request, since many small ones add up too

	needs      int  // see ReadWithin
	unfinished bool // see Unfinished
	wasted     bool // a limit has stopped a command that had taken much memory: see free

	// uncounted is how many bytes of out may differ between replicas. Nothing may depend on them.
	uncounted int
	receivers []int // see Store.Noted

	bound clockBound    // of a read
	met   []databaseKey // ended keys that a log entry has looked up: see removeMet

	hits, misses uint64 // see Counts
	wrote        bool   // a command that is not read-only has run

	given      int      // size of the request, if the store may retain it: see replica.Command
	reading    bool     // nothing may change
	volatile   bool     // a log entry in place of this read might have another result
	inScript   bool     // a script calls the command
	mayGrow    bool     // maxmemory does not stop the command
	receipt    *receipt // records what the blocked command being served pops; else nil
	givingBack bool     // the store calls the command to cancel a waiter
	changed    []place  // what the command may have changed
	gone       []string // keys that it has deleted, if there are events
	viewed     int      // how many of Store.views the command has used
}

// place is a slot and its database.
type place struct {
	slot
	database int
	edited   bool // set by edit: a string stays unpacked, since another edit is likely
	silent   bool // it causes no keyspace notification: see changedIf
}

func (c *call) begin(s *dataset, position uint64) {
	*c = call{dataset: s, database: s.request.Database, position: position, changed: c.changed[:0],
		receivers: c.receivers[:0], pacer: c.pacer}
	s.scripts.paid.renew()
	s.fitBudget()
}

// rand returns the request's source of random numbers.
func (c *call) rand() *rand.Rand {
	if c.random == nil {
		c.random = random(c.position)
	}
	return c.random
}

// run runs a command and writes its reply. If that is an error, it returns it too.
func (c *call) run(args [][]byte) error {
	start := len(c.out.Buffer)
	err := c.try(args)
	if err != nil {
		c.out.Buffer = c.out.Buffer[:start]
		c.out.Error(err.Error())
		c.wasted = c.wasted || c.paid().bytes > max(minWasted, c.Bytes()/4) && isLimit(err)
	}
	c.settle()
	return err
}

func (c *call) try(args [][]byte) error {
	command, err := check(c.lookup(args[0]), args)
	if err != nil {
		return err
	}
	return c.do(command, args)
}

// do runs a command whose arity has been checked.
func (c *call) do(command *Command, args [][]byte) (err error) {
	switch {
	case c.reading && !command.OnlyReads(args):
		return errors.New("ERR the command changes data and has to go through the log")
	case command.Flags&MayGrow != 0 && c.isFull():
		return errMemory
	case len(c.out.Buffer)-c.uncounted > c.maxReplies:
		return errReplies
	}
	c.command, c.args = command, args
	// Limit the replies to reads, since a small request can read a large value many times. The
	// reply to a write must be complete, and is no larger than the data it changed.
	c.out.limit, c.out.isFull = 0, false
	if command.Flags&Reads != 0 {
		c.out.limit = c.maxReplies
		if c.level >= feature.ReceiverCounts && !c.inScript {
			c.out.limit += c.uncounted
		}
	} else {
		c.wrote = true
	}
	if c.needsUndo() {
		err = c.performUndoably()
	} else {
		err = c.perform()
	}
	if err == nil && c.out.isFull {
		err = errReplies
	}
	if c.hasHolders() && err == nil {
		c.coverHeld()
	}
	if c.settings.Events != 0 && err == nil {
		c.announce()
	}
	return err
}

// isFull reports whether maxmemory forbids commands that may add data. Evictable scripts do not
// count.
func (c *call) isFull() bool {
	limit := c.settings.MaxMemory(c.request.MaxMemory)
	return limit != 0 && !c.mayGrow && uint64(c.Bytes()-c.scripts.evictableBytes) > limit
}

// slot returns the slot of a key, which may not exist.
func (c *call) slot(key []byte) slot { return c.slotIn(c.database, key) }

func (c *call) slotIn(database int, key []byte) slot {
	s := c.databases[database].keys.get(borrow(key))
	if s.exists() && !c.alive(s) {
		c.noteMet(database, s)
		s = slot{}
	}
	if c.out.limit != 0 { // the command only reads
		if c.client != 0 {
			c.Observer.Read(c.client, key)
		}
		if s.exists() {
			c.hits++
		} else {
			c.misses++
		}
	}
	return s
}

// entry returns the entry of a key, or nil. The entry may only be read, and only by this command:
// see edit.
func (c *call) entry(key []byte) *entry { return c.view(c.slot(key)) }

// alive reports whether a key has not expired as of the last log entry.
func (c *call) alive(s slot) bool {
	deadline := s.expiry().deadline
	if deadline == 0 {
		return true
	}
	c.dependOn(deadline)
	return deadline > lastExpired(c.now, c.level)
}

// find returns the value of a key, or nil. The value may only be read: see edit. It is an error if
// the key has a value of another type.
func find[T value](c *call, key []byte) (v T, err error) {
	if e := c.entry(key); e != nil {
		var ok bool
		v, ok = e.value.(T)
		if !ok {
			return v, errType
		}
	}
	return v, nil
}

// edit returns a key's value for modification. If the key is missing, it stores the result of make,
// or returns nil if make is nil. A value that the command leaves empty is deleted.
func edit[T value](c *call, key []byte, make func() T) (v T, err error) {
	e := c.entry(key)
	switch {
	case e != nil:
		if _, ok := e.value.(T); !ok {
			return v, errType
		}
		v = c.own(key, e).value.(T)
	case make != nil:
		v = make()
		c.create(key, v)
	default:
		return v, nil
	}
	c.changed[len(c.changed)-1].edited = true
	if c.undo.uncopied != nil && v.kind() != "list" && c.command.Name != "xadd" { // mid-tree edits
		c.unshare(v, len(c.args)-2)
	}
	return v, nil
}

// own returns a writable entry for a key, copying it if it is shared.
func (c *call) own(key []byte, e *entry) *entry {
	c.changing = true
	owned := c.ownEntry(key, e)
	if c.undo.number != 0 {
		c.payForRecord(e, owned.value)
	}
	return owned
}

func (c *call) ownEntry(key []byte, e *entry) *entry {
	frozen := e.isView || e.epoch != c.epoch // a checkpoint may be reading this one
	if !frozen && !c.undo.records(e.made) {
		c.changed = append(c.changed, place{slot: slotOf(e), database: c.database})
		return e
	}
	copied := *e
	if e.isView {
		copied.key, copied.isView = string(key), false
		if copied.isPackable() {
			d := &c.databases[c.database]
			d.unpacked = append(d.unpacked, copied.key)
		}
	}
	if frozen || !c.undo.share(e.value) {
		copied.value = e.value.clone()
	}
	return c.install(&copied)
}

// unchanged records that the last edit changed nothing, so that it does not trigger WATCH.
func (c *call) unchanged() { c.changed = c.changed[:len(c.changed)-1] }

// changedIf is unchanged unless differs is set. Below feature level 7 it only suppresses the
// keyspace notification.
func (c *call) changedIf(differs bool) {
	switch {
	case differs:
	case c.level >= feature.UnchangedWrites:
		c.unchanged()
	default:
		c.changed[len(c.changed)-1].silent = true
	}
}

// set gives a key a new value, without an expiry time.
func (c *call) set(key []byte, v value) *entry {
	e := c.create(key, v)
	c.voidReceipts(c.holdersOf(c.database, e.key))
	return e
}

// create is set for a command that adds to a missing key, and so overwrites nothing.
func (c *call) create(key []byte, v value) *entry {
	c.spend(0, entryBytes+treeSize*treesOf(v))
	c.undo.retained += entryBytes + recordBytes + len(key) // with the record of its removal
	c.changing = true
	return c.install(&entry{key: string(key), value: v})
}

// install puts a new entry into the database, to be changed by this command.
func (c *call) install(e *entry) *entry {
	e.epoch, e.made = c.epoch, c.undo.number
	s := slotOf(e)
	c.replaced(c.database, e.key, c.databases[c.database].put(s))
	c.changed = append(c.changed, place{slot: s, database: c.database})
	return e
}

// expireAt returns the expiry for a time in milliseconds since 1970.
func (c *call) expireAt(at int64) expiry {
	return expiry{max(at-c.wall()+c.clock(), 1), at}
}

// clock returns the replicated clock in milliseconds, rounded up.
func (c *call) clock() int64 { return (c.now + time.Millisecond - 1).Milliseconds() }

// wall returns the sender's timestamp of the request, in Unix milliseconds.
func (c *call) wall() int64 { return c.request.Wall.Milliseconds() }

// setExpiry sets a key's expiry time. The entry must be writable: see own.
func (c *call) setExpiry(_ []byte, e *entry, new expiry) {
	c.databases[c.database].moveDeadline(e.key, e.expiry, new)
	e.expiry = new
}

// delete removes a key and reports whether it was there.
func (c *call) delete(key []byte) bool {
	s := c.slot(key)
	if s.exists() {
		c.retain(0, recordBytes)
		c.changing = true
		c.remove(c.database, s.key())
		if c.settings.Events != 0 {
			c.gone = append(c.gone, s.key())
		}
	}
	c.voidReceipts(c.holdersOf(c.database, borrow(key)))
	return s.exists()
}

// settle finishes a command: it updates versions and memory usage, deletes empty values, wakes
// blocked clients and packs small strings.
func (c *call) settle() {
	for _, p := range c.changed {
		d, e := &c.databases[p.database], p.entry()
		switch {
		case !d.keys.has(p.slot): // replaced or removed since
			continue
		case e == nil:
			c.changes++
			p.packed().setVersion(c.changes)
		case e.value.len() == 0:
			c.remove(p.database, e.key)
			continue
		default:
			d.recount(e)
			c.changes++
			e.version = c.changes
			c.notifyReady(p.database, p.slot)
		}
		if c.Observer != nil {
			c.Observer.Changed(c.client, p.key())
		}
	}
	for _, p := range c.changed { // a second pass, since a key may be listed twice
		if p.entry() != nil && !p.edited {
			c.databases[p.database].pack(p.slot)
		}
	}
	clear(c.changed)
	c.changed, c.viewed = c.changed[:0], 0
}

// notifyReady wakes the clients blocked on a key.
func (s *dataset) notifyReady(database int, at slot) {
	if kind := at.kind(); kind == "list" || kind == "zset" || kind == "stream" {
		s.wake(database, at.key())
	}
}

// replaced is called after each change of a key's slot. old does not exist if the key is new.
func (s *dataset) replaced(database int, key string, old slot) {
	s.keepKey(database, key, old)
	if old.exists() && s.hasEnded(old) {
		s.Counts.Expired++
		s.voidReceipts(s.holdersOf(database, key))
	}
	if s.settings.Events != 0 {
		s.emitLifecycle(database, key, old)
	}
	// Wake the consumers of a deleted stream. If the key still has a stream, that may be a local
	// copy-on-write copy, so waking is left to settle.
	if old.kind() == "stream" && s.stream(database, key) == nil {
		s.wake(database, key)
	}
}

// entrySize is the overhead counted for each key. Changing it needs a new feature level.
const entrySize = 96
