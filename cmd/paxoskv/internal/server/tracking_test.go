package server

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/store"
)

const invalidates = ">2 $10 invalidate "

func (c *trio) tracking(options string) *client {
	own := c.dial(0)
	own.expect("HELLO 3 => %7…\nCLIENT TRACKING ON " + options + " => +OK")
	return own
}

// invalidated returns the keys that earlier writes have invalidated, with _ for all.
func invalidated(c *client) (keys string) {
	c.send("DBSIZE\r\nECHO end")
	for _, last := range []string{"$3 end", "+PONG"} {
		for got := c.reply(); got != last; got = c.reply() {
			if got[0] == '-' || got == "closed" {
				c.t.Fatal(got)
			} else if strings.HasPrefix(got, invalidates) {
				keys += got[strings.LastIndex(got, " ")+1:]
			}
		}
		if last != "+PONG" {
			c.send("PING") // behind the messages that were held
		}
	}
	return keys
}

func TestTracking(t *testing.T) {
	all := startRising(t, 0, nil).heavy()
	other := all.dial(1)
	const abc = "MSET a 1 b 1 c 1"
	for _, test := range []struct{ options, own, others, want string }{
		{"", "GET a;HLEN b", abc + ";" + abc, "ab"},
		{"", "SET a 1 EX 900;GET a;INCR b", "PERSIST a;DEL b", "a"},
		{"", "RPUSH a 1;LLEN a;LLEN b", "LREM a 0 2;LMOVE a b LEFT LEFT", "ba"},
		{"", "SET a 1;MGET a b", "RENAME a b", "ab"},
		{"", "GET a;SET a 1", "PING", "a"},
		{"", "PUBLISH news 1;SET a 1;GET a", abc, "a"},
		{"", `EVAL "return redis.call('get','b')" 0`, `EVAL "redis.call('set','b',1)" 0`, "b"},
		{"", "GET a", "FLUSHALL;" + abc, "_"},
		{"", "CONFIG SET maxmemory 0;MULTI;EXEC", "SWAPDB 0 1;FLUSHDB", "__"},
		{"", "GET a;CLIENT TRACKING OFF", abc, ""},
		{"", "GET a;RESET", abc, ""},
		{"NOLOOP", "MGET a b;MSET a 2 b 2", "DEL b", "b"},
		{"OPTIN", "GET a;CLIENT CACHING YES;GET b;GET c", abc, "b"},
		{"OPTIN", "CLIENT CACHING YES;MULTI;PTTL a;GET b;EXEC;GET c", abc, "ab"},
		{"OPTOUT", "GET a;CLIENT CACHING NO;GET b;GET c", abc, "ac"},
		{"BCAST NOLOOP", "SET d 1", abc + ";DEL a", "abca"},
		{"BCAST PREFIX a", "GET b;CLIENT TRACKING ON BCAST PREFIX cc", abc + " ccc 1", "accc"},
	} {
		other.do("FLUSHALL")
		all.awaitApplied()
		c := all.tracking(test.options)
		c.send(strings.ReplaceAll(test.own, ";", "\r\n"))
		got := invalidated(c)
		for line := range strings.SplitSeq(test.others, ";") {
			other.do(line)
		}
		got += invalidated(c)
		if got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
		c.Close()
	}
	s := all.servers[0]
	all.await(func() (free bool) {
		s.replica.Peek(func() {
			free = s.Store.Observer == nil && s.buffers.tracked.Load() == 0
		})
		return free
	})
	other.expect(`CLIENT TRACKING ON => -ERR tracking needs RESP3…
		CLIENT CACHING YES => -ERR CLIENT CACHING takes…`)
	all.tracking("OPTIN NOLOOP").expect(`CLIENT TRACKING ON BCAST => -ERR You can't switch…
		CLIENT TRACKING ON PREFIX a => -ERR PREFIX option requires…
		CLIENT TRACKING ON BCAST PREFIX a PREFIX ab => -ERR Prefix "ab" overlaps…
		CLIENT TRACKING ON BCAST PREFIX ` + strings.Repeat("a", maxPrefix+1) + ` => -ERR a client…
		CLIENT TRACKING ON REDIRECT 1 => -ERR this server has no…
		CLIENT TRACKINGINFO => %3 $5 flags ~3 $2 on $5 optin $6 noloop $8 redirect :0 $8 prefixes *0
		MULTI => +OK
		CLIENT CACHING YES => -ERR Command not allowed…
		EXEC => -EXECABORT…`)
}

// An invalidation follows the reply to its read, and waits for nothing else.
func TestInvalidationOrder(t *testing.T) {
	all := startRising(t, 0, nil).heavy()
	c, other := all.tracking(""), all.dial(1)
	hears := func(want string) {
		t.Helper()
		if got := c.reply(); got != invalidates+want {
			t.Fatalf("got %.80q, want an invalidation of %s", got, want)
		}
	}
	for _, size := range []int{1, 2 * maxBurst} {
		other.do(fmt.Sprint("SETRANGE a ", size, " x"))
		c.expect(`EVAL "return {redis.call('get','a'), redis.call('del','a')}" 0 => *2…`)
		hears("*1 $1 a")
	}
	c.expect("GET a => _")
	c.send("BLPOP q 0")
	all.await(func() bool { return strings.Contains(other.do("CLIENT LIST"), "flags=b") })
	other.do("SET a 1")
	hears("*1 $1 a")

	c = all.tracking("NOLOOP") // an expiry is nobody's write
	c.do(`EVAL "redis.call('set','e',1,'px',20) redis.call('get','e')" 0`)
	hears("*1 $1 e")

	s := all.servers[0]
	s.replica.Peek(func() {
		var snapshot bytes.Buffer
		if s.Store.Checkpoint()(&snapshot) != nil || s.Store.Restore(&snapshot) != nil {
			t.Error("the snapshot fails")
		}
	})
	hears("_")
}

func TestTrackingWithoutQuorum(t *testing.T) {
	t.Parallel()
	all := startRising(t, 0, nil)
	c := all.tracking("")
	all.stop(1)
	all.stop(2)
	if got := c.reply(); got != invalidates+"_" {
		t.Error(got)
	}
}

// Keys beyond the table's limit are invalidated. So are all keys after an unobserved request.
func TestUntrackedReads(t *testing.T) {
	s := New(Config{})
	c := &cache{conn: &conn{server: s, endpoint: &s.endpoint}, tag: 1}
	r := &store.Request{Atomic: true}
	s.tracker.add(s.Store, c, trackingOptions{})
	s.tracker.prepare(c, r)
	s.tracker.finish(c)
	key := make([]byte, 1<<20-trackedSize)
	for i := range maxTracked>>20 + 2 {
		key[0] = byte(i)
		s.tracker.Read(r.Client, key)
	}
	if held := len(c.conn.outbox.held); held != 1+2 || s.buffers.tracked.Load() != maxTracked {
		t.Errorf("%d invalidations, %d bytes", held, s.buffers.tracked.Load())
	}
}

// CLIENT CACHING ends with a blocking command, whatever the client sends while it waits.
func TestCachingEndsAfterBlocking(t *testing.T) {
	all := startRising(t, 0, nil).heavy()
	c, s := all.tracking("OPTOUT"), all.servers[0]
	c.expect("CLIENT CACHING NO => +OK")
	c.send("BLMOVE q r LEFT LEFT 0")
	all.await(func() bool { return s.waiters.count.Load() == 1 })
	before := s.stats.received.Load()
	c.send("CLIENT TRACKINGINFO")
	all.await(func() bool { return s.stats.received.Load() > before })
	all.dial(1).do("RPUSH q x")
	c.expectReply("$1 x", "%3 $5 flags ~2 …")
}
