package store

import (
	"slices"
	"strconv"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// A served waiter holds its elements until its replica collects them, and they may yet be put back.
// From feature.FinalDeletes on, a write that would have removed them from their key also takes them
// off the waiter's receipt. The client can still collect its reply, but nothing returns to the key.
// A write that moves the key takes the receipt along.

// holding returns the waiter's entry in waiters.holders, which it has while it holds elements.
func (w *waiter) holding() queueEntry {
	return queueEntry{databaseKey: databaseKey{w.database, borrow(w.keys[0])}, ticket: w.ticket,
		order: w.order}
}

// hasHolders reports whether writes have to revise receipts.
func (s *dataset) hasHolders() bool {
	return s.waiters.holders.Len() > 0 && s.level >= feature.FinalDeletes
}

// holdersFrom returns the holders from a key on, for as long as their keys are wanted.
func (s *dataset) holdersFrom(first databaseKey, wanted func(databaseKey) bool) (all []*waiter) {
	s.waiters.holders.Ascend(queueEntry{databaseKey: first}, func(t queueEntry) bool {
		if !wanted(t.databaseKey) {
			return false
		}
		w, _ := s.waiters.all.Get(t.ticket)
		all = append(all, w)
		// The next spend checks the budget: during expiry there is no command to abort.
		s.call.spent.steps += entrySteps + visitSteps*len(w.taken)
		return true
	})
	return all
}

func (s *dataset) holdersOf(database int, key string) []*waiter {
	if !s.hasHolders() {
		return nil
	}
	at := databaseKey{database, key}
	return s.holdersFrom(at, func(k databaseKey) bool { return k == at })
}

func (s *dataset) holdersIn(database int) []*waiter {
	if !s.hasHolders() {
		return nil
	}
	return s.holdersFrom(databaseKey{database: database},
		func(k databaseKey) bool { return k.database == database })
}

// revise replaces a served waiter by a changed copy, which keeps its order.
func (s *dataset) revise(old *waiter, change func(*waiter)) {
	changed := *old
	change(&changed)
	s.waiters.replace(&changed)
	bytes := treeSize + argBytes*len(changed.taken)
	s.call.spent = s.call.spent.plus(work{2 * entrySteps, bytes})
	s.call.changing = true
	s.undo.retained += bytes
	if s.undo.number != 0 {
		s.undo.add(func() { s.waiters.replace(old) })
	}
}

// voidReceipts keeps some waiters from putting anything back.
func (s *dataset) voidReceipts(holders []*waiter) {
	for _, w := range holders {
		s.revise(w, func(w *waiter) { w.taken = nil })
	}
}

// moveReceipts lets the receipts of a key follow it to another name or database.
func (c *call) moveReceipts(from []byte, database int, to []byte) {
	for _, w := range c.holdersOf(c.database, borrow(from)) {
		c.revise(w, func(w *waiter) {
			if database != w.database && Lookup(w.args[0]).moves() { // its destination stays
				w.taken = nil
			}
			w.database, w.keys = database, [][]byte{slices.Clone(to)}
		})
	}
}

// swapReceipts lets the receipts of two databases follow their keys.
func (c *call) swapReceipts(a, b int) {
	for _, w := range append(c.holdersIn(a), c.holdersIn(b)...) {
		c.revise(w, func(w *waiter) { w.database = a + b - w.database })
	}
}

// heldElement is an element as it would be in its key, had it not been popped.
type heldElement struct {
	scored
	index, length int // its place in the key, and the number of elements there
}

// coverHeld applies a command that has succeeded to the elements that are held for its key.
func (c *call) coverHeld() {
	if c.givingBack || c.command.Flags&Writes == 0 {
		return
	}
	if c.command.Name == "xgroup" && isWord(c.args[1], "destroy") {
		c.voidReceipts(slices.DeleteFunc(c.holdersOf(c.database, borrow(c.args[2])),
			func(w *waiter) bool {
				_, group := Lookup(w.args[0]).Awaited(w.args)
				return group == nil || *group != string(c.args[3])
			}))
		return
	}
	kind, removes := c.removal()
	if removes == nil {
		return
	}
	key := borrow(c.args[1])
	for _, w := range c.holdersOf(c.database, key) {
		if held, _ := Lookup(w.args[0]).Awaited(w.args); held != kind {
			continue
		}
		_, left := c.Elements(c.database, key)
		if kept := w.without(kind, left, removes); len(kept) < len(w.taken) {
			c.revise(w, func(w *waiter) { w.taken = kept })
		}
	}
}

// without returns receipt.taken less some elements. The key has left elements of its own.
func (r *receipt) without(kind string, left int, removes func(heldElement) bool) (kept [][]byte) {
	width := 1
	if kind == "zset" {
		width = 2
	}
	e := heldElement{length: left + len(r.taken)/width}
	for i, texts := range slices.Collect(slices.Chunk(r.taken, width)) {
		e.member, e.index = borrow(texts[width-1]), i
		if r.fromEnd {
			e.index = e.length - 1 - i
		}
		if kind == "zset" {
			e.score, _ = strconv.ParseFloat(borrow(texts[0]), 64)
		}
		if !removes(e) {
			kept = append(kept, texts...)
		}
	}
	return kept
}

// removal returns the type from which the current command removes elements, and a test for them.
// The test is nil for any other command. The arguments are valid.
func (c *call) removal() (kind string, removes func(heldElement) bool) {
	switch c.command.Name {
	case "lrem":
		return "list", func(e heldElement) bool { return e.member == string(c.args[3]) }
	case "ltrim":
		isKept := withinWindow(c.args[2:])
		return "list", func(e heldElement) bool { return !isKept(e) }
	case "zrem":
		return "zset", func(e heldElement) bool {
			c.spent.steps += visitSteps * len(c.args)
			isNamed := func(arg []byte) bool { return e.member == string(arg) }
			return slices.ContainsFunc(c.args[2:], isNamed)
		}
	case "zremrangebyrank":
		return "zset", withinWindow(c.args[2:])
	case "zremrangebyscore":
		return "zset", withinBounds(parseScoreBound, c.args[2:])
	case "zremrangebylex":
		return "zset", withinBounds(parseMemberBound, c.args[2:])
	}
	return "", nil
}

func withinWindow(args [][]byte) func(heldElement) bool {
	first, last, _ := parseWindow(args)
	return func(e heldElement) bool {
		from, to := window(first, last, e.length)
		return from <= e.index && e.index < to
	}
}

func withinBounds(parse func([]byte, bool) (func(scored) bool, error),
	args [][]byte) func(heldElement) bool {
	isBeforeBegin, _ := parse(args[0], false)
	isBeforeEnd, _ := parse(args[1], true)
	return func(e heldElement) bool { return !isBeforeBegin(e.scored) && isBeforeEnd(e.scored) }
}
