package store

import (
	"fmt"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/internal/tier"
)

// filledBy returns the smallest store, which a script has filled with small keys or elements.
func filledBy(t *testing.T, script string) *client {
	c := newClient(t)
	for i := 0; c.Bytes() < minSized; i += 20_000 {
		loop := fmt.Sprintf("for i = %d, %d do %s end", i, i+19_999, script)
		c.request(Request{Commands: [][][]byte{{[]byte("EVAL"), []byte(loop), []byte("0")}}})
	}
	c.do(fmt.Sprint("CONFIG SET maxmemory ", minSized))
	return c
}

func TestFullStoreListsItsKeys(t *testing.T) {
	tier.OneGoroutine(t)
	c := filledBy(t, "redis.call('set', 'page:' .. i, ('x'):rep(100))")
	keys, _ := c.Keys(0)
	if got := c.do("KEYS *"); !strings.HasPrefix(got, fmt.Sprintf("*%d $", keys)) {
		t.Errorf("of %d keys: %.100s", keys, got)
	}
}

func TestTransactionFreesAFullStore(t *testing.T) {
	tier.OneGoroutine(t)
	c := filledBy(t, "redis.call('zadd', 'history', i, i)")
	got := c.request(transaction("ZREMRANGEBYRANK history 0 -1001"))
	if c.do("ZCARD history") != ":1000" {
		t.Errorf("EXEC: %s", got)
	}
}

func TestBlockedCommandsFitMaxMemory(t *testing.T) {
	for level, isBounded := range map[uint32]bool{feature.SizedWaiters: true,
		feature.SizedWaiters - 1: false} {
		c := atLevel(t, level)
		c.do(fmt.Sprint("CONFIG SET maxmemory ", minSized))
		for ticket := range Ticket(10) {
			c.request(*Park(ticket, words("BLPOP "+strings.Repeat("x", 1<<20)+" 0")))
		}
		if _, bytes := c.ClientBytes(); bytes == 0 || (bytes <= minSized/16) != isBounded {
			t.Errorf("level %d: the blocked commands have %d bytes", level, bytes)
		}
	}
}

func TestReadWithin(t *testing.T) {
	c := newClient(t)
	c.do("SETRANGE long 999999 x")
	read := func(line string, bytes int) (length, needs int) {
		r := Request{Protocol: 2, Commands: [][][]byte{words(line)}}
		result, _, needs := c.ReadWithin(&r, bytes)
		return len(result), needs
	}
	if length, needs := read("GET long", 1000); length != 0 || needs < 1e6 {
		t.Errorf("within 1,000 bytes: a result of %d, and it needs %d", length, needs)
	}
	if length, needs := read("GET long", 11e5); length < 1e6 || needs != 0 {
		t.Errorf("within 1.1 MB: a result of %d, and it needs %d", length, needs)
	}
	const script = "return#redis.call('get','long')"
	c.do("SCRIPT LOAD " + script)
	burst := Request{Protocol: 2, Commands: [][][]byte{words("GET long"),
		words("EVAL_RO " + script + " 0")}}
	if result, _, needs := c.ReadWithin(&burst, 15e5); needs == 0 {
		t.Errorf("a script after a long reply gets %q", result[len(result)-100:])
	}
	if got := c.do("GET long"); len(got) < 1e6 {
		t.Errorf("a later command keeps the limit: %s", got)
	}
}
