package store

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// The replicated clock decides when a key expires, and clients see the time that they asked for.
func TestExpiry(t *testing.T) {
	c := newClient(t)
	c.time = time.Hour
	c.expect(`
		SET a 1 PX 1500 => +OK
		PTTL a => :1500
		TTL a => :2
		PEXPIRETIME a => :1500
		EXPIRE a 1 GT => :0
		EXPIRE a 1 LT => :1
		EXPIRE a 3 NX => :0
		EXPIRE a 3 GT => :1
		SET b 1 => +OK
		EXPIRE b 1 GT => :0
		EXPIRE b 1 LT => :1
	`)
	c.time += time.Second
	c.expect("GET b => $1 1\nPTTL b => :0")
	c.time += time.Millisecond
	c.expect("GET b => $-1\nDBSIZE => :1\nPTTL a => :1999")
	c.time += 2 * time.Second
	c.expect("EXISTS a => :0\nDBSIZE => :0")
}

// Without a bound on the replicated clock, every read that depends on that clock needs the log.
func TestReadsThatNeedTheClock(t *testing.T) {
	c := newClient(t)
	c.do("SET a 1")
	c.do("SET b 1 PX 1000")
	for line, want := range map[string]bool{"GET a": true, "KEYS a*": true, "SCAN 0 MATCH a": true,
		"GET b": false, "DBSIZE": false, "KEYS *": false, "SCAN 0": false, "TTL b": false} {
		r := Request{Protocol: 2, Commands: [][][]byte{words(line)}}
		if _, ok := c.Read(&r); ok != want {
			t.Errorf("%s may skip the log: %v", line, ok)
		}
	}
}

// An expired key is invisible even if there were too many to delete at once.
func TestManyKeysEndAtOnce(t *testing.T) {
	c := newClient(t)
	for i := range 2*expireAtOnce + 10 {
		c.do(fmt.Sprintf("SET %d 1 PX 1", i))
	}
	c.do("SET stays 1")
	c.time = time.Second
	c.expect("KEYS * => *1 $5 stays\nRANDOMKEY => $5 stays")
	c.expect("DBSIZE => :1")
}

// A transaction is refused if a key that it watches was removed with its whole database.
func TestVersionsAfterFlushAndSwap(t *testing.T) {
	for _, line := range []string{"FLUSHALL", "FLUSHDB", "SWAPDB 0 1", "DEL a", "RENAME a b",
		"RENAME b a", "MOVE a 1", "COPY b a REPLACE", "EXPIRE a 10", "SET a 1",
		"SORT l STORE a"} {
		c := newClient(t)
		c.do("SET a 1")
		c.do("SET b 2")
		before := c.Version(0, []byte("a"))
		c.do("GET a")
		if c.Version(0, []byte("a")) != before {
			t.Error("a read changed the version")
		}
		if got := c.do(line); c.Version(0, []byte("a")) == before {
			t.Errorf("%s replies %s and leaves the version", line, got)
		}
	}
}

// A short SORT can ask for a large string again and again, also to store it.
func TestSortIsBounded(t *testing.T) {
	c := newClient(t)
	c.maxReplies = 1000
	c.do("SET s1 " + strings.Repeat("x", 300))
	c.do("RPUSH l 1 1")
	c.expect("SORT l BY s* ALPHA => *2 $1 1 $1 1")
	for _, end := range []string{"", " STORE other"} {
		got := c.do("SORT l GET s* GET s*" + end)
		if !strings.HasPrefix(got, "-ERR the replies") {
			t.Errorf("got %d bytes", len(got))
		}
	}
	c.expect("EXISTS other => :0")
}

// JavaScript clients read cursors as floating-point numbers.
func TestCursorsAreSmall(t *testing.T) {
	c := newClient(t)
	for i := range 1000 {
		if n := hashOf(fmt.Sprint(i)); n >= 1<<53 {
			t.Fatalf("the hash %d has more than 53 bits", n)
		}
	}
	c.expect("SCAN 0 COUNT 1 => *2 $1 0 *0")
}
