package store

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/replica"
)

// addCrowd sets keys that end in 10 ms, and take so many log entries to remove.
func (c *client) addCrowd(entries int) {
	r := Request{Protocol: 2}
	for i := range entries * expireAtOnce {
		r.Commands = append(r.Commands, words(fmt.Sprintf("SET crowd:%d 1 PX 10", i)))
	}
	c.request(r)
}

// passSecond ends the crowd and all keys with a shorter TTL than a second, in one log entry.
func (c *client) passSecond() {
	c.time += time.Second
	c.request(Request{Protocol: 2})
}

func (c *client) removeEnded() {
	for at, ok := c.Deadline(); ok && at < c.time; at, ok = c.Deadline() {
		c.Expire(replica.Tick{Time: c.time, Level: c.applies})
	}
}

// aborts reports whether an empty transaction is refused.
func (c *client) aborts(watches ...Watch) bool {
	return c.request(Request{Protocol: 2, Atomic: true, Watches: watches}) == "*-1"
}

// doOrUndo runs a command. After the word "undone", it does so in a script that is rolled back.
func (c *client) doOrUndo(line string) {
	args := words(line)
	if string(args[0]) == "undone" {
		script := "redis.call(unpack(ARGV)) " + cutOff
		args = append([][]byte{[]byte("EVAL"), []byte(script), []byte("0")}, args[1:]...)
	}
	c.request(Request{Protocol: 2, Commands: [][][]byte{args}})
}

// A transaction has the same outcome whether or not ended keys wait for their removal. The key k
// has a TTL at first. The step "end" lets a second pass, and "remove" removes all ended keys.
func TestWatchBesideEndedKeys(t *testing.T) {
	tier.OneGoroutine(t)
	for steps, want := range map[string]bool{
		"watch":                                false,
		"watch;end":                            true,
		"watch;end;remove":                     true,
		"watch;end;GET k":                      true,
		"end;watch":                            false,
		"end;watch;remove":                     false,
		"end;watch;GET k;DEL k;PERSIST k":      false,
		"end;watch;SET k 1":                    true,
		"end;watch;SET k 1;DEL k":              true,
		"end;watch;SET k 1 PX 50;end":          true,
		"end;watch;SET k 1 PX 50;end;remove":   true,
		"end;watch;SET k 1;FLUSHALL":           true,
		"end;watch;undone set k 1":             false,
		"MOVE k 1;watch;SWAPDB 0 1;end":        true,
		"MOVE k 1;watch;SWAPDB 0 1;SWAPDB 1 0": true,
		"MOVE k 1;watch;SWAPDB 0 0;SWAPDB 1 2": false,
		"MOVE k 1;watch;undone swapdb 0 1":     false,
	} {
		for _, entries := range []int{0, 6} {
			c := newClient(t)
			c.addCrowd(entries)
			c.do("SET k 5 PX 50")
			var w Watch
			for step := range strings.SplitSeq(steps, ";") {
				switch step {
				case "watch":
					w = c.Watch(0, []byte("k"))
				case "end":
					c.passSecond()
				case "remove":
					c.removeEnded()
				default:
					c.doOrUndo(step)
				}
			}
			if got := c.aborts(w); got != want {
				t.Errorf("%s, with a backlog of %d entries: aborts is %v", steps, entries, got)
			}
		}
	}
}

// Missing keys share their versions by hash, but the removal of a crowd touches none of them.
func TestCrowdTouchesNoMissingKey(t *testing.T) {
	c := newClient(t)
	c.addCrowd(5)
	var watches []Watch
	for i := range 100 {
		watches = append(watches, c.Watch(0, fmt.Append(nil, "missing:", i)))
	}
	c.passSecond()
	c.removeEnded()
	if c.aborts(watches...) {
		t.Error("the transaction aborts")
	}
}

// A WATCH from before the level has risen still holds. Below the level nothing changes.
func TestWatchAcrossLevels(t *testing.T) {
	for level, seesEnd := range map[uint32]bool{feature.EndedKeys - 1: false,
		feature.EndedKeys: true} {
		c := atLevel(t, feature.EndedKeys-1)
		c.addCrowd(5)
		c.do("SET k 5 PX 50")
		ends, missing := c.Watch(0, []byte("k")), c.Watch(1, []byte("k"))
		c.applies = level
		c.passSecond()
		if c.aborts(ends) != seesEnd || c.aborts(missing) {
			t.Errorf("level %d: the wrong transaction aborts", level)
		}
		c.removeEnded()
		if !c.aborts(ends) {
			t.Errorf("level %d: a removed key is unchanged", level)
		}
	}
}

// Once a client has seen a key gone, its notification does not wait for the crowd.
func TestRequestRemovesEndedKeysThatItMeets(t *testing.T) {
	for level, want := range map[uint32]string{feature.EndedKeys - 1: "[written]",
		feature.EndedKeys: "[written read]"} {
		c := atLevel(t, level)
		c.addCrowd(5)
		c.expect(`
			MSET read 1 written 1 ignored 1 => +OK
			PEXPIRE read 50 => :1
			PEXPIRE written 50 => :1
			PEXPIRE ignored 50 => :1
			CONFIG SET notify-keyspace-events Ex => +OK
		`)
		var expired []string
		c.dataset.Publish = func(_ bool, _, key []byte) int {
			expired = append(expired, string(key))
			return 0
		}
		c.passSecond()
		c.Read(requestOf("GET ignored"))
		c.request(Request{Protocol: 2, Commands: [][][]byte{words("GET read"), words("GET read"),
			words("INCR written")}})
		if int(c.Counts.Expired) != len(expired) {
			t.Errorf("level %d: it counts %d of %d keys", level, c.Counts.Expired, len(expired))
		}
		expired = slices.DeleteFunc(expired, func(k string) bool { return k[0] == 'c' })
		if got := fmt.Sprint(expired); got != want {
			t.Errorf("level %d: %s have expired, want %s", level, got, want)
		}
		c.expect("GET written => $1 1")
	}
}

// Blocked clients take an ended stream for a missing one.
func TestEndedStream(t *testing.T) {
	c := newClient(t)
	c.addCrowd(5)
	c.expect("XADD s 7-7 a b => $3 7-7\nXGROUP CREATE s g $ => +OK\nPEXPIRE s 50 => :1")
	c.request(*Park(1, words("XREADGROUP GROUP g me BLOCK 0 STREAMS s >")))
	var unparked []Ticket
	c.Unparked = func(t Ticket) { unparked = append(unparked, t) }
	c.passSecond()
	reader := c.follow("XREAD BLOCK 0 STREAMS s $")
	if kind, _ := c.Elements(0, "s"); kind != "" {
		t.Errorf("its type is %q", kind)
	}
	c.expect("EXISTS s => :0")
	if len(unparked) != 1 {
		t.Error("the consumer still waits")
	}
	c.do("XADD s 1-1 a b")
	if replyOf(reader) == waits {
		t.Error("$ is the last id of the stream that has ended")
	}
}

func TestMayHaveExpired(t *testing.T) {
	c := newClient(t)
	c.addCrowd(2)
	c.expect("SET ended 1 PX 50 => +OK\nSET near 1 PX 1500 => +OK\nSET far 1 PX 1501 => +OK")
	c.do("SET lasting 1")
	c.passSecond()
	c.ClockBound = func() (_, _ time.Duration, ok bool) { return 1500 * time.Millisecond, 0, true }
	for key := range strings.FieldsSeq("ended near far lasting missing") {
		if got := c.MayHaveExpired(0, []byte(key)); got != (key == "near") {
			t.Errorf("%s: got %v", key, got)
		}
	}
}
