package delivery

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// A learner that publishes its log lets the level of an application on another node rise.
func TestRingHoldsNoLevelBack(t *testing.T) {
	f, state := newFile(t, cluster.Acceptor|cluster.Proposer|cluster.Learner)
	application := cluster.NewNode(2, cluster.Learner)
	f.Nodes[0].Endpoint, application.Endpoint = "ring", "application"
	f.Nodes = append(f.Nodes, application)
	defer runCluster(t, f, state, Config{Dir: t.TempDir(), Name: "test", Bytes: minBytes})()
	p, err := node.Open(node.Spec{File: f, Nodes: []uint16{2}, Core: node.CoreOfFile, Level: 3,
		Deliver: func(paxos.NodeID, *paxos.Delivery) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer runProcess(p)()
	await(t, "the level rises", func() bool {
		s, err := p.Status()
		return err == nil && s.Learners[0].Level.Application == 3
	})
}
