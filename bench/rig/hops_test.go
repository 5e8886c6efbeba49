//go:build system || long

package rig

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

func TestHopsDependOnWhoAnswers(t *testing.T) {
	for _, c := range []struct{ replicas, leader, learner, want int }{
		{3, 1, 1, 4}, {3, 1, 2, 3}, {3, 2, 1, 3}, {3, 3, 3, 4}, {5, 1, 2, 4},
	} {
		config := NewConfig()
		config.Layout, config.Acceptors = LayoutReplicas, c.replicas
		p, err := config.Plan()
		if err != nil {
			t.Fatal(err)
		}
		o := outcome{plan: p, statuses: []*control.Status{{Clients: []control.ClientStatus{{
			Proposer: paxos.NodeID(c.leader), Learner: paxos.NodeID(c.learner)}}}}}
		got, _ := o.hops()
		if got != c.want {
			t.Errorf("%+v: %d hops", c, got)
		}
	}
}
