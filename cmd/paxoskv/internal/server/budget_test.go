package server

import (
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/kvtest"
	"wirepaxos/internal/tier"
)

// A burst that costs too much for one entry takes several. Its client does not notice, whether the
// loop or a goroutine serves it: each command runs once, in order, in the client's database.
func TestLongCostlyBurstTakesSeveralEntries(t *testing.T) {
	tier.Long(t)
	const size, pairs = 10 << 20, 10
	all := startRising(t, 0, nil).heavy()
	c, n := all.dial(0), 0
	c.expect(fmt.Sprintf("SELECT 2 => +OK\nSETRANGE large %d x => :%d", size-1, size))
	for _, first := range []string{"DEL none", "PUBLISH news hi"} { // the loop takes only DEL
		all.lodge(0, c)
		answered := &all.servers[0].quorum.answered
		before, requests := all.unfinished.Load(), answered.Load()
		if got := c.do(first + strings.Repeat("\r\nGET large\r\nINCR n", pairs)); got != ":0" {
			t.Fatalf("%s: %.40s", first, got)
		}
		for range pairs {
			n++
			large, _, err := kvtest.ReadReply(c.in)
			if count := c.reply(); err != nil || len(large) < size || count != fmt.Sprint(":", n) {
				t.Fatalf("%s: pair %d has %.200q and %q: %v", first, n, large, count, err)
			}
		}
		if all.unfinished.Load() == before {
			t.Errorf("%s: the burst took one entry", first)
		}
		// Each of them shows that there is a quorum, while the probe waits behind them.
		if got := answered.Load() - requests; got < 2 {
			t.Errorf("%s: %d requests count as answered", first, got)
		}
	}
	c.expect(fmt.Sprint("GET n => $2 ", n))
}

// A subscriber cannot make its replica compare a long pattern at each byte of a channel.
func TestLongSearchesAreRefused(t *testing.T) {
	c, long := start(t, nil).dial(0), strings.Repeat("a", maxSearchPattern)
	c.expect("PSUBSCRIBE a* *" + long + "* => -" + errSearch.Error() +
		"\nPUBSUB CHANNELS *" + long + "* => -" + errSearch.Error() +
		"\nPUBSUB NUMPAT => :0\nPSUBSCRIBE *" + long + " => *3 $10 psubscribe…")
}

// The server does not copy a large reply, wherever it is in the burst. Only a transaction with
// server commands needs one copy.
func TestLargeRepliesAreNotCopied(t *testing.T) {
	const size = 16 << 20
	all := start(t, nil).heavy()
	c := all.dial(0)
	c.expect(fmt.Sprintf("SETRANGE large %d x => :%d", size-1, size))
	all.awaitApplied() // each replica allocates the value
	bulk := fmt.Sprintf("$%d\r\n%sx\r\n", size, make([]byte, size-1))
	for _, test := range []struct {
		burst, before, behind string
		copies                uint64
	}{
		{"PING;GET large;PING", "+PONG\r\n", "+PONG\r\n", 0},
		{"MULTI;GET large;EXEC", "+OK\r\n+QUEUED\r\n*1\r\n", "", 0},
		{"MULTI;GET large;GET large;PING;EXEC", "+OK\r\n+QUEUED\r\n+QUEUED\r\n+QUEUED\r\n*3\r\n" +
			bulk, "+PONG\r\n", 3}, // of both values, and of the first when the store's buffer grows
	} {
		want := test.before + bulk + test.behind
		got := make([]byte, len(want))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		c.send(strings.ReplaceAll(test.burst, ";", "\r\n"))
		_, err := io.ReadFull(c.in, got)
		runtime.ReadMemStats(&after)
		if err != nil || string(got) != want {
			t.Fatalf("%s: %v, %.60q", test.burst, err, got)
		}
		maxBytes := uint64(len(want)) + test.copies*size + size/2
		if n := after.TotalAlloc - before.TotalAlloc; n > maxBytes {
			t.Errorf("%s: allocated %d bytes for replies of %d", test.burst, n, len(want))
		}
	}
}
