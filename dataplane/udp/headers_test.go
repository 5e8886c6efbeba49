package udp

import (
	"bytes"
	"net/netip"
	"slices"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
	"wirepaxos/internal/stalltest"
)

// The made-up headers name both ends, in both directions. A frame to nobody has none.
func TestHeaders(t *testing.T) {
	addrA, addrB := freshAddr(), freshAddr()
	a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{addrB}, Frames: 128})
	b := mustOpen(t, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}, Frames: 128})
	receiver := header.Link{Kind: header.UDP4, MAC: madeUp(addrB), IP: addrB.Addr(),
		Port: addrB.Port()}
	sender := receiver.Key(header.Addr{IP: addrA.Addr(), Port: addrA.Port()})
	check := func(p *Port, f *dataplane.Frame, sent bool) {
		t.Helper()
		packet := slices.Concat(p.Headers(f, sent), f.Data)
		begin, end, key, fault := receiver.Parse(packet)
		if fault != header.OK || key != sender || !bytes.Equal(packet[begin:end], f.Data) {
			t.Errorf("sent %v: %v, from %x, want %x: %x", sent, fault, key, sender, packet)
		}
	}
	one := make([]dataplane.Frame, 1)
	a.Alloc(one)
	one[0].Peer, one[0].Data = 0, append(one[0].Data, "a payload"...)
	a.TxBurst(one)
	check(a, &one[0], true)
	a.Flush()
	stalltest.Poll{Timeout: time.Minute}.Await(t, "the frame arrives",
		func() bool { return b.RxBurst(one) > 0 })
	check(b, &one[0], false)
	b.Free(one)
	if got := a.Headers(&dataplane.Frame{Peer: dataplane.NoPeer}, true); got != nil {
		t.Errorf("a frame to nobody has headers: %x", got)
	}
}
