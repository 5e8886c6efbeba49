package garbage

import (
	"math"
	"runtime/debug"
	"testing"

	"wirepaxos/internal/sys"
)

// The pacer collects only before an allocation that would exceed Go's memory limit.
func TestPacer(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, test := range []struct {
		limit       int64
		bytes, want int
	}{{math.MaxInt64, 2 << 30, 0}, {1 << 30, interval, 0}, {1 << 30, 2 << 30, 1}} {
		debug.SetMemoryLimit(test.limit)
		forced := func() int { return int(sys.Metrics("/gc/cycles/forced:gc-cycles")[0]) }
		before := forced()
		new(Pacer).Allocate(test.bytes)
		if got := forced() - before; got != test.want {
			t.Errorf("%+v: %d collections", test, got)
		}
	}
}
