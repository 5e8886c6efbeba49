package store

import (
	"cmp"
	"slices"
	"strconv"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// took records an element popped for a blocked command, so that it can be put back on cancellation.
func (c *call) took(from value, element scored, fromEnd bool) {
	r := c.receipt
	if r == nil {
		return
	}
	if from.kind() == "zset" {
		r.taken = append(r.taken, strconv.AppendFloat(nil, element.score, 'g', -1, 64))
	}
	r.taken, r.fromEnd = append(r.taken, []byte(element.member)), fromEnd
}

// cancel removes waiters. Elements are put back in reverse order, so lists regain their order.
func (c *call) cancel(tickets []Watch) {
	var gone []*waiter
	for _, t := range tickets {
		if w := c.waiters.remove(Ticket(t.Version)); w != nil {
			gone = append(gone, w)
			c.unparked(w.ticket)
		}
	}
	slices.SortFunc(gone, func(a, b *waiter) int { return cmp.Compare(b.order, a.order) })
	out, database := c.out, c.database
	c.limit, c.mayGrow = unlimited, true // maxParked bounds the work
	c.givingBack = true
	for _, w := range gone {
		if len(w.taken) > 0 {
			c.database, c.out = w.database, Replies{}
			c.giveBack(w)
			c.settle()
		}
	}
	c.out, c.database = out, database
}

// giveBack puts a waiter's elements back into its key. It drops them if the key would have expired
// or now has another type, since they would have been deleted with the old value.
func (c *call) giveBack(w *waiter) {
	command, key := Lookup(w.args[0]), w.keys[0]
	kind, _ := command.Awaited(w.args)
	had := c.slot(key).exists()
	hasExpired := !had && c.databases[c.database].keys.get(borrow(key)).exists()
	if hasExpired && c.level >= feature.FinalDeletes {
		return
	}
	if had && c.slot(key).kind() != kind ||
		!had && w.ends.deadline != 0 && w.ends.deadline <= lastExpired(c.now, c.level) {
		return
	}
	switch {
	case kind == "stream":
		c.giveBackEntries(w)
		return
	case kind == "zset":
		c.runAside("zadd", key, append([][]byte{[]byte("nx")}, w.taken...)...)
	case command.moves() && !c.unmove(w):
		return
	default:
		name, elements := "lpush", slices.Clone(w.taken)
		if w.fromEnd {
			name = "rpush"
		}
		slices.Reverse(elements)
		c.runAside(name, key, elements...)
	}
	if e := c.entry(key); e != nil && !had && w.ends.deadline != 0 {
		c.setExpiry(key, c.own(key, e), w.ends)
	}
}

// unmove removes a moved element from its destination, and reports whether it did.
func (c *call) unmove(w *waiter) bool {
	if c.spent.exceeds(c.budget) { // each search may pass a long list
		return false
	}
	count := "1"
	if len(w.args) > 4 && isWord(w.args[4], "right") {
		count = "-1"
	}
	return c.runAside("lrem", w.args[2], []byte(count), w.taken[0]) == ":1\r\n"
}

// runAside runs an internal command, including its notifications, and returns the reply.
func (c *call) runAside(name string, key []byte, args ...[]byte) string {
	c.out.Buffer = nil
	_ = c.run(append([][]byte{[]byte(name), key}, args...))
	return string(c.out.Buffer)
}

// undelivered is the consumer that holds a group's entries after they are put back. The group's
// cursor cannot be rewound, since others may have read on. XREADGROUP delivers these entries first.
const undelivered = "paxoskv:undelivered"

// giveBackEntries leaves out entries that were acknowledged, claimed or read again meanwhile.
func (c *call) giveBackEntries(w *waiter) {
	o, _ := parseStreamRead(w.args, false)
	key := w.keys[0]
	s, _ := find[*stream](c, key)
	if s == nil || s.group(o.group) == nil {
		return
	}
	g := c.editQuietly(key).editGroup(o.group)
	for _, text := range w.taken {
		id, _ := parseID(text)
		p, isPending := g.pending.Get(pending{id: id})
		isUntouched := p.consumer == o.consumer && p.deliveries == 1 || o.noAck && !isPending
		if isUntouched && !g.lastID.less(id) {
			g.touch(undelivered, c.wall())
			g.setPending(pending{id, undelivered, c.wall(), 0})
		}
	}
	c.recount(key)
	c.wake(c.database, borrow(key))
}

// hasNew reports whether the id ">" has entries for a group.
func (c *call) hasNew(s *stream, g *group) bool {
	found := s.unread(g.lastID, 1) > 0
	if !found && c.level >= feature.SharedWaiters {
		g.eachHeld(undelivered, streamID{}, func(p pending) bool {
			c.spend(entrySteps, 0)
			_, found = s.get(p.id)
			return !found
		})
	}
	return found
}

// takeUndelivered calls deliver for each entry that was put back. It returns false as soon as
// deliver does. The group must be writable.
func (c *call) takeUndelivered(s *stream, g *group, deliver func(streamEntry) bool) (more bool) {
	holder, ok := g.consumer(undelivered)
	if !ok || c.level < feature.SharedWaiters {
		return true
	}
	var id streamID
	for more = true; more && holder.pending > 0; holder.pending-- {
		g.eachHeld(undelivered, id.next(), func(p pending) bool {
			id = p.id
			return false
		})
		c.spend(entrySteps+pendingSteps, 0)
		c.unshare(s, 1)
		g.acknowledge(id)
		// After XGROUP SETID, the group's cursor may reach the entry again anyway.
		if e, ok := s.get(id); ok && !g.lastID.less(id) {
			more = deliver(e)
		}
	}
	if holder.pending == 0 {
		g.removeConsumer(undelivered)
	}
	return more
}
