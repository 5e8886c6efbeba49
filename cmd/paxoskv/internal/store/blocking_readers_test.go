package store

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
)

// follow blocks an XREAD.
func (c *client) follow(line string) *Reader {
	c.t.Helper()
	c.level = c.applies
	r := requestOf(line)
	r.Protocol = c.protocol
	replies, reader := c.Follow(r)
	if reader == nil {
		c.t.Fatalf("%s: got %q at once", line, replies)
	}
	return reader
}

const waits = "waits"

func replyOf(r *Reader) string {
	select {
	case <-r.Served:
		return strings.TrimSpace(strings.ReplaceAll(string(r.Reply()), "\r\n", " "))
	default:
		return waits
	}
}

// A reader gets what the stream had just after the write that woke it, whenever it asks.
func TestReaderIsServedAtTheWrite(t *testing.T) {
	const (
		second = "*2 $3 2-0 *2 $1 f $1 b"
		third  = "*2 $3 3-0 *2 $1 f $1 c"
		ofS    = "*2 $1 s *1 " + second
		ofT    = "*2 $1 t *1 " + third
	)
	for _, test := range []struct{ read, writes, want string }{
		{"STREAMS s $", "XADD s MAXLEN 1 2 f b; XADD s MAXLEN 1 3 f c", "*1 " + ofS},
		{"STREAMS s 1", "XADD s 2 f b; XDEL s 2; DEL s", "*1 " + ofS},
		{"STREAMS s 2", "XADD s 2 f b", waits},
		{"STREAMS s 2", "XADD s 2 f b; XADD s 3 f c; FLUSHALL", "*1 *2 $1 s *1 " + third},
		{"STREAMS s $", "multi XADD s 2 f b; XADD s 3 f c",
			"*1 *2 $1 s *2 " + second + " " + third},
		{"COUNT 1 STREAMS s $", "multi XADD s 2 f b; XADD s 3 f c", "*1 " + ofS},
		{"STREAMS s $", "multi XADD s 2 f b; XDEL s 2", waits},
		{"STREAMS s $", "XADD s MAXLEN 0 2 f b; XSETID s 9", waits},
		{"STREAMS s $", "EVAL redis.call('xadd','s',2,'f','b')return(('x'):rep(2^30)) 0", waits},
		{"STREAMS s t $ $", "XADD t 3 f c; XADD s 2 f b", "*1 " + ofT},
		{"STREAMS s t $ $", "multi XADD t 3 f c; XADD s 2 f b", "*2 " + ofS + " " + ofT},
		{"STREAMS t $", "RPUSH t x; XADD u 3 f c; RENAME u t; DEL t", "*1 " + ofT},
		{"STREAMS t $", "SELECT 1; XADD t 3 f c", waits},
		{"STREAMS t $", "SELECT 1; XADD t 3 f c; SWAPDB 0 1; FLUSHALL", "*1 " + ofT},
	} {
		c, plain := newClient(t), newClient(t)
		c.do("XADD s 1 f a")
		reader := c.follow("XREAD BLOCK 0 " + test.read)
		c.request(stepOf(test.writes))
		if got := replyOf(reader); got != test.want {
			t.Errorf("%s after %s: got %q, want %q", test.read, test.writes, got, test.want)
		}
		plain.do("XADD s 1 f a")
		plain.request(stepOf(test.writes))
		if !bytes.Equal(c.checkpointed(), plain.checkpointed()) {
			t.Errorf("%s: the reader has changed the replicated state", test.writes)
		}
		reader.Cancel()
		if n := c.readers.places.Len(); n != 0 {
			t.Errorf("%s: %d places are left", test.writes, n)
		}
	}
}

// A snapshot does not show which entries came and went before it, so a reader gets an error.
func TestSnapshotFailsReaders(t *testing.T) {
	for _, writes := range []string{"XADD s 1 f a; XADD s MAXLEN 1 2 f b", "XADD s 1 f a; DEL s"} {
		ahead, behind := newClient(t), newClient(t)
		reader := behind.follow("XREAD BLOCK 0 STREAMS s t $ $")
		ahead.request(stepOf(writes))
		behind.restoreFrom(ahead.checkpointed())
		if got := replyOf(reader); !strings.HasPrefix(got, "-UNBLOCKED ") {
			t.Errorf("after %s: got %q", writes, got)
		}
		reader = behind.follow("XREAD BLOCK 0 STREAMS s $")
		behind.do("XADD s 3 f c")
		if got := replyOf(reader); got != "*1 *2 $1 s *1 *2 $3 3-0 *2 $1 f $1 c" {
			t.Errorf("after %s the next reader got %q", writes, got)
		}
	}
}

// Readers that wait for a later id cost a write no more than a lookup.
func TestWriteVisitsOnlyTheReadersThatItServes(t *testing.T) {
	c, comparisons := newClient(t), 0
	c.readers.places = newOrdered(func(a, b readerPlace) bool {
		comparisons++
		return a.less(b)
	})
	for i := range 3000 {
		c.follow(fmt.Sprint("XREAD BLOCK 0 STREAMS s ", 1+i))
	}
	comparisons = 0
	c.do("XADD s 2 f v")
	if left := c.readers.places.Len(); left != 2999 || comparisons > 200 {
		t.Errorf("%d readers wait after %d comparisons", left, comparisons)
	}
}
