package server

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestTransactions(t *testing.T) {
	all := start(t, nil)
	c, other := all.dial(0), all.dial(1)
	c.expect(`
		EXEC => -ERR EXEC without MULTI
		DISCARD => -ERR DISCARD without MULTI
		MULTI => +OK
		MULTI => -ERR MULTI calls can not be nested
		SET a 1 => +QUEUED
		PING => +QUEUED
		INCR a => +QUEUED
		CLIENT GETNAME => +QUEUED
		EXEC => *4 +OK +PONG :2 $-1
		MULTI => +OK
		EXEC => *0
		MULTI => +OK
		SET a 5 => +QUEUED
		NOSUCH => -ERR unknown command…
		EXEC => -EXECABORT Transaction discarded because of previous errors.
		MULTI => +OK
		CLIENT FOO => -ERR unknown subcommand…
		EXEC => -EXECABORT Transaction discarded because of previous errors.
		MULTI => +OK
		SET a 5 => +QUEUED
		DISCARD => +OK
		GET a => $1 2
	`)
	c.expect("WATCH a b => +OK")
	other.expect("SET b 1 => +OK")
	c.expect(`
		MULTI => +OK
		WATCH a => -ERR WATCH inside MULTI is not allowed
		GET a => +QUEUED
		PING => +QUEUED
		EXEC => *-1
		MULTI => +OK
		GET a => +QUEUED
		EXEC => *1 $1 2
		WATCH b => +OK
	`)
	other.expect("SET b 2 => +OK")
	c.expect("UNWATCH => +OK\nMULTI => +OK\nGET b => +QUEUED\nEXEC => *1 $1 2")
	c.expect("HELLO 3 => %7…\nWATCH b => +OK")
	other.expect("SET b 3 => +OK")
	c.expect("MULTI => +OK\nCLIENT INFO => +QUEUED\nEXEC => _")
}

// A client that watches again and again takes no more memory, and still notices the first change.
func TestWatchAgain(t *testing.T) {
	all := start(t, nil)
	own := &conn{server: all.servers[0]} // a served connection belongs to its goroutine
	for _, line := range []string{"WATCH a a", "WATCH a"} {
		if err := watch(own, bytes.Fields([]byte(line))); err != nil || len(own.watches) != 1 {
			t.Errorf("after %s, %d keys are watched: %v", line, len(own.watches), err)
		}
	}
	c := all.dial(0)
	c.expect("WATCH a a => +OK\nSET a 1 => +OK\nWATCH a => +OK")
	c.expect("MULTI => +OK\nGET a => +QUEUED\nEXEC => *-1")
	large := strings.Repeat("x", maxLine/2)
	for i := range maxWatched / len(large) {
		if got := c.do(fmt.Sprint("WATCH ", i, large)); got != "+OK" {
			want := "-ERR too many keys are watched: forget them with UNWATCH"
			if got != want || i < maxWatched/len(large)-1 {
				t.Errorf("key %d: %s", i, got)
			}
			return
		}
	}
	t.Error("a client may watch any number of keys")
}

// A read-only transaction notices that a watched key has expired.
func TestWatchExpiry(t *testing.T) {
	all := start(t, nil)
	c := all.dial(0)
	all.await(func() bool {
		c.expect("SET a 1 PX 1 => +OK\nWATCH a => +OK\nMULTI => +OK\nGET b => +QUEUED")
		return c.do("EXEC") == "*-1"
	})
}

// WATCH of a key whose time is over watches a missing key, also before the store's next log entry.
func TestWatchAfterExpiry(t *testing.T) {
	all := startRising(t, 0, nil)
	c := all.dial(0)
	const rounds = 12
	aborted := 0
	for range rounds {
		c.expect("SET a 1 PX 1 => +OK")
		time.Sleep(5 * time.Millisecond)
		c.expect("WATCH a => +OK\nMULTI => +OK")
		if c.do("EXEC") != "*0" {
			aborted++
		}
	}
	if aborted > rounds/3 { // on a busy machine the replicated clock may stand still
		t.Errorf("%d of %d transactions abort", aborted, rounds)
	}
}
