package check

import (
	"github.com/cespare/xxhash/v2"

	"wirepaxos/paxos"
)

// values compares deliveries with what clients submit and are told:
//
//	integrity     only submitted values are delivered, byte for byte
//	acknowledged  a client is told "delivered" only after a learner delivered, and no learner loses the value
//	refused       a client is told another status only if the history of its session gives a reason
type values struct {
	ignore
	suite        *Suite
	sessions     *sessions // nil: sessions are not checked
	submitted    map[valueID]*submission
	acknowledged []valueID
}

type submission struct {
	digest     uint64
	position   uint64
	deliveries int // by all learners
}

func newValues(s *Suite, t *sessions) *values {
	return &values{suite: s, sessions: t, submitted: map[valueID]*submission{}}
}

func (c *values) onSubmitted(s *Submitted) {
	id := valueID{s.Client, s.Generation, s.Sequence}
	if c.submitted[id] != nil {
		c.suite.Fail("integrity", "%v is submitted twice", id)
	}
	c.submitted[id] = &submission{digest: xxhash.Sum64(s.Data)}
}

func (c *values) onDelivered(a *Actor, d *paxos.Delivery) {
	id := valueID{d.Client, d.Generation, d.Sequence}
	v := c.submitted[id]
	if v == nil {
		c.suite.Fail("integrity", "%v delivered %v, which was never submitted", a, id)
		return
	}
	if v.digest != xxhash.Sum64(d.Data) {
		c.suite.Fail("integrity", "%v delivered %v with other bytes than submitted", a, id)
	}
	v.position = d.Position
	v.deliveries++
}

func (c *values) onOutcome(o *Outcome) {
	id := valueID{o.Client, o.Generation, o.Sequence}
	v := c.submitted[id]
	switch {
	case o.Status != paxos.StatusDelivered:
		if c.sessions == nil || !c.sessions.justifies(o) {
			c.suite.Fail("refused", "a client is told %q for %v without a reason", o.Status, id)
		}
	case v == nil:
		c.suite.Fail("acknowledged", "a client is told that %v is delivered, but never sent it", id)
	case v.deliveries == 0:
		c.suite.Fail("acknowledged", "a client is told that %v is delivered, but no learner did",
			id)
	default:
		c.acknowledged = append(c.acknowledged, id)
	}
}

func (c *values) onEnd(e *End) {
	for _, id := range c.acknowledged {
		for _, l := range e.Learners {
			if c.submitted[id].position >= l.Values {
				c.suite.Fail("acknowledged", "learner %d ended without %v, which was acknowledged",
					l.Node, id)
			}
		}
	}
}
