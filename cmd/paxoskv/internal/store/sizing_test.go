package store

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/replica"
)

// fullStore returns a store with the maxmemory of the smallest machine, and nearly that much data.
func fullStore(t *testing.T, level uint32) *client {
	c := atLevel(t, level)
	c.do(fmt.Sprint("CONFIG SET maxmemory ", minSized))
	c.do("XGROUP CREATE stream g 0 MKSTREAM")
	element := strings.Repeat("x", 1<<20)
	for i := 1; i <= 21; i++ {
		for _, form := range []string{"RPUSH list %d%s", "SADD set %d%s", "ZADD zset 1 %d%s",
			"XADD stream %d-1 f %s"} {
			c.do(fmt.Sprintf(form, i, element))
		}
	}
	return c
}

// In a full store, whatever would take more than the machine has left is refused, and changes
// nothing. The data can still be read in parts, and deleted.
func TestCommandsFitTheMachine(t *testing.T) {
	tier.OneGoroutine(t)
	c := fullStore(t, Level)
	budget, size := MemoryBudget(minSized, c.Bytes()), c.Bytes()
	const pending = "XPENDING stream g"
	nonePending := c.do(pending)
	requests := []Request{transaction(strings.Split(strings.Repeat("LINDEX list 0;", 99)+"DEL set", ";")...)}
	for _, line := range []string{"SETBIT b 4200000000 1", "SETRANGE b 30000000 x", "COPY set to",
		"SUNIONSTORE to set", "DUMP list", "LRANGE list 0 -1", "SMEMBERS set", "LPOP list 99",
		"RPOP list 99", "SPOP set 99", "ZPOPMIN zset 99", "ZPOPMAX zset 99",
		"LMPOP 1 list LEFT COUNT 99", "BZMPOP 0 1 zset MIN COUNT 99",
		"XREADGROUP GROUP g c STREAMS stream >",
		"XCLAIM stream g c 0" + strings.Repeat(" 1-1", 99) + " FORCE"} {
		requests = append(requests, burst(line))
	}
	for _, script := range []string{
		"for i = 1, 1e9 do redis.call('set', i, ('v'):rep(1000)) end",
		"local t = {} while true do t[#t + 1] = {id = #t} end",
		"local t = {} for i = 0, 1e9 do t[i] = redis.call('lindex', 'list', i % 21) end",
		"local t = {1} for i = 1, 40 do t = {t, t} end return t",
		"local t = {ok = ('x'):rep(1e5)} for i = 1, 40 do t = {t, t} end return t",
		"return " + strings.Repeat("(", 200_000),
	} {
		r := burst("EVAL script 0")
		r.Commands[0][1] = []byte(script)
		requests = append(requests, r)
	}
	for _, r := range requests {
		var got string
		allocated := allocatedBy(func() { got = c.request(r) })
		c.do("SCRIPT FLUSH")
		isRefused := got[0] == '-' && strings.Contains(got, " memory ")
		if !isRefused || allocated > 8*uint64(budget) || c.Bytes() != size ||
			c.do(pending) != nonePending {
			t.Fatalf("%.60q: %d bytes, and %.80s", r.Commands[0], allocated, got)
		}
	}
	if got := c.do("LPOP list 10"); !strings.HasPrefix(got, "*10 ") {
		t.Errorf("a part of the list: %.80s", got)
	}
	c.expect("CONFIG SET maxmemory 1 => +OK\nDEL set zset => :2\nFLUSHALL => +OK")
}

// The budget grows with the room that the data leaves. Level 9 has one budget for all machines.
func TestBudgetFollowsMaxMemory(t *testing.T) {
	for _, test := range []struct {
		level           uint32
		maxMemory, want string
	}{{9, "100mb", ":"}, {10, "0", ":"}, {10, "110mb", ":"},
		{10, "100mb", "-" + errSized.Error()}} {
		c := atLevel(t, test.level)
		c.do("CONFIG SET maxmemory " + test.maxMemory)
		if got := c.do("SETRANGE a 85000000 x"); !strings.HasPrefix(got, test.want) {
			t.Errorf("%+v: %s", test, got)
		}
	}
}

// Scripts that maxmemory does not stop cannot fill the machine by running again and again.
func TestExemptGrowthEnds(t *testing.T) {
	c := newClient(t)
	c.do("CONFIG SET maxmemory 1mb")
	const grow = "#!lua flags=allow-oom\nreturn redis.call('setrange', KEYS[1], 4e6, 'x')"
	got := ""
	for i := 0; i < 50 && !strings.HasPrefix(got, "-"); i++ {
		got = c.eval(grow, fmt.Sprint("1 ", i))
	}
	if got != "-"+errMemory.Error() || c.Bytes() > MaxDataBytes(1<<20) {
		t.Fatalf("%d bytes, and %s", c.Bytes(), got)
	}
	c.expect("CONFIG SET maxmemory 0 => +OK\nSETRANGE more 9000000 x => :9000001")
	c.expect("CONFIG SET maxmemory 1mb => +OK\nSCRIPT LOAD return(2) => -" + errMemory.Error())
	if got := c.eval("redis.call('del', 0) return redis.call('set', 'a', 1)", "0"); got != "+OK" {
		t.Errorf("a script that frees more than it adds: %s", got)
	}
}

// A blocked command that is refused has taken nothing, so nothing is put back for it.
func TestRefusedWaiterTakesNothing(t *testing.T) {
	tier.OneGoroutine(t)
	c := fullStore(t, Level)
	c.request(*Park(1, words("BLMPOP 0 1 queue LEFT COUNT 99")))
	c.do("RENAME list queue")
	c.request(*Cancel(1))
	c.expect("LLEN queue => :21")
}

func TestCompiledScriptsAreBounded(t *testing.T) {
	c := newClient(t)
	c.do("CONFIG SET maxmemory 50mb")
	for i := range 30 {
		c.eval(fmt.Sprint("return ", i, strings.Repeat(" ", 100_000)), "0")
	}
	bytes := 0
	for _, script := range c.scripts.compiled {
		if script != nil {
			bytes += compileBytes * len(script.text)
		}
	}
	if bytes == 0 || bytes > minSized/4 {
		t.Errorf("the compiled scripts take %d bytes", bytes)
	}
}

// heapWatch is a reader and a writer that records the peak of the live heap.
type heapWatch struct {
	io.Reader
	passed int
	peak   uint64
}

func (w *heapWatch) Write(b []byte) (int, error) {
	if before := w.passed >> 21; (w.passed+len(b))>>21 > before {
		w.peak = max(w.peak, memory().HeapAlloc)
	}
	w.passed += len(b)
	return len(b), nil
}

func (w *heapWatch) Read(b []byte) (int, error) {
	n, err := w.Reader.Read(b)
	_, _ = w.Write(b[:n])
	return n, err
}

// Saving, exporting and loading a store takes little memory, even if one key has all the data.
func TestLargeValuesAreStreamed(t *testing.T) {
	tier.OneGoroutine(t)
	const size = 16 << 20
	for _, form := range []string{"RPUSH a %d%s", "XADD a %d-1 f %s", "HSET a %d %s"} {
		c, restored := newClient(t), newClient(t)
		for i := 1; c.Bytes() < size; i++ {
			length := 3000
			if i == 7 {
				length = 2 * recordPart
			}
			c.do(fmt.Sprintf(form, i, strings.Repeat("x", length)))
		}
		var saved bytes.Buffer
		if err := c.Checkpoint()(&saved); err != nil {
			t.Fatal(err)
		}
		for name, step := range map[string]func(*heapWatch) error{
			"checkpoint": func(w *heapWatch) error { return c.Checkpoint()(w) },
			"export":     func(w *heapWatch) error { return c.Export()(w) },
			"restore":    func(w *heapWatch) error { return restored.Restore(w) },
		} {
			w := &heapWatch{Reader: bytes.NewReader(saved.Bytes())}
			err := step(w)
			if after := memory().HeapAlloc; err != nil || w.peak > after+size/4 {
				t.Errorf("%.5s, %s: %d bytes at the peak, and %d after: %v", form, name, w.peak,
					after, err)
			}
		}
		if restored.state() != c.state() {
			t.Errorf("%.5s: the restored store differs", form)
		}
		for _, cut := range []int{1, 2, size / 2} {
			if restored.Restore(bytes.NewReader(saved.Bytes()[:saved.Len()-cut])) == nil {
				t.Errorf("%.5s: a checkpoint without its last %d bytes loads", form, cut)
			}
		}
		runtime.KeepAlive(c)
	}
}

// A record ends where its length says, and not where a part of it does.
func TestLongRecordsLoadWhole(t *testing.T) {
	tier.OneGoroutine(t)
	for first := range 8 { // one of them ends a topic at the end of the first part
		c, restored := newClient(t), newClient(t)
		u := SubscriberUpdate{Node: 1, Next: 1}
		u.Counts = append(u.Counts, TopicCount{Topic{ToChannel, strings.Repeat("0", first)}, 1})
		for i := range recordPart / 7 {
			u.Counts = append(u.Counts, TopicCount{Topic{ToChannel, fmt.Sprint(10000 + i)}, 1})
		}
		c.request(*u.Request())
		var saved bytes.Buffer
		if c.Checkpoint()(&saved) != nil || restored.Restore(&saved) != nil ||
			restored.subscribers.all.Len() != len(u.Counts) {
			t.Errorf("%d of %d topics were loaded", restored.subscribers.all.Len(), len(u.Counts))
		}
	}
}

// These commands do little work beside the size of their values, and give the same replies at
// level 9, which charges more.
func TestChargesFollowTheWork(t *testing.T) {
	tier.OneGoroutine(t)
	stores := map[uint32]*client{9: atLevel(t, 9), 10: atLevel(t, 10)}
	others := ""
	for i := range 200 {
		others += fmt.Sprint(" seen", i)
	}
	for _, c := range stores {
		c.eval(`for i = 1, 5000 do
			redis.call('sadd', 'set', i) redis.call('zadd', 'zset', -i, i) redis.call('rpush', 'list', i)
			redis.call('sadd', 'seen' .. i % 200, 4 * i) redis.call('sadd', 'most', 3 * i) end`, "0")
		c.do("SETBIT bits 8000000 1")
		c.do("SET " + strings.Repeat("a", 100_000) + "bc 1")
	}
	for _, line := range []string{"SDIFF set most none" + others, "ZDIFF 202 zset most" + others,
		"SORT list BY nosort LIMIT 7 10", "SORT zset BY nosort DESC LIMIT 4995 10", "BITPOS bits 1",
		"SORT list BY nosort DESC LIMIT 9999 1", "KEYS *aaab*"} {
		want, got := stores[9].do(line), stores[10].do(line)
		before, now := stores[9].stepsOf(line), stores[10].stepsOf(line)
		if got != want || got[0] == '-' || now > before/5 {
			t.Errorf("%.40s: %d steps for %.30s, and before %d for %.30s", line, now, got,
				before, want)
		}
	}
}

func (c *client) stepsOf(line string) int {
	c.request(transaction(line))
	return c.call.spent.steps
}

// A script's value and the reply that copies it exist at once.
func TestScriptAndItsReplyShareTheBudget(t *testing.T) {
	for level, fitsWhole := range map[uint32]bool{feature.HalfLuaMemory - 1: true, Level: false} {
		c := atLevel(t, level)
		c.do(fmt.Sprint("CONFIG SET maxmemory ", minSized))
		budget := MemoryBudget(minSized, 0)
		for bytes, want := range map[int]bool{budget / 5 * 2: true, budget / 5 * 3: fitsWhole} {
			reply := c.eval(fmt.Sprintf("return #('x'):rep(%d)", bytes), "0")
			if fits := !strings.Contains(reply, "too much memory"); fits != want {
				t.Errorf("level %d: a value of %d bytes gets %q", level, bytes, reply)
			}
		}
	}
}

func TestLongTransactionIsNotKept(t *testing.T) {
	s := New()
	long := transaction(slices.Repeat([]string{"GET a"}, keptArgs)...)
	data := long.Append(nil)
	kept := weak.Make(&data[0])
	s.Apply(replica.Command{Data: data, Level: Level})
	short := burst("GET a")
	s.Apply(replica.Command{Data: short.Append(nil), Level: Level})
	runtime.GC()
	if kept.Value() != nil {
		t.Error("the store keeps a transaction alive after the next request")
	}
	runtime.KeepAlive(s)
}

// largestPayer notes the largest amount of memory that it was told of at once.
type largestPayer struct{ bytes int }

func (p *largestPayer) spend(_, bytes int)   { p.allocating(bytes) }
func (p *largestPayer) allocating(bytes int) { p.bytes = max(p.bytes, bytes) }
func (*largestPayer) spareBytes() int        { return 1 << 30 }

// A buffer that doubles takes far more than the element that makes it grow.
func TestGrowingReplyIsAnnounced(t *testing.T) {
	var told largestPayer
	out, element := Replies{Protocol: 2, payer: &told}, make([]byte, 1<<20)
	for range 17 {
		out.Bulk(element)
	}
	if told.bytes < cap(out.Buffer) {
		t.Errorf("the buffer has %d bytes, and the payer knows of %d", cap(out.Buffer), told.bytes)
	}
}
