package main

import (
	"wirepaxos/paxos/replica"
	"wirepaxos/paxos/replica/internal/storedtest"
)

func init() { steps["calls"] = calls }

func calls(s *service) {
	c, err := replica.Dial(ctx, replica.ClientConfig{File: s.file, KeyFile: s.key})
	must(err)
	for _, command := range []string{"a call", storedtest.Event, "another"} {
		_, err = c.Submit(ctx, []byte(command))
		must(err)
	}
}
