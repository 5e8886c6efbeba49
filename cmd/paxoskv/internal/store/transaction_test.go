package store

import (
	"bytes"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

func nested(watches []Watch, lines ...string) [][]byte {
	var commands [][][]byte
	for _, line := range lines {
		commands = append(commands, words(line))
	}
	return Transaction(watches, commands)
}

func (c *client) expectBurst(want string, commands ...[][]byte) {
	c.t.Helper()
	if got := c.request(Request{Protocol: 2, Commands: commands}); got != want {
		c.t.Errorf("got %q, want %q", got, want)
	}
}

// Each transaction of a burst has its own watches, its own errors and its own rollback.
func TestTransactionsInBurst(t *testing.T) {
	c := newClient(t)
	c.do("SET a 1")
	watches := []Watch{c.Watch(0, []byte("a"))}
	c.expectBurst("*2 :2 -"+errType.Error()+" *-1 *0 $1 2",
		nested(watches, "INCR a", "LPOP a"), nested(watches, "INCR a"), nested(nil), words("GET a"))
	c.expectBurst("*2 +OK $-1 :1", nested(nil, "SELECT 1", "BLMOVE x y LEFT LEFT 0"),
		words("INCR a"))

	c.do("CONFIG SET maxmemory 1mb")
	c.expectBurst(":2 -EXECABORT Transaction discarded because of: "+errSized.Error(),
		words("INCR a"), nested(nil, "INCR a", "SETRANGE b 400000000 x"))
	c.expectBurst("*1 :3", nested(nil, "INCR a"))
	// Only a transaction that has begun below maxmemory may go on above it.
	c.expectBurst("*2 :2000001 :4 -"+errMemory.Error(),
		nested(nil, "SETRANGE b 2000000 x", "INCR a"), words("INCR a"))
}

// A transaction that an older replica could not apply has no effect, nor has a malformed one.
func TestTransactionsThatDoNotRun(t *testing.T) {
	good := nested(nil, "SET a 1")
	for level, all := range map[uint32][][][]byte{
		feature.BurstTransactions - 1: {good},
		feature.BurstTransactions: {good[:1], good[:4], append(good[:5:5], good[2]),
			{good[0], nil}, {good[0], {0, 0}}},
	} {
		c := atLevel(t, level)
		for _, args := range all {
			got := c.request(Request{Protocol: 2, Commands: [][][]byte{args}})
			if !strings.HasPrefix(got, "-ERR unknown command") || c.do("DBSIZE") != ":0" {
				t.Errorf("level %d, %q: %s", level, bytes.Join(args, []byte(" ")), got)
			}
		}
	}
	if _, err := Check(good); err == nil {
		t.Error("the server would take a packed transaction from a client")
	}
}
