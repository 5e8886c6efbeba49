package relay

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/redcon"

	"wirepaxos/paxos/delivery"
)

// The id of an entry is its position, a dash and 1. It is not POSITION-0, because to Redis 0-0 is
// the id before all others: nobody could read position 0 with XREAD.

func formatID(position uint64) string { return strconv.FormatUint(position, 10) + "-1" }

const badID = "Invalid stream ID specified as stream command argument"

// parseID parses POSITION or POSITION-N. N defaults to rest.
func parseID(text string, rest uint64) (position, n uint64, err error) {
	first, second, both := strings.Cut(text, "-")
	position, err = strconv.ParseUint(first, 10, 64)
	if err == nil && both {
		rest, err = strconv.ParseUint(second, 10, 64)
	}
	return position, rest, err
}

// parseStart returns the first position of a range.
func parseStart(text string) (uint64, error) {
	if text == "-" {
		return 0, nil
	}
	text, exclusive := strings.CutPrefix(text, "(")
	position, n, err := parseID(text, 0)
	if n > 1 || n == 1 && exclusive {
		position++
	}
	return position, err
}

// parseEnd returns the exclusive end position of a range.
func parseEnd(text string) (uint64, error) {
	if text == "+" {
		return math.MaxUint64, nil
	}
	text, exclusive := strings.CutPrefix(text, "(")
	position, n, err := parseID(text, math.MaxUint64)
	if n > 1 || n == 1 && !exclusive {
		position++
	}
	return position, err
}

// found is the result of a read, encoded as the entries of a reply.
type found struct {
	count int
	next  uint64 // position
	reply []byte
}

// maxReply is how many bytes an XREAD returns before it leaves the rest to the next one.
const maxReply = 1 << 20

// read reads up to count values (-1: no limit) at positions [from, until). If from is 0, it starts
// at the oldest available value. Any other lost value is an error that says where to resume. If
// partly is set and values were already read, it returns those instead of the error.
func (r *Relay) read(from, until uint64, count int, partly bool) (f found, err error) {
	r.lock.RLock()
	defer r.lock.RUnlock()
	f.next = from
	var v delivery.Value
	for f.next < until && f.count != count && !(partly && len(f.reply) > maxReply) {
		var lost *delivery.LostError
		switch err := r.log.Read(f.next, &v); {
		case err == nil:
			f.next++
			f.count++
			f.reply = redcon.AppendArray(f.reply, 2)
			f.reply = redcon.AppendBulkString(f.reply, formatID(v.Position))
			f.reply = redcon.AppendArray(f.reply, 2)
			f.reply = redcon.AppendBulkString(f.reply, field)
			f.reply = redcon.AppendBulk(f.reply, v.Data)
		case !errors.As(err, &lost):
			return f, nil // nothing is there yet
		case from == 0 && f.count == 0:
			f.next = lost.Oldest
		case partly && f.count > 0:
			return f, nil
		default:
			return f, fmt.Errorf("LOST the entries %s to %s are not there any more: go on with %d",
				formatID(lost.Position), formatID(lost.Oldest-1), lost.Oldest)
		}
	}
	return f, nil
}

// entries writes the result of a read, and flushes it so that large replies do not pile up.
func (c *connection) entries(f found) {
	c.WriteArray(f.count)
	c.WriteRaw(f.reply)
	_ = c.Flush() // the next Flush returns the same error
}

// reading is an XREAD.
type reading struct {
	count int           // -1: there is no limit
	block time.Duration // -1: it does not wait; 0: there is no limit
	key   string
	id    string
}

// parseReading parses [COUNT n] [BLOCK ms] STREAMS key id.
func parseReading(args []string) (r reading, err error) {
	r.count, r.block = -1, -1
	for len(args) > 1 {
		word, value := strings.ToLower(args[0]), args[1]
		switch word {
		case "count":
			r.count, err = strconv.Atoi(value)
			if err != nil {
				return r, errors.New("value is not an integer or out of range")
			}
			if r.count <= 0 {
				r.count = -1
			}
		case "block":
			ms, err := strconv.ParseInt(value, 10, 32)
			if err != nil {
				return r, errors.New("timeout is not an integer or out of range")
			}
			if ms < 0 {
				return r, errors.New("timeout is negative")
			}
			r.block = time.Duration(ms) * time.Millisecond
		case "streams":
			if len(args) != 3 {
				return r, fmt.Errorf("the only stream here is %s: want STREAMS %[1]s ID", stream)
			}
			r.key, r.id = args[1], args[2]
			return r, nil
		default:
			return r, errSyntax
		}
		args = args[2:]
	}
	return r, errSyntax
}

// xread returns what follows an id. While there is nothing, it may wait.
func (c *connection) xread(args []string) {
	q, err := parseReading(args[1:])
	if err != nil {
		c.refuse(err.Error())
		return
	}
	from := c.relay.next()
	if q.id != "$" {
		from, err = parseStart("(" + q.id)
		if err != nil {
			c.refuse(badID)
			return
		}
	}
	ctx, end := c.ctx, context.CancelFunc(func() {})
	if q.block > 0 {
		ctx, end = context.WithTimeout(ctx, q.block)
	}
	defer end()
	var f found
	for {
		if q.key == stream {
			f, err = c.relay.read(from, math.MaxUint64, q.count, true)
			if err != nil {
				c.WriteError(err.Error())
				return
			}
		}
		if f.count > 0 {
			break
		}
		if q.block < 0 || ctx.Err() != nil || c.Flush() != nil { // flush replies before blocking
			c.null()
			return
		}
		if q.key != stream {
			<-ctx.Done()
			continue
		}
		c.relay.wait(ctx, f.next)
	}
	if c.protocol == 3 {
		c.pairs(1)
	} else {
		c.WriteArray(1)
		c.WriteArray(2)
	}
	c.WriteBulkString(stream)
	c.entries(f)
}
