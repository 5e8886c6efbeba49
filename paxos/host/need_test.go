package host

import (
	"fmt"
	"testing"

	"wirepaxos/dataplane/doctor"
	"wirepaxos/paxos/cluster"
)

// The doctor checks the routes to the peers of a udp4 link, unless the file has their MAC.
func TestNeedHasTheRoutedPeers(t *testing.T) {
	f, err := cluster.FromPeers("10.0.1.1,10.0.2.1,10.0.3.1", "transport=afxdp", "link=udp4")
	if err != nil {
		t.Fatal(err)
	}
	f.Nodes[2].MAC = cluster.MAC{2, 0, 0, 0, 0, 3}
	var need doctor.Need
	AddNeed(&need, f, f.Endpoints()[:1], 1)
	if got := fmt.Sprint(need.NICs[0].Routed); got != "[10.0.2.1]" {
		t.Errorf("the routed peers are %s", got)
	}
}
