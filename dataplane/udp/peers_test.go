package udp

import (
	"net/netip"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/stalltest"
)

// cross sends a frame to a peer, and returns the Peer and the source that it arrives with.
func cross(t *testing.T, from, to *Port, peer dataplane.Peer) (dataplane.Peer, netip.AddrPort) {
	t.Helper()
	var f [1]dataplane.Frame
	from.Alloc(f[:])
	f[0].Data, f[0].Peer = f[0].Data[:1], peer
	from.TxBurst(f[:])
	from.Flush()
	stalltest.Poll{Timeout: time.Minute}.Await(t, "a frame from "+from.LocalAddr().String(),
		func() bool { return to.RxBurst(f[:]) > 0 })
	defer to.Free(f[:])
	return f[0].Peer, to.Source(&f[0]).IP
}

func TestWildcardServesBothFamilies(t *testing.T) {
	six, err := Open(Config{Listen: netip.MustParseAddrPort("[::1]:0"),
		Peers: make([]netip.AddrPort, 1)})
	if err != nil {
		t.Skipf("this machine has no IPv6: %v", err)
	}
	defer six.Close()
	four := mustOpen(t, Config{Listen: netip.MustParseAddrPort("127.0.0.1:0"),
		Peers: make([]netip.AddrPort, 1)})
	both := mustOpen(t, Config{Listen: netip.MustParseAddrPort("[::]:0"),
		Peers: []netip.AddrPort{four.LocalAddr(), six.LocalAddr()}})
	for i, p := range []*Port{four, six} {
		p.SetPeerAddr(0, dataplane.Addr{IP: netip.AddrPortFrom(p.local.Addr(), both.local.Port())})
		if peer, source := cross(t, p, both, 0); int(peer) != i || source != p.local {
			t.Errorf("a frame of %v is of peer %d at %v", p.local, peer, source)
		}
		cross(t, both, p, dataplane.Peer(i))
	}
	if four.SetPeerAddr(0, dataplane.Addr{IP: six.local}) {
		t.Error("a socket of IPv4 took an IPv6 peer")
	}
}

// A new pod may get the address of one that has ended.
func TestAnAddressHasOnePeer(t *testing.T) {
	at := freshAddr()
	other := mustOpen(t, Config{Listen: freshAddr(), Peers: []netip.AddrPort{at}})
	p := mustOpen(t, Config{Listen: at, Peers: []netip.AddrPort{other.local, freshAddr()}})
	p.SetPeerAddr(1, dataplane.Addr{IP: other.local})
	if peer, _ := cross(t, other, p, 0); peer != 1 || p.PeerAddr(0) != (dataplane.Addr{}) {
		t.Errorf("the frame is of peer %d, and peer 0 is at %v", peer, p.PeerAddr(0))
	}
}

// A full send buffer leaves an answer in the queue. It must not go to the next address that asks.
func TestQueuedAnswerKeepsItsAddress(t *testing.T) {
	p := mustOpen(t, Config{Listen: freshAddr()})
	unknown := p.AcceptUnknown()
	p.SetPeerAddr(unknown, dataplane.Addr{IP: freshAddr()})
	var f [1]dataplane.Frame
	p.Alloc(f[:])
	f[0].Data, f[0].Peer = f[0].Data[:1], unknown
	p.TxBurst(f[:])
	p.SetPeerAddr(unknown, dataplane.Addr{IP: freshAddr()})
	if !p.queue.empty() || len(p.txFree) != int(p.frames) {
		t.Errorf("%d frames are queued, and %d cells free", len(p.queue.frames), len(p.txFree))
	}
}
