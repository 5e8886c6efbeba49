//go:build system || long

package nictest

import (
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/netdev"
)

func openPolling(t *testing.T, na, nb nic, mode string) (a, b *afxdp.Port) {
	ca, cb := ends(na, nb, afxdp.LinkEthernet, mode)
	ca.BusyPoll.Prefer = true
	cb.BusyPoll.Prefer = true
	return open(t, ca), open(t, cb)
}

// virtio_net completes no zero-copy packet while only its receive side is polled. The port knows
// that before the first packet. In copy mode the port sends by itself, and can poll.
func TestBusyPoll(t *testing.T) {
	na, nb := pair(t)
	for mode, want := range map[string]string{
		afxdp.ModeZeroCopy: "without effect",
		afxdp.ModeCopy:     "prefer",
		afxdp.ModeAuto:     "prefer",
	} {
		t.Run(mode, func(t *testing.T) {
			a, b := openPolling(t, na, nb, mode)
			check := func(when string) {
				for _, p := range []*afxdp.Port{a, b} {
					i := p.Info()
					saysWhy := strings.Contains(i.Note, "another NAPI instance")
					if i.BusyPoll != want || saysWhy != (want != "prefer") {
						t.Errorf("%s, %s: want %q: %+v", i.Interface, when, want, i)
					}
				}
			}
			check("before the first packet")
			exchange(t, a, b)
			drain(a, b)
			play(t, a, 2000, func() { reflect(b) })
			check("after the last packet")
		})
	}
}

// A socket keeps its NAPI id, so the port needs a new socket once the driver has a new id.
func TestNewNAPI(t *testing.T) {
	na, nb := pair(t)
	a, b := openPolling(t, na, nb, afxdp.ModeAuto)
	link, err := netlink.LinkByName(na.name)
	must(t, err)
	ofQueue := func() int { return netdev.ReadPolling(na.name, link.Attrs().Index, 0).RxNAPI }
	pollsQueue := func() bool {
		reflect(a) // the loop takes new rings over
		id, _ := unix.GetsockoptInt(a.FD(), unix.SOL_SOCKET, unix.SO_INCOMING_NAPI_ID)
		return id != 0 && id == ofQueue() && a.Health().State == afxdp.LinkUp
	}
	exchange(t, a, b)
	before := ofQueue()
	if !pollsQueue() {
		t.Fatalf("the socket does not poll %d: %+v", before, a.Info())
	}
	must(t, netlink.LinkSetDown(link))
	must(t, netlink.LinkSetUp(link))
	if ofQueue() == before {
		t.Fatalf("the NAPI id is still %d: the test proves nothing", before)
	}
	waitFor(t, "a socket that polls the new instance", pollsQueue)
	exchange(t, a, b)
	if a.Info().BusyPoll != "prefer" {
		t.Errorf("%+v", a.Info())
	}
}
