package node

import (
	"slices"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// watchedPort is a port whose interface is in a given state.
type watchedPort struct {
	dataplane.Port
	state string
}

func (watchedPort) CheckProgram() error    { return nil }
func (watchedPort) Trouble() []string      { return nil }
func (p watchedPort) Health() afxdp.Health { return afxdp.Health{State: p.state} }

// A node that knows why it hears nobody does not blame its peers.
func TestDeafNodeBlamesNoPeer(t *testing.T) {
	defer func(old func(*cluster.File, cluster.Endpoint) string) { macWarning = old }(macWarning)
	for _, c := range []struct {
		state, mac string
		blames     bool
	}{
		{afxdp.LinkUp, "", true},
		{afxdp.LinkUp, "the address is wrong", false},
		{afxdp.LinkNoProgram, "", false},
	} {
		macWarning = func(*cluster.File, cluster.Endpoint) string { return c.mac }
		p := &Process{ports: []dataplane.Port{watchedPort{state: c.state}}}
		s := &control.Status{Ports: make([]control.PortStatus, 1),
			Health: &control.ClusterHealth{Verdict: control.Down, Causes: []string{"a peer"}}}
		p.explainPorts(s)
		namesMAC := slices.Contains(s.Trouble, c.mac)
		if (s.Health.Causes != nil) != c.blames || namesMAC != (c.mac != "") {
			t.Errorf("%+v: the causes are %q, the warnings %q", c, s.Health.Causes, s.Trouble)
		}
	}
}
