package store

import (
	"testing"
	"time"
)

// From level 8 on, GT and LT compare a TTL with the key's, whatever the senders' clocks show.
func TestConditionsIgnoreWallClocks(t *testing.T) {
	for level, reply := range map[uint32]string{7: ":1", 8: ":0"} {
		for line, wall := range map[string]time.Duration{
			"EXPIRE a 50 GT": 3 * time.Hour, "EXPIRE a 200 LT": time.Hour,
		} {
			c := atLevel(t, level)
			c.wall = 2 * time.Hour
			c.do("SET a 1 EX 100")
			c.wall = wall
			c.expect(line + " => " + reply + "\nEXPIRE a 300 GT => :1\nEXPIRE a 10 LT => :1")
		}
	}
}
