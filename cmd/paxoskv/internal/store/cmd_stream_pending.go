package store

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strconv"
)

// findGroup returns the group that the first two arguments name, to be read.
func (c *call) findGroup() (g *group, err error) {
	s, err := find[*stream](c, c.args[1])
	if s != nil {
		g = s.group(string(c.args[2]))
	}
	if g == nil && err == nil {
		err = errNoGroup(c.args[1], c.args[2])
	}
	return g, err
}

// idle returns the milliseconds since a time, or 0 if another replica's clock was ahead.
func (c *call) idle(since int64) int64 { return max(c.wall()-since, 0) }

func acknowledgeEntries(c *call) error {
	g, err := c.findGroup()
	if err == errType {
		return err
	}
	acknowledged := int64(0)
	if g != nil {
		ids, err := parseIDs(c.args[3:])
		if err != nil {
			return err
		}
		_, g = c.editGroup(c.args[1], g)
		defer c.recount(c.args[1])
		for _, id := range ids {
			if g.acknowledge(id) {
				acknowledged++
			}
		}
	}
	c.out.Int(acknowledged)
	return nil
}

func listPending(c *call) (err error) {
	args := c.args[3:]
	if len(args) == 0 {
		return sumUpPending(c)
	}
	if len(args) < 3 || len(args) > 6 {
		return errSyntax
	}
	var minIdle int64
	if isWord(args[0], "idle") {
		minIdle, err = parseInt(args[1])
		if err != nil {
			return err
		}
		args = args[2:]
		if len(args) < 3 {
			return errSyntax
		}
	}
	count, err := parseInt(args[2])
	if err != nil {
		return err
	}
	first, last, err := parseIDRange(args[0], args[1])
	if err != nil {
		return err
	}
	g, err := c.findGroup()
	if err != nil {
		return err
	}
	start, n := len(c.out.Buffer), 0
	write := func(p pending) bool {
		if int64(n) >= count || last.less(p.id) || c.out.isFull {
			return false
		}
		c.spend(findSteps(g.pending.Len(), len(p.consumer)), 0)
		if idle := c.idle(p.delivered); idle >= minIdle {
			c.out.Array(4)
			c.out.id(p.id)
			c.out.Text(p.consumer)
			c.out.Int(idle)
			c.out.Int(p.deliveries)
			n++
		}
		return true
	}
	if len(args) > 3 {
		g.eachHeld(string(args[3]), first, write)
	} else {
		g.pending.Ascend(pending{id: first}, write)
	}
	c.out.insert(start, (*Replies).Array, n)
	return nil
}

// sumUpPending is XPENDING without a range.
func sumUpPending(c *call) error {
	g, err := c.findGroup()
	if err != nil {
		return err
	}
	c.out.Array(4)
	c.out.Int(int64(g.pending.Len()))
	first, ok := g.pending.Min()
	if !ok {
		c.out.Null()
		c.out.Null()
		c.out.NullArray()
		return nil
	}
	last, _ := g.pending.Max()
	c.out.id(first.id)
	c.out.id(last.id)
	start, n := len(c.out.Buffer), 0
	g.consumers.Scan(func(holder consumer) bool {
		c.spend(visitSteps, 0)
		if holder.pending > 0 {
			c.out.Array(2)
			c.out.Text(holder.name)
			c.out.Text(strconv.Itoa(holder.pending))
			n++
		}
		return true
	})
	c.out.insert(start, (*Replies).Array, n)
	return nil
}

// claiming holds the options of XCLAIM and XAUTOCLAIM.
type claiming struct {
	minIdle    int64
	delivered  int64 // new delivery time
	deliveries int64 // new delivery count; negative: keep counting
	justID     bool
	force      bool // it takes entries that are not pending
	lastID     streamID
}

// parseOption reads a number of XCLAIM or XAUTOCLAIM.
func parseOption(arg []byte, what, command string) (int64, error) {
	n, err := parseInt(arg)
	if err != nil {
		err = fmt.Errorf("ERR Invalid %s argument for %s", what, command)
	}
	return n, err
}

// parseClaim reads the arguments of XCLAIM from the idle time on.
func (c *call) parseClaim() (o claiming, ids []streamID, err error) {
	o = claiming{delivered: c.wall(), deliveries: -1}
	o.minIdle, err = parseOption(c.args[4], "min-idle-time", "XCLAIM")
	ids, _ = parseIDs(c.args[5:]) // options follow
	for rest := c.args[5+len(ids):]; len(rest) > 0 && err == nil; rest = rest[1:] {
		option := rest[0]
		switch {
		case isWord(option, "force"):
			o.force = true
			continue
		case isWord(option, "justid"):
			o.justID = true
			continue
		case len(rest) > 1 && isWord(option, "idle"):
			o.delivered, err = parseOption(rest[1], "IDLE option", "XCLAIM")
			o.delivered = c.wall() - o.delivered
		case len(rest) > 1 && isWord(option, "time"):
			o.delivered, err = parseOption(rest[1], "TIME option", "XCLAIM")
		case len(rest) > 1 && isWord(option, "retrycount"):
			o.deliveries, err = parseOption(rest[1], "RETRYCOUNT option", "XCLAIM")
		case len(rest) > 1 && isWord(option, "lastid"):
			o.lastID, err = parseID(rest[1])
		default:
			return o, nil, fmt.Errorf("ERR Unrecognized XCLAIM option '%s'", option)
		}
		rest = rest[1:]
	}
	if o.delivered < 0 || o.delivered > c.wall() {
		o.delivered = c.wall()
	}
	return o, ids, cmp.Or(err, checkName(c.args[3]))
}

// payForPending pays for a pending entry that a consumer gets.
func (c *call) payForPending(consumer string) {
	c.spend(pendingSteps+4*len(consumer), 2*itemSize)
}

// take gives an entry to the consumer that the command names, and writes it.
func (c *call) take(o *claiming, g *group, p pending, e streamEntry) {
	p.consumer, p.delivered = string(c.args[3]), o.delivered
	if o.deliveries >= 0 {
		p.deliveries = o.deliveries
	} else if !o.justID {
		p.deliveries++
	}
	c.payForPending(p.consumer)
	c.touch(c.args[1], g, p.consumer)
	g.setPending(p)
	if o.justID {
		c.out.id(e.id)
	} else {
		c.out.entry(e)
	}
}

func claimEntries(c *call) error {
	g, err := c.findGroup()
	if err != nil {
		return err
	}
	o, ids, err := c.parseClaim()
	if err != nil {
		return err
	}
	c.spend(len(ids)*entrySteps, 0)
	s, g := c.editGroup(c.args[1], g)
	defer c.recount(c.args[1])
	if g.lastID.less(o.lastID) {
		g.lastID = o.lastID
	}
	start, n := len(c.out.Buffer), 0
	for _, id := range ids {
		e, exists := s.get(id)
		p, isPending := g.pending.Get(pending{id: id})
		if !isPending {
			p = pending{id: id, deliveries: 1}
		}
		switch {
		case !exists:
			g.acknowledge(id)
		case !c.replyMayGrow(start):
		case isPending && c.idle(p.delivered) >= o.minIdle, !isPending && o.force:
			c.take(&o, g, p, e)
			n++
		}
	}
	c.out.insert(start, (*Replies).Array, n)
	return nil
}

// parseAutoClaim reads the arguments of XAUTOCLAIM from the idle time on.
func (c *call) parseAutoClaim() (o claiming, first streamID, count int64, err error) {
	o, count = claiming{delivered: c.wall(), deliveries: -1}, 100
	o.minIdle, err = parseOption(c.args[4], "min-idle-time", "XAUTOCLAIM")
	if err == nil {
		first, err = parseStart(c.args[5])
	}
	for rest := c.args[6:]; len(rest) > 0 && err == nil; rest = rest[1:] {
		switch {
		case isWord(rest[0], "justid"):
			o.justID = true
		case len(rest) > 1 && isWord(rest[0], "count"):
			rest = rest[1:]
			count, _ = parseInt(rest[0])
			if count < 1 || count > math.MaxInt64/16 {
				err = errors.New("ERR COUNT must be > 0")
			}
		default:
			err = errSyntax
		}
	}
	return o, first, count, err
}

// claimIdle is XAUTOCLAIM. It looks at ten pending entries for each that it may take.
func claimIdle(c *call) error {
	o, first, count, err := c.parseAutoClaim()
	if err = cmp.Or(err, checkName(c.args[3])); err != nil {
		return err
	}
	g, err := c.findGroup()
	if err != nil {
		return err
	}
	s, g := c.editGroup(c.args[1], g)
	defer c.recount(c.args[1])
	start, n := len(c.out.Buffer), 0
	var lost []streamID
	p, more := g.pendingFrom(first)
	for tries := 10 * count; more && tries > 0 && count > 0 && c.replyMayGrow(start); tries-- {
		c.spend(entrySteps+pendingSteps, 16)
		c.unshare(s, 1)
		if e, exists := s.get(p.id); !exists {
			g.acknowledge(p.id)
			lost = append(lost, p.id)
			count--
		} else if c.idle(p.delivered) >= o.minIdle {
			c.take(&o, g, p, e)
			n, count = n+1, count-1
		}
		if p.id == highestID {
			p, more = pending{}, false
		} else {
			p, more = g.pendingFrom(p.id.next())
		}
	}
	c.out.insert(start, func(r *Replies, n int) {
		r.Array(3)
		r.id(p.id)
		r.Array(n)
	}, n)
	c.out.Array(len(lost))
	for _, id := range lost {
		c.out.id(id)
	}
	return nil
}

// pendingFrom returns the first pending entry from an id on.
func (g *group) pendingFrom(id streamID) (first pending, ok bool) {
	g.pending.Ascend(pending{id: id}, func(p pending) bool {
		first, ok = p, true
		return false
	})
	return first, ok
}
