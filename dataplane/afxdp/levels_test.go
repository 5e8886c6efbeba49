//go:build system || long

package afxdp

import (
	"testing"

	"wirepaxos/internal/portcap"
)

func TestLevels(t *testing.T) {
	p, k := newFake(t)
	p.maxBacklog = fakeRing / 2
	filled := p.Levels().Fill.Used
	for range 3 {
		k.deliver(packet(t, []byte("four")))
	}
	send(t, p, 7)
	p.Flush()
	k.transmit(2)
	level := func(used int) portcap.Level { return portcap.Level{Used: used, Size: fakeRing} }
	want := portcap.Levels{Rx: portcap.Level{Used: 3, Size: fakeRing / 2}, Tx: level(5),
		Fill: level(filled - 3), Completion: level(2)}
	if got := p.Levels(); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
