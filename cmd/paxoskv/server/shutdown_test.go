package server

import (
	"fmt"
	"strings"
	"testing"

	"wirepaxos/paxos/control"
)

// A server that stops answers the write that it has read. Idle and blocked clients do not delay it.
func TestShutdownAnswersCommandsInFlight(t *testing.T) {
	all := startAsking(t)
	s := all.servers[0]
	s.quorum.timeout.Store(int64(2 * patience))
	idle, blocked, writer, other := all.dial(0), all.dial(0), all.dial(0), all.dial(1)
	for range 10 { // it moves to the loop
		idle.do("GET n")
	}
	blocked.send("BLPOP list 0")
	all.await(func() bool { return s.waiters.count.Load() == 1 })
	all.await(func() bool { return strings.Contains(other.do("CLIENT LIST"), "flags=b") })
	all.await(func() bool {
		return other.do("CLIENT PAUSE 600000 WRITE") == "+OK" && s.pause.Load() != nil
	})
	before := s.commands.Load()
	writer.send("INCR n")
	all.await(func() bool { return s.commands.Load() > before })
	go s.shutDown()
	if a, b := idle.reply(), blocked.reply(); a != "closed" || b != "closed" {
		t.Errorf("an idle client gets %q, and a blocked one %q", a, b)
	}
	other.do("CLIENT UNPAUSE")
	if a, b := writer.reply(), writer.reply(); a != ":1" || b != "closed" {
		t.Errorf("the writer gets %q, then %q", a, b)
	}
	all.await(func() bool { return s.ended.Err() != nil })
}

// What a Sentinel calls the quorum is a majority of the present acceptors.
func TestSentinelQuorumFollowsTheMembership(t *testing.T) {
	all := start(t, nil)
	all.awaitReply(0, "SENTINEL MASTER mymaster", "quorum $1 2")
	for _, id := range []int{3, 2} {
		all.await(func() bool {
			var a control.MembersAnswer
			for _, socket := range all.controls {
				err := control.Ask(socket, fmt.Sprintf("members %d 0", id), &a)
				if err == nil && a.Leads && a.Refused+a.Waits == "" {
					return true
				}
			}
			return false
		})
	}
	all.awaitReply(0, "SENTINEL MASTER mymaster", "quorum $1 1")
}
