package transport

import (
	"slices"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node/internal/fakeport"
)

// A frame to several nodes reaches the local ones and is forwarded once to each other process of
// this host. A frame for none of them is counted as ignored, not as dropped.
func TestReceivedForSeveral(t *testing.T) {
	here := []string{"5: accept 3"}
	for _, c := range []struct {
		what       string
		to         paxos.NodeSet
		here       []string
		near, next []string
		ignored    uint64
		dropped    uint64
	}{
		{what: "here and elsewhere", to: setOfNodes(1, 3, 5), here: here},
		{what: "both here", to: setOfNodes(4, 5), here: []string{"4+5: accept 3"}},
		{what: "elsewhere", to: setOfNodes(1, 2, 3), ignored: 1},
		{what: "unknown nodes", to: setOfNodes(40, 41), ignored: 1},
		{what: "one elsewhere", to: setOfNodes(1), dropped: 1},
		{what: "one unknown", to: setOfNodes(40), dropped: 1},
		{what: "a process of this host", to: setOfNodes(10),
			near: []string{"peer 0 for 10: accept 3"}},
		{what: "several of one", to: setOfNodes(10, 11),
			near: []string{"peer 0 for 10+11: accept 3"}},
		{what: "two processes of this host", to: setOfNodes(10, 11, 12),
			near: []string{"peer 0 for 10+11: accept 3"},
			next: []string{"peer 0 for 12: accept 3"}},
		{what: "all kinds", to: setOfNodes(1, 3, 5, 9, 10, 12), here: here,
			near: []string{"peer 0 for 10: accept 3"}, next: []string{"peer 0 for 12: accept 3"}},
		{what: "elsewhere and of this host", to: setOfNodes(1, 11),
			near: []string{"peer 0 for 11: accept 3"}},
	} {
		m := newProcess(t, "m", nil)
		m.receive(append(m.frame(c.to, accept(3)), 0, 0, 0)) // with padding
		if got := m.inbox(); !slices.Equal(got, c.here) {
			t.Errorf("%s: here came in %q, want %q", c.what, got, c.here)
		}
		n := *m.counters
		m.expect(c.what, 0)
		m.expect(c.what, 1, c.near...)
		m.expect(c.what, 2, c.next...)
		drops := uint64(0)
		for _, k := range n.Dropped {
			drops += k
		}
		if n.Ignored != c.ignored || n.Dropped[wire.DropDestination] != c.dropped ||
			drops != c.dropped || n.Forwarded != uint64(len(c.near)+len(c.next)) {
			t.Errorf("%s: ignored %d, dropped %v, forwarded %d", c.what, n.Ignored,
				n.Dropped, n.Forwarded)
		}
		m.noLeaks()
	}
}

// A forwarded frame names only the nodes of its process, which therefore forwards it to nobody.
func TestFramesAreForwardedOnce(t *testing.T) {
	m := newProcess(t, "m", nil)
	m.receive(m.frame(setOfNodes(1, 5, 10, 11, 12), accept(3)))
	passed := m.ports[1].Sent[0]
	s := newProcess(t, "s", nil)
	s.receive(passed)
	if got := s.inbox(); !slices.Equal(got, []string{"10+11: accept 3"}) {
		t.Errorf("there came in %q", got)
	}
	for port := range s.ports {
		s.expect("forwarded twice", port)
	}
	if c := s.counters; c.Forwarded != 0 || c.Ignored != 0 ||
		c.Dropped != [wire.NumDrops]uint64{} {
		t.Errorf("counters: %+v", c)
	}
}

// A frame too long for the ring to its process is counted, and costs the ring no frame.
func TestTooLongToForward(t *testing.T) {
	m := newProcess(t, "m", nil)
	m.ports[1].Cells = burst
	long := m.frame(setOfNodes(10), paxos.Message{Kind: wire.KindAccept,
		Ballot: wire.MakeBallot(1, 9), Total: fakeport.MTU, Data: make([]byte, fakeport.MTU)})
	for range 3 * burst {
		m.receive(long)
	}
	m.receive(m.frame(setOfNodes(10), accept(3)))
	m.expect("after many that are too long", 1, "peer 0 for 10: accept 3")
	if c := m.counters; c.TooLong != 3*burst || c.Forwarded != 1 || c.NoFrame != 0 {
		t.Errorf("counters: %+v", c)
	}
	m.noLeaks()
}

// A frame for another process of this host is forwarded unchanged, or counted if its ring is full.
func TestFrameIsForwarded(t *testing.T) {
	m := newProcess(t, "m", nil)
	b := m.frame(setOfNodes(10), accept(3))
	m.receive(append(slices.Clone(b), make([]byte, 10)...))
	if sent := m.ports[1].Sent; len(sent) != 1 || string(sent[0]) != string(b) {
		t.Errorf("%d frames were forwarded", len(sent))
	}
	m.ports[2].Cells, m.ports[2].Out = 1, 1 // no frame is left
	m.receive(m.frame(setOfNodes(12), accept(3)))
	if m.counters.Forwarded != 1 || m.counters.NoFrame != 1 {
		t.Errorf("counters: %+v", m.counters)
	}
}

type slowBurst struct{}

func (slowBurst) BurstWasSlow() bool { return true }

// Every process on the NIC receives the frames of the slow path, so none forwards them.
func TestSlowPathIsNotForwarded(t *testing.T) {
	m := newProcess(t, "m", nil)
	m.Transport.ports[0].slow = slowBurst{}
	m.receive(m.frame(setOfNodes(10), accept(3)))
	m.receive(m.frame(setOfNodes(5, 12), accept(4)))
	if got, c := m.inbox(), m.counters; !slices.Equal(got, []string{"5: accept 4"}) ||
		c.Forwarded != 0 || c.Dropped != [wire.NumDrops]uint64{} {
		t.Errorf("there came in %q; counters: %+v", got, c)
	}
}
