package node

import "testing"

// A process may have a client as its first node, as with --id 4,2,3.
func TestAServerSendsAdminMessages(t *testing.T) {
	n := newOutage(t, 1, false).leader.node
	servers := n.nodes
	defer func() { n.nodes = servers }()
	n.nodes = append([]*localNode{{id: 60}}, servers...)
	if got := n.adminSender(); got != 1 {
		t.Errorf("the node at index %d sends them", got)
	}
}
