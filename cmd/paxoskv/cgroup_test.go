package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"strings"
	"testing"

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
		want             int64
		warning          string
	}{
		{0, 30 * gb, "", none, ""},
		{20 * gb, 10 * gb, "", 18 * gb, ""},
		{20 * gb, 11 * gb, "", 18 * gb, "--max-memory is 11264 MB"},
		{20 * gb, 11 * gb, "off", none, "cgroup is 20480 MB"},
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
		respectCgroup(ended, test.maxMemory, func(format string, args ...any) {
			warning = fmt.Sprintf(format, args...)
		})
		if got := debug.SetMemoryLimit(-1); got != test.want ||
			!strings.Contains(warning, test.warning) || (warning == "") != (test.warning == "") {
			t.Errorf("%+v: the soft limit is %d, and the warning %q", test, got, warning)
		}
	}
	if got := softLimit(256<<20, 230<<20); got != 230<<20+minHeadroom {
		t.Errorf("in a small cgroup the soft limit is %d", got)
	}
}
