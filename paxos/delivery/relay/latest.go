package relay

import (
	"errors"
	"math"
	"strings"

	"wirepaxos/paxos/delivery"
)

// The commands by which a client finds the last id.

// readBack is read from the last value to the first.
func (r *Relay) readBack(from, until bound, count int) (f found, err error) {
	r.lock.RLock()
	defer r.lock.RUnlock()
	if r.isOther(from) || r.isOther(until) {
		return f, errHistory
	}
	_, next := r.log.Bounds()
	var v delivery.Value
	for at := min(until.position, next); at > from.position && f.count != count; at-- {
		err := r.log.ReadIn(until.history, at-1, &v)
		lost, isLost := errors.AsType[*delivery.LostError](err)
		switch {
		case err == nil:
			f.add(&v)
		case isLost && from.position > 0:
			return f, r.errLost(from.position, lost.Oldest)
		default:
			return f, nil
		}
	}
	return f, nil
}

func (c *connection) xrevrange(args []string) {
	args[2], args[3] = args[3], args[2]
	c.answerRange(args, c.relay.readBack)
}

// xinfo answers XINFO STREAM with the fields of Redis 7 that clients read. There are no groups.
func (c *connection) xinfo(args []string) {
	if len(args) != 3 || !strings.EqualFold(args[1], "stream") {
		c.refuse("the only form here is XINFO STREAM " + stream)
		return
	}
	if args[2] != stream {
		c.refuse("no such key")
		return
	}
	r, all := c.relay, bound{position: math.MaxUint64}
	first, errFirst := r.read(bound{}, all, 1, false)
	last, errLast := r.readBack(bound{}, all, 1)
	if err := errors.Join(errFirst, errLast); err != nil {
		c.WriteError(err.Error())
		return
	}
	r.lock.RLock()
	oldest, next := r.log.Bounds()
	lastID := r.idBefore(next)
	droppedID := r.idBefore(oldest)
	firstID := r.idBefore(0)
	if oldest < next {
		firstID = r.idBefore(oldest + 1)
	}
	r.lock.RUnlock()

	c.pairs(8)
	c.WriteBulkString("length")
	c.WriteUint64(next - oldest)
	for _, text := range []string{"last-generated-id", lastID, "max-deleted-entry-id", droppedID} {
		c.WriteBulkString(text)
	}
	c.WriteBulkString("entries-added")
	c.WriteUint64(next)
	for _, text := range []string{"recorded-first-entry-id", firstID, "groups"} {
		c.WriteBulkString(text)
	}
	c.WriteInt(0)
	c.namedEntry("first-entry", first)
	c.namedEntry("last-entry", last)
}

// idBefore returns the id of the entry before a position, or 0-0. The caller holds the lock.
func (r *Relay) idBefore(end uint64) string {
	if end == 0 {
		return "0-0"
	}
	return formatID(end-1, r.log.HistoryBefore(end))
}

func (c *connection) namedEntry(name string, f found) {
	c.WriteBulkString(name)
	if f.count == 0 {
		c.null()
		return
	}
	c.WriteRaw(f.reply)
}
