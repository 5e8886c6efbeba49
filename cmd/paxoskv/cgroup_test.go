package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"runtime/debug"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/tier"
)

func TestCgroupLimit(t *testing.T) {
	tier.System(t)
	const gb, none = 1 << 30, math.MaxInt64
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	defer func(own func() (uint64, error)) { cgroupLimit = own }(cgroupLimit)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, test := range []struct {
		limit, maxMemory uint64
		variable         string
		limits           bool
		warning          string
	}{
		{0, 30 * gb, "", true, ""},
		{20 * gb, 10 * gb, "", true, ""},
		{20 * gb, 11 * gb, "", true, "--max-memory is 11264 MB"},
		{20 * gb, 11 * gb, "off", false, "cgroup is 20480 MB"},
		{gb / 4, 0, "off", false, ""},
		{gb / 8, 0, "off", false, "Raise the limit to 256 MB"},
	} {
		debug.SetMemoryLimit(none)
		t.Setenv("GOMEMLIMIT", test.variable)
		cgroupLimit = func() (uint64, error) {
			if test.limit == 0 {
				return 0, errors.New("no limit")
			}
			return test.limit, nil
		}
		warning := ""
		respectCgroup(ended, test.maxMemory, 1, func(format string, args ...any) {
			warning = fmt.Sprintf(format, args...)
		})
		got := debug.SetMemoryLimit(-1) // also depends on this process: see TestSoftLimit
		if (got != none) != test.limits ||
			!strings.Contains(warning, test.warning) || (warning == "") != (test.warning == "") {
			t.Errorf("%+v: the soft limit is %d, and the warning %q", test, got, warning)
		}
	}
}

func TestSoftLimit(t *testing.T) {
	const mb = 1 << 20
	for _, c := range []struct {
		name                                   string
		limit, resident, managed, needed, want int64
	}{
		{"all is in the heap", 400, 200, 200, 100, 340},
		{"full rings outside the heap", 400, 270, 200, 100, 270},
		{"untouched tables in the heap", 400, 270, 310, 210, 380},
		{"a small cgroup is nearly full", 400, 340, 270, 260, 285},
		{"a large cgroup is nearly full", 4000, 3600, 3600, 3500, 3564},
		{"more garbage would get it killed", 400, 370, 300, 290, 300},
	} {
		f := footprint{c.resident * mb, c.managed * mb, c.needed * mb, 0}
		if got := f.softLimit(uint64(c.limit * mb)); got != c.want*mb {
			t.Errorf("%s: the soft limit is %d MB, want %d", c.name, got/mb, c.want)
		}
	}
}

// The soft limit falls when memory outside the heap is touched.
func TestSoftLimitFollowsRings(t *testing.T) {
	tier.System(t)
	const limit, ringBytes = 1 << 40, 64 << 20
	await(t, "a ring lowers the limit", func() bool { // the rest of the process changes too
		ring, err := unix.Mmap(-1, 0, ringBytes, unix.PROT_READ|unix.PROT_WRITE,
			unix.MAP_PRIVATE|unix.MAP_ANON)
		must(t, err)
		defer unix.Munmap(ring)
		before := readFootprint().softLimit(limit)
		for i := 0; i < len(ring); i += os.Getpagesize() {
			ring[i] = 1
		}
		fall := before - readFootprint().softLimit(limit)
		return fall > ringBytes*7/8 && fall < ringBytes*9/8
	})
}

func TestRingsFitTheMemory(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct{ configured, memory, want int64 }{
		{64, 100, 8}, {64, 256, 8}, {64, 1000, 16}, {64, 2048, 64}, {64, 99_000, 64},
		{2, 256, 2}, {128, 256, 128},
	} {
		if got := fitValueBytes(c.configured*mib, c.memory*mib) / mib; got != c.want {
			t.Errorf("%+v MiB: got %d", c, got)
		}
	}
}
