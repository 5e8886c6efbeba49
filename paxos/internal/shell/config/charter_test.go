package config

import (
	"testing"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
)

// With two groups a replica has two ports. One whose ports overlap a member's is refused. If an
// earlier release has accepted it, the file leaves it out, and keeps the older member.
func TestPortsOfGroupsOverlap(t *testing.T) {
	given, err := cluster.FromPeers("a:7000", "groups=[1,2]")
	if err != nil {
		t.Fatal(err)
	}
	list, _ := Charter(given)
	s := bootstrap.Status{Phase: bootstrap.Begun, ID: 1, Identity: 7,
		Charter: bootstrap.Charter{Cluster: 9,
			Settings: list.Settings,
			Servers:  []bootstrap.Server{{ID: 1, Identity: 7, Address: "a:7000"}}}}
	s = s.Adopt(wire.Roster{Version: 3, Replicas: []wire.Replica{
		{Node: 1, Since: 1, Address: "a:7000"}, {Node: 2, Since: 3, Address: "b:7001"},
		{Node: 3, Since: 2, Address: "b:7000"}, {Node: 4, Since: 3, Address: "no!address"}}})
	f, err := Complete(given, list, s)
	if err != nil {
		t.Fatal(err)
	}
	if all := f.Acceptors(); len(all) != 2 || all[1].ID != 3 {
		t.Errorf("the file has\n%s", f.Encode())
	}
	for _, group := range f.Split() {
		for address, works := range map[string]bool{"a:7001": false, "a:6999": false,
			"c:65535": false, "a:7002": true, "c:7000": true} {
			if err := CheckNew(group, s.Charter, address); (err == nil) != works {
				t.Errorf("group %d, %s: %v", group.Group, address, err)
			}
		}
	}
}
