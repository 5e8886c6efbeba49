package server

import (
	"bytes"
	"fmt"
	"math"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/wait"
)

// Movers do not keep a client asleep that waits for their destination, at any level.
func TestTwoStages(t *testing.T) {
	for _, rise := range []uint64{0, math.MaxUint64} {
		all := startRising(t, rise, nil)
		const move = "BLMOVE p q LEFT RIGHT 0"
		line := all.waitAt(move, move, "BLPOP q 0")
		all.dial(1).expect("RPUSH p a => :1")
		line[0].expectReply("$1 a")
		line[2].expectReply("*2 $1 q $1 a")
	}
}

// The clients of all replicas are served in one order. Those that have left take nothing.
func TestOneQueueForAllReplicas(t *testing.T) {
	all := startRising(t, 0, nil)
	writer := all.dial(0)
	writer.expect("BLPOP q 0.001 => *-1")
	all.waitAt("BLPOP q 0")[0].Close()
	all.awaitBlocked(0, 0)
	var line []*client
	for i := range 6 {
		line = append(line, all.dial(i%3))
		line[i].send("BLPOP q 0")
		all.awaitBlocked(i%3, int64(1+i/3))
	}
	writer.expect("RPUSH q 0 1 2 3 4 5 => :6\nLPOP q => $-1")
	for i, c := range line {
		c.expectReply(fmt.Sprint("*2 $1 q $1 ", i))
	}
}

// A command that began to wait below level 6 is served after the level has risen.
func TestWaitAcrossLevels(t *testing.T) {
	all := start(t, nil)
	all.servers[0].waiters.parks.Store(true) // as if the store were over its limit
	line, writer := all.waitAt("BLPOP q 0", "BLPOP q 0"), all.dial(1)
	all.rise.Store(all.applied.Load() + 20)
	for range 20 {
		writer.do("INCR n")
	}
	for _, c := range line {
		writer.expect("RPUSH q a => :1")
		c.expectReply("*2 $1 q $1 a")
	}
}

// An element that was handed to the client of a dead replica goes to a living one.
func TestWaitersOfDeadReplica(t *testing.T) {
	t.Parallel()
	all := startRising(t, 0, nil)
	const dead = 9
	park := store.Park(dead, [][]byte{[]byte("blpop"), []byte("q"), []byte("0")})
	if reply, err := all.servers[0].unpark(park); err != nil || len(reply) > 0 {
		t.Fatalf("%q, %v", reply, err)
	}
	live := all.waitAt("BLPOP q 0")[0]
	// It keeps waiting after another replica has presumed it dead.
	var tickets []store.Ticket
	s := all.servers[0]
	s.replica.Peek(func() {
		for ticket := range s.Store.Parked() {
			tickets = append(tickets, ticket)
		}
	})
	if _, err := all.servers[1].unpark(store.Cancel(tickets[1])); err != nil {
		t.Fatal(err)
	}
	all.dial(1).expect("RPUSH q a => :1")
	live.expectReply("*2 $1 q $1 a")

	// A replica cancels the commands of its earlier run, although they are never served.
	if _, err := s.unpark(store.Park(store.Ticket(s.Node), park.Commands[0])); err != nil {
		t.Fatal(err)
	}
	all.await(func() bool {
		n := 0
		s.replica.Peek(func() {
			for range s.Store.Parked() {
				n++
			}
		})
		return n == 0
	})
}

// Keys expire although no client writes or subscribes, and blocked consumers are woken.
func TestIdleStoreExpires(t *testing.T) {
	all := startRising(t, 0, nil)
	c := all.dial(1)
	c.expect("XGROUP CREATE s g 0 MKSTREAM => +OK")
	consumer := all.waitAt("XREADGROUP GROUP g a BLOCK 0 STREAMS s >")[0]
	c.expect(`EVAL "for i=1,9000 do redis.call('set',i,i,'px',50) end" 0 => $-1
		PEXPIRE s 100 => :1`)
	consumer.expectReply("-UNBLOCKED the stream key no longer exists")
	c.expect("DBSIZE => :0")
}

// A waiter that leaves an empty key wakes nobody. The third here could overtake the second at q.
func TestEmptyKeyWakesNoSuccessor(t *testing.T) {
	var all waiters
	all.attach(store.New(), 1, func(fn func()) { fn() })
	var line []*waiter
	for _, text := range []string{"blpop p q 0", "blpop q 0", "blpop p q 0"} {
		args := bytes.Fields([]byte(text))
		command := store.Lookup(args[0])
		w := all.add(command, args)
		all.enqueue(w, 0, command.Sources(args))
		line = append(line, w)
	}
	all.remove(line[0])
	for i, w := range line {
		if wait.Poll(w.ready) {
			t.Errorf("waiter %d was woken", i)
		}
	}
}
