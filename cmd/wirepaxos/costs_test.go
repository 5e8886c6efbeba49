package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/internal/alloctest"
	"wirepaxos/internal/tier"
)

// heapProfiles in the environment is a folder. Each process of the program leaves a file there,
// with the stack of every object that it has allocated.
const heapProfiles = "TEST_HEAP_PROFILES"

func profileHeap() (write func()) {
	dir := os.Getenv(heapProfiles)
	if dir == "" {
		return func() {}
	}
	runtime.MemProfileRate = 1
	return func() {
		runtime.MemProfileRate = 0
		profile := []byte(alloctest.Profile())
		_ = os.WriteFile(filepath.Join(dir, fmt.Sprint(os.Getpid())), profile, 0o600)
	}
}

// checkHeapProfiles fails for each object that a cycle has allocated, and for each goroutine that
// seems to allocate for values or frames.
func checkHeapProfiles(t *testing.T, dir string) {
	const many = 5000 // more than any goroutine needs to start
	paths, _ := filepath.Glob(filepath.Join(dir, "*"))
	loops := 0
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for record, objects := range alloctest.Records(string(text)) {
			has := func(function string) bool { return strings.Contains(record, function) }
			switch onLoop := has("dataplane.(*Loop).cycle"); {
			case has("dataplane.(*inspection).run") && onLoop:
				loops++
			case has("node.(*Node).markVoter"), has("node.(*Node).changeFormat"): // once
			case onLoop && objects > 0:
				t.Errorf("a loop has allocated %d objects:\n%s", objects, record)
			case has("cmd/wirepaxos.run+") || has("paxos/control."): // set-up, and questions
			case objects > many:
				t.Errorf("a goroutine has allocated %d objects:\n%s", objects, record)
			}
		}
	}
	if loops == 0 {
		t.Errorf("%d profiles do not even show the readings of a loop", len(paths))
	}
}

// spinWithCosts returns the report of a demo with spinning loops, and how long that was. On a busy
// machine a short one may be over before its first reading, and then has no costs.
func spinWithCosts(t *testing.T, transport string) (r bench.Report, seconds int64) {
	path := filepath.Join(t.TempDir(), "r.json")
	for seconds = 1; ; seconds *= 4 {
		status, stdout, stderr := runProgram(t, "demo", "--transport", transport, "--idle", "spin",
			"--layout", "packed", "--outstanding", "32", "--duration", fmt.Sprint(seconds, "s"),
			"--warmup", "300ms", "--progress=false", "--verbose", "--json", path)
		if status != 0 {
			t.Fatalf("status %d\n%s\n%s", status, stdout, stderr)
		}
		r = readReport(t, path)
		if r.Costs != nil && r.Costs.Values >= r.Values/2 &&
			strings.Contains(stdout, "costs of all processes") {
			return r, seconds
		}
		if seconds == 16 {
			t.Fatalf("no costs of most values in:\n%s", stdout)
		}
	}
}

// Spinning loops allocate nothing, nothing is collected, and no loop ever waits. The report's count
// of objects cannot show it: the runtime adds a block of objects when the block is full, so a
// reading may be charged with hundreds from the start of the process.
func TestLongCostsOfTheSteadyState(t *testing.T) {
	tier.Long(t)
	for _, transport := range []string{"afxdp", "mem", "udp"} {
		t.Run(transport, func(t *testing.T) {
			if transport == "afxdp" {
				netlab.Need(t)
			}
			profiles := t.TempDir()
			t.Setenv(heapProfiles, profiles)
			r, seconds := spinWithCosts(t, transport)
			c := r.Costs
			t.Logf("%+v", *c)
			if c.CPUS <= 0 || c.Frames == 0 {
				t.Errorf("nothing was counted: %+v, of %d values", *c, r.Values)
			}
			least := map[string]int64{"mem": 40, "udp": 40 + 42, "afxdp": 40 + 14}[transport]
			if c.FrameBytes < c.Frames*least {
				t.Errorf("%d bytes in %d frames: a frame has at least %d with its headers",
					c.FrameBytes, c.Frames, least)
			}
			if (c.Syscalls == 0) != (transport == "mem") {
				t.Errorf("%d system calls", c.Syscalls)
			}
			// Go's scheduler makes a loop wait 200 times a second, a sleep for each burst far more.
			if c.GCCycles > 0 || c.LoopVoluntary > 1000*seconds {
				t.Errorf("%d GC cycles, loops waited %d times", c.GCCycles, c.LoopVoluntary)
			}
			checkHeapProfiles(t, profiles)
		})
	}
}

// Where processes are killed there is no telling what they cost.
func TestLongNoCostsOfProcessesThatDie(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	path := filepath.Join(t.TempDir(), "r.json")
	status, stdout, stderr := runProgram(t, "demo", "--transport", "udp", "--proposers", "3",
		"--kill-leader-every", "1500ms", "--duration", "3s", "--rate", "1000", "--warmup", "0s",
		"--json", path)
	if status != 0 {
		t.Fatalf("status %d\n%s\n%s", status, stdout, stderr)
	}
	if text, err := os.ReadFile(path); err != nil || strings.Contains(string(text), `"costs"`) {
		t.Errorf("costs of processes that were killed: %v", err)
	}
}
