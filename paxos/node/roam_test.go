package node

import (
	"fmt"
	"strings"
	"testing"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node/internal/fakeport"
)

// eachSeed runs a test on clusters with a key that deliver values, some of them with lossy links.
func eachSeed(t *testing.T, test func(t *testing.T, w *internet, h [5]*roamingHost)) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			w := newInternet(t, seed+1, true, cluster.LinkUDP4)
			w.Loss = int(seed%2) * 5
			h := w.startAll()
			w.awaitValues(h[1:4]...)
			test(t, w, h)
		})
	}
}

// expectAt checks where the replicas 1 and 2 have node 3.
func (w *internet) expectAt(h [5]*roamingHost, at uint16, duplicate bool) {
	w.T.Helper()
	for _, other := range h[1:3] {
		link := w.link(other, 3)
		if link.Address != fakeport.Addr(at).String() || link.Duplicate != duplicate {
			w.T.Errorf("node %d: want address %d, duplicate %v: %+v", other.id, at, duplicate, link)
		}
	}
}

func TestRoamingReadmitsAReplacedMachine(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*roamingHost) {
		w.Stop(h[3])
		h[3] = w.start(w.disk(3), 13)
		w.Await("node 3 votes", func() bool { return w.status(h[3]).Acceptors[0].Votes })
		w.awaitValues(h[1:4]...)
		w.expectAt(h, 13, false)
	})
}

// Two copies of one state directory start at once. The one at the listed address keeps it, though
// the other is the later start. When it ends, the other one stays out until it is emptied.
func TestOnlyOneCopyServes(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*roamingHost) {
		w.Stop(h[3])
		second := w.copyOf(h[3])
		h[3] = w.start(w.copyOf(h[3]), 3)
		w.Run(1)
		w.start(second, 13)
		w.Run(1000)
		w.awaitValues(h[1:4]...)
		w.expectAt(h, 3, true)
		for _, other := range h[1:3] {
			if other.stepped[second.node.incarnation] {
				t.Errorf("a role of node %d got a message of the second copy", other.id)
			}
		}
		const want = "node 3 answers at two addresses, 10.0.0.3:7471 and 10.0.0.13:7471"
		if warning := strings.Join(w.status(h[1]).Trouble, "\n"); !strings.Contains(warning, want) {
			t.Errorf("health warnings: %s", warning)
		}
		w.Stop(h[3])
		w.Run(1000)
		w.expectAt(h, 3, true)
		w.Stop(second)
		w.awaitValues(h[1], h[2], w.start(w.disk(3), 13))
		w.Run(1000)
		w.Now += 60e9
		w.expectAt(h, 13, false)
	})
}
