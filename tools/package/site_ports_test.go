package main

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

var portLine = regexp.MustCompile(`(?m)^port *= (\d+)`)

// claimPorts gives the nodes of the site's file ports that this process has claimed. The claim of
// `cluster new` ends with that command, so another test could take the ports of a stopped node.
func (s *site) claimPorts() {
	s.t.Helper()
	path := s.here("/etc/wirepaxos/cluster.toml")
	text, err := os.ReadFile(path)
	must(s.t, err)
	next, err := cluster.FreePorts(len(portLine.FindAll(text, -1)))
	must(s.t, err)
	text = portLine.ReplaceAllFunc(text, func([]byte) []byte {
		next++
		return fmt.Append(nil, "port = ", next-1)
	})
	must(s.t, os.WriteFile(path, text, 0o644))
}

func TestSiteKeepsItsPorts(t *testing.T) {
	tier.System(t)
	s := newSite(t, buildPrograms(t)+"/wirepaxos")
	first := portLine.FindStringSubmatch(s.sh("cat /etc/wirepaxos/cluster.toml"))[1]
	if claim, err := net.Listen("unix", "@wirepaxos-udp-"+first); err == nil {
		claim.Close()
		t.Errorf("another test can claim the ports from %s on", first)
	}
}
