package store

import (
	"cmp"
	"errors"
	"fmt"
	"math"
)

// streamRead holds the arguments of XREAD and XREADGROUP.
type streamRead struct {
	keys, ids       [][]byte
	count           int64  // of entries from each stream
	timeout         []byte // of BLOCK; nil: it does not wait
	group, consumer string
	hasGroup, noAck bool
}

// parseStreamRead parses the arguments of XREAD or XREADGROUP. The IDs stay unparsed and alias
// args.
func parseStreamRead(args [][]byte, inScript bool) (o streamRead, err error) {
	const onlyGroups = "ERR The %s option is only supported by XREADGROUP. You called XREAD instead."
	asGroup := isWord(args[0], "xreadgroup")
	for rest := args[1:]; o.keys == nil && err == nil; {
		is := func(word string, more int) bool { return len(rest) > more && isWord(rest[0], word) }
		switch {
		case is("block", 1) && inScript:
			err = fmt.Errorf("ERR %s command is not allowed with BLOCK option from scripts",
				args[0])
		case is("block", 1):
			o.timeout, rest = rest[1], rest[2:]
			_, err = parseMilliseconds(o.timeout)
		case is("count", 1):
			o.count, err = parseInt(rest[1])
			rest = rest[2:]
		case is("streams", 1) && len(rest)%2 == 0:
			err = redisError("ERR Unbalanced XREAD list of streams: for each stream key an ID or '$' must be specified.")
		case is("streams", 1):
			o.keys, o.ids = rest[1:1+len(rest)/2], rest[1+len(rest)/2:]
		case is("group", 2) && !asGroup:
			err = redisError(fmt.Sprintf(onlyGroups, "GROUP"))
		case is("group", 2):
			o.hasGroup, o.group, o.consumer, rest = true, string(rest[1]), string(rest[2]), rest[3:]
		case is("noack", 0) && !asGroup:
			err = redisError(fmt.Sprintf(onlyGroups, "NOACK"))
		case is("noack", 0):
			o.noAck, rest = true, rest[1:]
		default:
			err = errSyntax
		}
	}
	if err == nil && asGroup && !o.hasGroup {
		err = errors.New("ERR Missing GROUP option for XREADGROUP")
	}
	if o.count <= 0 {
		o.count = math.MaxInt64
	}
	return o, cmp.Or(err, checkName(o.group), checkName(o.consumer))
}

// readsAfter validates one stream and returns the ID after which to read. For a group's new entries
// it returns highestID.
func (c *call) readsAfter(o *streamRead, key, id []byte) (streamID, error) {
	s, err := find[*stream](c, key)
	switch waited := c.request.Waited; {
	case waited && o.hasGroup && s == nil:
		err = errors.New("UNBLOCKED the stream key no longer exists")
	case waited && o.hasGroup && s.group(o.group) == nil:
		err = errors.New("NOGROUP the consumer group this client was blocked on no longer exists")
	case err != nil && !waited:
	case o.hasGroup && (s == nil || s.group(o.group) == nil):
		err = fmt.Errorf("%w in XREADGROUP with GROUP option", errNoGroup(key, []byte(o.group)))
	case string(id) == "$" && o.hasGroup:
		err = redisError("ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.")
	case string(id) == ">" && !o.hasGroup:
		err = redisError("ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")
	case string(id) != "$" && string(id) != ">":
		return parseID(id)
	}
	return highestID, err
}

func errNoGroup(key, name []byte) error {
	return fmt.Errorf("NOGROUP No such key '%s' or consumer group '%s'", key, name)
}

// readStreams is XREAD and XREADGROUP.
func readStreams(c *call) error {
	o, err := parseStreamRead(c.args, c.inScript)
	after := make([]streamID, len(o.keys))
	for i := 0; i < len(o.keys) && err == nil; i++ {
		after[i], err = c.readsAfter(&o, o.keys[i], o.ids[i])
	}
	if err != nil {
		return err
	}
	// XREADGROUP may name one stream many times. The budget can abort that only with an undo log.
	if o.hasGroup && len(o.keys) > fewStreams && c.isMetered() {
		return c.serveStreamsUndoably(o, after)
	}
	c.serveStreams(&o, after)
	return nil
}

// fewStreams is how many streams XREADGROUP reads without an undo log.
const fewStreams = 4

func (c *call) serveStreamsUndoably(o streamRead, after []streamID) error {
	return c.allOrNothing(func() (err error) {
		defer c.catch(&err)
		c.serveStreams(&o, after)
		return nil
	})
}

// serveStreams writes the entries of each stream that follow an id from readsAfter.
func (c *call) serveStreams(o *streamRead, after []streamID) {
	start, served := len(c.out.Buffer), 0
	for i, key := range o.keys {
		s, _ := find[*stream](c, key)
		if s == nil || !c.replyMayGrow(start) {
			continue
		}
		from := after[i]
		if !o.hasGroup && s.unread(from, 1) == 0 ||
			o.hasGroup && from == highestID && !c.hasNew(s, s.group(o.group)) {
			continue
		}
		served++
		c.out.beginStream(key)
		if o.hasGroup {
			c.readAsGroup(o, key, after[i], start)
		} else {
			s.writeEntries(&c.out, from.next(), highestID, false, o.count)
		}
	}
	c.out.endStreams(start, served)
}

// beginStream writes what precedes the entries of one stream.
func (r *Replies) beginStream(key []byte) {
	if r.Protocol != 3 {
		r.Array(2)
	}
	r.Bulk(key)
}

// endStreams completes a reply that has n streams from start on.
func (r *Replies) endStreams(start, n int) {
	switch {
	case n == 0:
		r.NullArray()
	case r.Protocol == 3:
		r.insert(start, (*Replies).Map, n)
	default:
		r.insert(start, (*Replies).Array, n)
	}
}

// replyMayGrow reports whether the reply that began at start is within the limit. Delivery stops
// early otherwise, since a small request can ask for a large entry many times.
func (c *call) replyMayGrow(start int) bool {
	return !c.out.isFull && len(c.out.Buffer)-start <= c.maxReplies
}

// unread returns how many entries follow an id, up to limit.
func (s *stream) unread(after streamID, limit int) (n int) {
	if after.less(s.lastID) {
		s.each(after.next(), highestID, false, func(streamEntry) bool {
			n++
			return n < limit
		})
	}
	return n
}

// readAsGroup writes the entries of one stream for XREADGROUP, whose reply began at start.
func (c *call) readAsGroup(o *streamRead, key []byte, after streamID, start int) {
	s := c.editQuietly(key)
	defer c.recount(key)
	g := s.editGroup(o.group)
	c.touch(key, g, o.consumer)
	begin, n := len(c.out.Buffer), 0
	goesOn := func() bool {
		n++
		return int64(n) < o.count && c.replyMayGrow(start)
	}
	if after == highestID {
		deliver := func(e streamEntry) bool {
			if !o.noAck {
				c.payForPending(o.consumer)
				g.setPending(pending{e.id, o.consumer, c.wall(), 1})
			}
			if c.receipt != nil {
				c.receipt.taken = append(c.receipt.taken, e.id.append(nil))
			}
			c.out.entry(e)
			return goesOn()
		}
		more := o.consumer == undelivered || c.takeUndelivered(s, g, deliver)
		if more && g.lastID.less(s.lastID) {
			s.each(g.lastID.next(), highestID, false, func(e streamEntry) bool {
				g.advance(s, e.id, c.level)
				return deliver(e)
			})
		}
	} else {
		var again []pending
		g.eachHeld(o.consumer, after.next(), func(p pending) bool {
			c.spend(entrySteps, 0)
			c.unshare(s, 1)
			if e, ok := s.get(p.id); ok {
				c.payForPending(o.consumer)
				c.out.entry(e)
				again = append(again, pending{p.id, p.consumer, c.wall(), p.deliveries + 1})
			} else {
				c.out.Array(2)
				c.out.id(p.id)
				c.out.NullArray()
			}
			return goesOn()
		})
		for _, p := range again {
			g.setPending(p)
		}
	}
	c.out.insert(begin, (*Replies).Array, n)
}
