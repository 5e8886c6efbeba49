package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/internal/tier"
)

// The bounds are those of the links: a busy machine only moves the figures away from them.
func TestLongBenchLinks(t *testing.T) {
	tier.Long(t)
	netlab.Need(t)
	t.Parallel()
	path := filepath.Join(shortDir(t), "suite.json")
	status, stdout, stderr := runProgram(t, "bench", "links", "--rows", "rtt,snapshot", "--points",
		"^(rtt-1ms|snapshot-2ms)-udp", "--transport", "udp", "--duration", "200ms", "--warmup", "50ms",
		"--json", path)
	if status != 0 || !strings.Contains(stdout, "wirepaxos runs alone") {
		t.Fatalf("exit status %d:\n%s%s", status, stdout, stderr)
	}
	suite, err := bench.ReadSuite(path)
	if err != nil {
		t.Fatal(err)
	}
	s := &suite.Scenarios[0]
	if len(s.Points) != 2 || len(s.Aims) != 3 || s.Aims[0].Measured.Median < 1 {
		t.Fatalf("want two points, three aims, and a write of at least a round trip:\n%s", stdout)
	}
	if took := s.Points[1].Runs[0].Figures["catch_up_s"]; took < 0.4 {
		t.Errorf("a snapshot that needs 0.4 s on its link took %v s", took)
	}
}

func TestDemoWithOneFarNode(t *testing.T) {
	tier.System(t)
	netlab.Need(t)
	t.Parallel()
	path := filepath.Join(shortDir(t), "run.json")
	status, stdout, stderr := runProgram(t, "demo", "--layout", "replicas", "--rtt", "10ms",
		"--link-rate", "1Gbit", "--link-node", "4", "--duration", "200ms", "--warmup", "0s",
		"--json", path)
	if status != 0 || !strings.Contains(stdout, "node 4: round trip 10ms, 1000 Mbit/s, shallow") {
		t.Fatalf("exit status %d:\n%s%s", status, stdout, stderr)
	}
	var r bench.Report
	text, err := os.ReadFile(path)
	if err := errors.Join(err, json.Unmarshal(text, &r)); err != nil || r.LatencyUs.P50 < 10_000 {
		t.Errorf("the client is 10 ms away, and the median is %v µs: %v", r.LatencyUs.P50, err)
	}
}
