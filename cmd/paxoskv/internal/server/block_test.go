package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/kvtest"
)

// awaitBlocked waits until n clients of a server wait for elements.
func (c *trio) awaitBlocked(i int, n int64) {
	c.t.Helper()
	c.await(func() bool {
		blocked := int64(0)
		for _, other := range c.servers[i].clients.list() {
			if other.blocked.Load() {
				blocked++
			}
		}
		return blocked == n
	})
}

func TestBlocking(t *testing.T) {
	all := start(t, nil)
	c, writer := all.dial(0), all.dial(1)
	c.expect(`
		BLPOP q x => -ERR timeout is not a float or out of range
		BLPOP q -1 => -ERR timeout is negative
		BLPOP q 0.01 => *-1
		BLMOVE q to LEFT LEFT 0.01 => *-1
		MULTI => +OK
		BLPOP q 0 => +QUEUED
		EXEC => *1 *-1
	`)
	// Commands after a blocking one run when it completes.
	fmt.Fprint(c, "SET a 1\r\nBLPOP p q 0\r\nGET a\r\n")
	c.expectReply("+OK")
	all.awaitBlocked(0, 1)
	c.send("INCR a")
	// A key of another type does not wake the client.
	writer.expect("ZADD p 1 x => :1\nRPUSH q one two => :2")
	c.expectReply("*2 $1 q $3 one", "$1 1", ":2")
	writer.expect("LRANGE q 0 -1 => *1 $3 two")
}

// Waiters are served in FIFO order, and one command may serve several.
func TestWaitInLine(t *testing.T) {
	all := start(t, nil)
	var line []*client
	for i := range 5 {
		c := all.dial(0)
		c.send([]string{"BLPOP other q 0", "BRPOP q 0"}[i%2])
		all.awaitBlocked(0, int64(i+1))
		line = append(line, c)
	}
	writer := all.dial(2)
	for i, c := range line[:2] {
		writer.expect(fmt.Sprintf("RPUSH q %d => :1", i))
		c.expectReply(fmt.Sprintf("*2 $1 q $1 %d", i))
	}
	writer.expect("RPUSH q x x x => :3")
	for _, c := range line[2:] {
		c.expectReply("*2 $1 q $1 x")
	}
	all.awaitBlocked(0, 0)
}

// A waiter that could take either of two elements leaves the other to the next waiter.
func TestLeftOver(t *testing.T) {
	all := start(t, nil)
	first, second, writer := all.dial(0), all.dial(0), all.dial(1)
	first.send("BLPOP p q 0")
	all.awaitBlocked(0, 1)
	second.send("BLPOP q 0")
	all.awaitBlocked(0, 2)
	writer.expect("MULTI => +OK\nRPUSH p 1 => +QUEUED\nRPUSH q 2 => +QUEUED\nEXEC => *2 :1 :1")
	first.expectReply("*2 $1 p $1 1")
	second.expectReply("*2 $1 q $1 2")
}

// A waiter for another type does not block the queue. If a move's destination changes type, the
// client gets an error, as from Redis.
func TestWaitForTypes(t *testing.T) {
	all := start(t, nil)
	var line []*client
	for i, command := range []string{"BZPOPMIN q 0", "BLMOVE q text LEFT LEFT 0", "BLPOP q 0"} {
		line = append(line, all.dial(0))
		line[i].send(command)
		all.awaitBlocked(0, int64(i+1))
	}
	all.dial(1).expect("SET text 1 => +OK\nRPUSH q x => :1")
	line[1].expectReply("-WRONGTYPE …")
	line[2].expectReply("*2 $1 q $1 x")
}

// A disconnect is detected however much the client has sent before.
func TestGoneAfterMuch(t *testing.T) {
	all := start(t, nil)
	c := all.dial(0)
	c.send("BLPOP q 0")
	all.awaitBlocked(0, 1)
	c.send(strings.Repeat("PING\r\n", maxBurst))
	c.Close()
	all.awaitBlocked(0, 0)
	all.dial(1).expect("RPUSH q x => :1\nLLEN q => :1")
}

// Nothing is taken for a client that is gone.
func TestGoneWaiter(t *testing.T) {
	all := start(t, nil)
	first, second, killed := all.dial(0), all.dial(0), all.dial(0)
	first.send("BLPOP q 0")
	all.awaitBlocked(0, 1)
	id := strings.TrimPrefix(killed.do("CLIENT ID"), ":")
	killed.send("BLPOP q 0")
	all.awaitBlocked(0, 2)
	second.send("BLPOP q 0")
	all.awaitBlocked(0, 3)
	first.Close()
	all.awaitBlocked(0, 2)
	writer := all.dial(0)
	writer.expect("CLIENT UNBLOCK " + id + " ERROR => :1\nCLIENT UNBLOCK 99 => :0")
	killed.expectReply("-UNBLOCKED client unblocked via CLIENT UNBLOCK")
	writer.expect("RPUSH q a => :1")
	second.expectReply("*2 $1 q $1 a")
}

// Workers on all replicas share a queue, and each element goes to one of them.
func TestWorkers(t *testing.T) {
	all := start(t, nil)
	const workers, jobs = 6, 120
	taken := make(chan string)
	for i := range workers {
		c := all.dial(i % 3)
		go func() {
			for {
				fmt.Fprint(c, "BRPOP q q2 0\r\n")
				b, _, err := kvtest.ReadReply(c.in)
				if err != nil {
					return
				}
				taken <- b
			}
		}()
	}
	for i := range jobs {
		c := all.dial(i % 3)
		c.send(fmt.Sprintf("LPUSH %s %d", []string{"q", "q2"}[i%2], i))
		c.reply()
	}
	seen := map[string]bool{}
	for range jobs {
		select {
		case job := <-taken:
			if seen[job] {
				t.Errorf("%q was taken twice", job)
			}
			seen[job] = true
		case <-time.After(testTimeout):
			t.Fatalf("%d of %d jobs were taken in time", len(seen), jobs)
		}
	}
}
