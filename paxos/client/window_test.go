package client

import (
	"slices"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

func (w *window) isEmpty() bool { return w.inFlight == 0 && w.waiting == 0 }

// fullRig has submitted a thousand values of 4 KiB, which fit a frame each.
func fullRig(t *testing.T) *rig {
	r := newRig(t, func(c *Config) {
		c.MTU = 9000
		c.Outstanding = 1000
		c.MaxValue = 4096
	})
	r.out.Reset()
	r.c.Begin(r.now, r.out)
	for range 1000 {
		if !r.c.Submit(0, make([]byte, 4096)) {
			t.Fatal("a value was refused")
		}
	}
	r.c.End()
	return r
}

// submitted returns the sequences that the last step sent.
func (r *rig) submitted() (list []uint64) {
	var v paxos.Value
	for _, m := range r.sent(wire.KindSubmit) {
		for rest := m.Data; len(rest) > 0; list = append(list, v.Sequence) {
			rest, _ = paxos.NextValue(rest, &v)
		}
	}
	return list
}

// A cluster that is slow but answers in order gets each value once, and no more than it can hold.
func TestSlowAnswersCauseNoRetries(t *testing.T) {
	r, sent := fullRig(t), uint64(0)
	for answered := uint64(0); answered < 1000; {
		for _, sequence := range r.submitted() {
			if sent++; sequence != sent {
				t.Fatalf("after %d answers it sends value %d, want %d", answered, sequence, sent)
			}
		}
		if bytes := (sent - answered) * 4096; bytes > defaultLimit {
			t.Fatalf("%d bytes are in flight", bytes)
		}
		r.now += rigRetry / 2
		answered++
		r.reply(learnerA, answered, 1, paxos.StatusDelivered)
		r.step()
	}
	if r.c.Counters.Retries != 0 || !r.c.window.isEmpty() {
		t.Errorf("%d retries, %+v", r.c.Counters.Retries, r.c.window)
	}
}

// Answers to later values do not keep a lost one from being sent again. It is large, so only the
// retry time finds it.
func TestOvertakenValueIsRetried(t *testing.T) {
	r := largeRig(t, 4)
	r.step(string(make([]byte, 5000)))
	for sequence := uint64(2); r.c.Counters.Retries == 0; sequence++ {
		if r.now += rigRetry / 4; sequence > 20 {
			t.Fatal("it was not sent again")
		}
		r.step("later")
		r.reply(learnerA, sequence, 1, paxos.StatusDelivered)
	}
}

func TestLostSessionFreesTheWindow(t *testing.T) {
	r := fullRig(t)
	r.reply(learnerA, 1, 1, paxos.StatusFenced)
	if r.step(); len(r.outcomes) != 1000 || !r.c.window.isEmpty() {
		t.Errorf("%d outcomes, %+v", len(r.outcomes), r.c.window)
	}
}

// New values stay within the link's budget, and retries within a window more.
func TestBudgetHoldsValuesBack(t *testing.T) {
	l := &link.State{Window: 10_000, InFlight: 7500}
	r := linkedRig(t, l, proposerA)
	r.step(slices.Repeat([]string{string(make([]byte, 1000))}, 20)...)
	if got := r.submitted(); len(got) != 3 {
		t.Fatalf("sent %v, want three values", got)
	}
	l.InFlight = 0
	if r.step(); len(r.submitted()) != 10 {
		t.Fatalf("sent %v, want ten more", r.submitted())
	}
	l.InFlight, l.Queued = l.Window, l.Window
	if got := r.after(2 * rigRetry); len(got) != 0 {
		t.Fatalf("sent %v to a full link", sequences(got))
	}
	l.Queued = 0
	r.now += rigRetry / 8
	if r.step(); len(r.submitted()) != 10 || r.submitted()[0] != 1 {
		t.Errorf("sent %v, want the first ten again", r.submitted())
	}
}

// The cluster is a queue that serves at a rate, and a round trip. The client keeps it busy, and
// keeps the queue short in bytes and in time.
func TestLimitFollowsTheCluster(t *testing.T) {
	const size = 8000
	for _, c := range []struct {
		mbits      int64
		trip, then paxos.Time
	}{{1000, 30e6, 30e6}, {10, 2e6, 2e6}, {20, 2e6, 300e6}} {
		r := newRig(t, func(c *Config) {
			c.MTU = 9000
			c.Outstanding = 1000
			c.MaxValue = size
		})
		r.c.cfg.Retry = 1e9
		perValue, value := size*8*1000/c.mbits, make([]byte, size)
		var answerAt []paxos.Time
		var busyUntil, idle, longest paxos.Time
		for answered, trip := 0, c.trip; answered < 6000; r.now += perValue {
			r.out.Reset()
			for r.in = nil; answered < len(answerAt) && answerAt[answered] <= r.now; {
				answered++
				r.reply(learnerA, uint64(answered), 1, paxos.StatusDelivered)
			}
			r.c.Step(r.now, r.in, r.out)
			for r.c.Submit(0, value) {
			}
			r.c.End()
			for range r.submitted() {
				busyUntil = max(busyUntil, r.now) + perValue
				answerAt = append(answerAt, busyUntil+trip)
			}
			if answered > 500 {
				trip = c.then
			}
			if answered > 3000 {
				longest = max(longest, busyUntil-r.now)
				if busyUntil <= r.now {
					idle++
				}
			}
		}
		bytes := longest / perValue * size
		if idle > 150 || bytes > 3<<20 || longest > 200e6+c.then {
			t.Errorf("%+v: idle for %d of 3,000 values; up to %d bytes wait for %d ms", c, idle,
				bytes, longest/1e6)
		}
	}
}

func TestRefusalHalvesTheLimit(t *testing.T) {
	r := fullRig(t)
	r.step()
	r.busy(proposerA, wire.ReasonWindowFull, 0)
	r.busy(proposerA, wire.ReasonWindowFull, 0)
	if r.step(); r.c.window.limit != defaultLimit/2 {
		t.Errorf("the limit is %d, want %d", r.c.window.limit, defaultLimit/2)
	}
}
