//go:build system || long

package afxdp

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/safchain/ethtool"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/internal/systemtest"
)

// stalling is a zero-copy port whose driver, while it is busy-polled, never sends.
type stalling struct {
	p     *Port
	k     *kernel
	calms int
	told  chan string
	up    bool
}

func newStalling(t *testing.T) *stalling {
	t.Helper()
	s := &stalling{told: make(chan string, 8), up: true}
	s.p, s.k = newFake(t)
	s.p.zeroCopy, s.p.busyPoll, s.p.stall.hasNAPI = true, true, true
	s.p.info = dataplane.Info{Interface: "eth1", BusyPoll: "prefer"}
	s.p.tx.flags.Store(unix.XDP_RING_NEED_WAKEUP)
	s.p.stall.linkUp = func() bool { return s.up }
	s.p.stall.stopBusyPoll = func() error { s.calms++; return nil }
	s.p.stall.tell = func(line string) { s.told <- line }
	return s
}

// kicks flushes until the port checks for a stall. It first moves the last check into the past.
func (s *stalling) kicks(elapsedNs int64) {
	if s.p.stall.since != 0 {
		s.p.stall.since -= elapsedNs
	}
	for range waitsPerCheck {
		s.p.Flush()
	}
}

// If a busy-polled driver completes nothing, the port reports it once and ends busy polling.
func TestStallIsFallenBackFrom(t *testing.T) {
	s := newStalling(t)
	send(t, s.p, 3)
	s.kicks(0)
	s.kicks(stallNs / 2) // late is not never
	if s.calms != 0 || s.p.counters.TxStalls != 0 {
		t.Fatalf("given up after half of the time: %d, %+v", s.calms, s.p.counters)
	}
	before := s.p.counters.TxSyscalls
	s.kicks(stallNs)
	if s.calms != 1 || s.p.busyPoll || s.p.counters.TxStalls != 1 ||
		s.p.Info().BusyPoll != "stalled" ||
		!contains(s.p.Info().Note, "busy polling was given up") {
		t.Fatalf("ended %d times, %+v, %+v", s.calms, s.p.counters, s.p.Info())
	}
	if got := s.p.counters.TxSyscalls - before; got != waitsPerCheck+1 {
		t.Fatalf("%d kicks, want one more: the driver is to be woken", got)
	}
	if line := <-s.told; !contains(line, "eth1 queue 0: busy polling was given up") ||
		contains(line, "\n") {
		t.Fatal(line)
	}
	var one [1]dataplane.Frame
	calls := s.p.counters.RxSyscalls
	if s.p.RxBurst(one[:]); s.p.counters.RxSyscalls != calls {
		t.Fatal("an empty burst still polls")
	}
	s.k.transmit(3)
	s.p.Flush()
	if s.p.stall.waits != 0 || s.p.outstanding() != 0 || s.p.txPending {
		t.Fatalf("%d waits, %d outstanding, pending %t", s.p.stall.waits, s.p.outstanding(),
			s.p.txPending)
	}
	expectCells(t, s.p)
	s.kicks(stallNs)
	if s.p.counters.TxStalls != 1 || len(s.told) != 0 {
		t.Fatalf("told again: %+v", s.p.counters)
	}
}

// If nothing is completed without busy polling either, the port reports that once.
func TestStuckDevice(t *testing.T) {
	s := newStalling(t)
	send(t, s.p, 3)
	for range 6 {
		s.kicks(stallNs)
	}
	if s.calms != 1 || s.p.counters.TxStalls != 2 ||
		!contains(s.p.Info().Note, "completes nothing") {
		t.Fatalf("ended %d times, %+v, %+v", s.calms, s.p.counters, s.p.Info())
	}
	for range 2 {
		<-s.told
	}
	if len(s.told) != 0 {
		t.Fatal("told more than once")
	}
	s.p.watch = &watch{}
	if got := s.p.Trouble(); len(got) != 1 || !contains(got[0], "completes nothing") {
		t.Errorf("while it lasts: %q", got)
	}
	s.k.transmit(3)
	s.p.Flush()
	if s.p.stall.waits != 0 || s.p.Trouble() != nil || contains(s.p.Info().Note, stuckText) {
		t.Fatalf("afterwards: %d waits, %q, %+v", s.p.stall.waits, s.p.Trouble(), s.p.Info())
	}
}

// In zero-copy mode new packets get one kick, and more only after pauses that double.
func TestKicksBackOff(t *testing.T) {
	s := newStalling(t)
	s.p.busyPoll = false
	for kicks := range uint64(3) {
		send(t, s.p, 1)
		s.p.Flush()
		s.p.backoff.next += int64(time.Hour) // however slow this test is
		s.kicks(0)
		if got := s.p.counters.TxSyscalls; got != kicks+1 {
			t.Fatalf("%d kicks for %d bursts", got, kicks+1)
		}
	}
	var b kickBackoff
	var at []int64
	for ms := range int64(200) {
		if b.due(ms * 1e6) {
			at = append(at, ms)
		}
	}
	if !slices.Equal(at, []int64{0, 1, 3, 7, 15, 31, 63, 127, 191}) {
		t.Errorf("kicks at %v ms", at)
	}
}

func TestCoalescingIsNoted(t *testing.T) {
	real := coalesceOf
	t.Cleanup(func() { coalesceOf = real })
	coalesceOf = func(*ethtool.Ethtool, string) (ethtool.Coalesce, error) {
		return ethtool.Coalesce{TxCoalesceUsecs: 50}, nil
	}
	newNet(t, 1)
	ca, _ := ends(LinkEthernet)
	const want = "50 µs: run `wirepaxos nic tune wpa --coalesce-usecs 0`"
	if note := openPort(t, ca).Info().Note; !contains(note, want) {
		t.Error(note)
	}
}

// Failed allocations also lead to a check, for a driver may take packets without kicks.
func TestStallOfAllCells(t *testing.T) {
	s := newStalling(t)
	s.p.tx.flags.Store(0)
	send(t, s.p, fakeRing)
	s.p.Flush()
	s.p.tx.consumer.Store(fakeRing) // taken, and never completed
	s.p.Flush()
	var one [1]dataplane.Frame
	for range 2 {
		if s.p.stall.since != 0 {
			s.p.stall.since -= stallNs
		}
		for range waitsPerCheck {
			if s.p.Alloc(one[:]) != 0 {
				t.Fatal("a cell came from nowhere")
			}
		}
	}
	if s.calms != 1 || s.p.counters.TxStalls != 1 {
		t.Fatalf("ended %d times, %+v", s.calms, s.p.counters)
	}
}

// These are no stalls: the link or the interface is down, the port copies, packets are completed in
// time, nothing was sent.
func TestNoStall(t *testing.T) {
	for name, spoil := range map[string]func(s *stalling){
		"link down":      func(s *stalling) { s.up = false },
		"interface down": func(s *stalling) { s.p.lastKick = unix.ENETDOWN; s.p.tx.flags.Store(0) },
		"copy mode":      func(s *stalling) { s.p.zeroCopy = false },
		"completed":      func(s *stalling) { s.k.transmit(1) },
	} {
		s := newStalling(t)
		send(t, s.p, 3)
		for range 5 {
			spoil(s)
			s.kicks(stallNs)
			for range waitsPerCheck {
				s.p.countWait()
			}
			if name == "completed" {
				send(t, s.p, 1)
			}
		}
		if s.calms != 0 || s.p.counters.TxStalls != 0 || !s.p.busyPoll {
			t.Errorf("%s: ended %d times, %+v", name, s.calms, s.p.counters)
		}
	}
	s := newStalling(t)
	for range 5 {
		s.p.stall.waits += waitsPerCheck - 1
		s.p.countWait()
	}
	if s.p.stall.since != 0 || s.calms != 0 {
		t.Error("nothing was sent, and it stalls")
	}
}

// An error while busy polling is ended is reported too.
func TestFallBackRefused(t *testing.T) {
	s := newStalling(t)
	s.p.stall.stopBusyPoll = func() error { return errors.New("no such option") }
	send(t, s.p, 1)
	for range 2 {
		s.kicks(stallNs)
	}
	if !contains(s.p.Info().Note, "cannot be ended: no such option") {
		t.Fatalf("%+v", s.p.Info())
	}
}

// If the kernel does not know the NAPI instance after the first packet, busy polling ends.
func TestNothingToPoll(t *testing.T) {
	newNet(t, 1)
	deferIRQs(t, nameA)
	ca, cb := ends(LinkEthernet)
	ca.BusyPoll.Prefer = true
	told := make(chan string, 4)
	ca.Tell = func(line string) { told <- line }
	a, b := openPort(t, ca), openPort(t, cb)
	if !a.busyPoll {
		t.Skipf("needs a kernel with busy-polling: %s", a.Info().Note)
	}
	var one [1]dataplane.Frame
	a.RxBurst(one[:])
	if !a.busyPoll || a.Info().BusyPoll != "prefer" {
		t.Fatalf("before the first packet: %+v", a.Info())
	}
	exchange(t, a, b)
	id, err := unix.GetsockoptInt(a.fd, unix.SOL_SOCKET, unix.SO_INCOMING_NAPI_ID)
	must(t, err)
	calls := a.counters.RxSyscalls
	a.RxBurst(one[:])
	a.RxBurst(one[:])
	if id != 0 {
		if !a.busyPoll || !a.stall.hasNAPI || a.counters.RxSyscalls != calls+2 {
			t.Fatalf("NAPI %d: %+v", id, a.Info())
		}
		return
	}
	if a.busyPoll || a.Info().BusyPoll != "without effect" ||
		!contains(a.Info().Note, "busy polling has no effect") || a.counters.RxSyscalls > calls+1 {
		t.Fatalf("no NAPI: %+v, %d calls", a.Info(), a.counters.RxSyscalls-calls)
	}
	if line := <-told; !contains(line, "wpa queue 0: busy polling has no effect") ||
		!contains(line, "nic tune wpa --defer-hard-irqs 0") || contains(line, "\n") {
		t.Fatal(line)
	}
	exchange(t, a, b)
}

// deferIRQs makes interrupts of an end of the pair wait, as `wirepaxos nic tune --busy-poll` does.
func deferIRQs(t *testing.T, name string) {
	t.Helper()
	files, err := netdev.OpenSysfs(name, byName(t, name).Attrs().Index)
	must(t, err)
	defer files.Close()
	must(t, files.Write("napi_defer_hard_irqs", "2"))
	must(t, files.Write("gro_flush_timeout", "200000"))
}

// withoutNetAdmin runs fn while the calling thread, which is locked, lacks CAP_NET_ADMIN.
func withoutNetAdmin(t *testing.T, fn func()) {
	t.Helper()
	head := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var all, fewer [2]unix.CapUserData
	must(t, unix.Capget(&head, &all[0]))
	fewer = all
	fewer[0].Effective &^= 1 << unix.CAP_NET_ADMIN
	must(t, unix.Capset(&head, &fewer[0]))
	fn()
	must(t, unix.Capset(&head, &all[0]))
}

// If nobody polls while interrupts are deferred, packets wait for a timer. A port that does not
// poll says so, for whatever reason it does not.
func TestNobodyPolls(t *testing.T) {
	systemtest.NeedKernel(t, "5.11", "busy polling")
	const undo = "wirepaxos nic tune wpa --defer-hard-irqs 0 --gro-flush-timeout 0"
	newNet(t, 1)
	deferIRQs(t, nameA)
	ca, cb := ends(LinkEthernet)
	a, b := openPort(t, ca), openPort(t, cb)
	if note := a.Info().Note; !contains(note, "wait up to 200µs") || !contains(note, undo) {
		t.Errorf("not asked for: %q", note)
	}
	if note := b.Info().Note; contains(note, "wait") {
		t.Errorf("interrupts come at once: %q", note)
	}
	withoutNetAdmin(t, func() {
		note := a.setBusyPoll(&a.nic, &BusyPoll{Prefer: true, Micros: 20, Budget: 64})
		if !contains(note, "CAP_NET_ADMIN") || !contains(note, undo) || a.busyPoll {
			t.Errorf("refused: %q", note)
		}
	})
	// Newer kernels allow this option to all; it has no use alone.
	if got, err := unix.GetsockoptInt(a.fd, unix.SOL_SOCKET, unix.SO_BUSY_POLL); got != 0 {
		t.Errorf("SO_BUSY_POLL is %d, %v", got, err)
	}
	if note := a.setBusyPoll(&a.nic, &BusyPoll{Prefer: true, Micros: 20, Budget: 64}); note != "" {
		t.Skipf("needs a kernel with busy-polling: %s", note)
	}
	a.giveUpBusyPoll()
	if note := a.Info().Note; !contains(note, "was given up") || strings.Count(note, undo) != 2 {
		t.Errorf("given up: %q", note)
	}
}

// The deferral of a port's own queue counts, not that of the interface.
func TestDeferralOfTheQueue(t *testing.T) {
	own := napiOf
	t.Cleanup(func() { napiOf = own })
	napiOf = func(_, queue int, _ string) (int, error) { return queue * 5000, nil }
	newNet(t, 2)
	deferIRQs(t, nameB)
	ca, cb := ends(LinkEthernet)
	ca.Queue = 1
	note := openPort(t, ca).Info().Note
	if !contains(note, "wait up to 5µs") || !contains(note, "--gro-flush-timeout 0 --queue 1") {
		t.Errorf("only the queue is deferred: %q", note)
	}
	if note := openPort(t, cb).Info().Note; contains(note, "wait") {
		t.Errorf("only other queues are deferred: %q", note)
	}
}

// Busy polling can be turned off on a socket that has it.
func TestBusyPollEnds(t *testing.T) {
	newNet(t, 1)
	ca, cb := ends(LinkEthernet)
	ca.BusyPoll = BusyPoll{Prefer: true, Micros: 20, Budget: 64}
	a, b := openPort(t, ca), openPort(t, cb)
	if !a.busyPoll {
		t.Skipf("needs a kernel with busy-polling: %s", a.Info().Note)
	}
	if a.Info().BusyPoll != "prefer" || b.Info().BusyPoll != "off" {
		t.Fatalf("%+v, %+v", a.Info(), b.Info())
	}
	// A new interface does not defer interrupts, which the port notes.
	if !contains(a.Info().Note, "nic tune wpa --busy-poll --queue 0") {
		t.Errorf("%+v", a.Info())
	}
	deferred := &nic{irqDelay: time.Microsecond}
	if note := a.setBusyPoll(deferred, &ca.BusyPoll); note != "" {
		t.Error(note)
	}
	exchange(t, a, b)
	a.giveUpBusyPoll()
	for _, option := range []int{unix.SO_PREFER_BUSY_POLL, unix.SO_BUSY_POLL} {
		if got, err := unix.GetsockoptInt(a.fd, unix.SOL_SOCKET, option); err != nil || got != 0 {
			t.Errorf("option %d is %d afterwards, %v", option, got, err)
		}
	}
	if a.Info().BusyPoll != "stalled" {
		t.Errorf("%+v", a.Info())
	}
	exchange(t, a, b)
	if !a.stall.linkUp() {
		t.Error("the interface is up, and is told to be down")
	}
	must(t, netlink.LinkSetDown(byName(t, nameA)))
	eventually(t, "the interface being told to be down", func() bool { return !a.stall.linkUp() })
}
