package porttest

import (
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/internal/alloctest"
)

// checkRoaming: once a peer's address is cleared, its frames arrive as from an unknown sender and
// can be answered. Setting the address again restores normal traffic.
func checkRoaming(t *testing.T, p *Pair) {
	b, ok := p.B.(dataplane.Roamer)
	if !ok {
		return // its peers keep their addresses
	}
	unknown, addr := b.AcceptUnknown(), b.PeerAddr(p.BtoA)
	b.SetPeerAddr(p.BtoA, dataplane.Addr{})
	before := p.B.Counters().TxErrors
	sendBurst(t, p.B, p.BtoA, 1, 1, short)
	if p.B.Counters().TxErrors != before+1 {
		t.Error("a frame to a peer without an address is not counted in TxErrors")
	}
	sendBurst(t, p.A, p.AtoB, 1, 3, short)
	frames := collect(t, p.A, p.B, 3)
	for i := range frames {
		if f := &frames[i]; f.Peer != unknown || b.Source(f) != addr {
			t.Errorf("a frame from %v is of peer %d at %v", addr, f.Peer, b.Source(f))
		}
	}
	p.B.Free(frames)
	b.SetPeerAddr(unknown, addr)
	sendBurst(t, p.B, unknown, 2, 1, short)
	receive(t, p, p.B, p.A, p.AtoB, 2, 1)
	if n := alloctest.PerRun(10, func() {
		b.SetPeerAddr(p.BtoA, dataplane.Addr{})
		b.SetPeerAddr(p.BtoA, addr)
	}); n != 0 {
		t.Errorf("SetPeerAddr allocates %v times", n)
	}
	expectFlow(t, p)
}
