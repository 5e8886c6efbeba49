package wiring

import (
	"net"
	"testing"

	"wirepaxos/paxos/cluster"
)

func TestAddressOfAnotherMachineWarns(t *testing.T) {
	for last, want := range map[byte]bool{3: false, 5: true} {
		var w Wiring
		warned := false
		w.config.Local = cluster.Endpoint{MAC: cluster.MAC{2, 5: 3}, Nodes: []cluster.Node{{ID: 3}}}
		w.config.Warn = func(string, ...any) { warned = true }
		w.checkMAC(&net.Interface{Flags: net.FlagUp, HardwareAddr: net.HardwareAddr{2, 5: last}})
		if warned != want {
			t.Errorf("on the NIC of node %d, node 3 warns: %v", last, warned)
		}
	}
}
