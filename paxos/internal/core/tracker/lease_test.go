package tracker

import (
	"testing"

	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// A lease is extended by the time for which the loop hung. Even if the loop hangs again and again,
// the lease of a dead learner ends.
func TestLeasesOutliveHangs(t *testing.T) {
	l, out := NewLeases(), outbox.NewOutboxOf(16, 1024)
	l.Renew(0, &wire.Message{Kind: wire.KindHi, From: 7, FromIncarnation: 1, FromSeat: 1,
		LeaseMs: 100}, out)
	l.Extend(5e6)
	l.Extend(300e6)
	if l.Expire(305e6, out); !l.Of[7].Live {
		t.Error("the lease ended while its renewal waited to be read")
	}
	now := wire.Time(305e6)
	for ; now < 1000e6 && l.Of[7].Live; now += 50e6 {
		l.Extend(50e6)
		l.Expire(now, out)
	}
	if now > 500e6 {
		t.Errorf("the lease of a dead learner ended after %d ms", now/1e6)
	}
}

func TestLeases(t *testing.T) {
	out := outbox.NewOutbox()
	l := NewLeases()
	hi := func(from wire.NodeID, inc wire.Incarnation, delivered wire.Instance,
		ms uint32) *wire.Message {
		return &wire.Message{Kind: wire.KindHi, From: from, FromIncarnation: inc,
			Instance: delivered, LeaseMs: ms}
	}
	if _, ok := l.Low(); ok {
		t.Error("a low watermark of nobody")
	}
	l.Grant(7, 0, 50e6)
	l.Renew(0, hi(6, 1, 10, 100), out)
	if low, ok := l.Low(); !ok || low != 0 {
		t.Errorf("low %d", low)
	}
	l.Renew(0, hi(7, 1, 20, 100), out)
	l.Renew(0, hi(6, 1, 5, 100), out) // overtaken by the first
	if low, _ := l.Low(); low != 10 {
		t.Errorf("low %d", low)
	}
	again := hi(6, 2, 3, 100)
	if again.Question = l.Renew(0, again, out); again.Question == 0 || l.Renew(0, again, out) != 0 {
		t.Error("another incarnation was not asked, or its answer not taken")
	}
	if low, _ := l.Low(); low != 3 {
		t.Errorf("low %d after a restart at 3", low)
	}
	if l.Renew(0, hi(6, 1, 50, 100), out) == 0 {
		t.Error("the incarnation before was not asked")
	}
	if low, _ := l.Low(); low != 3 {
		t.Errorf("low %d: the incarnation before was believed", low)
	}
	l.Of[6].Evicted = true
	if low, _ := l.Low(); low != 20 {
		t.Errorf("low %d: one that was evicted counts", low)
	}
	if l.Grant(6, 5e6, 50e6); !l.Of[6].counts() || l.Of[6].heard != 5e6 || l.Of[6].until != 100e6 {
		t.Errorf("a new leader believes what it knew when it led last: %+v", l.Of[6])
	}
	l.Remove(6, 1)
	if l.n != 2 {
		t.Error("a Delete of the incarnation before was obeyed")
	}
	l.Remove(6, 2)
	l.Renew(0, hi(6, 2, 3, 100), out) // overtaken by the Delete
	l.Expire(99e6, out)
	if l.n != 1 {
		t.Errorf("%d leases", l.n)
	}
	l.Expire(100e6, out)
	if l.n != 0 || l.Next != wire.Never {
		t.Errorf("%d leases, next end %d", l.n, l.Next)
	}
	l.Renew(0, hi(6, 3, 1, ^uint32(0)), out)
	if l.Of[6].until != maxLeaseMs*1e6 {
		t.Errorf("a lease until %d", l.Of[6].until)
	}
}
