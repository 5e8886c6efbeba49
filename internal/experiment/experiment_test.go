package experiment

import (
	"fmt"
	"math"
	"testing"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/internal/alloctest"
)

// Nodes of earlier releases must get the same id. A loop calls ID for frames of other clusters.
func TestID(t *testing.T) {
	for _, cluster := range []uint64{1, math.MaxUint64} {
		want := xxhash.Sum64String(fmt.Sprint("experiment ", cluster)) | 1
		var got uint64
		allocs := alloctest.PerRun(1, func() { got = ID(cluster) })
		if allocs != 0 || got != want {
			t.Errorf("cluster %d: %#x with %v allocations, want %#x", cluster, got, allocs, want)
		}
	}
}
