package server

import (
	"testing"
	"time"

	"wirepaxos/paxos/control"
)

// A command that acts on clients says so whenever it may have missed some.
func TestSilentReplicaFailsClientCommands(t *testing.T) {
	t.Parallel()
	all := startAsking(t)
	c, far := all.dial(0), all.dial(2)
	farID := far.id()
	resume := all.stall(2)
	all.setTimeout(0, 50*time.Millisecond)
	for _, line := range []string{"KILL ID " + farID, "KILL " + far.LocalAddr().String(),
		"KILL TYPE pubsub", "UNBLOCK " + farID, "PAUSE 0", "UNPAUSE"} {
		all.awaitReply(0, "CLIENT "+line, "-ERR no answer from replica 3:")
	}
	all.await(func() bool { // on a busy machine, replica 2 may be late too
		byID, byAddress := all.dial(1), all.dial(1)
		byAddress.id()
		return c.do("CLIENT UNBLOCK "+byID.id()) == ":0" &&
			c.do("CLIENT KILL ID "+byID.id()) == ":1" &&
			c.do("CLIENT KILL "+byAddress.LocalAddr().String()) == "+OK"
	})
	c.expect("CLIENT LIST => $…")
	resume()
	all.awaitReply(0, "CLIENT UNPAUSE", "+OK")
}

// A replica that has stopped counts until it is no member any more.
func TestRemovedReplicaIsNotAsked(t *testing.T) {
	t.Parallel()
	all := startAsking(t)
	all.stop(2)
	all.setTimeout(0, 50*time.Millisecond)
	all.awaitReply(0, "CLIENT UNPAUSE", "-ERR no answer from replica 3:")
	c := all.dial(0)
	all.await(func() bool {
		var a control.MembersAnswer
		for _, socket := range all.controls[:2] {
			_ = control.Ask(socket, "members 3 0", &a)
		}
		return c.do("CLIENT UNPAUSE") == "+OK"
	})
}

func TestClientCommandsWithoutQuorum(t *testing.T) {
	t.Parallel()
	all := startAsking(t)
	all.stop(1)
	all.stop(2)
	all.await(func() bool { return all.servers[0].quorum.lost() != nil })
	all.dial(0).expect("CLIENT KILL ID " + all.dial(0).id() + ` => :1
		CLIENT KILL TYPE pubsub => -ERR no answer from replica 2, 3:…
		CLIENT LIST => $…`)
}
