package main

import (
	"testing"

	"wirepaxos/paxos/replica"
	"wirepaxos/paxos/replica/replicatest"
)

func TestPassesCheck(t *testing.T) {
	err := replicatest.Check(replicatest.Config{
		New:      func() replica.Machine { return &sequencer{} },
		Commands: []string{"", "any"},
		Queries:  []string{""},
	})
	if err != nil {
		t.Fatal(err)
	}
}
