package node

import (
	"errors"
	"testing"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

func TestRestartAfterTheRingsWereRemoved(t *testing.T) {
	f, dir := cluster.New(), t.TempDir()
	f.Transport = cluster.TransportMem
	f.Window = 1 << 10
	f.ValueBytes = 1 << 20
	f.RingFrames = 256
	for id := range uint16(2) {
		n := cluster.NewNode(id+1, cluster.Replica)
		n.Identity, n.Queue = uint64(id+1), int(id)
		f.Nodes = append(f.Nodes, n)
	}
	if err := errors.Join(f.Validate(), f.KeepIdentities(dir)); err != nil {
		t.Fatal(err)
	}
	runProcess(t, Spec{File: f, Nodes: []uint16{1}, StateDir: dir, AllowGaps: true})
	for range 2 {
		p, stop := runProcess(t, Spec{File: f, Nodes: []uint16{2}, StateDir: dir, AllowGaps: true})
		awaitStatus(t, p, "node 1 is heard", func(s *control.Status) bool {
			return s.Ports[0].Counters.RxFrames > 0
		})
		if err := RemoveRings(f.Cluster); err != nil {
			t.Fatal(err)
		}
		stop()
	}
}
