package udp

import (
	"net/netip"
	"testing"
	"time"

	"wirepaxos/internal/eintr"
)

func TestLevelsShowWhatWaits(t *testing.T) {
	addrA, addrB := freshAddr(), freshAddr()
	a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{addrB}})
	b := mustOpen(t, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}})
	if l := b.Levels(); l.Rx.Used != 0 || l.Rx.Size == 0 || l.Tx.Size == 0 {
		t.Errorf("a new socket has %+v", l)
	}
	queueFrames(t, a, 1, 1000)
	a.Flush()
	if readable, _ := eintr.WaitReadable(b.fd, 5*time.Minute); !readable {
		t.Fatal("no frame came")
	}
	if l := b.Levels(); l.Rx.Used < 1000 || l.Tx.Used != 0 {
		t.Errorf("with a datagram of 1,000 bytes it has %+v", l)
	}
}
