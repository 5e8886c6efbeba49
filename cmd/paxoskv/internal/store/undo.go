package store

import (
	"bytes"
	"errors"
	"slices"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// limitError means that a limit specific to this store aborted a command. Redis has no such partial
// failures, so from feature level 1 on the enclosing script or transaction is rolled back.
type limitError struct{ error }

func isLimit(err error) bool { return errors.As(err, new(limitError)) }

// undo is the undo log of the running script or transaction.
//
// Entries and packed values older than the undo log are copy-on-write, which is cheap for trees. A
// long string is shared instead, and keep records the overwritten bytes.
type undo struct {
	// number identifies the active undo log, or is 0. Entries and databases created meanwhile carry
	// it, and their changes need no undo record.
	number uint64
	since  uint64         // the latest version when the undo log began
	steps  []func()       // to run from last to first
	shared map[*text]bool // strings that older entries have too
	held   []message      // subscribers get them at the end
	// uncopied has how many bytes of nodes a large value may still share with an older one.
	uncopied map[any]int
	holdings
}

// longText is the minimum length of a string that is shared instead of copied.
const longText = 1 << 10

// allOrNothing calls run, and rolls back its writes and messages if it returns a limitError. In
// nested calls the outermost one rolls back.
func (c *call) allOrNothing(run func() error) error {
	if c.level < feature.Rollback || c.undo.number != 0 {
		return run()
	}
	c.recordings++
	c.undo.number, c.undo.since = c.recordings, c.changes
	untouched, _ := c.keyBytes()
	c.undo.holdings = holdings{retained: c.spent.bytes, untouched: untouched}
	database, size := c.database, c.Bytes()
	err := run()
	if (err == nil || !isLimit(err)) && c.hasOutgrown(size) {
		err = errMemory
	}
	u := c.undo
	c.undo = undo{}
	if err == nil || !isLimit(err) {
		c.release(u.held)
		return err
	}
	for _, step := range slices.Backward(u.steps) {
		step()
	}
	c.changes, c.database = u.since, database
	return err
}

// records reports whether changing an object needs an undo record: an undo log is active, and the
// object predates it. made is the value of undo.number when the object was created.
func (u *undo) records(made uint64) bool { return u.number != 0 && made != u.number }

// recordsSlot reports whether a change of a key needs a record.
func (u *undo) recordsSlot(s slot) bool {
	if e := s.entry(); e != nil {
		return u.records(e.made)
	}
	return u.number != 0 && s.version() <= u.since
}

func (u *undo) add(step func()) { u.steps = append(u.steps, step) }

// keepKey adds an undo record that restores a key's old slot, or its absence. It retains key.
func (s *dataset) keepKey(database int, key string, old slot) {
	d := &s.databases[database]
	if !s.undo.records(d.made) || old.exists() && !s.undo.recordsSlot(old) {
		return
	}
	if old.exists() {
		s.undo.untouched -= old.counted()
	}
	s.undo.add(func() {
		if old.exists() {
			d.put(old)
		} else {
			d.take(key)
		}
	})
}

// keepRemoval records what noteRemoval is about to change.
func (s *dataset) keepRemoval(d *database, key string) {
	switch {
	case !s.undo.records(d.made):
	case d.removed == nil:
		s.undo.add(func() { d.removed = nil })
	default:
		place := &d.removed[hashOf(key)%removedSize]
		version := *place
		s.undo.add(func() { *place = version })
	}
}

// keepDatabase records a database that is about to be replaced.
func (s *dataset) keepDatabase(d *database) {
	if s.undo.records(d.made) {
		old := *d
		s.undo.untouched -= d.bytes
		s.undo.add(func() { *d = old })
	}
}

// share reports whether v is a long string, and if so marks it as shared with the undo log.
func (u *undo) share(v value) bool {
	t, ok := v.(*text)
	if !ok || len(t.bytes) < longText {
		return false
	}
	if u.shared == nil {
		u.shared = map[*text]bool{}
	}
	u.shared[t] = true
	return true
}

// noteShared records how many bytes a copied value shares with its original: see call.unshare.
func (u *undo) noteShared(v any, bytes int) {
	if bytes <= 0 {
		return
	}
	if u.uncopied == nil {
		u.uncopied = map[any]int{}
	}
	u.uncopied[v] = bytes
}

// keep records the length of a string and its bytes in [from, to). A command calls it before it
// changes a string in place.
func (u *undo) keep(t *text, from, to int) {
	u.retained += recordBytes + to - from // on every replica, though a frozen string was copied
	if !u.shared[t] {
		return
	}
	length := len(t.bytes)
	from = min(from, length)
	old := bytes.Clone(t.bytes[from:min(to, length)])
	u.add(func() {
		t.extend(length)
		t.bytes = t.bytes[:length]
		if cap(t.bytes) > 2*length {
			t.bytes = bytes.Clone(t.bytes) // drop the grown capacity, which is not accounted for
		}
		copy(t.bytes[from:], old)
	})
}
