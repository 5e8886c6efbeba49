package udp

import (
	"net/netip"
	"os"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/tier"
)

// onWildcards runs a test with a port on each wildcard address, and its only peer.
func onWildcards(t *testing.T, test func(t *testing.T, wild, peer *Port)) {
	for _, listen := range []string{"0.0.0.0:0", "[::]:0"} {
		t.Run(listen, func(t *testing.T) {
			peer := openSender(t)
			wild, err := Open(Config{Listen: netip.MustParseAddrPort(listen),
				Peers: []netip.AddrPort{peer.local}})
			if err != nil {
				t.Skip("needs IPv6: ", err)
			}
			defer wild.Close()
			wild.AcceptUnknown()
			wild.MatchSources(netip.Addr{})
			test(t, wild, peer)
		})
	}
}

func openSender(t *testing.T) *Port {
	p := mustOpen(t, Config{Listen: freshAddr(), Peers: make([]netip.AddrPort, 1)})
	p.AcceptUnknown()
	return p
}

// reach sends a frame to a new address of a wildcard port, and returns that address.
func reach(t *testing.T, from, wild *Port) netip.AddrPort {
	at := netip.AddrPortFrom(freshAddr().Addr(), wild.local.Port())
	from.SetPeerAddr(0, dataplane.Addr{IP: at})
	cross(t, from, wild, 0)
	return at
}

func TestRepliesComeFromTheAddressReached(t *testing.T) {
	onWildcards(t, func(t *testing.T, wild, peer *Port) {
		caller := openSender(t)
		want := []netip.AddrPort{reach(t, peer, wild), reach(t, caller, wild)}
		wild.SetPeerAddr(wild.AcceptUnknown(), dataplane.Addr{IP: caller.local})
		for range 10 {
			for i, p := range []*Port{peer, caller} {
				if _, got := cross(t, wild, p, dataplane.Peer(i)); got != want[i] {
					t.Fatalf("the reply to %d is from %v, want %v", i, got, want[i])
				}
			}
		}
		for _, pair := range [][2]*Port{{peer, wild}, {wild, peer}} { // beside GSO and GRO
			for _, lengths := range [][]int{{100, 100, 100}, {300}} {
				queueFrames(t, pair[0], 1, lengths...)
				pair[0].Flush()
				expectFrames(t, pair[1], 8, 0, 1, lengths...)
			}
		}
		if peer.lastUnknown.IsValid() {
			t.Errorf("a batch came from %v", peer.lastUnknown)
		}
		if n := testing.AllocsPerRun(10, func() {
			wild.learnSource(&wild.peers.names[0], want[0].Addr())
			wild.tx.setSource(0, wild.sourceFor(0), false)
		}); n != 0 {
			t.Errorf("%v allocations", n)
		}
	})
}

// The unknown sender may be the peer with a wrong source, or a host of another network.
func TestUnheardPeerGetsBothSources(t *testing.T) {
	onWildcards(t, func(t *testing.T, wild, peer *Port) {
		reached, seen := reach(t, openSender(t), wild), map[netip.AddrPort]bool{}
		for range 64 {
			_, source := cross(t, wild, peer, 0)
			seen[source] = true
		}
		if len(seen) != 2 || !seen[reached] {
			t.Errorf("sources %v, want %v and the kernel's", seen, reached)
		}
	})
}

// No frame is lost while the machine lacks the address.
func TestListedSourceComesAndGoes(t *testing.T) {
	tier.System(t)
	for _, c := range [][3]string{{"0.0.0.0:7001", "10.9.1.1", "10.9.1.2"},
		{"[::]:7001", "10.9.1.1", "10.9.1.2"}, {"[::]:7001", "fd00::1", "fd00::2"}} {
		t.Run(c[0]+c[1], func(t *testing.T) {
			link := newNetwork(t, 1500)
			if os.WriteFile("/proc/sys/net/ipv6/conf/all/disable_ipv6", []byte("0"), 0) != nil {
				t.Skip("needs IPv6")
			}
			other, listed := netip.MustParseAddr(c[1]), netip.MustParseAddr(c[2])
			onLink := func(a netip.Addr) *netlink.Addr {
				return &netlink.Addr{IPNet: netlink.NewIPNet(a.AsSlice()), Flags: unix.IFA_F_NODAD}
			}
			must(t, netlink.AddrAdd(link, onLink(other)))
			stalltest.Await(t, "the address has its route", func() bool {
				routes, err := netlink.RouteGet(other.AsSlice())
				return err == nil && routes[0].Type == unix.RTN_LOCAL
			})
			peer := mustOpen(t, Config{Listen: netip.AddrPortFrom(other, 7000)})
			peer.AcceptUnknown()
			wild := mustOpen(t, Config{Listen: netip.MustParseAddrPort(c[0]),
				Peers: []netip.AddrPort{peer.local}})
			wild.MatchSources(listed)
			expect := func(want netip.Addr) {
				t.Helper()
				for range listedBackoff {
					cross(t, wild, peer, 0)
				}
				if _, got := cross(t, wild, peer, 0); got.Addr() != want {
					t.Errorf("frames come from %v, want %v", got, want)
				}
			}
			expect(other)
			must(t, netlink.AddrAdd(link, onLink(listed)))
			expect(listed)
			must(t, netlink.AddrDel(link, onLink(listed)))
			expect(other)
		})
	}
}
