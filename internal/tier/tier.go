// Package tier keeps slow and demanding tests out of a plain `go test ./...`. Such a test begins
// with a call of System or Long. It then runs only with the build tag of its tier, or if -run
// selects it, as an editor's button does. The tag long includes the tag system.
//
// A package without default tests has `//go:build system || long` in its test files instead of
// calls of System, so that a plain run does not compile and link them.
package tier

import (
	"flag"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"wirepaxos/internal/sys"
)

// Skipped begins the message of a test that is skipped for its tier. The tag follows.
const Skipped = "runs with -run or with -tags "

// SkippedInRace is the message of a test that OneGoroutine skips.
const SkippedInRace = "has one goroutine, and runs only without -race"

// zerosVariable tells the processes of a long test to write their logs as the product does.
const zerosVariable = "TEST_WRITE_ZEROS"

// longTests holds the names of the tests that have called Long.
var longTests sync.Map

// System marks a test that needs processes, root or other programs. Call it in the test's own
// function, where `make test-system` looks for it.
func System(t testing.TB) {
	t.Helper()
	if !hasTag("system") && !hasTag("long") && !isSelected() {
		t.Skip(Skipped + "system")
	}
}

// Long marks a test that takes long. Call it in the test's own function, where `make test-long`
// looks for it.
func Long(t testing.TB) {
	t.Helper()
	if !hasTag("long") && !isSelected() {
		t.Skip(Skipped + "long")
	}
	longTests.Store(t.Name(), true)
	os.Setenv(zerosVariable, "1")
}

// IsLong reports whether t is a test that has called Long, or one of its subtests.
func IsLong(t testing.TB) bool {
	top, _, _ := strings.Cut(t.Name(), "/")
	_, ok := longTests.Load(top)
	return ok
}

// Variants returns the first n variants of a test, and with the tag long the others. Call it in the
// test's own function, where `make test-long` looks for it.
func Variants[T any](t testing.TB, n int, all ...T) []T {
	if hasTag("long") || IsLong(t) {
		return all[n:]
	}
	return all[:n]
}

// hasTag reports whether the test was built with a tag. With a constant in tagged files, each tier
// would compile all tests anew.
func hasTag(tag string) bool { return isBuiltWith("-tags", tag) }

func isBuiltWith(key, value string) bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.ContainsFunc(info.Settings, func(s debug.BuildSetting) bool {
		return s.Key == key && slices.Contains(strings.Split(s.Value, ","), value)
	})
}

// isSelected reports whether -run has chosen the running test. A pattern that matches every test
// chooses none.
func isSelected() bool {
	top, _, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	matchesAll, _ := regexp.MatchString(top, "Test")
	return !matchesAll
}

// HideNodes keeps the programs that this process starts from making default control sockets, and
// from finding the nodes of other tests or of the machine. A test that needs either sets the
// variable to a directory of its own, in the environment of its programs.
func HideNodes() { os.Setenv("WIREPAXOS_RUN_DIR", "none") }

// ManyReplicas prepares a package whose tests start many replicas. Call it in an init function,
// which also runs in the processes that the tests start.
//
// Such tests wait more than they compute, so -parallel is at least 6 unless it is given. Replicas
// allocate log segments without writing zeros, except in long tests, in benchmarks and under the
// race detector. The default tests would otherwise write 25 GB.
func ManyReplicas() {
	testing.Init()
	_ = flag.Set("test.parallel", strconv.Itoa(max(6, runtime.GOMAXPROCS(0)))) // Init defines it
	measures := slices.ContainsFunc(os.Args,
		func(arg string) bool { return strings.HasPrefix(arg, "-test.bench") })
	sys.SkipZeros = !measures && !hasTag("long") && !DetectsRaces() &&
		os.Getenv(zerosVariable) == ""
}

// DetectsRaces reports whether the test is built with the race detector.
func DetectsRaces() bool { return isBuiltWith("-race", "true") }

// OneGoroutine skips a test under the race detector. It is for tests and fixtures that step
// everything on the test's own goroutine, where the detector finds nothing at ten times the cost.
func OneGoroutine(t testing.TB) {
	t.Helper()
	if DetectsRaces() {
		t.Skip(SkippedInRace)
	}
}
