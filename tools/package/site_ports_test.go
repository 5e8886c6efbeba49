package main

import (
	"fmt"
	"net"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

func TestSiteKeepsItsPorts(t *testing.T) {
	tier.System(t)
	s := newSite(t, buildPrograms(t)+"/wirepaxos")
	f, _, err := cluster.Load(s.here("/etc/wirepaxos/cluster.toml"))
	must(t, err)
	first := f.Nodes[0].Port
	if claim, err := net.Listen("unix", fmt.Sprint("@wirepaxos-udp-", first)); err == nil {
		claim.Close()
		t.Errorf("another test can claim the ports from %d on", first)
	}
}
