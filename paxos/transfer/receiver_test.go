package transfer

import (
	"testing"

	"wirepaxos/paxos"
)

// A quarantined learner asks only the replicas whose digest matched, however long they are silent.
func TestQuarantinedLearnerAsksItsSources(t *testing.T) {
	members := paxos.Members{Acceptors: []paxos.NodeID{1}, Proposers: []paxos.NodeID{1}}
	l := paxos.NewLearner(paxos.LearnerConfig{ID: 5, Members: members, Window: 16,
		ValueBytes: 1 << 14, MTU: 536, Sessions: 4, Lease: 100, Retry: 1}, 0)
	x := New(Config{Learner: 5, Others: []paxos.NodeID{1, 2, 3, 4}, MTU: 536, Retry: 1, Lease: 100})
	sources := paxos.SetOf(1) | paxos.SetOf(3)
	l.Quarantine()
	x.Restrict(true, sources)
	var asked paxos.NodeSet
	out := paxos.NewOutbox()
	for now := range paxos.Time(1000) {
		out.Reset()
		x.Step(now, l, nil, out, Disk{Saved: true})
		for _, m := range out.Now {
			asked |= paxos.SetOf(m.To)
		}
	}
	if asked != sources {
		t.Errorf("it asks the nodes %b, want %b", asked, sources)
	}
}
