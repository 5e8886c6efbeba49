//go:build system || long

package afxdp

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/ethtool"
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
	s.p.info = dataplane.Info{Interface: "eth1"}
	s.p.polling.state = pollingOn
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

// A loop need not spin until the interrupt at which a zero-copy driver takes its packets.
func TestSleepsWhileTheDriverSends(t *testing.T) {
	for name, change := range map[string]func(*stalling){
		"":                func(*stalling) {},
		"copy mode":       func(s *stalling) { s.p.zeroCopy = false },
		"busy polling":    func(s *stalling) { s.p.busyPoll = true },
		"a failed kick":   func(s *stalling) { s.p.lastKick = unix.EAGAIN },
		"no completion":   func(s *stalling) { s.p.stall.waits = waitsPerCheck },
		"a ring too full": func(s *stalling) { s.p.comp.mask = 1 },
	} {
		s := newStalling(t)
		s.p.busyPoll = false
		s.p.tx.flags.Store(0) // the fake's kicks would fail
		send(t, s.p, 3)
		change(s)
		if s.p.busyPoll {
			s.p.Flush()
			s.p.lastKick = 0
			if s.p.driverSends() {
				t.Error("a busy-polled driver is expected to send by itself")
			}
		} else if got := s.p.Arm(); got != (name == "") {
			t.Errorf("%q: Arm returns %v", name, got)
		}
	}
}

func TestCoalescingIsNoted(t *testing.T) {
	real := coalesceOf
	t.Cleanup(func() { coalesceOf = real })
	coalesceOf = func(string) (ethtool.Coalesce, error) {
		return ethtool.Coalesce{TxCoalesceUsecs: 50}, nil
	}
	newNet(t, 1)
	ca, _ := ends(LinkEthernet)
	const want = "50 µs: run `wirepaxos nic tune wpa --coalesce-usecs 0`"
	if note := openPort(t, ca).Info().Note; !contains(note, want) {
		t.Error(note)
	}
}

// i40e resets its coalescing for the XDP program. The port is silent if Retune has undone that.
func TestRetunedCoalescingIsNotNoted(t *testing.T) {
	var usecs atomic.Uint32
	usecs.Store(50)
	real := coalesceOf
	t.Cleanup(func() { coalesceOf = real })
	coalesceOf = func(string) (ethtool.Coalesce, error) {
		return ethtool.Coalesce{RxCoalesceUsecs: usecs.Load()}, nil
	}
	newNet(t, 1)
	ca, _ := ends(LinkEthernet)
	ca.Retune = func(string, bool) { usecs.Store(0) }
	if note := openPort(t, ca).Info().Note; contains(note, "coalescing") {
		t.Error(note)
	}
}

// Coalescing delays a busy-polled queue only on some NICs.
func TestCoalescingUnderPolling(t *testing.T) {
	realCoalescing, realDriver := coalesceOf, driverOf
	t.Cleanup(func() { coalesceOf, driverOf = realCoalescing, realDriver })
	coalesceOf = func(string) (ethtool.Coalesce, error) {
		return ethtool.Coalesce{RxCoalesceUsecs: 50}, nil
	}
	for driver, delays := range map[string]bool{"ice": true, "mlx5_core": false} {
		t.Run(driver, func(t *testing.T) {
			driverOf = func(string) (string, error) { return driver, nil }
			note := newPolled(t, 9).a.Info().Note
			if contains(note, "--coalesce-usecs 0") != delays {
				t.Error(note)
			}
		})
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

// A queue for which the kernel has vouched is not given up for a short stall.
func TestCertainPollingOutlastsAShortStall(t *testing.T) {
	s := newStalling(t)
	s.p.stall.certain = true
	send(t, s.p, 3)
	s.kicks(0)
	s.kicks(2 * stallNs)
	if !s.p.busyPoll {
		t.Fatalf("given up at once: %+v", s.p.Info())
	}
	s.kicks(certainStallNs)
	if s.p.busyPoll {
		t.Fatal("never given up")
	}
}

// mlx5 asks for no kick while a send is not completed, but only a kick runs a deferred driver.
func TestPollingAlwaysKicks(t *testing.T) {
	for _, polls := range []bool{true, false} {
		s := newStalling(t)
		s.p.busyPoll = polls
		s.p.tx.flags.Store(0)
		send(t, s.p, 1)
		s.p.Flush()
		if kicked := s.p.counters.TxSyscalls > 0; kicked != polls {
			t.Errorf("busy polling %t: %d kicks", polls, s.p.counters.TxSyscalls)
		}
	}
}
