package store

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"
)

// Which events each command has is compared with Redis by cmd/paxoskv/internal/kvcheck.

// listen turns events on. received returns the messages since its last call.
func (c *client) listen(classes string) (received func() string) {
	var messages []string
	c.dataset.Publish = func(_ bool, channel, text []byte) int {
		messages = append(messages, strings.TrimPrefix(string(channel), "__key")+" "+string(text))
		return 1
	}
	c.expect("CONFIG SET notify-keyspace-events " + classes + " => +OK")
	return func() string {
		defer func() { messages = nil }()
		return strings.Join(messages, ", ")
	}
}

func TestEvents(t *testing.T) {
	c := newClient(t)
	received := c.listen("KEg$x")
	for _, step := range [][2]string{
		{"SET a 1 PX 5",
			"space@0__:a set, event@0__:set a, space@0__:a expire, event@0__:expire a"},
		{"RPUSH l 1", ""},
		{"SELECT 1", "space@0__:a expired, event@0__:expired a"},
		{"EVAL redis.call('set','b',1)return(('x'):rep(2^30)) 0", ""}, // it is taken back
		{"EVAL redis.call('set','b',1) 0", "space@1__:b set, event@1__:set b"},
	} {
		c.do(step[0])
		c.time += 3 * time.Millisecond
		if got := received(); got != step[1] {
			t.Errorf("%s: heard %q, want %q", step[0], got, step[1])
		}
	}
	if c.IsShort(requestOf("SET a 1").Append(nil)) {
		t.Error("the loop would publish")
	}
}

// A key that still waits for its removal has expired when a new one takes its place.
func TestExpiredKeyIsReplaced(t *testing.T) {
	for _, last := range []string{"SET last 1", "RPUSH last 1"} {
		c := newClient(t)
		c.eval("for i = 1, 1000 do redis.call('set', i, 1, 'px', 1) end", "0")
		c.do("SET last 1 PX 2")
		received := c.listen("Exn")
		c.time = time.Second
		c.do(last)
		if got := received(); !strings.HasSuffix(got, "expired last, event@0__:new last") {
			t.Errorf("%s: heard …%s", last, got[len(got)-50:])
		}
	}
}

func TestSettings(t *testing.T) {
	const failed = "-ERR CONFIG SET failed (possibly related to argument "
	c := newClient(t)
	c.expect(`
		SET a 1 => +OK
		CONFIG SET maxmemory 1 notify-keyspace-events Q => ` + failed + `'notify-keyspace-events') - Invalid event class character. Use 'Ag$lshzxeKEtdn'.
		CONFIG SET maxmemory 1tb => ` + failed + `'maxmemory') - argument must be a memory value
		SET b 1 => +OK
		MEMORY USAGE b SAMPLES 0 => :98
		MEMORY USAGE none => $-1
		EVAL return(redis.pcall('config','set','maxmemory',1)) 0 => -` + errScriptRefused.Error() + `
		CONFIG SET MaxMemory 1K notify-keyspace-events nEA => +OK
		SETRANGE a 1000 x => :1001
		SET c 1 => -` + errMemory.Error())
	var saved bytes.Buffer
	if err := c.Checkpoint()(&saved); err != nil {
		t.Fatal(err)
	}
	c = newClient(t)
	if err := c.Restore(&saved); err != nil {
		t.Fatal(err)
	}
	if s := c.Settings(); s.Events.String() != "AnE" || s.MaxMemory(7) != 1000 {
		t.Errorf("after a checkpoint: %+v", s)
	}
	c.do("CONFIG SET maxmemory 0")
	if got := c.request(Request{Protocol: 2, MaxMemory: 1,
		Commands: [][][]byte{words("SET c 1")}}); got != "+OK" {
		t.Errorf("the limit of a request holds: %s", got)
	}
	for _, line := range []string{"CONFIG SET maxmemory 1", "MEMORY USAGE a"} {
		if got := atLevel(t, 1).do(line); !strings.HasPrefix(got, "-ERR unknown command") {
			t.Errorf("%s at level 1: %s", line, got)
		}
	}
}

// A read that has to go through the log counts once.
func TestCounts(t *testing.T) {
	c := newClient(t)
	c.request(*requestOf("SET a 1 PX 5; INCR a; GET none"))
	if _, ok := c.Read(requestOf("MGET a a none")); !ok {
		c.do("MGET a a none")
	}
	c.time = time.Second
	c.do("DEL b")
	if c.Counts != (Counts{Expired: 1, Hits: 2, Misses: 2}) {
		t.Errorf("%+v", c.Counts)
	}
}

// SET emits "expired" for a key that awaits deletion, even if it could overwrite it in place.
func TestEventsOfADeadKey(t *testing.T) {
	c := newClient(t)
	received := c.listen("Exn")
	c.do("SET k 1 PX 5")
	for i := range expireAtOnce {
		c.do(fmt.Sprint("SET early", i, " 1 PX 1"))
	}
	received()
	c.time += time.Second
	c.do("SET k 2 EX 100")
	if got := received(); !strings.HasSuffix(got, "event@0__:expired k, event@0__:new k") {
		t.Errorf("the last events: %s", got[max(0, len(got)-80):])
	}
}

func TestOnlyTheServerConfigures(t *testing.T) {
	newClient(t).expect("CONFİG SET maxmemory 1 => -ERR syntax error")
}
