// Package seedtest lets a test with a random seed be repeated.
package seedtest

import (
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

const variable = "WIREPAXOS_TEST_SEED"

// Seed returns the number in $WIREPAXOS_TEST_SEED, or else a random one, and logs it.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := rand.Uint64()
	if text := os.Getenv(variable); text != "" {
		var err error
		seed, err = strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatalf("%s: %v", variable, err)
		}
	}
	t.Logf("%s=%d repeats the random choices of this test", variable, seed)
	return seed
}

// Rand returns a generator that starts from Seed.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}
