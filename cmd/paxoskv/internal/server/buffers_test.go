package server

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/paxos/control"
)

// field returns a number of a client's line in CLIENT LIST, or 0.
func (c *client) field(id, name string) int {
	_, rest, _ := strings.Cut(c.do("CLIENT LIST ID "+id), " "+name+"=")
	value, _, _ := strings.Cut(rest, " ")
	return int(number([]byte(value)))
}

// hoarders starts a trio whose key "mb" has a megabyte, and returns a client and a function that
// connects further ones over small sockets. The log is that of the first server.
func hoarders(t *testing.T) (all *trio, operator *client, log *logLines,
	connect func(name string) (c *client, id string)) {
	log = new(logLines)
	all = start(t, log.attach)
	operator, address := all.dial(0), all.listen(0, plain)
	operator.expect("SETRANGE mb 1048575 x => :1048576")
	return all, operator, log, func(name string) (*client, string) {
		c := all.dialAt(address, nil)
		c.do("CLIENT SETNAME " + name)
		return c, c.id()
	}
}

// gets asks for n megabytes in n requests.
func gets(n int) string { return strings.Repeat("GET mb\r\nPING\r\n", n) }

func TestBuffersAreShown(t *testing.T) {
	all, operator, _, connect := hoarders(t)
	s := all.servers[0]
	deaf, deafID := connect("deaf")
	half, halfID := connect("half")
	multi, multiID := connect("multi")
	listener, listenerID := connect("listener")
	deaf.sendAll(gets(6))
	half.sendAll("*2\r\n$4\r\nECHO\r\n$3000000\r\n" + strings.Repeat("x", 2_000_000))
	multi.sendAll("MULTI\r\n" + strings.Repeat("GET a\r\n", 10_000))
	listener.do("SUBSCRIBE " + strings.Repeat("x", 50_000))
	all.await(func() bool {
		return operator.field(deafID, "omem") > 4<<20 && operator.field(halfID, "qbuf") > 2e6 &&
			operator.field(multiID, "tot-mem") > 900_000 &&
			operator.field(listenerID, "tot-mem") > 50_000
	})
	got := operator.info()
	var status control.Status
	s.status(&status)
	if got["mem_clients_normal"] < 7e6 || got["client_recent_max_input_buffer"] < 2e6 ||
		got["client_recent_max_output_buffer"] < 4<<20 ||
		operator.field(deafID, "tot-mem") < 4<<20 ||
		status.Application["client_input_bytes"] < 29e5 ||
		status.Application["client_output_bytes"] < 4<<20 {
		t.Errorf("INFO has %v, and the status %v", got, status.Application)
	}
	half.expect(strings.Repeat("x", 1_000_000) + " => $3000000…")
	all.await(func() bool { return operator.field(halfID, "tot-mem") == defaultBuffer })
	for _, c := range []*client{deaf, half, multi, listener, operator} {
		c.Close()
	}
	all.await(func() bool { return s.buffers.total() == 0 })
}

func TestLargestClientIsClosed(t *testing.T) {
	all, operator, log, connect := hoarders(t)
	operator.expect("CONFIG SET maxmemory-clients 20mb => +OK")
	spared, sparedID := connect("spared")
	large, largeID := connect("large")
	small, _ := connect("small")
	spared.expect("CLIENT NO-EVICT ON => +OK")
	spared.sendAll(gets(10))
	large.sendAll(gets(7))
	all.await(func() bool {
		return operator.field(sparedID, "omem") > 9<<20 && operator.field(largeID, "omem") > 6<<20
	})
	small.sendAll(gets(5))
	log.await(t, "id="+largeID, "addr="+large.LocalAddr().String(), "name=large",
		"--maxmemory-clients (20.00M)")
	for c, n := range map[*client]int{spared: 10, small: 5} {
		for range n {
			c.expectReply("$1048576 …", "+PONG")
		}
	}
	if got := operator.info()["evicted_clients"]; got != 1 || log.count("closed client") != 1 {
		t.Errorf("%d clients were evicted", got)
	}
}

func TestLimitsOfOneClient(t *testing.T) {
	all, operator, log, connect := hoarders(t)
	command := "*2\r\n$4\r\nECHO\r\n$9000000\r\n" + strings.Repeat("x", 4<<20)
	for i, test := range []struct{ setting, value, text, counter string }{
		{"client-query-buffer-limit", "1mb", command, "client_query_buffer_limit_disconnections"},
		{"client-query-buffer-limit", "2mb", "BLPOP q 0\r\n" + command,
			"client_query_buffer_limit_disconnections"},
		{"client-output-buffer-limit", "'normal 2mb 0 0'", gets(8),
			"client_output_buffer_limit_disconnections"},
		{"maxmemory-clients", "1mb", "MULTI\r\n" + strings.Repeat("GET a\r\n", 20_000),
			"evicted_clients"},
	} {
		operator.expect("CONFIG RESETSTAT => +OK\nCONFIG SET " + test.setting + " " + test.value +
			" => +OK")
		c, id := connect(fmt.Sprint("case", i))
		_, _ = io.WriteString(c, test.text) // the replica may close before the end
		log.await(t, "id="+id, "--"+test.setting)
		if got := operator.info()[test.counter]; got != 1 {
			t.Errorf("%s is %d", test.counter, got)
		}
	}
	operator.Close()
	all.await(func() bool { return all.servers[0].buffers.total() == 0 })
}

// Only the password gives a client room for replies. It keeps that room after RESET.
func TestLimitWithoutPassword(t *testing.T) {
	var log logLines
	all := start(t, func(c *Config) {
		log.attach(c)
		c.Password = "secret"
	})
	address := all.listen(0, plain)
	stranger, known := all.dialAt(address, nil), all.dialAt(address, nil)
	_, _ = io.WriteString(stranger, strings.Repeat("A\r\n", 50_000))
	log.await(t, stranger.LocalAddr().String(), "without a password")
	known.expect("AUTH secret => +OK\nSETRANGE mb 1048575 x => :1048576")
	known.send("GET mb\r\nRESET")
	all.await(func() bool {
		return slices.ContainsFunc(all.servers[0].allClients(), func(c *conn) bool {
			return c.outbox.backlog().chunks == 2
		})
	})
	known.expectReply("$1048576 …", "+RESET")
}

func TestSoftLimit(t *testing.T) {
	all, operator, log, connect := hoarders(t)
	operator.expect("CONFIG SET client-output-buffer-limit 'normal 0 1mb 1000' => +OK")
	c, id := connect("slow")
	c.sendAll(gets(4))
	all.await(func() bool { return operator.field(id, "omem") > 2<<20 })
	s, now := all.servers[0], time.Now()
	s.checkClients(now)
	s.checkClients(now.Add(500 * time.Second))
	if operator.field(id, "omem") == 0 {
		t.Error("the client is closed early")
	}
	s.checkClients(now.Add(1001 * time.Second))
	log.await(t, "name=slow", "soft limit")
}

// The timeout closes clients that neither send nor read. It spares those that wait for the server.
func TestIdleTimeout(t *testing.T) {
	all, operator, _, connect := hoarders(t)
	s := all.servers[0]
	onLoop, subscriber, blocked, paused := all.loopClient(0), all.dial(0), all.dial(0), all.dial(0)
	deaf, deafID := connect("deaf")
	deaf.sendAll(gets(4))
	all.await(func() bool { return operator.field(deafID, "omem") > 3<<20 })
	subscriber.do("SUBSCRIBE news")
	blocked.send("BLPOP q 0")
	all.awaitBlocked(0, 1)
	operator.expect("CONFIG SET timeout 1000 => +OK\nCLIENT PAUSE 600000 WRITE => +OK")
	before := s.stats.commands.Load()
	paused.send("RPUSH q a")
	all.await(func() bool { return s.stats.commands.Load() > before })
	now := time.Now()
	s.checkClients(now.Add(500 * time.Second))
	operator.expect("PING => +PONG")
	all.await(func() bool {
		now = now.Add(2000 * time.Second)
		s.checkClients(now)
		return s.clients.count() <= 3
	})
	onLoop.expectReply("closed")
	operator.expectReply("closed")
	all.dial(0).expect("CLIENT UNPAUSE => +OK")
	paused.expectReply(":1")
	blocked.expectReply("*2 $1 q $1 a")
	subscriber.expect("PING => *2…")
}

// A client that is reading a long reply is not idle.
func TestReadingIsNotIdle(t *testing.T) {
	c, now := &conn{}, time.Now()
	c.info.seen = now.Add(-time.Hour)
	for _, step := range []struct {
		writes uint64
		want   time.Duration
	}{{1, 0}, {2, 0}, {2, time.Second}} {
		now = now.Add(time.Second)
		if got := c.idleTime(backlog{writes: step.writes}, now); got != step.want {
			t.Errorf("%+v: idle for %v", step, got)
		}
	}
}

// The memory of a large reply serves other clients only after its own has read it.
func TestUnreadReplyIsNotRecycled(t *testing.T) {
	all, operator, _, connect := hoarders(t)
	want := operator.do("GET mb")
	operator.expect("SETRANGE other 1048575 y => :1048576")
	slow, id := connect("slow")
	const replies = 8
	slow.sendAll(strings.Repeat("GET mb\r\nPING\r\nGET other\r\nPING\r\n", replies))
	all.await(func() bool { return operator.field(id, "omem") > replies<<20 })
	for i := range 4 * replies {
		if got := slow.reply(); i%4 == 0 && got != want {
			t.Fatalf("reply %d ends with %q", i, got[len(got)-3:])
		}
	}
}
