package wiring

import (
	"net"
	"strings"
	"testing"

	"wirepaxos/paxos/cluster"
)

func TestAddressOfAnotherMachineWarns(t *testing.T) {
	for last, want := range map[byte]bool{3: false, 5: true} {
		local := cluster.Endpoint{MAC: cluster.MAC{2, 5: 3}, Nodes: []cluster.Node{{ID: 3}}}
		link := &net.Interface{Flags: net.FlagUp, HardwareAddr: net.HardwareAddr{2, 5: last}}
		warning := macWarning(local, link)
		if strings.Contains(warning, `write mac = "02:00:00:00:00:05"`) != want {
			t.Errorf("on the NIC of node %d, node 3 warns %q", last, warning)
		}
	}
}
