package call

import (
	"fmt"
	"slices"
	"testing"

	"wirepaxos/paxos"
)

// The times of queries at the three replicas. Replica 0 leads, and replica 1 answers commands.
type times [3]paxos.Time

// reportNs is how long a query waits at a replica that is busy. That exceeds a caller's timeout.
const reportNs = 20 * slowQueryNs

// askRounds has each caller run some queries at once, and again after a pause. It returns how many
// queries each replica got.
func (r *rig) askRounds(t *testing.T, rounds, atOnce int, pause paxos.Time, takes times) [3]int {
	t.Helper()
	var readers []int
	for range rounds {
		var calls []*Call
		for _, c := range r.callers {
			for range atOnce {
				calls = append(calls, r.ask(c, Query, 0))
			}
		}
		for began := r.now; slices.ContainsFunc(r.callers, (*Caller).Pending); r.run(1) {
			for i, f := range r.replicas {
				f.busy = r.now-began < takes[i]
			}
		}
		for _, k := range calls {
			readers = append(readers, k.peer)
		}
		r.seen, r.ran = nil, nil
		r.now += pause
	}
	return callersOf(readers)
}

// Whichever follower is busy, and however rare the queries are, it delays a hundredth at most.
func TestQueriesAvoidABusyFollower(t *testing.T) {
	const callers, rounds = 8, 4 * timingRounds
	for _, takes := range []times{
		{0, 0, reportNs},
		{0, reportNs, 0},
		{2 * slowQueryNs, 2 * slowQueryNs, reportNs},
		{2 * slowQueryNs, reportNs, 2 * slowQueryNs},
	} {
		t.Run(fmt.Sprint(takes), func(t *testing.T) {
			t.Parallel()
			n := newRig(t, callers).askRounds(t, rounds, 1, probeNs/2, takes)
			if busy := slices.Index(takes[:], reportNs); n[0] != 0 || n[busy] > callers*rounds/100 {
				t.Errorf("the replicas get %v queries", n)
			}
		})
	}
}

func TestSlowQueriesReturnToAFollowerThatHasTime(t *testing.T) {
	const slow = 2 * slowQueryNs
	r := newRig(t, 24)
	r.askRounds(t, 10, 1, 0, times{slow, slow, reportNs})
	if n := r.askRounds(t, 10, 1, 0, times{slow, slow, slow}); n[2] != 0 {
		t.Errorf("the replicas get %v queries just after the busy time", n)
	}
	r.askRounds(t, timingRounds, 1, spreadNs/timingRounds, times{slow, slow, slow})
	if n := r.askRounds(t, 1, 1, 0, times{slow, slow, slow}); n[1] < 6 || n[2] < 6 {
		t.Errorf("the replicas get %v queries", n)
	}
}

// A delay holds up all queries in flight, and may meet a caller's first.
func TestOneDelayMovesNoQuickQueries(t *testing.T) {
	for _, delay := range []paxos.Time{3 * slowQueryNs, reportNs} {
		r := newRig(t, 8)
		for range 3 {
			r.askRounds(t, 1, 4, 0, times{delay, delay, delay})
			if n := r.askRounds(t, 5, 4, 0, times{}); n[0]+n[2] != 0 {
				t.Fatalf("after a delay of %d ns the replicas get %v queries", delay, n)
			}
		}
	}
}

// Followers that are about equally busy keep their callers, and the leader gets none.
func TestSlowQueriesStayAmongBusyFollowers(t *testing.T) {
	r := newRig(t, 24)
	takes := times{0, reportNs, reportNs * 3 / 2}
	r.askRounds(t, 5, 1, 0, takes)
	if n := r.askRounds(t, 1, 1, 0, takes); n[0] != 0 || n[1] < 6 || n[2] < 6 {
		t.Errorf("the replicas get %v queries", n)
	}
}
