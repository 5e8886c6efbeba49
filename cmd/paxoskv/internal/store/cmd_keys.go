package store

import (
	"bytes"
	"errors"
	"slices"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

var keyCommands = []commandRow{
	{"copy", -3, Writes | MayGrow, 1, 2, 1, copyKey},
	{"dbsize", 1, Reads | Fast, 0, 0, 0, countKeys},
	{"del", -2, Writes, 1, -1, 1, deleteKeys},
	{"exists", -2, Reads | Fast, 1, -1, 1, countExisting},
	{"flushall", -1, Writes, 0, 0, 0, flushAll},
	{"flushdb", -1, Writes, 0, 0, 0, flushDatabase},
	{"keys", 2, Reads, 0, 0, 0, findKeys},
	{"move", 3, Writes | Fast, 1, 1, 1, moveKey},
	{"object", -2, Reads, 0, 0, 0, describeValue},
	{"randomkey", 1, Reads, 0, 0, 0, randomKey},
	{"rename", 3, Writes, 1, 2, 1, renameKey},
	{"renamenx", 3, Writes | Fast, 1, 2, 1, renameKey},
	{"scan", -2, Reads, 0, 0, 0, scanKeys},
	{"select", 2, Reads | Fast, 0, 0, 0, selectDatabase},
	{"swapdb", 3, Writes | Fast, 0, 0, 0, swapDatabases},
	{"touch", -2, Reads | Fast, 1, -1, 1, countExisting},
	{"type", 2, Reads | Fast, 1, 1, 1, typeOfKey},
	{"unlink", -2, Writes | Fast, 1, -1, 1, deleteKeys},
}

var (
	errSame     = errors.New("ERR source and destination objects are the same")
	errDatabase = errors.New("ERR DB index is out of range")
	errInt32    = errors.New("ERR value is out of range, value must between -2147483648 and 2147483647")
)

func deleteKeys(c *call) error {
	deleted := int64(0)
	for _, key := range c.args[1:] {
		if c.delete(key) {
			deleted++
		}
	}
	c.out.Int(deleted)
	return nil
}

func countExisting(c *call) error {
	found := int64(0)
	for _, key := range c.args[1:] {
		if c.slot(key).exists() {
			found++
		}
	}
	c.out.Int(found)
	return nil
}

func typeOfKey(c *call) error {
	if e := c.entry(c.args[1]); e != nil {
		c.out.Simple(e.value.kind())
	} else {
		c.out.Simple("none")
	}
	return nil
}

func renameKey(c *call) error {
	from, to := c.args[1], c.args[2]
	e, onlyNew := c.entry(from), c.command.Name == "renamenx"
	switch {
	case e == nil:
		return errNoKey
	case onlyNew && c.entry(to) != nil: // which may be the same key
		c.out.Bool(false)
		return nil
	case !bytes.Equal(from, to):
		c.put(c.database, to, c.own(from, e))
		c.moveReceipts(from, c.database, to)
		c.delete(from)
	}
	if onlyNew {
		c.out.Bool(true)
	} else {
		c.out.Simple("OK")
	}
	return nil
}

// put gives a key of any database the value of an entry and its expiry.
func (c *call) put(database int, key []byte, e *entry) {
	defer func(own int) { c.database = own }(c.database)
	c.database = database
	if c.settings.Events != 0 && c.slot(key).exists() { // Redis still reports the key as new
		c.emit(event{ofNewKeys, "new"}, database, borrow(key))
	}
	c.setExpiry(key, c.set(key, e.value), e.expiry)
}

// has reports whether a database has a key.
func (c *call) has(database int, key []byte) bool { return c.slotIn(database, key).exists() }

func moveKey(c *call) error {
	key := c.args[1]
	to, err := parseDatabase(c.args[2])
	if err != nil {
		return err
	}
	if to == c.database {
		return errSame
	}
	e := c.entry(key)
	if e == nil || c.has(to, key) {
		c.out.Bool(false)
		return nil
	}
	c.put(to, key, c.own(key, e))
	c.moveReceipts(key, to, key)
	c.delete(key)
	c.out.Bool(true)
	return nil
}

func copyKey(c *call) error {
	from, to := c.args[1], c.args[2]
	database, replace := c.database, false
	for i := 3; i < len(c.args); i++ {
		var err error
		switch option := strings.ToLower(string(c.args[i])); {
		case option == "replace":
			replace = true
		case option == "db" && i+1 < len(c.args):
			i++
			database, err = parseDatabase(c.args[i])
			if err != nil {
				return err
			}
		default:
			return errSyntax
		}
	}
	if database == c.database && bytes.Equal(from, to) {
		return errSame
	}
	e := c.entry(from)
	if e == nil || c.has(database, to) && !replace {
		c.out.Bool(false)
		return nil
	}
	c.allocate(e.value.size()) // the clone is copy-on-write, but a checkpoint holds both in full
	copied := *e
	copied.value = e.value.clone()
	c.put(database, to, &copied)
	c.out.Bool(true)
	return nil
}

// parseDatabase reads the number of a database.
func parseDatabase(arg []byte) (int, error) {
	n, err := parseInt(arg)
	switch {
	case err != nil:
		return 0, err
	case n != int64(int32(n)):
		return 0, errInt32
	case n < 0 || n >= Databases:
		return 0, errDatabase
	}
	return int(n), nil
}

func selectDatabase(c *call) error {
	n, err := parseDatabase(c.args[1])
	if err == nil {
		c.database = n
		c.out.Simple("OK")
	}
	return err
}

func swapDatabases(c *call) error {
	var swapped [2]int
	for i, which := range []string{"first", "second"} {
		n, err := parseDatabase(c.args[1+i])
		if errors.Is(err, errInteger) || errors.Is(err, errInt32) {
			return errors.New("ERR invalid " + which + " DB index")
		}
		if err != nil {
			return err
		}
		swapped[i] = n
	}
	c.retain(0, recordBytes)
	a, b := &c.databases[swapped[0]], &c.databases[swapped[1]]
	if c.level >= feature.EndedKeys && a != b {
		c.retain(2*4*removedSize, 2*8*removedSize)
		c.touchMissing(a)
		c.touchMissing(b)
	}
	swap := func() { *a, *b = *b, *a }
	swap()
	if c.undo.number != 0 {
		c.undo.add(swap)
	}
	c.swapReceipts(swapped[0], swapped[1])
	c.wakeAll(swapped[0])
	c.wakeAll(swapped[1])
	c.notifyReplaced()
	c.out.Simple("OK")
	return nil
}

func countKeys(c *call) error {
	d := &c.databases[c.database]
	if first, ok := d.deadlines.Min(); ok {
		c.dependOn(first.deadline)
	}
	c.out.Int(int64(d.keys.len()))
	return nil
}

// checkFlush validates the ignored option of FLUSHALL and FLUSHDB, and charges for the flush.
func (c *call) checkFlush(flushed []database) error {
	options := []string{"", "async", "sync"}
	if len(c.args) > 2 || len(c.args) == 2 &&
		!slices.Contains(options[1:], strings.ToLower(string(c.args[1]))) {
		return errSyntax
	}
	for i := range flushed {
		if flushed[i].keys.len() > 0 {
			c.retain(4*removedSize, 8*removedSize)
		}
	}
	c.out.Simple("OK")
	return nil
}

func flushAll(c *call) error {
	err := c.checkFlush(c.databases[:])
	if err == nil {
		for i := range c.databases {
			c.flush(i)
		}
		c.notifyReplaced()
	}
	return err
}

func flushDatabase(c *call) error {
	err := c.checkFlush(c.databases[c.database:][:1])
	if err == nil {
		c.flush(c.database)
		c.notifyReplaced()
	}
	return err
}

// flush removes all keys of a database.
func (s *dataset) flush(i int) {
	s.voidReceipts(s.holdersIn(i))
	d := &s.databases[i]
	if d.keys.len() == 0 {
		return
	}
	s.keepDatabase(d)
	*d = newDatabase()
	d.made = s.undo.number
	s.changes++
	d.noteAllRemoved(s.changes)
	s.wakeAll(i)
}

func randomKey(c *call) error {
	keys := &c.databases[c.database].keys
	found := false
	reply := func(s slot) bool {
		c.spend(visitSteps, 0)
		found = c.alive(s)
		if found {
			c.out.Text(s.key())
		}
		return !found
	}
	for tries := 0; tries < 100 && !found && keys.len() > 0; tries++ {
		reply(keys.at(c.rand().IntN(keys.len())))
	}
	if !found { // nearly all keys have expired
		keys.each(reply)
	}
	if !found {
		c.out.Null()
	}
	return nil
}
