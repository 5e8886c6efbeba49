package store

import (
	"bytes"
	"io"
	"runtime"
	"strings"
	"testing"
)

// direct returns a function that runs a command without decoding a request or making a buffer.
func (c *client) direct() func(args [][]byte) {
	c.do("DBSIZE")
	buffer := make([]byte, 0, 1<<16)
	return func(args [][]byte) {
		c.call.out = Replies{Buffer: buffer, Protocol: 2}
		if err := c.call.run(args); err != nil {
			c.t.Fatal(err)
		}
	}
}

// eachKey runs a command for n keys of 16 bytes. The key is its first argument.
func (c *client) eachKey(n int, line string) {
	run, args := c.direct(), words(line)
	for i := range n {
		args[1] = appendKey(args[1][:0], i)
		run(args)
	}
}

func appendKey(b []byte, i int) []byte {
	b = append(b, "key:000000000000"...)
	for at := len(b) - 1; i > 0; at, i = at-1, i/10 {
		b[at] = '0' + byte(i%10)
	}
	return b
}

var setSmall = "SET key " + strings.Repeat("v", 64)

// memoryAtStart is memory without the buffers that earlier tests have left in a pool. They survive
// one collection, and would be subtracted from what a test measures.
func memoryAtStart() runtime.MemStats {
	runtime.GC()
	return memory()
}

func memory() (m runtime.MemStats) {
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m
}

func TestCommonCommandsAllocateNothing(t *testing.T) {
	c := newClient(t)
	c.eachKey(1000, setSmall)
	run, long := c.direct(), strings.Repeat("k", 100)
	for _, line := range []string{setSmall, "GET key", "get none", "SET key 1000000", "INCR key",
		"DECRBY key 1000", "SET key 1 EX 100", "SET key 2 XX KEEPTTL", "INCR key", "TTL key",
		"GETSET key 3", "MSET a 1 b 2", "MGET a b a b a b", "EXISTS a b a b a b", "DEL none",
		"SET " + long + " 1", "GET " + long, "SET large " + strings.Repeat("v", 5000)} {
		args := words(line)
		if n := testing.AllocsPerRun(100, func() { run(args) }); n != 0 {
			t.Errorf("%.40s: %v allocations", line, n)
		}
	}
}

// A small string is one object, and its memory comes back with the key.
func TestMemoryOfSmallStrings(t *testing.T) {
	const keys = 100_000
	c := newClient(t)
	empty := memoryAtStart()
	check := func(when string, maxBytes, maxObjects float64) {
		m := memory()
		bytes := (float64(m.HeapAlloc) - float64(empty.HeapAlloc)) / keys
		objects := (float64(m.HeapObjects) - float64(empty.HeapObjects)) / keys
		t.Logf("%s: %.1f bytes and %.2f objects a key", when, bytes, objects)
		if bytes > maxBytes || objects > maxObjects {
			t.Errorf("want at most %v and %v", maxBytes, maxObjects)
		}
	}
	c.eachKey(keys, setSmall)
	check("set", 125, 1.1)
	var saved bytes.Buffer
	if c.Checkpoint()(&saved) != nil || c.Restore(&saved) != nil {
		t.Fatal("a checkpoint does not load")
	}
	check("restored", 125, 1.1)
	c.eachKey(keys, "EXPIRE key 100")
	check("with deadlines", 200, 1.2)
	c.eachKey(keys, "PERSIST key")
	check("without", 125, 1.1)
	c.eachKey(keys, "SET key 1")
	check("shorter", 60, 1.1)
	c.eachKey(keys, "DEL key")
	check("deleted", 3, 0.01)
	runtime.KeepAlive(c)
}

// A snapshot, a write after it and a flush each allocate little, and so are fast.
func TestStepsAreSmall(t *testing.T) {
	c := newClient(t)
	c.eachKey(100_000, setSmall)
	run := c.direct()
	var write func(io.Writer) error
	for _, step := range []struct {
		name  string
		limit uint64
		run   func()
	}{
		{"freeze", 16 << 10, func() { write = c.Checkpoint() }},
		{"change", 16 << 10, func() { run(words("SET key:000000000007 1")) }},
		{"flush", 160 << 10, func() { run(words("FLUSHALL")) }},
		{"write", 160 << 10, func() { _ = write(io.Discard) }},
	} {
		before := memory().TotalAlloc
		step.run()
		if n := memory().TotalAlloc - before; n > step.limit {
			t.Errorf("%s: %d bytes", step.name, n)
		}
	}
}

func BenchmarkMillionKeys(b *testing.B) {
	const keys = 1_000_000
	c := newClient(new(testing.T))
	for _, test := range [][2]string{{"add", setSmall}, {"set", setSmall}, {"get", "GET key"}} {
		b.Run(test[0], func(b *testing.B) {
			for b.Loop() {
				if test[0] == "add" {
					c.do("FLUSHALL")
				}
				c.eachKey(keys, test[1])
			}
		})
	}
	var saved bytes.Buffer
	_ = c.Checkpoint()(&saved)
	b.Run("write", func(b *testing.B) {
		for b.Loop() {
			_ = c.Checkpoint()(io.Discard)
		}
	})
	b.Run("restore", func(b *testing.B) {
		for b.Loop() {
			_ = c.Restore(bytes.NewReader(saved.Bytes()))
		}
	})
}
