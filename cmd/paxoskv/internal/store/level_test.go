package store

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/replica"
)

// Two versions of the store apply the same requests while a cluster is upgraded: the later one has
// a command more, from level 1 on. Each replica begins with the old one and is upgraded before the
// level rises, some time after it took the checkpoint from which it then starts. So the later
// version applies again what the old one did. All give the same replies, and end with the same
// state.
func TestTwoLevels(t *testing.T) {
	tier.OneGoroutine(t)
	old, later := commands, maps.Clone(commands)
	later["twice"] = commandRow{name: "twice", arity: 2, flags: Writes, run: func(c *call) error {
		c.args = append(c.args[:2:2], []byte("twice"))
		return appendString(c)
	}}.command()
	since["twice"] = 1
	defer func() { commands = old; delete(since, "twice") }()
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 1))
		log, rise := randomLog(r, 200), 100+r.IntN(100)
		var replies, states [3][]byte
		for i := range replies {
			saved := r.IntN(rise)
			upgraded := saved + r.IntN(rise-saved)
			replies[i], states[i] = runLog(t, log, rise, saved, upgraded, old, later)
		}
		for i := range replies {
			if !bytes.Equal(replies[i], replies[0]) || !bytes.Equal(states[i], states[0]) {
				t.Fatalf("seed %d: replicas 1 and %d differ", seed, i+1)
			}
		}
	}
}

// runLog applies a log from rise on by level 1. At upgraded it goes back to the checkpoint that was
// taken at saved, and goes on with the later commands.
func runLog(t *testing.T, log [][]byte, rise, saved, upgraded int,
	old, later map[string]*Command) (replies, state []byte) {
	t.Helper()
	s, checkpoint := newDataset(), bytes.Buffer{}
	all := make([][]byte, len(log))
	apply := func(from, to int) {
		for i := from; i < to; i++ {
			c := replica.Command{Data: log[i], Position: uint64(i)}
			if i >= rise {
				c.Level = 1
			}
			reply := s.Apply(c)
			if all[i] != nil && !bytes.Equal(all[i], reply) {
				t.Fatalf("request %d: first %q, and after an upgrade %q", i, all[i], reply)
			}
			all[i] = bytes.Clone(reply)
		}
	}
	commands = old
	apply(0, saved)
	if err := s.Checkpoint()(&checkpoint); err != nil {
		t.Fatal(err)
	}
	apply(saved, upgraded)
	commands, s = later, newDataset()
	if err := s.Restore(&checkpoint); err != nil {
		t.Fatal(err)
	}
	apply(saved, len(log))
	var end bytes.Buffer
	if err := s.Checkpoint()(&end); err != nil {
		t.Fatal(err)
	}
	return bytes.Join(all, nil), end.Bytes()
}

// randomLog returns requests that use the new command, and are about its keys.
func randomLog(r *rand.Rand, n int) (log [][]byte) {
	for range n {
		key := string('a' + rune(r.IntN(4)))
		line := []string{"TWICE " + key, "APPEND " + key + " x", "SET " + key + " " + key,
			"STRLEN " + key, "DEL " + key, "EVAL return{redis.pcall('TWICE','" + key + "')} 0",
			"EVAL return{redis.acl_check_cmd('TWICE')} 0"}[r.IntN(7)]
		request := Request{Protocol: 2, Commands: [][][]byte{words(line)}}
		log = append(log, request.Append(nil))
	}
	return log
}

// After a restart a store reads by the level of its last command, as the others do.
func TestLevelIsRestored(t *testing.T) {
	since["strlen"] = 1
	defer delete(since, "strlen")
	var checkpoint bytes.Buffer
	before, after := newDataset(), newDataset()
	set := Request{Protocol: 2, Commands: [][][]byte{words("SET a xyz")}}
	before.Apply(replica.Command{Data: set.Append(nil), Level: 1})
	if err := before.Checkpoint()(&checkpoint); err != nil {
		t.Fatal(err)
	}
	if err := after.Restore(&checkpoint); err != nil {
		t.Fatal(err)
	}
	read := Request{Protocol: 2, Commands: [][][]byte{words("STRLEN a")}}
	want, _ := before.Read(&read)
	if got, _ := after.Read(&read); !bytes.Equal(got, want) || string(want[1:]) != ":3\r\n" {
		t.Errorf("before the restart %q, and after it %q", want, got)
	}
}

// What level 1 has changed of single commands. The replies at level 1 are those of Redis 7.0.15.
func TestRepliesByLevel(t *testing.T) {
	const (
		noFloat = "-ERR value is not a valid float"
		tooMany = "-ERR user_script:1: too many results to unpack"
		count   = "EVAL return(select('#',"
	)
	for _, test := range []struct{ before, line, old, now string }{
		{"INCRBYFLOAT f 0.024390243902439025", "INCRBYFLOAT f -0.024390243902439025", "$2 -0", "$1 0"},
		{"HSET h f 0", "HINCRBYFLOAT h f -1e-30", "$2 -0", "$1 0"},
		{"SET f 1", "INCRBYFLOAT f 1e-5000", "$1 1", noFloat},
		{"SET f 1", "INCRBYFLOAT f 1e-4940", "$1 1", "$1 1"},
		{"DEL z", "ZADD z 1e-400 a", ":1", noFloat},
		{"DEL z", "ZADD z -0.0e-400 a 0x0p9 b", ":2", ":2"},
		{"DEL z", "ZUNION 1 z WEIGHTS 1e-400", "*0", "-ERR weight value is not a float"},
		{"RPUSH l 1e-400", "SORT l", "*1", "-ERR One or more scores"},
		{"DEL z", count + "unpack({},1,7990))) 0", ":7990", ":7990"},
		{"DEL z", count + "unpack({},1,7991))) 0", tooMany, ":7991"},
		{"DEL z", count + "unpack({},1,7998))) 0", tooMany, tooMany},
		{"DEL z", count + "unpack({('1'):rep(7997):byte(1,-1)}))) 0", "-ERR", ":7997"},
		{"DEL z", count + "unpack({cmsgpack.unpack(('1'):rep(7999))}))) 0", tooMany, ":7999"},
		{"DEL z", count + "struct.unpack(('b'):rep(7997),('1'):rep(7997)))) 0", tooMany, ":7998"},
	} {
		for level, want := range []string{test.old, test.now} {
			c := atLevel(t, uint32(level))
			c.do(test.before)
			if got := c.do(test.line); !strings.HasPrefix(got, want) {
				t.Errorf("level %d, %s: got %q, want %q", level, test.line, got, want)
			}
		}
	}
}

// A note reaches the server from level 1 on, with the counts of the request's messages. Neither a
// client nor a script can send one.
func TestNotes(t *testing.T) {
	for level, want := range []string{":7 :0 -ERR unknown command", `:7 :0 noted ["a" "b"] [7]`} {
		c, noted := atLevel(t, uint32(level)), ""
		c.dataset.Publish = func(bool, []byte, []byte) int { return 7 }
		c.Noted = func(words [][]byte, receivers []int) {
			noted += fmt.Sprintf(" noted %q %v", words, receivers)
		}
		c.do("EVAL redis.pcall('" + noteCommand + "','x') 0")
		got := c.request(Request{Protocol: 2, Commands: [][][]byte{words("PUBLISH a b"),
			words("EVAL return(redis.call('publish','a','b')) 0"), Note(words("a b")...)}})
		if !strings.HasPrefix(got+noted, want) {
			t.Errorf("level %d: %s", level, got+noted)
		}
	}
	if _, err := Check(Note()); err == nil {
		t.Error("the server would take a note from a client")
	}
}

// The replicated clock may show 500 ms more after 499.1 ms. A lock of 500 ms holds until it shows
// 501.
func TestNoKeyEndsEarly(t *testing.T) {
	for level, at500 := range []string{":0", ":0", ":0", ":1"} {
		c := atLevel(t, uint32(level))
		c.time = 7 * time.Millisecond
		c.do("SET lock me PX 500")
		for _, want := range []string{at500, ":0"} {
			c.time = max(c.time+time.Millisecond, 507*time.Millisecond)
			if got, size := c.do("EXISTS lock"), c.do("DBSIZE"); got != want || size != want {
				t.Errorf("level %d at %v: EXISTS %s and DBSIZE %s, want %s", level, c.time, got,
					size, want)
			}
		}
	}
}
