package transport

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/paths"
	"wirepaxos/paxos/node/internal/fakeport"
	"wirepaxos/paxos/seal"
)

// expectAt checks where the replicas 1 and 2 have node 3.
func (w *internet) expectAt(h [5]*host, at uint16, duplicate bool) {
	w.T.Helper()
	for _, other := range h[1:3] {
		link := w.link(other, 3)
		if link.Address != fakeport.Addr(at).String() || link.Duplicate != duplicate {
			w.T.Errorf("node %d: want address %d, duplicate %v: %+v", other.id.process, at,
				duplicate, link)
		}
	}
}

// Running processes change their addresses or NAT ports.
func TestRoamingFollowsAProcess(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*host) {
		for i, moved := range h[1:] {
			moved.At = fakeport.Addr(uint16(11 + i))
			moved.Source = moved.At
			w.awaitContact(h[1:4]...)
			w.Run(300)
		}
		w.expectAt(h, 13, false)
		if moves := w.link(h[1], 3).Moves; moves != 1 {
			t.Errorf("%d moves", moves)
		}
	})
}

// A NAT changes the source of frames, and nothing is received there.
func TestRoamingSendsWhereAPeerReceives(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*host) {
		h[2].Source, h[3].Source = fakeport.Addr(12), fakeport.Addr(13)
		w.Stop(h[1])
		w.awaitContact(h[2], h[3])
		if link := w.link(h[2], 3); link.Address != fakeport.Addr(3).String() || link.Duplicate {
			t.Errorf("%+v", link)
		}
		h[3].At = h[3].Source // the old mapping ends
		w.Await("node 3 is followed", func() bool { return w.link(h[2], 3).Moves == 1 })
	})
}

// A peer that had roamed is back at its listed address, behind such a NAT. It is served before the
// link falls silent.
func TestRoamingAsksAtTheListedAddress(t *testing.T) {
	w := newInternet(t, 1, true, cluster.LinkUDP4)
	h := w.startAll()
	h[3].At, h[3].Source = fakeport.Addr(13), fakeport.Addr(13)
	w.awaitContact(h[1:4]...)
	w.Stop(h[3])
	h[3] = w.start(3, 3)
	h[3].Source = fakeport.Addr(23)
	w.Await("node 3 is heard", func() bool {
		if w.link(h[1], 3).Silent {
			t.Fatal("node 3 is silent")
		}
		return h[1].heard[h[3].id.incarnation] > 0
	})
}

// Two processes end, and each comes back at the other's address.
func TestRoamingTakesAFreedAddress(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*host) {
		w.Stop(h[3])
		w.Stop(h[4])
		h[3], h[4] = w.start(3, 4), w.start(4, 13)
		w.awaitContact(h[1:4]...)
		w.Run(300)
		w.expectAt(h, 4, false)
	})
}

// A client that shares a replica's address does not take it away.
func TestRoamingLeavesAnAddressToItsOwner(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*host) {
		h[4].At, h[4].Source = h[3].At, h[3].At
		w.Run(500)
		w.expectAt(h, 3, false)
		if moves := w.link(h[1], 3).Moves + w.link(h[1], 4).Moves; moves != 0 {
			t.Errorf("%d moves", moves)
		}
	})
}

// Two processes of one node start at once. The one at the listed address keeps it, though
// the other is the later start. When it ends, the other one is followed.
func TestRoamingSeparatesCopies(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*host) {
		w.Stop(h[3])
		h[3] = w.start(3, 3)
		w.Run(1)
		second := w.start(3, 13)
		w.Run(1000)
		w.awaitContact(h[1:4]...)
		w.expectAt(h, 3, true)
		for _, other := range h[1:3] {
			if other.heard[second.id.incarnation] > 0 {
				t.Errorf("node %d got a message of the second copy", other.id.process)
			}
		}
		const want = "node 3 answers at two addresses, 10.0.0.3:7471 and 10.0.0.13:7471"
		warning := strings.Join(control.Trouble(w.File, "", w.status(h[1])), "\n")
		if !strings.Contains(warning, want) {
			t.Errorf("health warnings: %s", warning)
		}
		w.Stop(h[3])
		w.awaitContact(h[1], h[2], second)
		w.Run(1000)
		w.Now += duplicateNs
		w.expectAt(h, 13, false)
	})
}

// A partition shows each copy to one replica. When it heals, both replicas
// warn.
func TestRoamingReportsCopiesAfterAPartition(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*host) {
		w.Stop(h[3])
		h[3] = w.start(3, 3)
		second := w.start(3, 13)
		side := []*host{h[2], second}
		w.Filter = func(from, to *host, _ []byte) bool {
			return slices.Contains(side, from) == slices.Contains(side, to)
		}
		w.Await("node 2 follows the second copy", func() bool {
			return h[2].heard[second.id.incarnation] > 0
		})
		w.Filter = nil
		w.Await("both warn", func() bool {
			return w.link(h[1], 3).Duplicate && w.link(h[2], 3).Duplicate
		})
	})
}

// Recorded frames and those of another key lead nowhere, even while their sender is down.
func TestRoamingNeedsAFreshAuthenticAnswer(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*host) {
		var recorded [][]byte
		w.Filter = func(from, to *host, frame []byte) bool {
			if from == h[3] && to == h[1] {
				recorded = append(recorded, bytes.Clone(frame))
			}
			return true
		}
		h[3].At, h[3].Source = fakeport.Addr(13), fakeport.Addr(13) // so it sends answers
		w.Await("node 3 has moved", func() bool { return w.link(h[1], 3).Moves == 1 })
		w.Stop(h[3])
		w.Await("node 3 has its listed address", func() bool { return w.link(h[1], 3).Moves == 2 })
		w.Run(1000)
		for range 3 {
			for _, frame := range recorded {
				h[1].Port.Inject(frame, fakeport.Addr(20))
				w.Run(1)
			}
		}
		keys := w.Keys
		w.Keys = seal.Keys{seal.NewKey(), keys[0]} // it reads challenges
		w.start(3, 21)
		w.Run(500)
		w.expectAt(h, 3, false)
		if moves := w.link(h[1], 3).Moves; moves != 2 {
			t.Errorf("node 3 has moved %d times more, and come back", moves-2)
		}
		if h[1].Port.Counters().RxStrangers < uint64(3*len(recorded)) {
			t.Errorf("%d frames of unknown addresses are counted", h[1].Port.Counters().RxStrangers)
		}
	})
}

// A client's key can authenticate frames to that client in any server's name.
func TestRoamingIgnoresFramesForOthers(t *testing.T) {
	w := newInternet(t, 1, true, cluster.LinkUDP4)
	h := w.startAll()
	w.Filter = func(from, to *host, frame []byte) bool {
		if from == h[3] && to == h[4] {
			h[1].Port.Inject(frame, fakeport.Addr(20))
		}
		return true
	}
	w.Await("node 3 answers the client", func() bool {
		return h[1].Port.Counters().RxStrangers > 0
	})
	if c := h[1].routes[3].link.candidate; c.addr != (dataplane.Addr{}) {
		t.Errorf("%v is challenged", c.addr)
	}
}

// A node that no challenge reaches gets its listed address back when it has left the one
// that it had roamed to.
func TestRoamingWithoutAnswersToChallenges(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*host) {
		w.Stop(h[3])
		h[3] = w.start(3, 13)
		w.awaitContact(h[1:4]...)
		w.Stop(h[3])
		h[3] = w.start(3, 3)
		w.Filter = func(_, to *host, frame []byte) bool {
			_, rest, _ := wire.ParseSealed(frame, to.id.cluster, to.id.group)
			var m paxos.Message
			paxos.Decode(rest, &m)
			return to != h[3] || m.Kind != wire.KindPath || m.Sequence < paths.Challenge
		}
		w.awaitContact(h[1:4]...)
		w.Run(500)
		w.expectAt(h, 3, false)
	})
}

// Without a key nobody roams. Only raw Ethernet takes a client that is not listed.
func TestRoamingWithoutAKey(t *testing.T) {
	for _, link := range []cluster.Link{cluster.LinkUDP4, cluster.LinkEthernet} {
		w := newInternet(t, 1, false, link)
		h := w.startAll()
		h[3].At, h[3].Source = fakeport.Addr(13), fakeport.Addr(13)
		w.Run(1000)
		w.expectAt(h, 3, false)
		served := h[1].heard[h[4].id.incarnation] > 0
		if served != (link == cluster.LinkEthernet) {
			t.Errorf("%s: the client is served: %v", link, served)
		}
	}
}

// A stale name neither leads away from a peer that answers, nor takes another's address.
func TestRoamingOutranksAStaleName(t *testing.T) {
	w := newInternet(t, 1, true, cluster.LinkUDP4)
	h := w.startAll()
	w.awaitContact(h[1:4]...)
	h[1].SetListed(3, fakeport.Addr(13), w.Now)
	w.expectAt(h, 3, false)
	w.Stop(h[3])
	h[1].SetListed(3, fakeport.Addr(2), w.Now)
	w.Await("node 3 is silent", func() bool { return w.link(h[1], 3).Silent })
	w.Run(100)
	w.expectAt(h, 3, false)
	h[1].SetListed(3, fakeport.Addr(13), w.Now)
	if link := w.link(h[1], 3); link.Address != fakeport.Addr(13).String() {
		t.Errorf("%+v", link)
	}
}

// An incarnation that looks older is heard once the later one has gone, and learns of that one.
func TestOlderIncarnationIsToldOfTheLater(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*host) {
		w.Stop(h[3])
		later := w.start(3, 3)
		w.awaitContact(h[1], h[2], later)
		w.Stop(later)
		w.Hosts = append(w.Hosts, h[3])
		w.awaitContact(h[1:4]...)
		if h[3].superseded == 0 || later.superseded+h[1].superseded != 0 {
			t.Errorf("told: the older %d times, the later %d", h[3].superseded, later.superseded)
		}
	})
}

// Notifying an incarnation of a later one suspends its vote. So a node that follows the later one
// sends no such notice, and still detects the duplicate.
func TestOlderIncarnationIsNotToldInVain(t *testing.T) {
	w := newInternet(t, 1, true, cluster.LinkUDP4)
	h := w.startAll()
	w.awaitContact(h[1:4]...)
	w.Stop(h[3])
	later := w.start(3, 13)
	w.awaitContact(h[1], h[2], later)
	w.Hosts = append(w.Hosts, h[3])
	w.Await("the duplicate is found", func() bool { return w.link(h[1], 3).Duplicate })
	w.Run(3000)
	if h[3].superseded != 0 {
		t.Errorf("it was told %d times beside the later one", h[3].superseded)
	}
	w.Stop(later)
	w.awaitContact(h[1:4]...)
	if h[3].superseded == 0 {
		t.Error("it is heard again, and was not told")
	}
}

// awaitSuccessor starts the client again at another address, and returns how long it is locked out.
func (w *internet) awaitSuccessor(h [5]*host) paxos.Time {
	began := w.Now
	w.awaitContact(h[1], h[2], h[3], w.start(4, 14))
	return w.Now - began
}

// The replicas are suspended for ten seconds, and the client ends meanwhile.
func TestRoamingAfterAStall(t *testing.T) {
	w := newInternet(t, 1, true, cluster.LinkUDP4)
	h := w.startAll()
	w.awaitContact(h[1:]...)
	for _, replica := range h[1:4] {
		replica.Send(0, &paxos.Message{Kind: wire.KindHeartbeat, To: 4})
	}
	w.Run(1)
	for range 20 { // the client acknowledges, and its frames wait
		w.Now += 1e6
		w.cycle(h[4])
	}
	w.Now += 10e9
	w.Run(1)
	w.Stop(h[4])
	w.Run(1)
	if took := w.awaitSuccessor(h); took > 500e6 {
		t.Errorf("the next client has waited for %d ms", took/1e6)
	}
}

func TestRoamingOutlastsAnyEstimate(t *testing.T) {
	w := newInternet(t, 1, true, cluster.LinkUDP4)
	h := w.startAll()
	w.awaitContact(h[1:]...)
	w.Stop(h[4])
	w.Run(10)
	for _, replica := range h[1:4] {
		replica.routes[4].link.PTO = 60e9
	}
	if took := w.awaitSuccessor(h); took < 3e9 || took > 5e9 {
		t.Errorf("the next client has waited for %d ms, want 3 to 5 s", took/1e6)
	}
}
