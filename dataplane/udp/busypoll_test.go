package udp

import (
	"net/netip"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// pollingKernel answers the options of busy polling with refusal, and returns those that were set.
func pollingKernel(t *testing.T, refusal error) map[int]int {
	set := map[int]int{}
	setOption = func(fd, level, option, value int) error {
		isOfPolling := option == unix.SO_BUSY_POLL || option == unix.SO_PREFER_BUSY_POLL ||
			option == unix.SO_BUSY_POLL_BUDGET
		if level != unix.SOL_SOCKET || !isOfPolling {
			return unix.SetsockoptInt(fd, level, option, value)
		}
		if refusal == nil {
			set[option] = value
		}
		return refusal
	}
	t.Cleanup(func() { setOption = unix.SetsockoptInt })
	return set
}

func TestBusyPolling(t *testing.T) {
	for _, c := range []struct {
		asked, sleeps bool
		refusal       error
		state, note   string
	}{
		{},
		{asked: true, state: pollingOn},
		{asked: true, sleeps: true, state: pollingNoEffect, note: "the loop sleeps"},
		{asked: true, refusal: unix.EPERM, state: pollingNoEffect, note: "CAP_NET_ADMIN"},
		{asked: true, refusal: unix.ENOPROTOOPT, state: pollingNoEffect, note: "Linux 5.11"},
	} {
		set := pollingKernel(t, c.refusal)
		info := mustOpen(t, Config{Listen: freshAddr(), BusyPoll: c.asked, Sleeps: c.sleeps}).Info()
		polls := set[unix.SO_BUSY_POLL] > 0 && set[unix.SO_PREFER_BUSY_POLL] == 1
		if info.BusyPoll != c.state || !strings.Contains(info.Note, c.note) ||
			polls != (c.state == pollingOn) {
			t.Errorf("%+v: the options are %v, and the port says %+v", c, set, info)
		}
	}
}

// Loopback has no NAPI instance, which shows only with the first datagram.
func TestLoopbackIsNotPolled(t *testing.T) {
	pollingKernel(t, nil)
	addrA, addrB := freshAddr(), freshAddr()
	a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{addrB}})
	b := mustOpen(t, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}, BusyPoll: true})
	queueFrames(t, a, 1, 100)
	a.Flush()
	receiveBytes(t, b, 1)
	info := b.Info()
	if info.BusyPoll != pollingNoEffect || !strings.Contains(info.Note, "driver") {
		t.Errorf("the port says %+v", info)
	}
}
