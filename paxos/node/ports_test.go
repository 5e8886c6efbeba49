package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/mem"
	"wirepaxos/internal/disktest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node/internal/fakeport"
	"wirepaxos/paxos/node/internal/wiring"
)

// RemoveRings removes the rings of its cluster and no others.
func TestRemoveRings(t *testing.T) {
	ours, other := uint64(os.Getpid())<<32|1, uint64(os.Getpid())<<32|2
	for _, id := range []uint64{ours, other} {
		path := filepath.Join(mem.DefaultDir, wiring.RingPrefix(id)+"1-1-2.ring")
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Skipf("needs %s to write to: %v", mem.DefaultDir, err)
		}
		defer os.Remove(path)
	}
	if err := RemoveRings(ours); err != nil {
		t.Fatal(err)
	}
	for id, want := range map[uint64]int{ours: 0, other: 1} {
		left, _ := filepath.Glob(filepath.Join(mem.DefaultDir, wiring.RingPrefix(id)+"*"))
		if len(left) != want {
			t.Errorf("of cluster %x is left %v, want %d files", id, left, want)
		}
	}
}

// Frames too small for the protocol are an error of one line, not a panic of a role.
func TestFramesTooSmall(t *testing.T) {
	f := cluster.New()
	f.Name = "cluster.toml"
	for _, c := range []struct {
		mtu   int
		bytes int64
		want  string
	}{{255, 1 << 20, "too small"}, {1500, 4096, "value_bytes"}, {1500, 1 << 20, ""}} {
		f.ValueBytes = c.bytes
		if err := f.CheckMTU(c.mtu); (err == nil) != (c.want == "") || (err != nil &&
			!strings.Contains(err.Error(), c.want)) {
			t.Errorf("frames of %d bytes, %d bytes of values: %v, want an error with %q", c.mtu,
				c.bytes, err, c.want)
		}
	}
}

// A process with logs on a file system that copies on write says at its start what that means.
func TestLogsOnBtrfs(t *testing.T) {
	tier.System(t)
	f := rigFile(t)
	f.Storage = cluster.StorageWAL
	var told toldLog
	spec := Spec{File: f, Nodes: []uint16{uint16(acceptor1)}, StateDir: disktest.Btrfs(t),
		Core: CoreOfFile, Idle: cluster.IdleBlock, Links: map[string]dataplane.Port{},
		Log: told.log()}
	for _, e := range f.Endpoints() {
		spec.Links[e.Key] = &fakeport.Port{}
	}
	if p, err := Open(spec); err == nil { // the disk is too small for usual segments
		p.Close()
	}
	if !strings.Contains(told.String(), "is on btrfs, which needs free space for every write") {
		t.Errorf("it told %s", told.String())
	}
}

// Only a loop that spins warns of a CPU limit.
func TestCPULimitIsTold(t *testing.T) {
	defer func(own func(string, int) (string, string)) { cpuLimit = own }(cpuLimit)
	cpuLimit = func(string, int) (string, string) { return "0.5 CPUs", "remove it" }
	for _, idle := range []cluster.Idle{cluster.IdleSpin, cluster.IdleBlock} {
		var told toldLog
		want := idle == cluster.IdleSpin
		f := rigFile(t)
		r := newRig(t, f, f.Nodes[0].Endpoint, func(s *Spec) { s.Idle, s.Log = idle, told.log() })
		r.Stop()
		if err := r.Run(); err != nil {
			t.Fatal(err)
		}
		r.Close()
		if strings.Contains(told.String(), "the CPU limit is 0.5 CPUs: remove it") != want {
			t.Errorf("%s: it told %s", idle, told.String())
		}
	}
}
