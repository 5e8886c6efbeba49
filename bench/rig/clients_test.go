//go:build system || long

package rig

import (
	"cmp"
	"fmt"
	"io"
	"testing"
	"time"

	"wirepaxos/bench"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// openAlone opens a host whose only loop has a replica and a client.
func openAlone(t *testing.T, c *ClientConfig) *Host {
	t.Helper()
	dir := t.TempDir()
	identity, err := cluster.DrawIdentity(dir)
	if err != nil {
		t.Fatal(err)
	}
	f, _, err := cluster.Parse("cluster.toml", fmt.Appendf(nil, `cluster = "0x0000000000000007"
transport = "mem"
storage = "memory"
node = [{id = 1, roles = ["replica", "client"], identity = "0x%016x"}]`, identity))
	if err != nil {
		t.Fatal(err)
	}
	c.Load.Ready = time.Hour
	h, err := OpenHost(HostConfig{Files: f.Split(), Nodes: []uint16{1}, Client: c, Check: true,
		Spec: func(*cluster.File) node.Spec {
			return node.Spec{StateDir: dir, Core: node.CoreOfFile}
		}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(h.Close)
	return h
}

func TestValueAnsweredWithinACycleTakesTime(t *testing.T) {
	h := openAlone(t, &ClientConfig{Load: Load{Size: 64, Outstanding: 1, Clients: 1, Values: 500}})
	if err := h.Run(); err != nil {
		t.Fatal(err)
	}
	if r, err := h.Report(); err != nil || r.Values != 500 || r.LatencyUs.Min <= 0 {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestSweepKeepsItsStepsApart(t *testing.T) {
	s := &LoadSweep{Steps: []int{1, 3}, Result: bench.NewSweep(""), Progress: io.Discard}
	h := openAlone(t, &ClientConfig{Sweep: s, Survey: true,
		Load: Load{Size: 64, Outstanding: 1, Clients: 1, Values: 500}})
	c := h.loops[0].Process.Clients()[0]
	if n := len(c.SessionIDs()); n != 1 {
		t.Errorf("the first step has %d sessions", n)
	}
	if err := cmp.Or(h.Run(), s.Finish()); err != nil || s.Result.Problems() != nil {
		t.Fatal(err, s.Result.Problems())
	}
	for i, clients := range s.Steps {
		p := s.Result.Scenarios[0].Points[i]
		// The surveys enclose exactly the measured values.
		if p.Config.Clients != clients || p.Runs[0].Values != 500 ||
			p.Nodes[0].Activity != nil && p.Nodes[0].Values != 500 {
			t.Errorf("step %d is %+v", i+1, p)
		}
	}
}

// A stall is told once, although its warning counts seconds, and a known cause once, although the
// symptom changes.
func TestWarningIsNotRepeated(t *testing.T) {
	var l clientLoop
	for i, c := range []struct {
		symptom, warning string
		isNews           bool
	}{
		{"", "", false},
		{"no answer", "no answer (silent for 1s)", true},
		{"no answer", "no answer (silent for 2s)", false},
		{"no leader", "another cluster", true},
		{"refused", "another cluster", false},
	} {
		if l.isNews(c.symptom, c.warning) != c.isNews {
			t.Errorf("warning %d is news: %v", i, !c.isNews)
		}
	}
	if l.told != "another cluster" {
		t.Errorf("the final error would give %q", l.told)
	}
}
