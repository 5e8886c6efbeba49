// Package seedtest lets a test with a random seed be repeated.
package seedtest

import (
	"hash/crc32"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
)

const variable = "WIREPAXOS_TEST_SEED"

// drawn is shared by all tests of a process, so that one number repeats them all.
var drawn = rand.Uint64()

// Seed logs the number in $WIREPAXOS_TEST_SEED, or else a random one. It returns a seed that
// depends only on that number and on the name of the test.
func Seed(t testing.TB) uint64 {
	t.Helper()
	seed := drawn
	if text := os.Getenv(variable); text != "" {
		var err error
		seed, err = strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatalf("%s: %v", variable, err)
		}
	}
	t.Logf("%s=%d repeats the random choices of this test", variable, seed)
	return seed ^ uint64(crc32.ChecksumIEEE([]byte(t.Name())))
}

// Rand returns a generator that starts from Seed.
func Rand(t testing.TB) *rand.Rand {
	t.Helper()
	return rand.New(rand.NewPCG(Seed(t), 0))
}
