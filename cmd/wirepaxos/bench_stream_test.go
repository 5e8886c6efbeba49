package main

import (
	"slices"
	"testing"

	"wirepaxos/internal/tier"
)

// A service is measured with both of its senders, and the stream is held against the others.
func TestBenchStream(t *testing.T) {
	tier.System(t)
	t.Parallel()
	dir := dirOnDisk(t)
	const points = "udp-memory-o64|wal-o1-stream|memory-4096b-o64-(stream|client)"
	s, stdout := benched(t, append([]string{"stream", "--transport", "udp", "--rounds", "1",
		"--state-dir", dir, "--points", points}, brief...)...)
	var names []string
	for _, p := range s.Scenarios[0].Points {
		names = append(names, p.Name)
		if len(p.Runs) != 1 || p.Runs[0].Values == 0 || p.Runs[0].LatencyUs.P50 <= 0 {
			t.Errorf("%s has the runs %+v", p.Name, p.Runs)
		}
	}
	want := []string{"udp-memory-o64-client", "udp-memory-o64-stream", "udp-memory-o64-start",
		"udp-memory-4096b-o64-client", "udp-memory-4096b-o64-stream", "udp-wal-o1-stream"}
	if !slices.Equal(names, want) || len(s.Scenarios[0].Aims) != 3 {
		t.Errorf("points %q, want %q and three aims\n%s", names, want, stdout)
	}
}
