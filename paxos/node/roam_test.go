package node

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/paths"
	"wirepaxos/paxos/seal"
)

// eachSeed runs a test on clusters with a key that deliver values, some of them with lossy links.
func eachSeed(t *testing.T, test func(t *testing.T, w *internet, h [5]*roamingHost)) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			w := newInternet(t, seed+1, true, cluster.LinkUDP4)
			w.loss = int(seed%2) * 5
			h := w.startAll()
			w.awaitValues(h[1:4]...)
			test(t, w, h)
		})
	}
}

// expectAt checks where the replicas 1 and 2 have node 3.
func (w *internet) expectAt(h [5]*roamingHost, at uint16, duplicate bool) {
	w.t.Helper()
	for _, other := range h[1:3] {
		link := w.link(other, 3)
		if link.Address != w.addr(at).String() || link.Duplicate != duplicate {
			w.t.Errorf("node %d: want address %d, duplicate %v: %+v", other.id, at, duplicate, link)
		}
	}
}

// Running processes change their addresses or NAT ports.
func TestRoamingFollowsAProcess(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*roamingHost) {
		for i, host := range h[1:] {
			host.at = w.addr(uint16(11 + i))
			host.source = host.at
			w.awaitValues(h[1:4]...)
			w.run(300)
		}
		w.expectAt(h, 13, false)
		if moves := w.link(h[1], 3).Moves; moves != 1 {
			t.Errorf("%d moves", moves)
		}
	})
}

// A NAT changes the source of frames, and nothing is received there.
func TestRoamingSendsWhereAPeerReceives(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*roamingHost) {
		h[2].source, h[3].source = w.addr(12), w.addr(13)
		w.stop(h[1])
		w.awaitValues(h[2], h[3])
		if link := w.link(h[2], 3); link.Address != w.addr(3).String() || link.Duplicate {
			t.Errorf("%+v", link)
		}
		h[3].at = h[3].source // the old mapping ends
		w.await("node 3 is followed", func() bool { return w.link(h[2], 3).Moves == 1 })
	})
}

// A peer that had roamed is back at its listed address, behind such a NAT. It is served before the
// link falls silent.
func TestRoamingAsksAtTheListedAddress(t *testing.T) {
	w := newInternet(t, 1, true, cluster.LinkUDP4)
	h := w.startAll()
	h[3].at, h[3].source = w.addr(13), w.addr(13)
	w.awaitValues(h[1:4]...)
	w.stop(h[3])
	h[3] = w.start(w.copyOf(h[3]), 3)
	h[3].source = w.addr(23)
	w.await("node 3 is heard", func() bool {
		if w.link(h[1], 3).Silent {
			t.Fatal("node 3 is silent")
		}
		return h[1].stepped[h[3].node.net.id.incarnation]
	})
}

func TestRoamingReadmitsAReplacedMachine(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*roamingHost) {
		w.stop(h[3])
		h[3] = w.start(w.disk(3), 13)
		w.await("node 3 votes", func() bool { return w.status(h[3]).Acceptors[0].Votes })
		w.awaitValues(h[1:4]...)
		w.expectAt(h, 13, false)
	})
}

// Two processes end, and each comes back at the other's address.
func TestRoamingTakesAFreedAddress(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*roamingHost) {
		w.stop(h[3])
		w.stop(h[4])
		h[3], h[4] = w.start(w.copyOf(h[3]), 4), w.start(w.copyOf(h[4]), 13)
		w.awaitValues(h[1:4]...)
		w.run(300)
		w.expectAt(h, 4, false)
	})
}

// A client that shares a replica's address does not take it away.
func TestRoamingLeavesAnAddressToItsOwner(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*roamingHost) {
		h[4].at, h[4].source = h[3].at, h[3].at
		w.run(500)
		w.expectAt(h, 3, false)
		if moves := w.link(h[1], 3).Moves + w.link(h[1], 4).Moves; moves != 0 {
			t.Errorf("%d moves", moves)
		}
	})
}

// Two copies of one state directory start at once. The one at the listed address keeps it, though
// the other is the later start. When it ends, the other one is followed.
func TestRoamingSeparatesCopies(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*roamingHost) {
		w.stop(h[3])
		second := w.copyOf(h[3])
		h[3] = w.start(w.copyOf(h[3]), 3)
		w.run(1)
		w.start(second, 13)
		w.run(1000)
		w.awaitValues(h[1:4]...)
		w.expectAt(h, 3, true)
		for _, other := range h[1:3] {
			if other.stepped[second.node.net.id.incarnation] {
				t.Errorf("a role of node %d got a message of the second copy", other.id)
			}
		}
		const want = "node 3 answers at two addresses, 10.0.0.3:7471 and 10.0.0.13:7471"
		if warning := strings.Join(w.status(h[1]).Trouble, "\n"); !strings.Contains(warning, want) {
			t.Errorf("health warnings: %s", warning)
		}
		w.stop(h[3])
		w.awaitValues(h[1], h[2], second)
		w.run(1000)
		w.now += duplicateNs
		w.expectAt(h, 13, false)
	})
}

// What remains: a partition shows each copy to one replica, and both sides have a quorum. When it
// heals, both replicas warn.
func TestRoamingReportsCopiesAfterAPartition(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*roamingHost) {
		w.stop(h[3])
		second := w.copyOf(h[3])
		side := []*roamingHost{h[2], second}
		w.filter = func(from, to *roamingHost, _ []byte) bool {
			return slices.Contains(side, from) == slices.Contains(side, to)
		}
		h[3] = w.start(w.copyOf(h[3]), 3)
		w.start(second, 13)
		w.await("node 2 follows the second copy", func() bool {
			return h[2].stepped[second.node.net.id.incarnation]
		})
		w.filter = nil
		w.await("both warn", func() bool {
			return w.link(h[1], 3).Duplicate && w.link(h[2], 3).Duplicate
		})
	})
}

// Recorded frames and those of another key lead nowhere, even while their sender is down.
func TestRoamingNeedsAFreshAuthenticAnswer(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*roamingHost) {
		var recorded [][]byte
		w.filter = func(from, to *roamingHost, frame []byte) bool {
			if from == h[3] && to == h[1] {
				recorded = append(recorded, bytes.Clone(frame))
			}
			return true
		}
		h[3].at, h[3].source = w.addr(13), w.addr(13) // so there are answers among them
		w.await("node 3 has moved", func() bool { return w.link(h[1], 3).Moves == 1 })
		w.stop(h[3])
		w.await("node 3 has its listed address", func() bool { return w.link(h[1], 3).Moves == 2 })
		w.run(1000)
		for range 3 {
			for _, frame := range recorded {
				h[1].inject(frame, w.addr(20))
				w.run(1)
			}
		}
		keys := w.keys
		w.keys = seal.Keys{seal.NewKey(), keys[0]} // it reads challenges
		w.start(w.disk(3), 21)
		w.run(500)
		w.expectAt(h, 3, false)
		if h[1].counters.RxStrangers < uint64(3*len(recorded)) {
			t.Errorf("%d frames of unknown addresses are counted", h[1].counters.RxStrangers)
		}
	})
}

// A client's key can authenticate frames to that client in any server's name.
func TestRoamingIgnoresFramesForOthers(t *testing.T) {
	w := newInternet(t, 1, true, cluster.LinkUDP4)
	h := w.startAll()
	w.filter = func(from, to *roamingHost, frame []byte) bool {
		if from == h[3] && to == h[4] {
			h[1].inject(frame, w.addr(20))
		}
		return true
	}
	w.await("node 3 answers the client", func() bool { return h[1].counters.RxStrangers > 0 })
	if c := h[1].node.net.routes[3].link.candidate; c.addr != (dataplane.Addr{}) {
		t.Errorf("%v is challenged", c.addr)
	}
}

// Release 0.2.0 answers no challenge. It gets its listed address back when its node has left the
// one that it had roamed to.
func TestRoamingWithoutAnswersToChallenges(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*roamingHost) {
		w.stop(h[3])
		h[3] = w.start(w.copyOf(h[3]), 13)
		w.awaitValues(h[1:4]...)
		w.stop(h[3])
		h[3] = w.start(w.copyOf(h[3]), 3)
		w.filter = func(_, to *roamingHost, frame []byte) bool {
			_, rest, _ := paxos.ParseSealed(frame, to.node.net.id.cluster, to.node.net.id.group)
			var m paxos.Message
			paxos.Decode(rest, &m)
			return to != h[3] || m.Kind != paxos.KindPath || m.Sequence < paths.Challenge
		}
		w.awaitValues(h[1:4]...)
		w.run(500)
		w.expectAt(h, 3, false)
	})
}

// Without a key nobody roams. Only raw Ethernet takes a client that is not listed.
func TestRoamingWithoutAKey(t *testing.T) {
	for _, link := range []cluster.Link{cluster.LinkUDP4, cluster.LinkEthernet} {
		w := newInternet(t, 1, false, link)
		h := w.startAll()
		h[3].at, h[3].source = w.addr(13), w.addr(13)
		w.run(1000)
		w.expectAt(h, 3, false)
		served := w.status(h[1]).Learners[0].Delivered > 0
		if served != (link == cluster.LinkEthernet) {
			t.Errorf("%s: the client is served: %v", link, served)
		}
	}
}

// A stale name neither leads away from a peer that answers, nor takes another's address.
func TestRoamingOutranksAStaleName(t *testing.T) {
	w := newInternet(t, 1, true, cluster.LinkUDP4)
	h := w.startAll()
	w.awaitValues(h[1:4]...)
	n := h[1].node
	n.net.setListed(n.net.routes[3].link, w.addr(13), w.now)
	w.expectAt(h, 3, false)
	w.stop(h[3])
	n.net.setListed(n.net.routes[3].link, w.addr(2), w.now)
	w.await("node 3 is silent", func() bool { return w.link(h[1], 3).Silent })
	w.run(100)
	w.expectAt(h, 3, false)
	n.net.setListed(n.net.routes[3].link, w.addr(13), w.now)
	if link := w.link(h[1], 3); link.Address != w.addr(13).String() {
		t.Errorf("%+v", link)
	}
}
