package client

import (
	"slices"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

const farTrip paxos.Time = 300e6

// linkedRig returns a rig with one link to all of some nodes.
func linkedRig(t *testing.T, l *link.State, nodes ...paxos.NodeID) *rig {
	var links link.Table
	for _, id := range nodes {
		links[id] = l
	}
	return newRig(t, func(c *Config) {
		c.Links = &links
		c.Outstanding = 1000
		c.MaxValue = 1000
	})
}

// write submits a value, answers it after some time, and returns how often it was resent.
func (r *rig) write(takes paxos.Time) (resent int) {
	_, sequence := r.c.Next(0)
	r.step("value")
	resent = len(r.after(takes))
	r.reply(r.c.Learner(), sequence, 1, paxos.StatusDelivered)
	r.step()
	return resent
}

// Even the first value gets the time that the links need. Where the proposer is local, that is the
// link to the rest of the majority.
func TestTimesFollowTheLinks(t *testing.T) {
	for name, far := range map[string][]paxos.NodeID{
		"all":      {proposerA, proposerB, learnerA},
		"majority": {proposerB},
		"learner":  {learnerA},
	} {
		r := linkedRig(t, &link.State{RTT: farTrip, PTO: farTrip + 1e6, Repeats: true}, far...)
		r.step("first")
		for range 2 * farTrip / 1e6 {
			r.now += 1e6
			answersAtOnce := !slices.Contains(far, learnerA) && len(r.sent(wire.KindHi)) > 0
			if answersAtOnce || r.now%farTrip == 0 {
				r.ok(learnerA)
			}
			r.step()
		}
		n, trouble := r.c.Counters, r.c.Trouble(r.now)
		if n.Retries+n.Redirects+n.Switches > 0 || trouble != "" {
			t.Errorf("%s far: after two round trips %+v, trouble %q", name, n, trouble)
		}
		if r.after(2 * farTrip); r.c.Counters.Retries != 1 {
			t.Errorf("%s far: %d retries in four round trips, want 1", name, r.c.Counters.Retries)
		}
	}
}

// Without measured links the back-off lasts until a value that was sent once is answered.
func TestBackoffEndsWithASample(t *testing.T) {
	r := newRig(t, func(c *Config) { c.Proposers, c.Learners = c.Proposers[:1], c.Learners[:1] })
	if n := r.write(farTrip); n != 4 || r.c.timeouts.latency.Smoothed() != 0 {
		t.Fatalf("resent %d times, want 4; latency %d, want no sample", n,
			r.c.timeouts.latency.Smoothed())
	}
	r.after(rigRetry)
	r.step("lost")
	if n := r.write(15 * rigRetry); n != 0 {
		t.Errorf("%d retries in the back-off", n)
	}
	if r.c.timeouts.backoff != 0 || r.c.timeouts.latency.Smoothed() != 15*rigRetry {
		t.Errorf("after a sample: %+v", r.c.timeouts)
	}
}

// A client in back-off sends to a new leader at once, and repeats that after the retry time.
func TestNewLeaderEndsTheBackoff(t *testing.T) {
	r := newRig(t, func(c *Config) { c.Learners = c.Learners[:1] })
	r.named(learnerA, proposerA)
	r.step("a", "b")
	for range 100 {
		r.named(learnerA, proposerA)
		r.after(rigRetry)
	}
	if r.c.retryAfter() != rigRetry<<maxDoublings {
		t.Fatalf("the old leader's name ended the back-off: %+v", r.c.timeouts)
	}
	r.busy(r.c.Proposer(), wire.ReasonNoLeader, 0)
	r.named(learnerA, proposerB)
	if r.step(); len(r.values()) != 2 || r.c.Proposer() != proposerB {
		t.Errorf("sent %v to proposer %d", sequences(r.values()), r.c.Proposer())
	}
	if again := r.after(rigRetry * 3 / 2); len(again) != 2 {
		t.Errorf("sent %v in the retry time, want both values", sequences(again))
	}
}

// A client without measured links stays with a learner long enough in the end.
func TestFarLearnersWithoutLinks(t *testing.T) {
	r := newRig(t, nil)
	r.step("one")
	for since, switches := r.now, r.c.Counters.Switches; r.now-since < farTrip; {
		if r.after(1e6); r.c.Counters.Switches > switches {
			since, switches = r.now, r.c.Counters.Switches
		}
		if switches > 12 {
			t.Fatal("no learner gets a round trip to answer")
		}
	}
}

func TestLinkRepeatsFirst(t *testing.T) {
	l := &link.State{RTT: 1e6, PTO: 2e6, Repeats: true}
	r := linkedRig(t, l, proposerA)
	r.after(rigRetry)
	r.write(l.RTT)
	r.step("lost")
	sent := r.now
	r.after(250e3)
	r.write(l.RTT)
	if early := r.after(sent + l.Timeout() - 1 - r.now); len(early) > 0 {
		t.Errorf("resent %v while the link repeats it", sequences(early))
	}
	if got := sequences(r.after(250e3)); !slices.Equal(got, []uint64{2}) {
		t.Errorf("resent %v after the link's timeout, want value 2", got)
	}
}

// A stall raises a link's timeout, and only frames bring it down again.
func TestStalledLinkDoesNotStopRetries(t *testing.T) {
	for recent, want := range map[paxos.Time]paxos.Time{100e3: rigRetry, 10e9: maxPathNs} {
		r := linkedRig(t, &link.State{RTT: 2e9, PTO: 20e9, Recent: recent}, proposerA)
		if r.after(rigRetry); r.c.retryAfter() != want {
			t.Errorf("after samples of %d it waits %d ns, want %d", recent, r.c.retryAfter(), want)
		}
		r.write(100e3)
		if r.after(rigRetry); r.c.retryAfter() != rigRetry {
			t.Errorf("after a quick value it waits %d ns", r.c.retryAfter())
		}
	}
}

// A proposer that is only a guess may be a follower behind a slow link.
func TestGuessedProposerGetsOneValue(t *testing.T) {
	r := newRig(t, nil)
	r.step("a", "b", "c")
	for r.c.Proposer() == proposerA {
		r.after(250e3)
	}
	if got := sequences(r.after(rigRetry / 8)); !slices.Equal(got, []uint64{1}) {
		t.Errorf("sent %v, want value 1 alone", got)
	}
	r.reply(learnerA, 1, 1, paxos.StatusDelivered)
	if r.step(); len(r.values()) != 2 {
		t.Errorf("sent %v after the answer, want the others", sequences(r.values()))
	}
}

// The client is suspended while the answer arrives.
func TestStallIsNoLatency(t *testing.T) {
	r := newRig(t, nil)
	r.write(1e6)
	r.step("value")
	r.now += 10e9
	r.reply(r.c.Learner(), 2, 1, paxos.StatusDelivered)
	if r.step(); r.c.Open(0) != 0 || r.c.retryAfter() != rigRetry {
		t.Errorf("%d values are open, and the next waits for %d ns", r.c.Open(0), r.c.retryAfter())
	}
}

// While the links have lost nothing, a value waits a leader timeout longer for its first retry.
func TestSlowAnswerIsNoLoss(t *testing.T) {
	const leaderTimeout = 5 * rigRetry
	for name, c := range map[string]struct {
		event  func(r *rig, toProposer, toLearner *link.State)
		resent bool
	}{
		"nothing":   {func(*rig, *link.State, *link.State) {}, false},
		"no acks":   {func(_ *rig, p, _ *link.State) { p.Tracked = false }, true},
		"lost":      {func(r *rig, p, _ *link.State) { p.LossAt = r.now }, true},
		"no reply":  {func(r *rig, _, l *link.State) { l.LossAt = r.now }, true},
		"silent":    {func(_ *rig, _, l *link.State) { l.Silent = true }, true},
		"overtaken": {func(r *rig, _, _ *link.State) { r.write(rigRetry / 4) }, true},
		"refused": {func(r *rig, _, _ *link.State) {
			r.in = append(r.in, paxos.Message{Kind: wire.KindBusy, From: proposerA,
				Reason: wire.ReasonWindowFull})
		}, true},
	} {
		toProposer, toLearner := &link.State{Tracked: true}, &link.State{Tracked: true}
		r := newRig(t, func(c *Config) {
			c.Links = &link.Table{proposerA: toProposer, learnerA: toLearner}
			c.Learners, c.LeaderTimeout = c.Learners[:1], leaderTimeout
		})
		r.write(rigRetry / 16)
		r.step("value")
		r.after(1)
		c.event(r, toProposer, toLearner)
		r.after(leaderTimeout)
		if resent := r.c.Counters.Retries > 0; resent != c.resent {
			t.Errorf("%s: resent within a leader timeout: %v", name, resent)
		}
		if asked := outbox.TakeAsked(r.out); !c.resent && asked.Len() != 2 {
			t.Errorf("%s: it asks %d links, want both", name, asked.Len())
		}
		if r.after(2 * rigRetry); r.c.Counters.Retries == 0 {
			t.Errorf("%s: a value that was dropped behind the link is not resent", name)
		}
	}
}
