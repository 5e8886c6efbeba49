package rig

import (
	"fmt"
	"testing"
	"time"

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
