package client

import (
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// his runs steps for a time, and counts the registrations with a learner.
func (r *rig) his(d paxos.Time, to paxos.NodeID) (n int) {
	r.t.Helper()
	for end := r.now + d; r.now < end; {
		r.after(250e3)
		for _, m := range r.sent(wire.KindHi) {
			if m.Flags&wire.FlagClient == 0 || m.LeaseMs != uint32(rigLease/1e6) {
				r.t.Errorf("a registration that is none of a client, or for %d ms", m.LeaseMs)
			}
			if m.To == to {
				n++
			}
		}
	}
	return n
}

func TestRegistersUntilAnswered(t *testing.T) {
	r := newRig(t, nil)
	if n := r.his(rigRetry, learnerA); n < 3 || n > 6 { // SEEDS, fault 10: the OK may be lost
		t.Errorf("%d registrations in a retry time without an answer, want one each quarter", n)
	}
	// of a learner's registration, not a client's
	r.in = append(r.in, paxos.Message{Kind: wire.KindOK, From: learnerA})
	r.ok(learnerB)
	if n := r.his(rigRetry, learnerA); n < 3 {
		t.Errorf("an OK that was not for this registration ended it: %d more", n)
	}
	r.ok(learnerA)
	if n := r.his(2*rigRetry, learnerA); n != 0 {
		t.Errorf("%d registrations after the answer, before the renewal", n)
	}
}

func TestRenewsLongBeforeTheLeaseEnds(t *testing.T) {
	r := newRig(t, nil)
	r.step()
	r.ok(learnerA)
	r.step()
	if d := r.c.Deadline(); d > r.now+rigLease/4 {
		t.Errorf("the next tick is due after %d ns", d-r.now)
	}
	renewals := 0
	for end := r.now + 2*rigLease; r.now < end; {
		if r.his(250e3, learnerA) > 0 {
			renewals++
			r.ok(learnerA)
		}
	}
	if renewals < 7 || renewals > 8 {
		t.Errorf("%d registrations in two leases, want one each quarter of a lease", renewals)
	}
}

// A restarted learner knows no clients, and its silence is the only sign.
func TestRegistersAgainInSilence(t *testing.T) {
	r := newRig(t, nil)
	r.step()
	r.ok(learnerA)
	r.step("one")
	if n := r.his(rigRetry+rigRetry/2, learnerA); n == 0 {
		t.Error("no registration though a value is unanswered for longer than the retry time")
	}
}

// A learner that dies with the leader makes the longest outage.
func TestDeadLearnerIsLeftAfterThreeRetries(t *testing.T) {
	r := newRig(t, nil)
	r.ok(learnerA)
	r.step("one")
	if r.after(3*rigRetry - rigRetry/8); r.c.Learner() != learnerA {
		t.Error("it left its learner before")
	}
	if r.after(rigRetry / 4); r.c.Learner() == learnerA {
		t.Error("it has not left its learner")
	}
}

// A learner that is behind another one is left, unless its replies end pending values.
func TestLearnerThatOnlyRepeatsOldAnswersIsLeft(t *testing.T) {
	for _, useful := range []bool{false, true} {
		r := newRig(t, func(c *Config) { c.Outstanding = 64 })
		r.ok(learnerA)
		r.step(slices.Repeat([]string{"value"}, 64)...)
		r.reply(learnerB, 1, 1, paxos.StatusDelivered)
		r.in[0].Instance = 1000
		sequence := uint64(1)
		for range 60 {
			if useful {
				sequence++
			}
			r.reply(learnerA, sequence, 1, paxos.StatusDelivered)
			r.after(rigRetry / 2)
		}
		if stayed := r.c.Counters.Switches == 0; stayed != useful {
			t.Errorf("replies end values: %v; the client stayed: %v", useful, stayed)
		}
	}
}

func TestNewLearnerIsToldFirst(t *testing.T) {
	r := newRig(t, func(c *Config) { c.Proposers = c.Proposers[:1] })
	r.step()
	r.ok(learnerA)
	r.step("one")
	for r.c.Learner() == learnerA && r.now < 2e9 {
		r.after(250e3)
	}
	told := slices.IndexFunc(r.out.Now, func(m paxos.Message) bool {
		return m.Kind == wire.KindHi && m.To == learnerB
	})
	if told < 0 {
		t.Fatal("the new learner was not told at once where replies go")
	}
	for _, m := range r.out.Now[:told] {
		if m.Kind == wire.KindSubmit {
			t.Error("the value was sent again before the new learner knew where replies go")
		}
	}
	r.ok(learnerB)
	if again := r.after(250e3); len(again) != 1 {
		t.Errorf("sent again for the new learner: %v", sequences(again))
	}
}

func TestLeave(t *testing.T) {
	r := newRig(t, nil)
	r.out.Reset()
	r.c.Leave(r.out)
	if m := r.sent(wire.KindDelete); len(m) != 1 || m[0].To != learnerA ||
		m[0].Flags != wire.FlagClient {
		t.Errorf("sent %+v", m)
	}
}

func TestTrouble(t *testing.T) {
	identities := "made"
	r := newRig(t, func(c *Config) {
		c.Proposers, c.Learners = c.Proposers[:1], c.Learners[:1]
		c.NeverRan = func() string { return identities }
	})
	expect := func(want string) {
		t.Helper()
		got := r.c.Trouble(r.now)
		isUnexpected := want == "" && got != ""
		if isUnexpected || !strings.Contains(got, want) {
			t.Errorf("trouble %q, want %q", got, want)
		}
	}
	r.after(20 * rigRetry)
	expect("") // nothing is unanswered
	r.step("one")
	expect("") // only just
	r.after(11 * rigRetry)
	expect("learner does not answer")
	r.ok(learnerA)
	r.step()
	expect("quorum of acceptors")
	r.busy(proposerA, wire.ReasonNoLeader, 0)
	r.step()
	expect("no leader is elected yet")
	r.busy(proposerA, wire.ReasonNotLeader, 33)
	r.step()
	expect("node 33 leads, and this client does not know it")
	r.busy(proposerA, wire.ReasonStopped, 0)
	r.step()
	expect("most acceptors have no identity, and so no vote: start them with --state-dir made")
	identities = ""
	expect("restarted without their promises")
	r.reply(learnerA, 1, 1, paxos.StatusDelivered)
	r.step()
	expect("")
	r.step("two")
	r.after(11 * rigRetry)
	if got := r.c.Trouble(r.now); strings.Contains(got, "no leader") {
		t.Errorf("trouble %q, which is over", got)
	}
}

func TestReturnToTheFirstLearnerEndsTheOtherLease(t *testing.T) {
	for _, tried := range [][]paxos.NodeID{{learnerB}, {learnerB, learnerA}} {
		r := newRig(t, nil)
		r.step("one")
		for _, learner := range tried {
			for r.c.Learner() != learner {
				r.after(250e3)
			}
		}
		r.step()
		r.c.UseFirstLearner()
		sent := r.sent(wire.KindHi)
		if !slices.ContainsFunc(sent, func(m paxos.Message) bool {
			return m.To == learnerB && m.Flags&wire.FlagLast != 0
		}) {
			t.Errorf("after %v the other learner goes on replying: %+v", tried, sent)
		}
	}
}
