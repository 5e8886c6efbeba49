package window

import (
	"math/bits"

	"wirepaxos/paxos/internal/core/wire"
)

// Times is a histogram of durations with power-of-two buckets.
type Times struct {
	counts [64]uint64 // counts[i]: durations in [2^(i-1), 2^i) ns
	Sum    wire.Time
}

func (t *Times) add(length wire.Time) {
	t.counts[bits.Len64(uint64(length))%64]++
	t.Sum += length
}

// Below returns the non-empty buckets. Key k, a power of two, counts the durations in [k/2, k)
// nanoseconds.
func (t *Times) Below() map[uint64]uint64 {
	counts := map[uint64]uint64{}
	for i, n := range t.counts {
		if n > 0 {
			counts[1<<i] = n
		}
	}
	return counts
}
