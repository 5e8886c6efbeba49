package client

import (
	"slices"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

const rigTrip = 100e3 // ns that an answer takes

// measured returns a rig whose client knows the round trip.
func measured(t *testing.T) *rig {
	t.Helper()
	r := newRig(t, nil)
	r.step("first")
	r.now += rigTrip
	r.reply(learnerA, 1, 1, paxos.StatusDelivered)
	r.step()
	return r
}

// resent runs steps each 10 µs, and returns what was resent and when.
func (r *rig) resent(d paxos.Time) (when []paxos.Time, what []uint64) {
	r.t.Helper()
	began := r.now
	for r.now < began+d {
		r.now += 10e3
		r.step()
		for _, v := range r.values() {
			when, what = append(when, r.now-began), append(what, v.Sequence)
		}
	}
	return when, what
}

// A value is resent soon after a later one is answered.
func TestOvertakenValueIsSentAgain(t *testing.T) {
	r := measured(t)
	r.step("lost")
	r.now += 10e3
	r.step("answered")
	r.now += rigTrip
	r.reply(learnerA, 3, 1, paxos.StatusDelivered)
	r.step()
	if early := r.values(); len(early) != 0 {
		t.Errorf("sent again at once: %v; frames may overtake each other", sequences(early))
	}
	when, what := r.resent(50e3)
	if !slices.Equal(what, []uint64{2}) || when[0] > 20e3 {
		t.Errorf("sent again: %v after %v ns, want value 2 within 20 µs", what, when)
	}
}

// The last value is resent after a few round trips, then after twice as long, and so on up to the
// retry time.
func TestProbes(t *testing.T) {
	r := measured(t)
	r.step("lost", "lost too")
	when, what := r.resent(rigRetry / 2)
	if len(when) < 3 || when[0] < 3*rigTrip || when[0] > 4*rigTrip || slices.Max(what) != 3 {
		t.Fatalf("sent again: %v after %v ns", what, when)
	}
	for i := range when[1:] {
		if i > 0 && when[i+1]-when[i] < 3*(when[i]-when[i-1])/2 {
			t.Errorf("after %v ns: the time between probes does not double", when)
		}
	}
	if len(when) > 6 {
		t.Errorf("%d probes in half a retry time: a cluster that is stalled gets more to do",
			len(when))
	}
}

// Lost values are found in every session, not in the first alone.
func TestEverySessionFindsLostValues(t *testing.T) {
	r := measured(t)
	r.out.Reset()
	r.c.Begin(r.now, r.out)
	if !r.c.Submit(1, []byte("lost")) {
		t.Fatal("the value was refused")
	}
	r.c.End()
	when, what := r.resent(rigRetry / 2)
	if len(when) == 0 || when[0] > 4*rigTrip || what[0] != 1 {
		t.Errorf("sent again: %v after %v ns, want value 1 within %v ns", what, when, 4*rigTrip)
	}
}

// A refused value is not lost: it is not resent as a probe.
func TestRefusedValuesAreNotProbedFor(t *testing.T) {
	r := measured(t)
	r.step("refused")
	r.now += rigTrip
	r.busy(proposerA, wire.ReasonWindowFull, 0)
	r.step()
	if when, what := r.resent(rigRetry / 4); len(what) != 0 {
		t.Errorf("sent again: %v after %v ns", what, when)
	}
}

// Each answer allows one value to be resent. Answers of a slow cluster come in bursts, and values
// whose answers are still on their way are not all sent again.
func TestAnswersBoundWhatIsResent(t *testing.T) {
	r := lostBurst(t, 32)
	if _, what := r.resent(4 * rigTrip); len(what) > 4 {
		t.Errorf("after 2 answers %d values were sent again: %v", len(what), what)
	}
}

// lostBurst returns a rig that has sent values 2 to values+1 in vain. A later one is answered.
func lostBurst(t *testing.T, values int) *rig {
	t.Helper()
	r := newRig(t, func(c *Config) { c.Outstanding = 2 * values })
	r.step("first")
	r.now += rigTrip
	r.reply(learnerA, 1, 1, paxos.StatusDelivered)
	r.step()
	for range values {
		r.step("lost")
	}
	r.now += 10e3
	r.step("last")
	r.now += rigTrip
	r.reply(learnerA, uint64(values+2), 1, paxos.StatusDelivered)
	r.step()
	return r
}

// The answers to resent values allow further ones, so a lost burst needs no probes.
func TestAnswersToResentValuesAllowMore(t *testing.T) {
	r := lostBurst(t, 8)
	if _, what := r.resent(rigTrip); !slices.Equal(what, []uint64{2, 3}) {
		t.Fatalf("sent again: %v, want values 2 and 3", what)
	}
	r.reply(learnerA, 2, 2, paxos.StatusDelivered)
	if _, what := r.resent(rigTrip); !slices.Equal(what, []uint64{4, 5}) {
		t.Errorf("after their answers: %v, want values 4 and 5", what)
	}
}

// The wait for a lost value does not put off retries once another value is quick. That for a slow
// cluster does.
func TestOnlySlowValuesPutOffRetries(t *testing.T) {
	lost, slow := lostBurst(t, 8), measured(t)
	slow.step("slow")
	for _, r := range []*rig{lost, slow} {
		r.resent(10 * rigRetry)
		r.reply(r.c.Learner(), 2, 1, paxos.StatusDelivered)
		r.step()
	}
	lost.write(rigTrip)
	if got := lost.c.retryAfter(); got != rigRetry {
		t.Errorf("after a lost value it waits %d ns, want %v", got, rigRetry)
	}
	if got := slow.c.retryAfter(); got < 2*rigRetry {
		t.Errorf("after a slow value it waits %d ns, want at least %v", got, 2*rigRetry)
	}
}
