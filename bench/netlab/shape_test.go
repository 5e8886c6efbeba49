//go:build system || long

package netlab

import (
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
)

func TestQueueIsBounded(t *testing.T) {
	for deep, want := range map[bool]int{false: 65, true: 265} { // 1,000 bytes take 1 ms
		var q queue
		link, passed := &Link{Rate: 8e6, Deep: deep}, 0
		for range 1000 {
			left, ok := q.pass(link, 0, 1000)
			if !ok {
				continue
			}
			passed++
			if left != int64(passed)*1e6 {
				t.Fatalf("deep %v: frame %d leaves at %d ns", deep, passed, left)
			}
		}
		if _, ok := q.pass(link, 1e6, 1000); passed != want || !ok {
			t.Errorf("deep %v: %d frames of a burst passed, want %d; one a millisecond later: %v",
				deep, passed, want, ok)
		}
	}
}

// linked returns wires on the hosts a, b and c, of which b is behind the link.
func linked(t *testing.T, link Link, together ...string) (a, b, c *wire) {
	t.Helper()
	lab := up(t, Spec{Hosts: hostsNamed("a", "b", "c")})
	if err := lab.SetLinks(map[string]Link{"b": link}, together...); err != nil {
		t.Fatal(err)
	}
	return plug(t, lab, "a", etherTypeTest), plug(t, lab, "b", etherTypeTest),
		plug(t, lab, "c", etherTypeTest)
}

// long returns a numbered frame with size bytes behind the Ethernet header.
func (w *wire) long(to []byte, number, size int) []byte {
	return append(w.frameTo(to, number), make([]byte, ethernetHeader+size-64)...)
}

func TestLinkHasRoundTripAndMTU(t *testing.T) {
	const rtt, mtu = 40 * time.Millisecond, 1280
	a, b, c := linked(t, Link{RTT: rtt, MTU: mtu}, "b", "c")
	began := time.Now()
	for _, way := range [][2]*wire{{a, b}, {c, a}} { // c is behind b's link
		from, to := way[0], way[1]
		from.send(from.long(to.host.MAC, 1, mtu+1))
		from.send(from.long(to.host.MAC, 2, mtu))
		if got := to.receive(testBound); len(got) != ethernetHeader+mtu {
			t.Fatalf("host %s got a frame of %d bytes first", to.host.Name, len(got))
		}
		if n := counters(t, a.lab, from.host.Name); n.TooLong != 1 {
			t.Errorf("host %s: %+v, want one frame too long", from.host.Name, n)
		}
	}
	if took := time.Since(began); took < rtt {
		t.Errorf("there and back in %v", took)
	}
	b.send(b.long(c.host.MAC, 3, mtu+1))
	b.send(b.long(everyone, 4, mtu+1))
	b.send(b.long(everyone, 5, mtu))
	if near, far := c.count(3), a.count(1); len(near) != 3 || len(far) != 1 || far[5] != 1 {
		t.Errorf("c, which is together with b, got %v, and a got %v", near, far)
	}
}

func TestLinkHasRate(t *testing.T) {
	const rate, size = 4e6, 1000
	a, b, c := linked(t, Link{Rate: rate})
	for _, way := range [][2]*wire{{a, b}, {b, c}} {
		from, to := way[0], way[1]
		began := time.Now()
		for counters(t, a.lab, from.host.Name).QueueFull == 0 {
			from.send(from.long(to.host.MAC, 0, size-ethernetHeader))
		}
		got := uint64(0)
		stalltest.Await(t, "each frame arrives or is counted", func() bool {
			for to.receive(0) != nil {
				got++
			}
			n := counters(t, a.lab, from.host.Name)
			return got+n.QueueFull+n.Dropped == from.sent
		})
		if took := time.Since(began); got < shallowQueueBytes/size ||
			float64(got*size*8) > rate*took.Seconds() {
			t.Errorf("from %s to %s: %d frames in %v", from.host.Name, to.host.Name, got, took)
		}
	}
}
