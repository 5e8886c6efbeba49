package client

import (
	"testing"

	"wirepaxos/paxos"
)

// fullRig has submitted a thousand values of 4 KiB, which fit a frame each.
func fullRig(t *testing.T) *rig {
	r := newRig(t, func(c *Config) { c.MTU, c.Outstanding, c.MaxValue = 9000, 1000, 4096 })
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
	for _, m := range r.sent(paxos.KindSubmit) {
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
		if bytes := (sent - answered) * 4096; bytes > mostBytes {
			t.Fatalf("%d bytes are in flight", bytes)
		}
		r.now += rigRetry / 2
		answered++
		r.reply(learnerA, answered, 1, paxos.StatusDelivered)
		r.step()
	}
	if r.c.Counters.Retries != 0 || r.c.window != (window{turn: r.c.window.turn}) {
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
	if r.step(); len(r.outcomes) != 1000 || r.c.window != (window{}) {
		t.Errorf("%d outcomes, %+v", len(r.outcomes), r.c.window)
	}
}
