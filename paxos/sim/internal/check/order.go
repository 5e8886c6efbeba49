package check

import (
	"bytes"
	"fmt"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// order checks what learners deliver:
//
//	position      a learner's positions have no gaps, except after it installed a snapshot
//	order         a position holds the same value of the same instance on every learner
//	exactly once  a value has one position
//	chosen        a delivered value is part of the batch that a quorum voted for
//	equal         in the end all learners delivered the same
type order struct {
	ignore
	suite     *Suite
	durable   bool // learners continue from their disks
	ledger    *ledger
	values    []placed        // by position
	positions map[valueID]int // by value
	learners  [paxos.MaxNodes]progress
}

// valueID names a value. What another run of the client sends has another generation.
type valueID struct {
	client     paxos.ClientID
	generation uint32
	sequence   uint64
}

func (id valueID) String() string {
	return fmt.Sprintf("value %d of client %x, generation %d", id.sequence, uint64(id.client),
		id.generation)
}

type placed struct {
	id       valueID
	instance paxos.Instance
	known    bool
}

// progress is how far a learner delivered.
type progress struct {
	next     uint64         // position
	instance paxos.Instance // of its last value
	// The snapshot that explains a gap is reported after the deliveries of the same step, or in an
	// earlier step.
	restored bool // it installed a snapshot since its last value
	skipped  bool // it left a gap in this step that no snapshot explains so far
}

func newOrder(s *Suite, c Cluster, l *ledger) *order {
	return &order{suite: s, durable: c.Members.Durable, ledger: l, positions: map[valueID]int{}}
}

func (c *order) onStart(a *Actor) {
	if a.Role == cluster.Learner {
		c.learners[a.Node] = progress{restored: c.durable}
	}
}

func (c *order) onEvent(a *Actor, e *paxos.Event) {
	if e.Kind != paxos.EventRestored {
		return
	}
	if l := &c.learners[a.Node]; l.skipped {
		l.skipped = false
	} else {
		l.restored = true
	}
}

func (c *order) onStep(a *Actor, _ []paxos.Message, _ *paxos.Outbox) {
	if a.Role == cluster.Learner && c.learners[a.Node].skipped {
		c.suite.Fail("position", "%v skipped positions before %d", a, c.learners[a.Node].next-1)
	}
}

func (c *order) onDelivered(a *Actor, d *paxos.Delivery) {
	l, id := &c.learners[a.Node], valueID{d.Client, d.Generation, d.Sequence}
	switch {
	case d.Position < l.next:
		c.suite.Fail("position", "%v delivered position %d after %d", a, d.Position, l.next-1)
		return
	case d.Position >= unreachable:
		c.suite.Fail("position", "%v delivered position %d", a, d.Position)
		return
	case d.Instance < l.instance:
		c.suite.Fail("position", "%v delivered instance %d after %d", a, d.Instance, l.instance)
	}
	l.skipped = l.skipped || d.Position > l.next && !l.restored
	l.next, l.instance, l.restored = d.Position+1, d.Instance, false
	for uint64(len(c.values)) <= d.Position {
		c.values = append(c.values, placed{})
	}
	p := &c.values[d.Position]
	if !p.known {
		if other, twice := c.positions[id]; twice {
			c.suite.Fail("exactly once", "%v delivered %v at position %d and at position %d", a, id,
				other, d.Position)
		}
		*p = placed{id: id, instance: d.Instance, known: true}
		c.positions[id] = int(d.Position)
		if batch, ok := c.ledger.chosen(d.Instance); !ok || !bytes.Contains(batch, d.Data) {
			c.suite.Fail("chosen", "%v delivered %v in instance %d, where it was not chosen", a, id,
				d.Instance)
		}
	} else if p.id != id || p.instance != d.Instance {
		c.suite.Fail("order",
			"position %d is %v (instance %d) on %v, and %v (instance %d) on another learner",
			d.Position, id, d.Instance, a, p.id, p.instance)
	}
}

func (c *order) onEnd(e *End) {
	for _, l := range e.Learners[1:] {
		first := e.Learners[0]
		if l.Watermark != first.Watermark || l.Values != first.Values || l.Hash != first.Hash {
			c.suite.Fail("equal",
				"learner %d ended at instance %d with %d values, hash %x; learner %d at instance %d with %d values, hash %x",
				first.Node, first.Watermark, first.Values, first.Hash,
				l.Node, l.Watermark, l.Values, l.Hash)
		}
	}
}
