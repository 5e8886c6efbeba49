package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"wirepaxos/internal/sys"
	"wirepaxos/internal/tier"
)

// dirOnDisk is shortDir, but skips the test if that is in memory.
func dirOnDisk(t *testing.T) string {
	t.Helper()
	dir := shortDir(t)
	if sys.Volatile(dir) {
		t.Skipf("needs %s on a disk", dir)
	}
	return dir
}

// Runs with and without a log are made in turn, and the table has the aims.
func TestLongBenchDurable(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	dir := dirOnDisk(t)
	s, stdout := benched(t, append([]string{"durable", "--transport", "mem", "--rounds", "1",
		"--points", "o(1|256)-", "--state-dir", dir}, brief...)...)
	var names []string
	for _, p := range s.Scenarios[0].Points {
		names = append(names, p.Name)
		if len(p.Runs) != 1 {
			t.Fatalf("%s: %s", p.Name, p.Failed)
		}
		r, isDurable := &p.Runs[0], strings.HasSuffix(p.Name, "-wal")
		// Readings that are too late give -1. Two that are close may lie between two writes.
		counted := r.Costs.LogBytes > 0 ||
			r.Costs.LogBytes == 0 && r.Costs.Values > 2*uint64(p.Config.Outstanding)
		if (p.Config.Storage == "wal") != isDurable || (r.DiskWriteUs > 0) != isDurable ||
			counted && (r.Costs.LogBytes > 0) != isDurable {
			t.Errorf("%s: %+v, %+v", p.Name, p.Config, r)
		}
	}
	if got := strings.Join(names, " "); got != "mem-o1-memory mem-o1-wal mem-o256-memory "+
		"mem-o256-wal" {
		t.Errorf("points %s", got)
	}
	if n := len(regexp.MustCompile(`(?m)(held|missed)$`).FindAllString(stdout, -1)); n != 3 ||
		!strings.Contains(stdout, "A write takes") {
		t.Errorf("%d aims, want 3, and what a write takes:\n%s", n, stdout)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left in --state-dir: %v, %v", left, err)
	}
}
