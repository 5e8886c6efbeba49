package lineage

import (
	"testing"

	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// learner has a value in each instance.
type learner struct{ History }

func (l *learner) next() wire.Instance { return wire.Instance(l.Values()) }

func (l *learner) add(b wire.Ballot, value string, n int) *learner {
	for range n {
		l.BeginBatch(l.next())
		first := l.Count()
		l.AddRun([]byte(value), wire.Level{})
		l.EndBatch(b, first)
	}
	return l
}

func (l *learner) hear(other *learner) {
	out := outbox.NewOutboxOf(1, hashDataSize)
	other.Send(other.next(), 1, out)
	out.Now[0].From = 2
	l.Compare(l.next(), &out.Now[0])
}

// The learner that is ahead finds a fork, or tells how far both agree.
func TestCompare(t *testing.T) {
	common := func() *learner { return new(learner).add(1, "a", 10) }
	for _, c := range []struct {
		name          string
		ahead, behind *learner
		forked        bool
		agreed        wire.Instance
	}{
		{"the same", common(), common(), false, 10},
		{"a prefix", common().add(2, "b", 900), common().add(2, "b", 300), false, sampleEvery},
		{"another hash", common().add(1, "b", 1), common().add(1, "c", 1), true, 0},
		{"another sample", common().add(1, "b", 900), common().add(1, "c", 300), true, 0},
		{"another term", common().add(2, "b", 9), common().add(2, "c", 1), true, 0},
	} {
		c.ahead.hear(c.behind)
		c.behind.hear(c.ahead)
		if c.ahead.Forked() != c.forked || c.behind.Forked() != c.forked ||
			c.ahead.Agreed(2) != c.agreed {
			t.Errorf("%s: forked is %v and %v, agreed below %d", c.name, c.ahead.Forked(),
				c.behind.Forked(), c.ahead.Agreed(2))
		}
	}
}
