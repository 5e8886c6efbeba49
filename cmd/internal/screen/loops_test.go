package screen

import (
	"strings"
	"testing"

	"wirepaxos/internal/portcap"
	"wirepaxos/paxos"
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

func TestRingNamesItsPeer(t *testing.T) {
	for name, want := range map[string]string{
		"wirepaxos-a1fa630ccb72f5d1-1-1-4": "shared memory to node 1",
		"wirepaxos-a1fa630ccb72f5d1-1-4-5": "shared memory to node 5",
		"":                                 "shared memory",
	} {
		l := Loop{Nodes: []paxos.NodeID{4}, Transport: "mem", Interface: name}
		if got := l.port(); got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
}
