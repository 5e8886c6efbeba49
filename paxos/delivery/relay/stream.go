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

// found is the result of a read, encoded as the entries of a reply.
type found struct {
	count int
	reply []byte
}

// maxReply is how many bytes an XREAD returns before it leaves the rest to the next one.
const maxReply = 1 << 20

// read reads up to count values (-1: no limit) at positions [from, until). If from is 0, it starts
// at the oldest available value. Any other lost value is an error that says where to resume. If
// partly is set and values were already read, it returns those instead of the error.
func (r *Relay) read(from, until bound, count int, partly bool) (f found, err error) {
	r.lock.RLock()
	defer r.lock.RUnlock()
	if r.isOther(bound{history: until.history}) || r.isOther(from) {
		return f, errHistory
	}
	var v delivery.Value
	for at := from; at.position < until.position && f.count != count; {
		if partly && len(f.reply) > maxReply {
			break
		}
		err := r.log.ReadIn(at.history, at.position, &v)
		var lost *delivery.LostError
		switch {
		case err == delivery.ErrOtherHistory:
			return f, errHistory
		case err == nil:
			at = bound{v.Position + 1, v.History}
			f.add(&v)
		case !errors.As(err, &lost):
			return f, nil // nothing is there yet
		case from.position == 0 && f.count == 0:
			at = bound{position: lost.Oldest}
		case partly && f.count > 0:
			return f, nil
		default:
			return f, r.errLost(lost.Position, lost.Oldest)
		}
	}
	return f, nil
}

// isOther reports whether the log does not continue a bound. The caller holds the lock.
func (r *Relay) isOther(b bound) bool {
	return b.history != 0 &&
		r.log.ReadIn(b.history, b.position, new(delivery.Value)) == delivery.ErrOtherHistory
}

// errLost returns the error for the positions below the oldest. The caller holds the lock.
func (r *Relay) errLost(first, oldest uint64) error {
	return fmt.Errorf("LOST the entries %s to %s are not there any more: go on with %d",
		r.idBefore(first+1), r.idBefore(oldest), oldest)
}

func (f *found) add(v *delivery.Value) {
	f.count++
	f.reply = redcon.AppendArray(f.reply, 2)
	f.reply = redcon.AppendBulkString(f.reply, formatID(v.Position, v.History))
	f.reply = redcon.AppendArray(f.reply, 2)
	f.reply = redcon.AppendBulkString(f.reply, field)
	f.reply = redcon.AppendBulk(f.reply, v.Data)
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
	from := c.relay.end()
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
		seen := c.relay.extent()
		if q.key == stream {
			f, err = c.relay.read(from, bound{position: math.MaxUint64}, q.count, true)
			if err != nil {
				c.WriteError(err.Error())
				return
			}
		}
		if f.count > 0 {
			break
		}
		if q.block >= 0 && c.relay.ctx.Err() != nil { // a null would pass for a timeout
			return
		}
		if q.block < 0 || ctx.Err() != nil || c.Flush() != nil { // flush replies before blocking
			c.null()
			return
		}
		if q.key != stream {
			<-ctx.Done()
			continue
		}
		c.relay.wait(ctx, seen)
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
