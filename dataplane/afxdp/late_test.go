//go:build system || long

package afxdp

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/netdev"
)

// lateNIC is the sending side of idpf, in virtual time (idpf_xsk_xmit in its xsk.c). It sends each
// packet at once. It completes a quarter of its ring when less than that is free, and all packets a
// second after the last one.
type lateNIC struct {
	p               *Port
	ring            uint32
	sent, completed uint32
	quiet           time.Duration // since the last packet
	dead            bool          // it completes nothing
}

// newLateNIC returns a zero-copy port with the sizes that Open chooses for a TX ring.
func newLateNIC(t *testing.T, ring int, long bool) *lateNIC {
	c, err := Config{Interface: "eth1", long: long}.withDefaults()
	must(t, err)
	c = c.sizesFor(nicRings{rx: 512, tx: ring}, true)[0]
	all := c.newCells()
	all.fillTarget = 0 // the test receives nothing
	p, _ := newFakeOf(t, all, 1500)
	p.tx = txRing{ringMemory: ownRing(0, c.TxRing), mask: uint32(c.TxRing - 1)}
	p.comp = completionRing{ringMemory: ownRing(c.CompletionRing, 0),
		mask: uint32(c.CompletionRing - 1)}
	p.tx.flags.Store(unix.XDP_RING_NEED_WAKEUP)
	p.zeroCopy = true
	p.stall.stopBusyPoll = func() error { return nil }
	return &lateNIC{p: p, ring: uint32(ring)}
}

// pass lets time go by, and runs the driver.
func (n *lateNIC) pass(elapsed time.Duration) {
	p := n.p
	if p.stall.since != 0 {
		p.stall.since -= int64(elapsed)
	}
	n.quiet += elapsed
	switch {
	case n.dead:
	case n.quiet >= time.Second:
		n.completed = n.sent
	case n.ring-(n.sent-n.completed) < n.ring/4:
		n.completed += n.ring / 4
	}
	p.comp.producer.Store(n.completed)
	for n.sent != p.tx.producer.Load() {
		ringIsFull := n.sent-n.completed == n.ring-1
		if ringIsFull || n.sent-p.comp.consumer.Load() > p.comp.mask {
			break
		}
		p.comp.addresses[n.sent&p.comp.mask] = p.tx.descriptors[n.sent&p.tx.mask].Addr
		n.sent++
		n.quiet = 0
	}
	p.tx.consumer.Store(n.sent)
}

// offer tries to send so many frames, with a gap after each.
func (n *lateNIC) offer(frames int, gap time.Duration) {
	for range frames {
		sendSome(n.p, 1, 100)
		n.pass(gap)
	}
}

// refresh checks for a stall, as RefreshDriverCounters does once a second.
func (n *lateNIC) refresh() {
	n.p.stall.waits++
	n.p.checkStall()
}

func TestLateCompletionsAreNoStall(t *testing.T) {
	for _, gap := range []time.Duration{time.Millisecond, 250 * time.Millisecond} {
		for _, polls := range []bool{false, true} {
			n := newLateNIC(t, 512, false)
			n.p.busyPoll = polls
			n.offer(2000, gap)
			if n.sent != 2000 || n.p.counters.TxStalls != 0 || n.p.busyPoll != polls {
				t.Errorf("a frame every %v, polling %t: %d sent, %+v", gap, polls, n.sent,
					n.p.counters)
			}
		}
	}
}

// The short limit counts from when a packet began to wait, not from an earlier check.
func TestPacketAfterAPauseIsNoStall(t *testing.T) {
	n := newLateNIC(t, 512, false)
	n.offer(1, 0)
	n.refresh()
	n.pass(900 * time.Millisecond)
	n.refresh()
	sendSome(n.p, 1, 100)
	n.refresh()
	if n.p.counters.TxStalls != 0 {
		t.Errorf("%+v", n.p.counters)
	}
}

// A device that takes packets and completes none is found, under load and after the last packet.
func TestDeadDeviceThatTakesPackets(t *testing.T) {
	for _, frames := range []int{1, 2000} {
		n := newLateNIC(t, 512, false)
		n.dead = true
		n.offer(frames, time.Millisecond)
		for range 4 {
			n.refresh()
			n.pass(time.Second)
		}
		if n.p.counters.TxStalls != 1 {
			t.Errorf("%d frames: %+v", frames, n.p.counters)
		}
	}
}

// With no TX ring does the port run out of cells or completions before the driver returns some.
func TestSizesOutlastLateCompletions(t *testing.T) {
	for _, ring := range []int{512, 1024, 2048, 4096} {
		for _, long := range []bool{false, true} {
			n := newLateNIC(t, ring, long)
			n.offer(3*ring, time.Microsecond)
			if int(n.sent) != 3*ring {
				t.Errorf("a ring of %d, jumbo frames %t: %d of %d frames were sent", ring, long,
					n.sent, 3*ring)
			}
		}
	}
}

// idpf clears need_wakeup, finds the ring empty, and sets it again. A packet that is published in
// between gets no kick, so the loop must not sleep before the driver has taken it.
func TestStaysAwakeForADriverThatMissesPackets(t *testing.T) {
	newNet(t, 1)
	pretend(t, "idpf")
	pretendFeatures(t, netdev.Basic|netdev.Redirect)
	ca, _ := ends(LinkEthernet)
	n := newLateNIC(t, 512, false)
	p := n.p
	p.missesPackets = openPort(t, ca).missesPackets
	p.tx.flags.Store(0)
	sendSome(p, 1, 100)
	if p.Arm() {
		t.Error("the loop may sleep with a packet that had no kick")
	}
	p.tx.flags.Store(unix.XDP_RING_NEED_WAKEUP)
	if p.Arm(); p.counters.TxSyscalls != 1 {
		t.Errorf("%d kicks once the driver asks for one", p.counters.TxSyscalls)
	}
	if n.pass(0); !p.Arm() {
		t.Error("the loop stays awake although the driver has the packet")
	}
}

// idpf refuses kicks during a request of ethtool. That loses nothing, and is no stall.
func TestRefusedKickIsRepeated(t *testing.T) {
	n := newLateNIC(t, 512, false)
	p := n.p
	sendSome(p, 1, 100)
	p.backoff.next += int64(time.Hour) // however slow this test is
	p.lastKick = unix.EBUSY
	p.kickRefused()
	for range 2 {
		n.refresh()
		if p.stall.since != 0 {
			p.stall.since -= lateNs
		}
	}
	p.Flush()
	if c := p.counters; c.TxSyscalls != 2 || c.TxErrors != 0 || c.TxStalls != 0 {
		t.Errorf("%+v", c)
	}
}
