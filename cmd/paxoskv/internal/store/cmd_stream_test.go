package store

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/rdb"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/replica"
)

// What Redis replies to all forms of the commands is compared by cmd/paxoskv/internal/kvcheck.

// IDs follow the clock of the client's replica, but never decrease.
func TestStreamIDs(t *testing.T) {
	c := newClient(t)
	for _, step := range []struct {
		wall time.Duration
		want string
	}{{5000, "5000-0"}, {5000, "5000-1"}, {3000, "5000-2"}, {5001, "5001-0"}} {
		c.wall = step.wall * time.Millisecond
		c.expect("XADD s * a 1 => $6 " + step.want)
	}
	c.expect(`
		XTRIM s MAXLEN 0 => :4
		TYPE s => +stream
		XADD s 5001-0 a 1 => -ERR The ID specified in XADD is equal or smaller than the target stream top item
		XADD s * a 1 => $6 5001-1
		XADD s 7000-18446744073709551615 a 1 => $25 7000-18446744073709551615
		XADD s 7000-* a 1 => -ERR The ID specified in XADD is equal or smaller than the target stream top item
		XADD s * a 1 => $6 7001-0
	`)
}

func TestStreamsByLevel(t *testing.T) {
	c := atLevel(t, 1)
	for _, command := range streamCommands {
		if got := c.do(command.name + " a b c d e f"); !strings.HasPrefix(got, "-ERR unknown command") {
			t.Errorf("%s: %s", command.name, got)
		}
	}
	c.expect("EVAL return(redis.pcall('xlen','s')) 0 => -" + errScriptUnknown.Error())
	if _, ok := c.Read(requestOf("XLEN s")); ok {
		t.Error("a read is unknown by a level that may be over")
	}
	c.applies = 2
	c.expect("EVAL return(redis.pcall('xlen','s')) 0 => :0\n" +
		"EVAL return(redis.pcall('xinfo','no')) 0 => -" + errScriptUnknown.Error() + ": 'xinfo no'")
}

// A consumer's entries become idle, go to another one, and are trimmed under it.
func TestPendingEntries(t *testing.T) {
	c := newClient(t)
	c.wall = time.Second
	c.expect(`
		XGROUP CREATE s g $ MKSTREAM => +OK
		XADD s 1 a 1 => $3 1-0
		XADD s 2 b 2 => $3 2-0
		XREADGROUP GROUP g x STREAMS s > => *1 *2 $1 s *2 *2 $3 1-0 *2 $1 a $1 1 *2 $3 2-0 *2 $1 b $1 2
	`)
	c.wall = 900 * time.Millisecond // at a replica whose clock is behind
	c.expect("XPENDING s g - + 1 => *1 *4 $3 1-0 $1 x :0 :1")
	c.wall = 1500 * time.Millisecond
	c.expect(`
		XPENDING s g IDLE 501 - + 9 => *0
		XPENDING s g IDLE 500 - + 1 => *1 *4 $3 1-0 $1 x :500 :1
		XINFO CONSUMERS s g => *1 *6 $4 name $1 x $7 pending :2 $4 idle :500
		XCLAIM s g y 501 1 => *0
		XCLAIM s g y 500 1 => *1 *2 $3 1-0 *2 $1 a $1 1
		XAUTOCLAIM s g y 501 0 JUSTID => *3 $3 0-0 *0 *0
		XAUTOCLAIM s g y 500 0 JUSTID => *3 $3 0-0 *1 $3 2-0 *0
		XTRIM s MINID 2 => :1
		XREADGROUP GROUP g y COUNT 1 STREAMS s 0 => *1 *2 $1 s *1 *2 $3 1-0 *-1
		XAUTOCLAIM s g x 1 0 => *3 $3 0-0 *0 *1 $3 1-0
		XACK s g 1 2 => :1
		XGROUP HELP x => -ERR wrong number of arguments for 'xgroup|help' command
	`)
	if got := c.do("XGROUP HELP"); !strings.HasPrefix(got, "*5 +XGROUP CREATE <key>") {
		t.Error(got)
	}
}

// As in Redis, WATCH notices changes of the entries alone.
func TestWatchedStream(t *testing.T) {
	c := newClient(t)
	c.do("XADD s 1 a 1")
	for line := range strings.SplitSeq("XGROUP CREATE s g 0; XREADGROUP GROUP g x STREAMS s >; "+
		"XCLAIM s g y 0 1; XACK s g 1; XGROUP DESTROY s g; XSETID s 2; XDEL s 7; XADD s 1 a 1; "+
		"XTRIM s MAXLEN 1; !XADD s 3 a 1; !XDEL s 3; !XTRIM s MAXLEN 0", "; ") {
		line, changes := strings.CutPrefix(line, "!")
		before := c.Version(0, []byte("s"))
		if got := c.do(line); (c.Version(0, []byte("s")) != before) != changes {
			t.Errorf("%s: %s; want a new version: %v", line, got, changes)
		}
	}
}

// A few bytes that ask for one large entry many times get a bounded reply.
func TestManyLargeEntries(t *testing.T) {
	c := newClient(t)
	c.do("XADD s 1 a " + strings.Repeat("x", 1000))
	c.do("XGROUP CREATE s g 0")
	c.do("XREADGROUP GROUP g c STREAMS s >")
	c.maxReplies = 2000
	keys, ids := strings.Repeat(" s", 100), strings.Repeat(" 0", 100)
	for _, line := range []string{"XREAD STREAMS" + keys + ids,
		"XREADGROUP GROUP g c STREAMS" + keys + ids, "XCLAIM s g c 0" + strings.Repeat(" 1", 100)} {
		if got := c.do(line); len(got) > 3100 {
			t.Errorf("%.20s: %d bytes", line, len(got))
		}
	}
}

// Installing a snapshot wakes blocked clients, since it may contain their data.
func TestRestoreWakes(t *testing.T) {
	c, woken := newClient(t), 0
	c.AllReady = func(int) { woken++ }
	var saved bytes.Buffer
	if err := c.Checkpoint()(&saved); err != nil {
		t.Fatal(err)
	}
	if err := c.Restore(&saved); err != nil || woken != Databases {
		t.Errorf("%v, and %d databases were woken", err, woken)
	}
}

func TestGroupsWhenMemoryIsFull(t *testing.T) {
	c := newClient(t)
	c.do("XGROUP CREATE s g 0 MKSTREAM")
	got := c.request(Request{Protocol: 2, MaxMemory: 1, Commands: [][][]byte{
		words("XGROUP CREATE s h 0"), words("XGROUP DESTROY s g")}})
	if want := "-" + errMemory.Error() + " :1"; got != want {
		t.Errorf("got %s", got)
	}
}

// heapOf returns how many bytes fn allocates, and how many more are in use after it.
func heapOf(fn func()) (allocated, kept int64) {
	before := memoryAtStart()
	fn()
	after := memory()
	return int64(after.TotalAlloc - before.TotalAlloc), int64(after.HeapAlloc - before.HeapAlloc)
}

// withStream returns a store with a stream of n entries, and a group that has read them.
func withStream(t *testing.T, n int) *client {
	c := newClient(t)
	add := Request{Protocol: 2}
	for range 1000 {
		add.Commands = append(add.Commands, words("XADD s * field 0123456789"))
	}
	for range n / 1000 {
		c.wall += time.Millisecond
		c.request(add)
	}
	c.do("XGROUP CREATE s g $")
	return c
}

// A long stream takes little memory. Beside a checkpoint, a step of a queue copies about as little
// of it as of a short one, and the checkpoint does not notice.
func TestLongStream(t *testing.T) {
	tier.Long(t)
	const entries = 1_000_000
	var long *client
	_, kept := heapOf(func() { long = withStream(t, entries) })
	t.Logf("the stream takes %d bytes", kept)
	if kept > 22*entries*3/2 {
		t.Error("that is more than 1.5 times the 22 bytes that Redis 7.0.15 takes for an entry")
	}
	var copied [2]int64
	for i, c := range []*client{withStream(t, 1000), long} {
		want, write := c.do("XINFO STREAM s FULL"), c.Checkpoint()
		copied[i], _ = heapOf(func() {
			c.do("XADD s * field new")
			c.do("XREADGROUP GROUP g c STREAMS s >")
			c.do("XDEL s 1-500")
			c.do("XTRIM s MINID 1-150")
		})
		var saved bytes.Buffer
		restored := newClient(t)
		if err := write(&saved); err != nil {
			t.Fatal(err)
		} else if err := restored.Restore(&saved); err != nil {
			t.Fatal(err)
		}
		restored.expect("XINFO STREAM s FULL => " + want)
	}
	if copied[1] > copied[0]+32<<10 {
		t.Errorf("a step allocates %d bytes, and %d with a short stream", copied[1], copied[0])
	}
}

func BenchmarkStream(b *testing.B) {
	const step = "XADD s * field 0123456789; XREADGROUP GROUP g c NOACK STREAMS s >"
	for _, test := range []struct {
		name, lines string
		entries     int
	}{
		{"rpush", "RPUSH l 0123456789", 0}, {"xadd", "XADD s * field 0123456789", 1e6},
		{"read short", step + "; XTRIM s MAXLEN ~ 1000", 1000},
		{"read long", step + "; XTRIM s MAXLEN ~ 1000000", 1e6},
	} {
		b.Run(test.name, func(b *testing.B) {
			c, r := withStream(new(testing.T), test.entries), Request{Protocol: 2}
			for line := range strings.SplitSeq(test.lines, ";") {
				r.Commands = append(r.Commands, words(line))
			}
			command := replica.Command{Data: r.Append(nil), Level: Level}
			for b.Loop() {
				c.Apply(command)
			}
			if reply := string(c.Apply(command)[1:]); reply[0] == '-' {
				b.Fatal(reply)
			}
		})
	}
}

func TestNamesAreBounded(t *testing.T) {
	c, name := newClient(t), strings.Repeat("n", maxNameLen+1)
	c.do("XADD s 1-1 f v")
	c.expect("XGROUP CREATE s g 0 => +OK \n XGROUP CREATECONSUMER s g " + name[1:] + " => :1")
	for _, form := range []string{"XGROUP CREATE s %s 0", "XGROUP CREATECONSUMER s g %s",
		"XREADGROUP GROUP g %s STREAMS s >", "XREADGROUP GROUP %s c STREAMS s >",
		"XCLAIM s g %s 0 1-1 FORCE", "XAUTOCLAIM s g %s 0 0"} {
		c.expect(fmt.Sprintf(form, name) + " => -" + errName.Error())
	}
	v := rdb.Value{Kind: "stream", Stream: &rdb.Stream{Groups: []rdb.Group{{Name: name}}}}
	if _, err := (&call{meter: meter{limit: unlimited}}).undump(rdb.Dump(&v)); err != errName {
		t.Errorf("a payload with such a group: %v", err)
	}
}

// A group's lag counts no entry that was removed before the group came to it, from level 6 on.
func TestLagAfterRemoval(t *testing.T) {
	const read = "; XREADGROUP GROUP g c STREAMS x >"
	for then, lags := range map[string][2]string{
		"XLEN x":                  {":3", ":3"},
		"XDEL x 3":                {"$-1", "$-1"},
		"XTRIM x MAXLEN 0":        {":3", ":0"},
		"XTRIM x MAXLEN 1":        {":3", ":1"},
		"XTRIM x MAXLEN 1" + read: {":2", ":0"},
		"XDEL x 2" + read:         {":1", ":0"},
	} {
		for i, want := range lags {
			c := atLevel(t, uint32(5+i))
			c.play("XADD x 1 f v; XGROUP CREATE x g 0" + read +
				"; XADD x 2 f v; XADD x 3 f v; XADD x 4 f v;" + then)
			if got := c.do("XINFO GROUPS x"); !strings.HasSuffix(got, "lag "+want) {
				t.Errorf("level %d, %s: %s, want %s", 5+i, then, got, want)
			}
		}
	}
}
