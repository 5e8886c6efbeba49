package main

import (
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/tier"
)

// An attacker on the segment breaks a cluster, unless frames are authenticated.
func TestLongDemoStranger(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	runs := []string{"",
		"--link udp4 --layout process-per-role --learners 2", "--transport udp"}
	netlab.Need(t)
	for _, flags := range runs {
		t.Run(strings.ReplaceAll(flags, " ", ""), func(t *testing.T) {
			out := filepath.Join(t.TempDir(), "r.json")
			run := func(more string) (int, string, string) {
				return runProgram(t, strings.Fields("demo --stranger 5000 --outstanding 8 --json "+
					out+" "+flags+" "+more)...)
			}
			status, stdout, stderr := run("--sealed --rate 1000 --warmup 100ms --duration 1s")
			if status != 0 || stderr != "" {
				t.Fatalf("sealed: status %d\n%s\n%s", status, stdout, stderr)
			}
			r := readReport(t, out)
			kept(t, &r, stdout)
			if h := r.Hostile; h == nil || h.Refused == 0 || h.Refused > h.Sent || h.Taken > 0 ||
				!strings.Contains(stdout, h.String()) {
				t.Errorf("hostile frames: %+v\n%s", h, stdout)
			}
			status, stdout, stderr = run("--duration 20s")
			if status != 1 || !strings.HasPrefix(stderr, "wirepaxos: the stranger won: ") ||
				strings.Count(stderr, "\n") != 1 || strings.Contains(stderr, " 0 taken") {
				t.Errorf("plain: status %d\n%s\n%s", status, stdout, stderr)
			}
		})
	}
}
