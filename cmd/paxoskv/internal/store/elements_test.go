package store

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestElementsInRESP3(t *testing.T) {
	c := newClient(t)
	c.do("HSET h a 1")
	c.do("SADD s a")
	c.do("ZADD z 1.5 a")
	c.protocol = 3
	c.expect(`
		HGETALL h => %1 $1 a $1 1
		HRANDFIELD h 1 WITHVALUES => *1 *2 $1 a $1 1
		HGET h x => _
		SMEMBERS s => ~1 $1 a
		SRANDMEMBER s 1 => *1 $1 a
		ZSCORE z a => ,1.5
		ZRANGE z 0 -1 WITHSCORES => *1 *2 $1 a ,1.5
		ZADD z INCR 0.1 a => ,1.6000000000000001
		BLPOP x 0 => _
		ZPOPMIN z => *2 $1 a ,1.6000000000000001
		SPOP s 5 => ~1 $1 a
	`)
}

// texts returns the texts in the reply to a command.
func (c *client) texts(line string) (texts []string) {
	c.t.Helper()
	for i, word := range strings.Fields(c.do(line)) {
		if i > 0 && i%2 == 0 { // behind the length of the array, and then its own
			texts = append(texts, word)
		}
	}
	return texts
}

// Random elements come once each, unless the count is negative.
func TestRandomElements(t *testing.T) {
	c := newClient(t)
	c.do("SADD s a b c d e f g h")
	for count := range 10 {
		got := c.texts(fmt.Sprint("SRANDMEMBER s ", count))
		slices.Sort(got)
		if len(slices.Compact(got)) != min(count, 8) {
			t.Errorf("%d of 8 members: %v", count, got)
		}
	}
	if got := c.texts("SRANDMEMBER s -100"); len(got) != 100 {
		t.Errorf("%d members of 100", len(got))
	}
	c.expect("SRANDMEMBER s -9223372036854775807 => -ERR value is out of range")

	taken := append(c.texts("SPOP s 3"), c.texts("SPOP s 3")...)
	taken = append(taken, c.texts("SMEMBERS s")...)
	slices.Sort(taken)
	if got := strings.Join(taken, ""); got != "abcdefgh" {
		t.Errorf("SPOP took and left %s", got)
	}
	c.expect("SPOP s 100 => " + c.do("SMEMBERS s") + "\nEXISTS s => :0\nSPOP s => $-1\nSPOP s 1 => *0")
}

// A transaction is not refused because of a command that changed nothing.
func TestVersionsWithoutAChange(t *testing.T) {
	for _, line := range []string{
		"HSETNX k1 a 2", "HDEL k1 x", "LREM k2 0 x", "LINSERT k2 BEFORE x 1", "LPUSHX x 1",
		"SADD k3 a", "SREM k3 x", "SMOVE k3 x b", "ZADD k4 1 a", "ZADD k4 NX 2 a", "ZADD k4 XX 2 b",
		"ZREM k4 x", "ZREMRANGEBYSCORE k4 7 8", "ZINCRBY k5 -inf a", "LPOP k2 0", "SPOP k3 0",
		"ZPOPMIN k4 0", "SETBIT k6 1 0", "BITFIELD k6 SET u1 7 1",
	} {
		c := newClient(t)
		for _, line := range []string{"HSET k1 a 1", "RPUSH k2 a", "SADD k3 a", "ZADD k4 1 a",
			"ZADD k5 inf a", "SETBIT k6 7 1"} {
			c.do(line)
		}
		before := c.changes
		if got := c.do(line); c.changes != before {
			t.Errorf("%s: %s, and a new version", line, got)
		}
	}
}

// An SMOVE that adds nothing leaves the version of its target, from level 7 on.
func TestMoveOfAMemberThatIsThere(t *testing.T) {
	for level, stays := range map[uint32]bool{6: false, 7: true} {
		c := atLevel(t, level)
		c.expect("SADD a 1 2 => :2\nSADD b 1 => :1")
		before := c.Version(0, []byte("b"))
		c.expect("SMOVE a b 1 => :1\nSCARD a => :1")
		if after := c.Version(0, []byte("b")); stays != (after == before) {
			t.Errorf("level %d: from version %d to %d", level, before, after)
		}
	}
}

// A checkpoint is written on another goroutine, while commands change the same values. The race
// detector notices if the two share something.
func TestCheckpointWhileElementsChange(t *testing.T) {
	c := newClient(t)
	fill := func(round int) {
		for i := range 200 {
			c.do(fmt.Sprintf("HSET h %d %d", i, round))
			c.do(fmt.Sprintf("RPUSH l %d", round))
			c.do(fmt.Sprintf("SADD s %d", i+round))
			c.do(fmt.Sprintf("ZADD z %d %d", round, i))
			c.do("LPOP l")
			c.do(fmt.Sprintf("SREM s %d", i+round-1))
		}
	}
	c.do("RPUSH l first second")
	fill(1)
	lines := []string{"HGETALL h", "LRANGE l 0 -1", "SMEMBERS s", "ZRANGE z 0 -1 WITHSCORES"}
	var before []string
	for _, line := range lines {
		before = append(before, c.do(line))
	}
	write := c.Checkpoint()
	saved := make(chan *bytes.Buffer)
	go func() {
		var b bytes.Buffer
		if err := write(&b); err != nil {
			t.Error(err)
		}
		saved <- &b
	}()
	fill(2)
	restored := newClient(t)
	if err := restored.Restore(<-saved); err != nil {
		t.Fatal(err)
	}
	for i, line := range lines {
		if got := restored.do(line); got != before[i] {
			t.Errorf("%s: %s, want %s", line, got, before[i])
		}
	}
}
