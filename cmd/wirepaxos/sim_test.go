package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/sim"
)

func TestSimRefuses(t *testing.T) {
	tier.System(t)
	t.Parallel()
	refused(t, []string{"sim", "--seeds", "0"}, "--seeds 0")
	refused(t, []string{"sim", "--seeds", "2", "--trace"}, "--trace")
	refused(t, []string{"sim", "--profile", "storm"}, "storm", "chaos")
	refused(t, []string{"sim", "--workers", "-1"}, "--workers -1")
	refused(t, []string{"sim", "--seed", "18446744073709551615", "--seeds", "2"}, "2^64-1")
	refused(t, []string{"sim", "--seed", "x"}, "help sim")
	refused(t, []string{"sim", "7"}, "7")
	status, _, said := runProgram(t, "sim", "--profile", "calm", "--json",
		filepath.Join(t.TempDir(), "no", "f.json"))
	if status != 2 || !strings.Contains(said, "wirepaxos: --json") { // progress may precede it
		t.Errorf("status %d: %q", status, said)
	}
}

// Seeds give the same results one by one and at once, and the file has them.
func TestSimReport(t *testing.T) {
	tier.System(t)
	t.Parallel()
	path := filepath.Join(t.TempDir(), "f.json")
	status, stdout, stderr := runProgram(t, "sim", "--seeds", "3", "--workers", "3", "--profile",
		"lossy", "--json", path)
	if status != 0 || !strings.Contains(stdout, "seeds:   1 to 3, profile lossy: 0 failed") ||
		!strings.Contains(stdout, "frames dropped") {
		t.Fatalf("status %d: %s%s", status, stdout, stderr)
	}
	var together, alone sim.Report
	read := func(r *sim.Report) {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if err := json.Unmarshal(b, r); err != nil {
			t.Fatal(err)
		}
	}
	read(&together)
	if status, stdout, stderr := runProgram(t, "sim", "--seeds", "3", "--workers", "1", "--profile",
		"lossy", "--json", path); status != 0 {
		t.Fatalf("status %d: %s%s", status, stdout, stderr)
	}
	read(&alone)
	if together.Values != alone.Values || together.Messages != alone.Messages ||
		together.VirtualS != alone.VirtualS || alone.Values == 0 {
		t.Errorf("3 at once: %+v; one by one: %+v", together, alone)
	}
}

// A seed always prints the same trace.
func TestLongSimTrace(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	args := []string{"sim", "--seed", "3", "--profile", "crash", "--trace"}
	trace := func() string {
		status, stdout, stderr := runProgram(t, args...)
		at := strings.Index(stdout, "\nspeed: ")
		if status != 0 || at < 0 {
			t.Fatalf("status %d: %s", status, stderr)
		}
		return stdout[:at]
	}
	first := trace()
	if first != trace() {
		t.Error("one seed, two traces")
	}
	for _, word := range []string{"starts, incarnation", "[prepare b=", "[accepted b=",
		"delivers position 0", "crashes", "the faults end"} {
		if !strings.Contains(first, word) {
			t.Errorf("%q is missing in the trace", word)
		}
	}
}
