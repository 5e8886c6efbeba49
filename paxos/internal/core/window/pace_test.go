package window

import (
	"testing"

	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/wire"
)

// A leader whose accepts get no answer sends less and less.
func TestPaceBacksOff(t *testing.T) {
	const retry = wire.Time(10e6)
	p := newPacer(512)
	now := wire.Time(0)
	sends := 0
	for range 20 {
		wait := p.Timeout(retry)
		now += wait
		sends += p.flight
		p.Lost(now, wait, false)
	}
	if p.flight != minFlight || p.Timeout(retry) != retry<<maxBackoff {
		t.Errorf("after 20 losses in a row the flight is %d and the wait %d ns, want %d and %d",
			p.flight, p.Timeout(retry), minFlight, retry<<maxBackoff)
	}
	if sends > 2*512+20*minFlight {
		t.Errorf("%d accepts were sent into the void", sends)
	}
	for i := range 10_000 {
		if p.chosen(1, 1e5); i == 0 && p.backoff != 0 {
			t.Error("an answer did not end the doubling")
		}
	}
	if p.flight != 512 || p.Timeout(retry) != retry {
		t.Errorf(
			"after 10,000 instances chosen the flight is %d and the wait %d ns, want 512 and %d",
			p.flight, p.Timeout(retry), retry)
	}
}

// Several losses within one wait halve the flight once.
func TestPaceCutsOnceAWait(t *testing.T) {
	p := newPacer(512)
	for range 100 {
		p.Lost(20e6, 10e6, false)
	}
	if p.flight != 256 {
		t.Errorf("the flight is %d after the losses of one moment, want 256", p.flight)
	}
}

// If round trips take longer than the retry time, a retry waits until the answer can have arrived.
func TestPaceFollowsTrips(t *testing.T) {
	p := newPacer(512)
	for range 100 {
		p.chosen(1, 20e6)
	}
	if got := p.Timeout(10e6); got < 70e6 {
		t.Errorf("trips take 20 ms and the wait is %d ns", got)
	}
	p.chosen(1, 0)
	if got := p.Timeout(10e6); got < 70e6 {
		t.Error("an instance that was sent twice counted as a trip")
	}
}

// A value of many frames lets the flight grow as much as that many small values.
func TestPaceGrowsByFrames(t *testing.T) {
	small, large := newPacer(512), newPacer(512)
	small.flight, large.flight = minFlight, minFlight
	for range 20 {
		large.chosen(47, 0)
		for range 47 {
			small.chosen(1, 0)
		}
	}
	if large.flight < small.flight || large.flight > 2*small.flight {
		t.Errorf(
			"after 20 values of 47 frames the flight is %d, after as many frames of small ones %d",
			large.flight, small.flight)
	}
	for range 400 {
		large.chosen(47, 0)
	}
	if large.flight != 512 {
		t.Errorf("the flight is %d, want the most, 512", large.flight)
	}
}

// The round trip is thirty retry times. Only the first few values are sent more than once.
func TestPaceBacksOffUntilItMeasures(t *testing.T) {
	const retry, trip = wire.Time(10e6), wire.Time(300e6)
	for _, frames := range []int{1, 3} {
		p, now, repeats := newPacer(512), wire.Time(0), 0
		for range 100 {
			sent, answer := now, now+trip
			for wait := p.Timeout(retry); now+wait < answer; wait = p.Timeout(retry) {
				now += wait
				p.Lost(now, wait, false)
				repeats++
			}
			if now == sent {
				p.chosen(frames, trip)
			} else {
				p.chosen(frames, 0)
			}
			now = answer
		}
		if repeats > maxBackoff {
			t.Errorf("100 values of %d frames were repeated %d times", frames, repeats)
		}
	}
}

// On a lossy link every large value needs a retry, so none yields a round trip.
func TestPaceDoesNotBackOffForLossyLargeValues(t *testing.T) {
	const retry = wire.Time(10e6)
	p := newPacer(512)
	p.chosen(1, 1e5)
	for i := range wire.Time(20) {
		p.Lost((i+1)*1e9, p.Timeout(retry), false)
		p.chosen(47, 0)
	}
	if got := p.Timeout(retry); got != retry {
		t.Errorf("the wait is %d ns, want %d", got, retry)
	}
}

// Accepts that full acceptors refused were not lost, so the backoff ends when there is space again.
func TestRefusedForRoomIsNoLoss(t *testing.T) {
	p := newPacer(512)
	for now := wire.Time(0); p.backoff < maxBackoff; now += 1e9 {
		p.Lost(now, 10e6, false)
	}
	p.rtt.Restart(100e6) // it does not double what is long by itself
	if got := p.Timeout(10e6); got != 640e6 {
		t.Errorf("the wait is %d ns, want 64 retry times", got)
	}
	p.rtt.Restart(0)
	if p.resetBackoff(); p.Timeout(10e6) != 10e6 {
		t.Errorf("there is room again, but the wait is %d ns", p.Timeout(10e6))
	}

	l := New(0, 8, 512, 8, ring.New(4096))
	l.full, l.Pacer.backoff = l.low+1, 3
	if l.Trim(l.low + 1); l.Pacer.backoff != 0 {
		t.Error("the low watermark rose and made room, but the leader waits as long as before")
	}
	l.Pacer.backoff = 3
	if l.Trim(l.low + 1); l.Pacer.backoff != 3 {
		t.Error("nobody lacked room, but the leader waits less")
	}
}

// Retransmitted instances that are chosen in order may just be slow. One that overtakes shows loss.
func TestOvertakingEndsTheBackoff(t *testing.T) {
	w := New(0, 4, 512, 64, ring.New(4096))
	for i := range wire.Instance(4) {
		w.Put(0, i, nil, 0).SendAgain(0)
	}
	w.Pacer.backoff = 3
	w.Vote(1, w.Slot(0), 0, 1, &LastVote{})
	w.Vote(1, w.Slot(1), 0, 1, &LastVote{})
	if got := w.Pacer.Timeout(10); got != 80 {
		t.Errorf("after answers in order the timeout is %d, want 80", got)
	}
	w.Vote(1, w.Slot(3), 0, 1, &LastVote{})
	if got := w.Pacer.Timeout(10); got != 10 {
		t.Errorf("after an answer out of order the timeout is %d, want 10", got)
	}
}

func TestStallIsNoRoundTrip(t *testing.T) {
	w := New(0, 4, 512, 64, ring.New(4096))
	w.Put(0, 0, nil, 0)
	w.Put(0, 1, nil, 0)
	w.Vote(1e6, w.Slot(0), 0, 1, &LastVote{})
	if !w.Vote(10e9, w.Slot(1), 0, 1, &LastVote{}) || w.Pacer.RTT() != 1e6 {
		t.Errorf("after a stall of 10 s the round trip is %d ns", w.Pacer.RTT())
	}
}

// Where the links' windows cover the Accepts, a timeout only backs off.
func TestPaceLeavesCoveredAcceptsAlone(t *testing.T) {
	const retry = wire.Time(10e6)
	p := newPacer(512)
	if p.Lost(2*retry, retry, true); p.flight != 512 || p.Timeout(retry) != 2*retry {
		t.Errorf("the flight is %d and the wait %d ns", p.flight, p.Timeout(retry))
	}
}
