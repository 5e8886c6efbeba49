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
		warning := macWarning(&cluster.File{}, local, link)
		if strings.Contains(warning, `write mac = "02:00:00:00:00:05"`) != want {
			t.Errorf("on the NIC of node %d, node 3 warns %q", last, warning)
		}
	}
}

func TestWrongIDIsNamed(t *testing.T) {
	f, err := cluster.FromPeers("02:00:00:00:00:01,02:00:00:00:00:02,02:00:00:00:00:03")
	if err != nil {
		t.Fatal(err)
	}
	link := &net.Interface{Flags: net.FlagUp, HardwareAddr: net.HardwareAddr{2, 5: 1}}
	if warning := macWarning(f, f.Endpoints()[1], link); !strings.Contains(warning, "--id 1,") {
		t.Errorf("on the NIC of node 1, node 2 warns %q", warning)
	}
}
