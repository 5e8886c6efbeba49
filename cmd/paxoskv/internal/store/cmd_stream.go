package store

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"
)

// Unlike in Redis, XADD, XCLAIM and XAUTOCLAIM are not Fast: their arguments bound neither the
// number of entries trimmed nor the size of those claimed.
var streamCommands = []commandRow{
	{"xack", -4, Writes | Fast, 1, 1, 1, acknowledgeEntries},
	{"xadd", -5, Writes | MayGrow, 1, 1, 1, addEntry},
	{"xautoclaim", -6, Writes, 1, 1, 1, claimIdle},
	{"xclaim", -6, Writes, 1, 1, 1, claimEntries},
	{"xdel", -3, Writes | Fast, 1, 1, 1, deleteEntries},
	{"xgroup", -2, Writes, 0, 0, 0, groupSubcommands.run},
	{"xinfo", -2, Reads, 0, 0, 0, streamInfoSubcommands.run},
	{"xlen", 2, Reads | Fast, 1, 1, 1, countEntries},
	{"xpending", -3, Reads, 1, 1, 1, listPending},
	{"xrange", -4, Reads, 1, 1, 1, getEntries},
	{"xread", -4, Reads | Blocks | Movable, 0, 0, 0, readStreams},
	{"xreadgroup", -7, Writes | Blocks | Movable, 0, 0, 0, readStreams},
	{"xrevrange", -4, Reads, 1, 1, 1, getEntries},
	{"xsetid", -3, Writes | MayGrow | Fast, 1, 1, 1, setLastID},
	{"xtrim", -4, Writes, 1, 1, 1, trimStream},
}

// isWord reports whether an argument is a keyword, in any case.
func isWord(arg []byte, word string) bool {
	return len(arg) == len(word) && strings.EqualFold(string(arg), word)
}

// newID is the ID argument of XADD: "*", "ms-*" or explicit.
type newID struct {
	streamID
	hasMs, hasSeq bool
}

func parseNewID(arg []byte) (id newID, err error) {
	if string(arg) == "*" {
		return id, nil
	}
	ms, open := bytes.CutSuffix(arg, []byte("-*"))
	if open && bytes.Contains(ms, []byte("-")) {
		return id, errStreamID
	}
	id.streamID, err = parseID(ms)
	id.hasMs, id.hasSeq = true, !open
	return id, err
}

// after resolves the ID for a stream whose last ID is last. Generated IDs increase even if the
// clock goes backwards.
func (id newID) after(last streamID, now int64) (streamID, error) {
	if !id.hasMs {
		id.ms = uint64(max(now, 0))
	}
	switch {
	case last == highestID:
		return last, errors.New(
			"ERR The stream has exhausted the last possible ID, unable to add more items")
	case last.less(id.streamID):
		return id.streamID, nil
	case !id.hasMs, !id.hasSeq && id.ms == last.ms && last.seq < math.MaxUint64:
		return last.next(), nil
	}
	return last, errors.New(
		"ERR The ID specified in XADD is equal or smaller than the target stream top item")
}

// parseAdd reads the arguments of XADD.
func parseAdd(args [][]byte) (t trimming, mayMake bool, id newID, fields [][]byte, err error) {
	for mayMake = true; len(args) > 0; {
		var taken int
		taken, err = t.parse(args)
		if err != nil {
			return
		}
		if taken == 0 && isWord(args[0], "nomkstream") {
			mayMake, taken = false, 1
		}
		if taken == 0 {
			id, err = parseNewID(args[0])
			fields = args[1:]
			break
		}
		args = args[taken:]
	}
	if err == nil {
		err = t.check(false)
	}
	switch {
	case err != nil:
	case len(fields) == 0 || len(fields)%2 != 0:
		err = errArity("xadd")
	case id.hasSeq && id.streamID == streamID{}:
		err = errors.New("ERR The ID specified in XADD must be greater than 0-0")
	}
	return
}

func addEntry(c *call) error {
	key := c.args[1]
	t, mayMake, wanted, fields, err := parseAdd(c.args[2:])
	if err != nil {
		return err
	}
	makeStream := newStream
	if !mayMake {
		makeStream = nil
	}
	s, err := edit(c, key, makeStream)
	if s == nil {
		c.out.Null()
		return err
	}
	id, err := wanted.after(s.lastID, c.wall()) // never fails for a new stream
	if err != nil {
		c.unchanged()
		return err
	}
	s.add(id, fields)
	c.notify("xadd", key)
	if c.trim(s, &t) > 0 {
		c.notify("xtrim", key)
	}
	c.out.id(id)
	return nil
}

func countEntries(c *call) error {
	s, err := find[*stream](c, c.args[1])
	if s == nil {
		c.out.Int(0)
	} else {
		c.out.Int(int64(s.length))
	}
	return err
}

func deleteEntries(c *call) error {
	s, err := find[*stream](c, c.args[1])
	if s == nil {
		c.out.Int(0)
		return err
	}
	ids, err := parseIDs(c.args[2:])
	if err != nil {
		return err
	}
	s, _ = edit[*stream](c, c.args[1], nil)
	c.spend(len(ids)*entrySteps, 0)
	c.unshare(s.blocks, len(ids))
	deleted := int64(0)
	for _, id := range ids {
		if s.remove(id) {
			deleted++
		}
	}
	if deleted == 0 {
		c.unchanged()
	} else {
		c.notify("xdel", c.args[1])
	}
	c.out.Int(deleted)
	return nil
}

// getEntries is XRANGE and XREVRANGE.
func getEntries(c *call) error {
	from, to, reversed := c.args[2], c.args[3], c.command.Name == "xrevrange"
	if reversed {
		from, to = to, from
	}
	first, last, err := parseIDRange(from, to)
	count := int64(math.MaxInt64)
	for rest := c.args[4:]; len(rest) > 0 && err == nil; rest = rest[2:] {
		if len(rest) < 2 || !isWord(rest[0], "count") {
			return errSyntax
		}
		count, err = parseInt(rest[1])
	}
	if err != nil {
		return err
	}
	s, err := find[*stream](c, c.args[1])
	switch {
	case s == nil:
		c.out.Array(0)
	case count <= 0:
		c.out.NullArray()
	default:
		s.writeEntries(&c.out, first, last, reversed, count)
	}
	return err
}

// writeEntries writes an array of up to count entries.
func (s *stream) writeEntries(r *Replies, first, last streamID, reversed bool, count int64) {
	start, n := len(r.Buffer), 0
	s.each(first, last, reversed, func(e streamEntry) bool {
		r.entry(e)
		n++
		return int64(n) < count && !r.isFull
	})
	r.insert(start, (*Replies).Array, n)
}

func (r *Replies) entry(e streamEntry) {
	var few [16][]byte
	fields := e.fields(few[:0])
	r.Array(2)
	r.id(e.id)
	r.Array(len(fields))
	for _, text := range fields {
		r.Bulk(text)
	}
}

// insert inserts an array or map header of up to 80 bytes before the n replies at start.
func (r *Replies) insert(start int, begin func(*Replies, int), n int) {
	end := len(r.Buffer)
	begin(r, n)
	var line [80]byte
	size := copy(line[:], r.Buffer[end:])
	r.Buffer = slices.Insert(r.Buffer[:end], start, line[:size]...)
}

func setLastID(c *call) error {
	id, err := parseID(c.args[2])
	added, maxDeleted := int64(unknownCount), streamID{}
	for rest := c.args[3:]; len(rest) > 0 && err == nil; rest = rest[2:] {
		switch {
		case len(rest) > 1 && isWord(rest[0], "entriesadded"):
			added, err = parseInt(rest[1])
			if added < 0 {
				err = errors.New("ERR entries_added must be positive")
			}
		case len(rest) > 1 && isWord(rest[0], "maxdeletedid"):
			maxDeleted, err = parseID(rest[1])
			if err == nil && id.less(maxDeleted) {
				err = errors.New("ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id")
			}
		default:
			return errSyntax
		}
	}
	if err != nil {
		return err
	}
	s, err := findStream(c, c.args[1])
	switch {
	case err != nil:
		return err
	case id.less(s.lastEntry().id):
		return errors.New("ERR The ID specified in XSETID is smaller than the target stream top item")
	case added != unknownCount && added < int64(s.length):
		return errors.New("ERR The entries_added specified in XSETID is smaller than the target stream length")
	}
	s = c.editQuietly(c.args[1])
	s.lastID = id
	if added != unknownCount {
		s.added = added
	}
	if maxDeleted != (streamID{}) {
		s.maxDeleted = maxDeleted
	}
	c.notify("xsetid", c.args[1])
	c.out.Simple("OK")
	return nil
}

// findStream is like find, but a missing key is an error.
func findStream(c *call, key []byte) (*stream, error) {
	s, err := find[*stream](c, key)
	if s == nil && err == nil {
		err = errNoKey
	}
	return s, err
}

// editQuietly returns an existing stream for changing anything but its entries. As in Redis, this
// does not trigger WATCH, so a client may watch a stream, read as a group and then acknowledge.
// Call recount if the size changes.
func (c *call) editQuietly(key []byte) *stream {
	s, _ := edit[*stream](c, key, nil)
	c.unchanged()
	return s
}

// recount accounts for the memory of a stream from editQuietly, once it is changed.
func (c *call) recount(key []byte) { c.databases[c.database].recount(c.entry(key)) }
