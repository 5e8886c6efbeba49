//go:build system || long

package afxdp

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/internal/systemtest"
)

const endDeferral = "wirepaxos nic tune wpa --defer-hard-irqs 0 --gro-flush-timeout 0 --queue 0"

// pretendNAPI makes every queue look as if it could be polled. The kernel reports the returned id
// for it. With the id 0 it is a kernel that does not tell.
func pretendNAPI(t *testing.T, first int) *atomic.Int64 {
	systemtest.NeedKernel(t, "5.11", "busy polling")
	id, real := new(atomic.Int64), pollingOf
	id.Store(int64(first))
	t.Cleanup(func() { pollingOf = real })
	pollingOf = func(string, int, int) netdev.Polling {
		n := int(id.Load())
		return netdev.Polling{Kernel: "7.3", Reported: n != 0, RxNAPI: n, TxNAPI: n}
	}
	return id
}

// polled is a pair of ports, of which a was asked to busy-poll a queue that seems to allow it.
type polled struct {
	a, b    *Port
	napi    *atomic.Int64
	retuned atomic.Pointer[bool] // the argument of the last call of Config.Retune
}

func newPolled(t *testing.T, napi int, changes ...func(*Config)) *polled {
	p := &polled{napi: pretendNAPI(t, napi)}
	newNet(t, 1)
	ca, cb := ends(LinkEthernet)
	ca.BusyPoll.Prefer = true
	ca.Retune = func(_ string, polls bool) { p.retuned.Store(&polls) }
	for _, change := range changes {
		change(&ca)
	}
	p.a, p.b = openPort(t, ca), openPort(t, cb)
	return p
}

// expect waits until the port is in a state, with that many new sockets, and has called Retune.
func (p *polled) expect(t *testing.T, state string, reopened uint64) {
	t.Helper()
	eventually(t, "busy polling being "+state, func() bool {
		breathe(p.a)
		h, retuned := p.a.Health(), p.retuned.Load()
		return h.State == LinkUp && h.Reopened == reopened && p.a.Info().BusyPoll == state &&
			retuned != nil && *retuned == (state == pollingOn)
	})
}

// bounce sets the interface down and up.
func (p *polled) bounce(t *testing.T) {
	p.retuned.Store(nil)
	must(t, netlink.LinkSetDown(byName(t, nameA)))
	must(t, netlink.LinkSetUp(byName(t, nameA)))
}

// deferIRQs makes interrupts of an end of the pair wait.
func deferIRQs(t *testing.T, name string) {
	t.Helper()
	files, err := netdev.OpenSysfs(name, byName(t, name).Attrs().Index)
	must(t, err)
	defer files.Close()
	must(t, files.Write("napi_defer_hard_irqs", "2"))
	must(t, files.Write("gro_flush_timeout", "200000"))
}

func expectOption(t *testing.T, p *Port, option, want int) {
	t.Helper()
	if got, err := unix.GetsockoptInt(p.fd, unix.SOL_SOCKET, option); err != nil || got != want {
		t.Errorf("socket option %d is %d, %v", option, got, err)
	}
}

// A port does not begin to poll where that can have no effect, and says why.
func TestSleepingLoopDoesNotPoll(t *testing.T) {
	p := newPolled(t, 9, func(c *Config) { c.Sleeps = true })
	p.expect(t, pollingNoEffect, 0)
	expectOption(t, p.a, unix.SO_PREFER_BUSY_POLL, 0)
	for _, said := range []string{p.a.Info().Note, strings.Join(p.a.Trouble(), "")} {
		if !contains(said, "no busy polling: the loop sleeps") {
			t.Errorf("%q", said)
		}
	}
}

// If the socket has no NAPI id after its first packet, busy polling ends.
func TestNothingToPoll(t *testing.T) {
	told := make(chan string, 8)
	p := newPolled(t, 0, func(c *Config) {
		deferIRQs(t, nameA)
		c.Tell = func(line string) { told <- line }
	})
	a := p.a
	p.expect(t, pollingOn, 0)
	exchange(t, a, p.b)
	id, err := unix.GetsockoptInt(a.fd, unix.SOL_SOCKET, unix.SO_INCOMING_NAPI_ID)
	must(t, err)
	calls := a.counters.RxSyscalls
	var one [1]dataplane.Frame
	a.RxBurst(one[:])
	a.RxBurst(one[:])
	if id != 0 { // before Linux 6.13
		if !a.busyPoll || !a.stall.hasNAPI || a.counters.RxSyscalls != calls+2 {
			t.Fatalf("NAPI %d: %+v", id, a.Info())
		}
		return
	}
	if a.counters.RxSyscalls > calls+1 {
		t.Errorf("%d calls without a NAPI instance", a.counters.RxSyscalls-calls)
	}
	p.expect(t, pollingNoEffect, 0)
	lines := []string{<-told, <-told}
	slices.Sort(lines)
	if !contains(lines[0], "wpa queue 0: busy polling has no effect") ||
		!contains(lines[1], endDeferral) || !contains(a.Info().Note, endDeferral) {
		t.Errorf("%q, %+v", lines, a.Info())
	}
	exchange(t, a, p.b)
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

// If nobody polls while interrupts are deferred, packets wait for a timer, and the port says so.
func TestNobodyPolls(t *testing.T) {
	pretendNAPI(t, 9)
	newNet(t, 1)
	deferIRQs(t, nameA)
	ca, cb := ends(LinkEthernet)
	a, b := openPort(t, ca), openPort(t, cb)
	if note := a.Info().Note; !contains(note, "wait up to 200µs") || !contains(note, endDeferral) {
		t.Errorf("not asked for: %q", note)
	}
	if note := b.Info().Note; contains(note, "wait") {
		t.Errorf("interrupts come at once: %q", note)
	}
	withoutNetAdmin(t, func() {
		asked := BusyPoll{Prefer: true, Micros: 20, Budget: 64}
		d := a.startPolling(&a.nic, &Config{BusyPoll: asked})
		if !contains(d.why, "CAP_NET_ADMIN") || d.state != pollingOff || a.busyPoll {
			t.Errorf("refused: %+v", d)
		}
	})
	expectOption(t, a, unix.SO_BUSY_POLL, 0) // newer kernels allow it to all; it has no use alone
}

// After a stall the socket no longer polls. It gets another try once the link was away.
func TestStalledPollingIsTriedAgain(t *testing.T) {
	p := newPolled(t, 9)
	p.expect(t, pollingOn, 0)
	if note := p.a.Info().Note; !contains(note, "nic tune wpa --busy-poll --queue 0") {
		t.Errorf("a new interface does not defer interrupts: %q", note)
	}
	p.a.giveUpBusyPoll()
	expectOption(t, p.a, unix.SO_PREFER_BUSY_POLL, 0)
	expectOption(t, p.a, unix.SO_BUSY_POLL, 0)
	p.expect(t, pollingStalled, 0)
	exchange(t, p.a, p.b)
	p.bounce(t)
	p.expect(t, pollingOn, 1)
	if !p.a.stall.linkUp() {
		t.Error("the interface is up, and is told to be down")
	}
	must(t, netlink.LinkSetDown(byName(t, nameA)))
	eventually(t, "the interface being told to be down", func() bool { return !p.a.stall.linkUp() })
}

// A port replaces its socket if the NAPI id is, or may be, another one. The program stays attached.
func TestNewSocketForNewNAPI(t *testing.T) {
	for name, c := range map[string]struct {
		before, after int
		sockets       uint64
	}{
		"the same id":     {9, 9, 0},
		"another id":      {9, 10, 1},
		"an id not shown": {0, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPolled(t, c.before)
			p.expect(t, pollingOn, 0)
			program := byName(t, nameA).Attrs().Xdp.ProgId
			must(t, netlink.LinkSetDown(byName(t, nameA)))
			eventually(t, "the link being down",
				func() bool { return p.a.Health().State == LinkDown })
			p.retuned.Store(nil)
			p.napi.Store(int64(c.after))
			must(t, netlink.LinkSetUp(byName(t, nameA)))
			p.expect(t, pollingOn, c.sockets)
			expectOption(t, p.a, unix.SO_PREFER_BUSY_POLL, 1)
			if now := byName(t, nameA).Attrs().Xdp.ProgId; now != program {
				t.Errorf("program %d has replaced %d", now, program)
			}
			exchange(t, p.a, p.b)
		})
	}
}

// mlx5 gets new NAPI ids while the only event shows a link that is up.
func TestNewSocketAfterUnseenLinkLoss(t *testing.T) {
	var changes, looks atomic.Int64
	var settles atomic.Pointer[watch]
	real := carrierChangesOf
	t.Cleanup(func() { carrierChangesOf = real })
	carrierChangesOf = func(int) (int, error) { // it runs on the watcher's goroutine
		if w := settles.Swap(nil); w != nil {
			w.polling.boundAt -= 2 * int64(defaultLinkWait)
		}
		defer looks.Add(1)
		return int(changes.Load()), nil
	}
	p := newPolled(t, 0)
	eventually(t, "the first look", func() bool { return looks.Load() > 0 })
	settles.Store(p.a.watch)
	p.retuned.Store(nil)
	p.a.watch.wake()
	p.expect(t, pollingOn, 0)
	changes.Add(2)
	p.a.watch.wake()
	p.expect(t, pollingOn, 1)
}

// The kernel's count shows a lost carrier. The late end of the bind's own reset does not count.
func TestCarrierChangesAreCounted(t *testing.T) {
	newNet(t, 1)
	index := byName(t, nameA).Attrs().Index
	var w pollingWatch
	w.follow(polling{})
	w.boundAt += int64(time.Hour) // however slow this test is
	w.countCarrierChanges(index)
	w.noteLinkLoss(LinkNoCarrier)
	w.boundAt -= 2 * int64(time.Hour)
	for _, counts := range []bool{false, true} {
		must(t, netlink.LinkSetDown(byName(t, nameB)))
		must(t, netlink.LinkSetUp(byName(t, nameB)))
		w.countCarrierChanges(index)
		if w.bounced != counts {
			t.Errorf("the loss counts: %v, want %v", w.bounced, counts)
		}
	}
}

// A port stops polling if each of its sockets is outdated at once.
func TestRebindingEnds(t *testing.T) {
	pretendNAPI(t, 0)
	var id atomic.Int64
	pollingOf = func(string, int, int) netdev.Polling {
		n := int(id.Add(1))
		return netdev.Polling{Kernel: "7.3", Reported: true, RxNAPI: n, TxNAPI: n}
	}
	newNet(t, 1)
	ca, cb := ends(LinkEthernet)
	ca.BusyPoll.Prefer = true
	a, b := openPort(t, ca), openPort(t, cb)
	eventually(t, "the end of busy polling", func() bool {
		breathe(a)
		return a.Health().State == LinkUp && a.Info().BusyPoll == pollingNoEffect
	})
	if !contains(a.Info().Note, "keeps replacing") {
		t.Errorf("%+v", a.Info())
	}
	exchange(t, a, b)
}

// Binding a queue can reset the link. That must not lead to the next bind.
func TestOwnResetNeedsNoNewSocket(t *testing.T) {
	var w pollingWatch
	w.follow(polling{})
	w.boundAt += int64(defaultLinkWait) // however slow this test is
	w.noteLinkLoss(LinkNoCarrier)
	if w.bounced {
		t.Error("a carrier that is lost right after the bind counts")
	}
	w.boundAt -= 3 * int64(defaultLinkWait)
	w.noteLinkLoss(LinkNoCarrier)
	if !w.bounced {
		t.Error("a carrier that is lost later does not count")
	}
}
