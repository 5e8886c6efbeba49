package store

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/replica"
)

func transaction(lines ...string) Request {
	r := burst(lines...)
	r.Atomic = true
	return r
}

func burst(lines ...string) Request {
	r := Request{Protocol: 2}
	for _, line := range lines {
		r.Commands = append(r.Commands, words(line))
	}
	return r
}

func allocatedBy(fn func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	fn()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// A script over its budget ends, also within pcall, and leaves nothing. Level 3 has no budget.
func TestScriptsOverBudget(t *testing.T) {
	for _, test := range []struct {
		call string
		want error
	}{
		{"'keys', 'job:*'", errWork},
		{"'lpos', 'list', 'none'", errWork},
		{"'setbit', 'seen' .. i, 400000, 1", errSpace},
		{"'copy', 'list', 'list' .. i", errSpace},
	} {
		for _, level := range []uint32{3, 4} {
			c := atLevel(t, level)
			c.eachKey(1000, setSmall)
			c.do("RPUSH list" + strings.Repeat(" x", 2000))
			c.budget = work{1_000_000, 1_000_000}
			got := c.eval("redis.call('set', 'a', 1) for i = 1, 100 do pcall(redis.pcall, "+
				test.call+") end return 'done'", "0")
			want, exists := "-"+test.want.Error(), ":0"
			if level == 3 {
				want, exists = "$4 done", ":1"
			}
			if !strings.HasPrefix(got, want) || c.do("EXISTS a") != exists {
				t.Errorf("level %d, %s: %s", level, test.call, got)
			}
		}
	}
}

// The scripts of a transaction share its budget.
func TestScriptsShareBudget(t *testing.T) {
	c := newClient(t)
	c.budget.steps = 10_000_000
	const line = "EVAL return#('x'):rep(8e6) 0"
	if got := c.request(transaction(line, line)); got != "*2 :8000000 :8000000" {
		t.Error(got)
	}
	if got := c.request(transaction(line, line, line)); !strings.Contains(got, errWork.Error()) {
		t.Error(got)
	}
}

// What would take gigabytes is refused before it is allocated.
func TestRefusedBeforeAllocation(t *testing.T) {
	c := newClient(t)
	c.budget.bytes = 32 << 20
	c.do("SADD set " + strings.Repeat("m", 1<<14))
	c.do("SETRANGE text 200000 x")
	c.do("HSET hash f " + strings.Repeat("v", 200_000))
	for line, want := range map[string]error{
		"MGET" + strings.Repeat(" text", 3000):    errReplies,
		"HMGET hash" + strings.Repeat(" f", 3000): errReplies,
		"SRANDMEMBER set -100000":                 errReplies,
		"SETBIT a 4000000000 1":                   errSpace,
		"SETRANGE a 500000000 x":                  errSpace,
		"BITFIELD a SET u8 #500000000 1":          errSpace,
	} {
		var got string
		if n := allocatedBy(func() { got = c.do(line) }); got != "-"+want.Error() || n > 8<<20 {
			t.Errorf("%.40s: %d bytes, and %.100s", line, n, got)
		}
	}
}

// The memory of a refused script is free before the next request, which may be the same again.
func TestRefusedMemoryIsFreed(t *testing.T) {
	c := newClient(t)
	before := memory().HeapAlloc
	got := c.eval("for i = 1, 2 do redis.call('setbit', i, i * 2e9, 1) end", "0")
	var after runtime.MemStats
	runtime.ReadMemStats(&after)
	if !strings.HasPrefix(got, "-"+errSpace.Error()) || after.HeapAlloc > before+minWasted {
		t.Errorf("the heap has grown from %d to %d bytes: %s", before, after.HeapAlloc, got)
	}
}

// A large array has a reply for each name, and counts each key once.
func TestLargeArrayIsWhole(t *testing.T) {
	c := newClient(t)
	c.do("SETRANGE a 599999 x")
	r := burst("MGET a a none a")
	got, _ := c.Read(&r)
	if len(got) != 1+len("*4\r\n$-1\r\n")+3*(len("$600000\r\n\r\n")+600_000) ||
		c.Counts != (Counts{Hits: 3, Misses: 1}) {
		t.Errorf("%d bytes, and %+v", len(got), c.Counts)
	}
}

// A string that grows in steps is charged for its reallocations.
func TestGrowthPaysForMoves(t *testing.T) {
	c := newClient(t)
	const grows = "for i = 1, 100 do redis.call('setrange', 'a', i * 1e5, 'x') end"
	r := transaction("EVAL script 0")
	r.Commands[0][1] = []byte(grows)
	if n := allocatedBy(func() { c.request(r) }); n > 2*uint64(c.call.paid().bytes) {
		t.Errorf("it allocated %d bytes, and paid for %d", n, c.call.paid().bytes)
	}
}

// A script that is undone gives back the memory to which it extended a string.
func TestUndoneStringShrinks(t *testing.T) {
	c := newClient(t)
	c.do("SETRANGE a 2000 x")
	c.eval("redis.call('setrange', 'a', 1000000, 'x')"+cutOff, "0")
	if n := cap(c.databases[0].keys.get("a").entry().value.(*text).bytes); n > 5000 {
		t.Errorf("the string keeps %d bytes", n)
	}
}

// A command that is linear in its values always fits, and leaves budget for small ones after it.
// One that reads them repeatedly does not, nor do many such commands.
func TestLinearCommandsFit(t *testing.T) {
	l := newLab(t, 3)
	for _, form := range []string{"keys *", "scan 0 COUNT N", "sort list STORE to", "dump stream",
		"sort zset BY key* GET key*", "sunionstore to set set", "zunionstore to 2 zset set",
		"zinterstore to 2 zset set", "zrange zset 0 -1 WITHSCORES", "copy text to", "dump text",
		"bitop NOT to text", "hgetall hash", "spop set N", "lrem blanks 0 BLANK", "dump zset",
		"xreadgroup GROUP fresh c STREAMS stream >", "xinfo stream stream FULL COUNT 0",
		"xautoclaim stream g d 0 0 COUNT N", "zremrangebyrank zset 0 -1",
		"linsert list AFTER 1 x"} {
		c := l.store(form)
		c.budget = work{20_000, 20_000}
		r := transaction("SET a 1", "", "SET b 1")
		r.Commands[1] = l.sample(form)
		if got := c.request(r); !strings.HasPrefix(got, "*3 +OK") {
			t.Errorf("%s: %s", form, got)
		}
	}
	c := l.store("set")
	c.budget = work{20_000, 20_000}
	for _, r := range []Request{burst("SUNIONSTORE to" + strings.Repeat(" set", 30)),
		burst("SUNIONSTORE to set set set"),
		transaction("SMEMBERS set", "SMEMBERS set"),
		transaction(strings.Split("SMEMBERS set"+strings.Repeat(";GET a", 100), ";")...)} {
		if got := c.request(r); !strings.Contains(got, " budget of ") {
			t.Errorf("%.40q: %.40s", r.Commands, got)
		}
	}
}

// A hundredth of three million small commands fits a hundredth of the budget.
func TestSmallCommandsFit(t *testing.T) {
	for _, call := range tier.Variants(t, 2, "'set', 'user:1000000' .. i, i",
		"'zadd', 'z', i, i", "'rpush', 'l', i", "'sadd', 's', i", "'hset', 'h', i, i",
		"'incr', 'key:' .. i", "'get', 'key:' .. i", "'expire', 'key:' .. i, 100",
		"'del', 'key:' .. i", "'publish', 'news', i") {
		c := newClient(t)
		c.eval("for i = 1, 30000 do redis.call('set', 'key:' .. i, 1) end", "0")
		c.budget = work{defaultBudget.steps / 100, defaultBudget.bytes / 100}
		if got := c.eval("for i = 1, 30000 do redis.call("+call+") end", "0"); got != "$-1" {
			t.Errorf("%s: %s", call, got)
		}
	}
}

// An expensive log entry stops early, and each of its commands has a full budget.
func TestBurstsAreCut(t *testing.T) {
	c := newClient(t)
	c.eachKey(1000, setSmall)
	c.budget.steps = 100_000
	r := burst("KEYS none", "INCR a", "KEYS none", "INCR a")
	for _, test := range []struct {
		level uint32
		want  string
	}{{3, "\x00*0\r\n:1\r\n*0\r\n:2\r\n"}, {4, "\x80*0\r\n:3\r\n"}} {
		got := c.Apply(replica.Command{Data: r.Append(nil), Level: test.level})
		if string(got) != test.want {
			t.Errorf("level %d: %q", test.level, got)
		}
	}
}

// Reads that skip the log have a budget, at every level.
func TestReadsHaveBudget(t *testing.T) {
	c := atLevel(t, 3)
	c.do("SET " + strings.Repeat("a", 10_000) + " 1")
	c.budget.steps = 1_000_000
	r := burst("KEYS *"+strings.Repeat("a", 5000)+"b*", "KEYS none")
	if got, _ := c.Read(&r); string(got) != "\x80-"+errWork.Error()+"\r\n" {
		t.Errorf("%q", got)
	}
}

// The number of digits in a subscriber count must not decide whether a reply fits, and so whether a
// later write runs.
func TestSubscribersDecideNothing(t *testing.T) {
	for limit := 30; limit < 70; limit++ {
		var states [2]string
		for i, receivers := range []int{1, 1e9} {
			c := newClient(t)
			c.maxReplies = limit
			c.dataset.Publish = func(bool, []byte, []byte) int { return receivers }
			c.do("SET a " + strings.Repeat("x", 29))
			c.request(burst("PUBLISH b c", "GET a", "SET a 1"))
			states[i] = c.state()
		}
		if states[0] != states[1] {
			t.Fatalf("with a limit of %d bytes the replicas differ", limit)
		}
	}
}

// Two replicas pay the same for each request, and refuse the same. One of them freezes its state,
// loads checkpoints, answers reads, has subscribers, and may keep the requests.
func TestReplicasPayAlike(t *testing.T) {
	h := history{random: rand.New(rand.NewPCG(4, 2))}
	plain, busy := newDataset(), newDataset()
	busy.Publish = func(bool, []byte, []byte) int { return 0 }
	refused := 0
	for i := range 4000 {
		r := Request{Protocol: 2, Wall: time.Hour, Atomic: h.random.IntN(3) > 0}
		for range 1 + h.random.IntN(6) {
			r.Commands = append(r.Commands, [][][]byte{h.command(), h.command(), h.script(),
				words(randomWrite(h.random))}[h.random.IntN(4)])
		}
		if i == 2000 {
			r = burst("CONFIG SET notify-keyspace-events KEAn")
		}
		plain.budget = work{h.random.IntN(600_000), h.random.IntN(60_000)}
		busy.budget = plain.budget
		var saved bytes.Buffer
		switch h.random.IntN(100) {
		case 0, 1, 2, 3:
			busy.Checkpoint()
		case 4, 5, 6, 7:
			busy.Read(&r)
		case 8:
			if busy.Checkpoint()(&saved) != nil || busy.Restore(&saved) != nil {
				t.Fatal("a checkpoint does not load")
			}
		}
		c := replica.Command{Data: r.Append(nil), Position: uint64(i), Level: Level,
			Time: time.Duration(i) * time.Millisecond}
		want := plain.Apply(c)
		c.Data, c.Given = r.Append(nil), true
		if got := busy.Apply(c); !bytes.Equal(got, want) || busy.call.spent != plain.call.spent {
			t.Fatalf("request %d: paid %+v and %+v for %.30q", i, plain.call.spent,
				busy.call.spent, r.Commands)
		}
		refused += bytes.Count(want, []byte(" budget of "))
	}
	if (&client{dataset: plain, t: t}).state() != (&client{dataset: busy, t: t}).state() {
		t.Error("the states differ")
	}
	if refused < 100 {
		t.Errorf("only %d requests were refused", refused)
	}
}

// SORT pays once for the strings that its patterns name, so the largest reply fits. What it stores
// shares no memory with them.
func TestSortPaysOnceForOtherKeys(t *testing.T) {
	c := newClient(t)
	c.do("RPUSH ids 1 2")
	c.do("SETRANGE text1 99999 b")
	c.do("SETRANGE text2 99999 a")
	c.budget.bytes = 250_000
	for _, line := range []string{"SORT ids GET text*", "SORT ids BY text* ALPHA GET text* STORE to"} {
		if got := c.do(line); got[0] == '-' {
			t.Fatalf("%s: %s", line, got)
		}
	}
	c.do("SETRANGE text2 99999 c")
	if got := c.do("LINDEX to 0"); !strings.HasSuffix(got, "a") {
		t.Errorf("the stored element ends in %q", got[len(got)-1])
	}
}
