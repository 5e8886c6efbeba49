package main

import (
	"time"

	"wirepaxos/paxos/node"
)

func init() { steps["evicting"] = evicting }

// evicting submits a command whose session replaces the idle one of the step "plain".
func evicting(s *service) {
	time.Sleep(12 * time.Second)
	s.submit([]byte("later")) // moves the replicated clock
	s.submitFrom(3, node.ClientSpec{Commands: true})
}
