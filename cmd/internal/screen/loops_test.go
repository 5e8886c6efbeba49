package screen

import (
	"strings"
	"testing"

	"wirepaxos/internal/portcap"
)

func TestScreenShowsEachLoop(t *testing.T) {
	earlier, now := pictures()
	s := now[1].Status
	p := &s.Ports[0]
	s.Core = 3
	p.Transport, p.Queue = "afxdp", 2
	p.RxFrames += 5000
	p.TxFrames += 7000
	ring := func(used int) portcap.Level { return portcap.Level{Used: used, Size: 2048} }
	p.Rings = portcap.Levels{Rx: ring(1), Tx: ring(0), Fill: ring(2048), Completion: ring(512)}
	var screen strings.Builder
	Clusters(earlier, now[1:2])[0].text(&screen)
	const want = "1,5 eth1 queue 2 3 2500 3500 1% 0% 100% 25% "
	if !strings.Contains(strings.Join(strings.Fields(screen.String()), " "), want) {
		t.Errorf("%q is not in:\n%s", want, &screen)
	}
}
