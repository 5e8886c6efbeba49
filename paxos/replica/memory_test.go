package replica

import (
	"runtime"
	"testing"

	"wirepaxos/paxos/cluster"
)

// A replica's large buffers do not count for the garbage collector of the embedding program.
func TestHeapIsSmall(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	d, defaults := newDurable(t), cluster.New()
	d.file.Window, d.file.ValueBytes = defaults.Window, defaults.ValueBytes
	before := heap()
	d.open(0)
	if mb := (heap() - before) / 1e6; mb > 57 {
		t.Errorf("a replica has %d MB of heap", mb)
	}
}
