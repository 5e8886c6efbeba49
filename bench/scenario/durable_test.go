//go:build system || long

package scenario

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"wirepaxos/bench/rig"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos/cluster"
)

// A run on disk has the time of a write and the bytes of the logs. It leaves nothing there.
func TestTryOnDisk(t *testing.T) {
	o := &Options{Idle: "block", Duration: 100 * time.Millisecond, Warmup: 10 * time.Millisecond}
	p := here(o, "wal", func(c *rig.Config) { c.Storage = cluster.StorageWAL })
	p.trial.disk, p.trial.probeDisk = t.TempDir(), true
	for runs, short := 0, 0; runs < 2; {
		y := &clusters{}
		if err := y.start(t.Context(), &p.trial); err != nil {
			t.Fatal(err)
		}
		one, err := y.load(t.Context(), p)
		if err := errors.Join(err, y.stop()); err != nil {
			t.Fatal(err)
		}
		r := &one.Runs[0]
		if r.Costs.LogBytes < 0 && short < 100 { // it was over before its costs could be read
			short++
			continue
		}
		runs++
		if r.DiskWriteUs <= 0 || r.Costs.LogBytes <= 0 || len(r.Problems) > 0 {
			t.Errorf("%+v", r)
		}
	}
	if left, err := os.ReadDir(p.trial.disk); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}

// Where no log is durable, the scenario is refused alone, and skipped among others.
func TestDurableInMemory(t *testing.T) {
	o := Options{StateDir: "/dev/shm", Transports: []string{"mem"}, Rounds: 1}
	if !sys.Volatile(o.StateDir) {
		t.Skipf("needs %s in memory", o.StateDir)
	}
	const why = "state-dir /dev/shm is in memory"
	if _, err := newRunner(&o, []*Scenario{durable()}, nil); err == nil ||
		!strings.HasPrefix(err.Error(), why) {
		t.Errorf("alone: %v", err)
	}
	list := []*Scenario{durable(), {Name: "other", points: func(o *Options) []*point {
		return []*point{here(o, "good", func(*rig.Config) {})}
	}}}
	r, said := testRunner(t, list, o)
	if points := r.pointsOf(list[0]); len(points) > 0 {
		t.Fatalf("%d points would be measured", len(points))
	}
	if err := r.all(t.Context(), list); err != nil {
		t.Fatal(err)
	}
	if s := r.suite.Scenarios; !strings.HasPrefix(s[0].Skipped, why) || len(s[0].Points) > 0 ||
		len(s[1].Points) != 1 || !strings.Contains(said.String(), "skipped: "+why) {
		t.Errorf("%+v\n%s", s, said)
	}
}

func TestCheckDisk(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "missing")
	if err := checkDisk(missing); err == nil || !strings.Contains(err.Error(), missing) {
		t.Errorf("a directory that does not exist: %v", err)
	}
}
