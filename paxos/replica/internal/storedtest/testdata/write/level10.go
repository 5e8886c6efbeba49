package main

import (
	"os"

	"wirepaxos/paxos/replica"
)

// Each start finds no ring, as after a reboot.
func init() {
	configure = func(c *replica.Config) {
		dir, err := os.MkdirTemp("", "ring")
		must(err)
		c.Events = replica.EventRing{Name: "events", Dir: dir, Bytes: 256 << 10}
	}
}
