package node

import "testing"

// startAhead starts a host whose wall clock is a day ahead.
func (w *internet) startAhead(h *roamingHost, at uint16) *roamingHost {
	h.ahead = 86400e3
	defer func() { h.ahead = 0 }()
	return w.start(h, at)
}

// A replica and a client ran once with a clock that was ahead, and come back with empty disks.
func TestClockThatWasAheadLocksNobodyOut(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*roamingHost) {
		for id := uint16(3); id <= 4; id++ {
			w.Stop(h[id])
			h[id] = w.startAhead(w.copyOf(h[id]), id)
			w.awaitValues(h[1:4]...)
			w.Stop(h[id])
			h[id] = w.start(w.disk(id), id)
			w.Run(50)
			w.awaitValues(h[1:4]...)
		}
	})
}

// The original is cut off while a copy of its disk votes. When it is heard again, it must not vote
// as its old self: it lacks what the copy has promised.
func TestTheOriginalReturnsAfterItsCopy(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*roamingHost) {
		w.Filter = func(from, to *roamingHost, _ []byte) bool { return from != h[3] && to != h[3] }
		w.Run(20)
		clone := w.startAhead(w.copyOf(h[3]), 3)
		w.awaitValues(h[1], h[2], clone)
		w.Await("the copy votes", func() bool { return w.status(clone).Acceptors[0].Votes })
		w.awaitValues(h[1], h[2], clone)
		seat := w.status(clone).Acceptors[0].Seat
		w.Stop(clone)
		w.Filter = nil
		w.awaitValues(h[1:4]...)
		w.Await("the original has a new join epoch", func() bool {
			return w.status(h[3]).Acceptors[0].Seat > seat
		})
	})
}

// Of two live copies only one is heard, whether they share an address or not. The one that remains
// gets back in, though it looks older. At an address of its own it yields, and is emptied first.
func TestTheCopyThatRemainsIsHeard(t *testing.T) {
	eachSeed(t, func(t *testing.T, w *internet, h [5]*roamingHost) {
		w.Stop(h[3])
		older := w.copyOf(h[3])
		h[3] = w.startAhead(w.copyOf(h[3]), 3)
		w.awaitValues(h[1:4]...)
		w.start(older, uint16(3+10*(w.File.Cluster/2%2)))
		w.Run(1000)
		for _, other := range h[1:3] {
			if other.stepped[older.node.incarnation] {
				t.Errorf("a role of node %d got a message of the second copy", other.id)
			}
		}
		w.Stop(h[3])
		if older.At != h[3].At {
			w.Await("the copy has yielded", older.hasYielded)
			w.Stop(older)
			older = w.start(w.disk(3), 13)
		}
		w.awaitValues(h[1], h[2], older)
	})
}
