// Package longtest divides a test between `make test` and `make test-long`. The latter runs the
// tests named TestLong…, and one of those may run a default test again, as a subtest.
package longtest

import (
	"strings"
	"testing"
)

// Is reports whether t is a long test, or runs within one.
func Is(t testing.TB) bool { return strings.HasPrefix(t.Name(), "TestLong") }

// Variants returns the first n variants of a test, and in a long test the others.
func Variants[T any](t testing.TB, n int, all ...T) []T {
	if Is(t) {
		return all[n:]
	}
	return all[:n]
}
