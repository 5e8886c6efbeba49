package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
)

// One command leads to one plot, whose legend has each system of the table with its latency.
func TestLongBenchPaper(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	names := strings.NewReplacer("good", "etcd", "Good", "etcd/raft", "away", "libpaxos")
	out := t.TempDir()
	s, stdout := benched(t, "paper", "--binary", writeFake(t, names.Replace(fakePeers)), "--out",
		out, "--clients", "1", "--rounds", "1", "--duration", "250ms", "--warmup", "50ms")
	path := filepath.Join(out, "report/plots/paper-median.svg")
	plot, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{path, "etcd/raft", "kernel UDP, floor", "it is not here",
		"wirepaxos, kernel UDP, replicas"} {
		if !strings.Contains(stdout, want) {
			t.Errorf("no %q in:\n%s", want, stdout)
		}
	}
	for _, row := range s.Scenarios[0].Tables(0)[0][1:] {
		want := ">" + row[0] + ": from " + row[3] + " µs"
		if !strings.Contains(string(plot), want) {
			t.Errorf("no %q in:\n%s", want, plot)
		}
	}
}
