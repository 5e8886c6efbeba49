package store

import "wirepaxos/cmd/paxoskv/internal/feature"

// From feature level 7 on, a script or a transaction gets back the memory that it no longer holds:
// temporary values, the replies that a script has read, and its own data that it has overwritten or
// deleted. That memory counts as work. Older data is never given back, since the undo log holds it.

// holdings bounds the memory that the running script or transaction holds.
type holdings struct {
	retained  int // until its end: undo records, messages, replies, compiled scripts
	data      int // in keys
	untouched int // bytes of the keys that it has not changed: see database.bytes
}

// retain is spend for memory that is held until the script or transaction ends.
func (c *call) retain(steps, bytes int) {
	c.undo.retained += bytes
	c.spend(steps, bytes)
}

// refund follows each settled command of a script or a transaction. command is nil if it is
// unknown, and before is the memory that was spent before it.
func (c *call) refund(command *Command, before int) {
	if c.level < feature.Refunds || c.refusal != nil {
		return
	}
	h, paid := &c.undo.holdings, c.spent.bytes-before
	if paid > c.budget.bytes/16 && command != nil && command.Flags&(Reads|Writes) != 0 {
		h.retained += paid // large objects would pile up faster than Go collects them
	}
	if command != nil && command.Flags&Writes != 0 {
		// The new data is at most what writes have paid for, and what the changed keys have now.
		all, _ := c.keyBytes()
		h.data = min(h.data+paid, all-h.untouched)
	}
	if freed := c.spent.bytes - h.retained - h.data; freed > 0 {
		// A command that had an allowance still leaves some budget for later ones.
		spare := max(c.limit.steps-c.budget.little().steps-c.spent.steps, 0)
		c.spent = c.spent.plus(work{min(freed/2, spare), -freed})
		c.refunded += freed
	}
}
