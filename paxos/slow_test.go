package paxos

import (
	"testing"

	"wirepaxos/paxos/internal/core/wire"
)

// loseLearner drives a group whose second learner gets no values for 90 ms, while the others get
// more than the window holds. With deaf set, that learner is cut off altogether. stalled is the
// longest time in which the leader proposed nothing.
func loseLearner(t *testing.T, c benchConfig, deaf bool) (b *bench, leader *Proposer,
	stalled Time) {
	c.acceptors = 3
	c.proposers = 1
	c.learners = 2
	c.batch = BatchFrame
	c.maxValue = 5000
	b = newBench(t, 9, c)
	b.drive(20, 60e9, nil)
	slow := b.members.Learners[1]
	b.learners[slow].register.RenewNow() // so that its lease is fresh
	b.run(2e6, func() bool { return false })
	b.cut[slow] = deaf
	b.drops = func(_ NodeID, m *Message) bool {
		return m.To == slow && (m.Kind == wire.KindAccept || m.Kind == wire.KindStored)
	}
	leader = b.proposers[b.members.Proposers[0]]
	until := b.now + 90e6
	since := b.now
	next := leader.window.Next()
	for n := uint64(21); b.now < until; n++ {
		b.submit(n)
		b.run(1e6, func() bool { return false })
		if leader.window.Next() != next {
			since, next = b.now, leader.window.Next()
		}
		stalled = max(stalled, b.now-since)
	}
	b.cut[slow], b.drops = false, nil
	return b, leader, stalled
}

// With "drop" the leader evicts a slow learner, which installs a snapshot and counts again.
func TestSlowLearnerIsLetGo(t *testing.T) {
	b, p, _ := loseLearner(t, benchConfig{window: 16, dropSlow: true}, false)
	if p.Counters.LetGo == 0 || p.Counters.HeldBack == 0 || p.window.Next() < 50 {
		b.fatalf("%+v, next %d", p.Counters, p.window.Next())
	}
	b.returns(p)
}

// returns checks that the second learner installs a snapshot and counts again.
func (b *bench) returns(p *Proposer) {
	b.t.Helper()
	b.drive(120, 60e9, nil)
	b.settle(120)
	b.run(5e6, func() bool { return p.Counters.TakenBack > 0 })
	slow := b.members.Learners[1]
	if b.learners[slow].Counters.Transfers == 0 || p.Counters.TakenBack == 0 || p.WasLetGo(slow) {
		b.fatalf("%d transfers, %+v", b.learners[slow].Counters.Transfers, p.Counters)
	}
}

// With "hold" the cluster waits for a slow learner and reports it. The learner needs no snapshot.
func TestSlowLearnerHolds(t *testing.T) {
	b, p, _ := loseLearner(t, benchConfig{window: 16}, false)
	slow := b.members.Learners[1]
	node, behind := p.Slow()
	if p.Counters.LetGo != 0 || p.Counters.HeldBack == 0 ||
		p.window.Next() > b.learners[slow].window.Next()+16 || node != slow || behind == 0 {
		b.fatalf("%+v, next %d, held back by %d, %d behind", p.Counters, p.window.Next(), node,
			behind)
	}
	b.drive(120, 60e9, nil)
	b.settle(120)
	if n := b.learners[slow].Counters.Transfers; n != 0 {
		b.fatalf("%d transfers", n)
	}
	if node, _ := p.Slow(); node != 0 {
		b.fatalf("learner %d holds the leader back at the end", node)
	}
}

// A dead learner is evicted long before its lease ends, with "hold" too, whether the window fills
// up or the acceptors' rings do.
func TestSilentLearnerIsLetGo(t *testing.T) {
	for _, c := range []benchConfig{{window: 16}, {window: 1024, valueBytes: 1 << 15}} {
		b, p, stalled := loseLearner(t, c, true)
		if limit := p.group.SilentAfter() + 2*p.cfg.Retry; p.Counters.LetGo == 0 ||
			stalled > limit {
			b.fatalf("nothing was proposed for %d ms, want at most %d; %+v", stalled/1e6,
				limit/1e6, p.Counters)
		}
		b.returns(p)
	}
}

// A learner that restarts after the log was trimmed installs a snapshot and repairs the rest, while
// large values are chosen.
func TestLearnerReturnsAmongLargeValues(t *testing.T) {
	b := newBench(t, 10, benchConfig{acceptors: 3, proposers: 1, learners: 2, window: 64,
		maxValue: 12_000})
	b.loss = 0.05
	b.drive(150, 60e9, nil)
	id := b.members.Learners[1]
	b.startLearner(id)
	b.drive(250, 60e9, nil)
	b.settle(250)
	l := b.learners[id]
	if l.Counters.Transfers == 0 || l.Fragments().Assembled == 0 {
		t.Errorf("%d transfers, %+v", l.Counters.Transfers, l.Fragments())
	}
}
