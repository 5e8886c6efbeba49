package call

import (
	"slices"
	"testing"

	"wirepaxos/paxos"
)

// askAll has each caller run a query that takes some time, and returns the callers' readers.
func (r *rig) askAll(t *testing.T, takes paxos.Time) (readers []int) {
	t.Helper()
	var calls []*Call
	for _, c := range r.callers {
		calls = append(calls, r.ask(c, Query, 0))
	}
	for _, f := range r.replicas {
		f.busy = true
	}
	r.run(int(takes / stepNs))
	for _, f := range r.replicas {
		f.busy = false
	}
	r.checkQueries(t, calls...)
	for _, k := range calls {
		readers = append(readers, k.peer)
	}
	return readers
}

// spread returns a rig whose callers have had slow queries, and their readers. Replica 0 leads, and
// replica 1 answers commands.
func spread(t *testing.T) (*rig, []int) {
	r := newRig(t, 24)
	for range 3 {
		r.askAll(t, 2*slowQueryNs)
	}
	return r, r.askAll(t, 2*slowQueryNs)
}

func callersOf(readers []int) (byReplica [3]int) {
	for _, i := range readers {
		byReplica[i]++
	}
	return byReplica
}

func TestSlowQueriesAreSpread(t *testing.T) {
	r := newRig(t, 24)
	if n := callersOf(r.askAll(t, 0)); n[1] != 24 {
		t.Errorf("the replicas get %v quick queries", n)
	}
	_, readers := spread(t)
	if n := callersOf(readers); n[0] != 0 || n[1] == 0 || n[2] == 0 {
		t.Errorf("the replicas get %v slow queries", n)
	}
}

// Spreading shortens the queries. The callers stay all the same, until the queries are quick.
func TestSpreadQueriesDoNotFlap(t *testing.T) {
	r, first := spread(t)
	rounds := func(takes paxos.Time, check func(readers []int)) {
		for end := r.now + 3*spreadNs; r.now < end; r.now += probeNs / 4 {
			check(r.askAll(t, takes))
		}
	}
	rounds(slowQueryNs/4, func(readers []int) {
		if !slices.Equal(readers, first) {
			t.Fatalf("the readers were %v, and are %v", first, readers)
		}
	})
	r.askRounds(t, timingRounds, 1, probeNs/4, times{})
	if n := callersOf(r.askAll(t, 0)); n[1] != 24 {
		t.Errorf("the replicas get %v quick queries", n)
	}
}

func TestSlowQueriesAvoidAStalledReplica(t *testing.T) {
	r, first := spread(t)
	r.replicas[2].stalled = true
	r.run(probeNs / stepNs)
	if n := callersOf(r.askAll(t, 2*slowQueryNs)); n[1] != 24 {
		t.Errorf("the replicas get %v queries", n)
	}
	r.replicas[2].stalled = false
	r.run(probeNs / stepNs)
	if readers := r.askAll(t, 2*slowQueryNs); !slices.Equal(readers, first) {
		t.Errorf("the readers were %v, and are %v", first, readers)
	}
}

func TestSlowQueriesAvoidAFarReplica(t *testing.T) {
	const ms = 1e6
	for _, c := range []struct {
		rtt  [3]paxos.Time
		gets [3]bool
	}{
		{[3]paxos.Time{ms / 10, ms / 10, 5 * ms}, [3]bool{false, true, false}},
		{[3]paxos.Time{ms / 10, 5 * ms, 5 * ms}, [3]bool{true, false, false}},
		{[3]paxos.Time{5 * ms, 5 * ms, 5*ms + ms/2}, [3]bool{false, true, true}},
	} {
		r, _ := spread(t)
		var gets [3]bool
		for _, caller := range r.callers {
			for i, rtt := range c.rtt {
				caller.peers[i].rtt = rtt
			}
			caller.choose()
			gets[caller.reader] = true
		}
		if gets != c.gets {
			t.Errorf("at round trips of %v ns these get queries: %v", c.rtt, gets)
		}
	}
}

// The round trip of a far caller does not make its queries slow.
func TestFarQueriesAreNotSlow(t *testing.T) {
	r, c := behind(t, &line{mbit: 1000, rtt: 10 * slowQueryNs, queueKiB: 64})
	for range 10 {
		r.askAll(t, 0)
	}
	if c.slowUntil != 0 {
		t.Error("they count as slow")
	}
}
