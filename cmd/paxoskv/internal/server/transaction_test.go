package server

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/store"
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
		WATCH => -ERR wrong number of arguments for 'watch' command
		SET a 5 => +QUEUED
		EXEC => -EXECABORT Transaction discarded because of previous errors.
		MULTI => +OK
		SET a 5 => +QUEUED
		EXEC x => -EXECABORT Transaction discarded because of: wrong number of arguments…
		EXEC => -ERR EXEC without MULTI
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

// As in Redis, a wrong subcommand or a forbidden command discards the transaction. A wrong option
// fails by itself.
func TestWrongSubcommandInTransaction(t *testing.T) {
	c := startRising(t, 0, nil).dial(0)
	const arity = " => -ERR wrong number of arguments for "
	for _, wrong := range []string{
		"XGROUP NOSUCH s g => -ERR unknown subcommand 'NOSUCH'. Try XGROUP HELP.",
		"XGROUP CREATE s g" + arity + "'xgroup|create' command",
		"XGROUP HELP x" + arity + "'xgroup|help' command",
		"XINFO nosuch => -ERR unknown subcommand 'nosuch'. Try XINFO HELP.",
		"XINFO groups" + arity + "'xinfo|groups' command",
		"OBJECT nosuch a => -ERR unknown subcommand 'nosuch'. Try OBJECT HELP.",
		"object Encoding a b" + arity + "'object|encoding' command",
		"MEMORY nosuch => -ERR unknown subcommand 'nosuch'. Try MEMORY HELP.",
		"MEMORY USAGE" + arity + "'memory|usage' command",
		"SCRIPT nosuch => -ERR unknown subcommand 'nosuch'. Try SCRIPT HELP.",
		"SCRIPT LOAD" + arity + "'script|load' command",
		"SAVE => -ERR …", "DEBUG SLEEP 0 => -ERR …",
		"SHUTDOWN => -ERR …", "PSYNC ? -1 => -ERR …",
	} {
		c.expect("MULTI => +OK\nINCR n => +QUEUED\n" + wrong + `
			EXEC => -EXECABORT Transaction discarded because of previous errors.
			EXISTS n => :0
			` + wrong)
	}
	c.expect(`
		MULTI => +OK
		INCR n => +QUEUED
		SCRIPT FLUSH nosuch => +QUEUED
		XINFO HELP => +QUEUED
		EXEC => *3 :1 -ERR SCRIPT FLUSH only support SYNC|ASYNC option *3…
		MULTI => +OK
		INCR n => +QUEUED
		MEMORY STATS => +QUEUED
		EXEC => *2 :2 -ERR unknown subcommand…
	`)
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
	ttl := time.Millisecond
	all.await(func() bool {
		ttl *= 2 // until the key outlives the WATCH
		c.expect(fmt.Sprintf("SET a 1 PX %d => +OK\nWATCH a => +OK", ttl.Milliseconds()))
		time.Sleep(ttl)
		c.expect("MULTI => +OK\nGET b => +QUEUED")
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

// Pipelined transactions share a log entry, and their replies keep their order. That holds for one
// that began in an earlier burst, and beside those that must run alone.
func TestPipelinedTransactions(t *testing.T) {
	for _, level := range []uint32{feature.BurstTransactions - 1, feature.BurstTransactions} {
		all := startRisingTo(t, level, 0, nil)
		c := all.dial(0)
		c.expect("SET a 0 => +OK\nWATCH a => +OK\nMULTI => +OK")
		const n = 50
		before := all.applied.Load()
		c.send(strings.Repeat("INCR a\r\nEXEC\r\nGET b\r\nMULTI\r\n", n) + "GET a")
		for i := range n {
			c.expectReply("+QUEUED", fmt.Sprint("*1 :", i+1), "$-1", "+OK")
		}
		c.expectReply("+QUEUED")
		entries := all.applied.Load() - before
		if shared := entries < n/2; shared != (level == feature.BurstTransactions) {
			t.Errorf("level %d: %d transactions take %d entries", level, n, entries)
		}
		c.expect("EXEC => *1 $2 50\nWATCH a => +OK")
		c.send(strings.Join([]string{"INCR a", "MULTI", "INCR a", "EXEC",
			"MULTI", "MULTI", "INCR a", "PING", "EXEC", "INCR b", "MULTI", "NOSUCH", "EXEC",
			"MULTI", "INCR a", "DISCARD", "CLIENT REPLY OFF", "INCR b", "MULTI", "INCR a", "EXEC",
			"CLIENT REPLY ON", "MGET a b"}, "\r\n"))
		c.expectReply(":51", "+OK", "+QUEUED", "*-1",
			"+OK", "-ERR MULTI calls…", "+QUEUED", "+QUEUED", "*2 :52 +PONG",
			":1", "+OK", "-ERR unknown…", "-EXECABORT…", "+OK", "+QUEUED", "+OK",
			"+OK", "*2 $2 53 $1 2")
	}
}

// The store splits an expensive burst. Each acknowledgement still follows the right reply.
func TestAcksOfUnfinishedBurst(t *testing.T) {
	c := &conn{waiting: make([][][]byte, 1)}
	c.acknowledge("A")
	c.waiting = make([][][]byte, 3)
	c.acknowledge("B")
	for _, replies := range [][]string{{"1", "2"}, {"3", "4"}} {
		var result store.Result
		for _, reply := range replies {
			result.Add([]byte(reply))
		}
		c.passWithAcks(&result)
	}
	if got := string(c.out.Buffer); got != "1+A\r\n23+B\r\n4" || len(c.acks) > 0 {
		t.Errorf("got %q, and %v are left", got, c.acks)
	}
}
