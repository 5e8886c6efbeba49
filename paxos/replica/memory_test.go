package replica

import (
	"fmt"
	"runtime"
	"testing"

	"wirepaxos/paxos/cluster"
)

// asInTheGuide describes a cluster of one replica, by its address and with a key.
func asInTheGuide(t *testing.T) Config {
	port, err := cluster.FreePorts(1)
	must(t, err)
	file, err := cluster.FromPeers(fmt.Sprint("127.0.0.1:", port))
	must(t, err)
	return Config{File: file, Node: 1, StateDir: t.TempDir(), KeyFile: newKeyFile(t),
		Machine: &journal{}, Bootstrap: true}
}

// A replica's large buffers do not count for the garbage collector of the embedding program.
func TestHeapIsSmall(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	r, err := Open(asInTheGuide(t))
	must(t, err)
	defer r.Close()
	if mb := (heap() - before) / 1e6; mb > 57 {
		t.Errorf("a replica has %d MB of heap", mb)
	}
}
