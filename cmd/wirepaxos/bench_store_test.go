package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/sys"
	"wirepaxos/internal/tier"
)

// runUnstalled is runProgram for a bench of the store. After 1.4 s without an answer the store says
// CLUSTERDOWN, and closes connections whose writes may be applied. That is a fault, unless the
// machine stalled for half as long: then the bench runs again.
func runUnstalled(t *testing.T, args ...string) (status int, stdout, stderr string) {
	t.Helper()
	for range 4 {
		clock := stalltest.Start(t, 50*time.Millisecond, nil)
		p := begin(t, args...)
		p.EndsWithin(2 * stalltest.Timeout) // on a busy machine, all rows outlast the usual wait
		status, stdout, stderr = p.results()
		longest := clock.Stop()
		isDown := strings.Contains(stderr, "CLUSTERDOWN") || strings.Contains(stderr, ": EOF")
		if !isDown || longest < 700*time.Millisecond {
			break
		}
		t.Logf("the machine stalled for %v: %s", longest, stderr)
	}
	return status, stdout, stderr
}

func TestLongBenchStore(t *testing.T) {
	tier.Long(t)
	if _, err := exec.LookPath("go"); err != nil {
		t.Skipf("needs the go command to build paxoskv: %v", err)
	}
	// The bench builds it again, which then takes a moment.
	build := exec.Command("go", "build", "-o", t.TempDir(), "../paxoskv")
	if said, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, said)
	}
	disk := t.TempDir()
	s, _ := benchedBy(t, runUnstalled, "store", "--rounds", "1", "--duration", "300ms",
		"--keys", "2000", "--state-dir", disk)
	sc := &s.Scenarios[0]
	notes := strings.Join(sc.Notes, " ")
	aims, onDisk := 10, 7
	if _, err := exec.LookPath("redis-server"); err != nil {
		aims, onDisk = 4, 2
		if !strings.Contains(notes, "redis-server") {
			t.Errorf("notes %q", sc.Notes)
		}
	}
	if !sys.Volatile(disk) {
		aims += onDisk
	}
	if sc.Skipped != "" || len(sc.Aims) != aims || !strings.Contains(notes, "2000 keys: MB") ||
		!sys.Volatile(disk) && !strings.Contains(notes, "all deleted: MB") {
		t.Fatalf("scenario %+v", sc)
	}
	for _, a := range sc.Aims {
		if a.Measured.Median <= 0 {
			t.Errorf("%+v", a)
		}
	}
	if left, err := os.ReadDir(disk); err != nil || len(left) > 0 {
		t.Errorf("left on the disk: %v, %v", left, err)
	}

	s, _ = benchedBy(t, runUnstalled, "store", "--rounds", "1", "--rows", "delete,durable",
		"--keys", "100", "--duration", "100ms", "--state-dir", "/dev/shm")
	sc = &s.Scenarios[0]
	notes = strings.Join(sc.Notes, " ")
	if len(sc.Points) != 0 || len(sc.Aims) != 0 || !strings.Contains(notes, "100 keys deleted") ||
		!strings.Contains(notes, "/dev/shm is in memory") {
		t.Errorf("scenario %+v", sc)
	}
}
