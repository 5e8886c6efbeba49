package sim

import (
	"math/bits"

	"wirepaxos/internal/splitmix"
)

// random is a stream of numbers. Each concern of a run has its own stream, so that one more draw
// for the faults, say, leaves the cluster as it was.
type random struct{ state uint64 }

func newRandom(seed uint64, concern string) random {
	return random{state: splitmix.Next(&seed) ^ splitmix.Seed(concern)}
}

func (r *random) next() uint64 { return splitmix.Next(&r.state) }

// below draws a number from 0 to n-1.
func (r *random) below(n int64) int64 {
	high, _ := bits.Mul64(r.next(), uint64(n))
	return int64(high)
}

// between draws a number from low to high.
func (r *random) between(low, high int64) int64 { return low + r.below(high-low+1) }

// percent returns true in n of 100 draws.
func (r *random) percent(n int64) bool { return r.below(100) < n }

// pick draws one of the choices.
func pick[T any](r *random, choices ...T) T { return choices[r.below(int64(len(choices)))] }
