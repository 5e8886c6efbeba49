package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
)

// cutOff ends a script at once: it asks for more memory than a script may have.
const cutOff = " return ('x'):rep(2^30)"

// state returns all that is replicated, and what is derived from it.
func (c *client) state() string {
	c.t.Helper()
	var b bytes.Buffer
	// After a Checkpoint, commands would change nothing in place.
	if err := c.dataset.state().write(&b); err != nil {
		c.t.Fatal(err)
	}
	for _, d := range c.databases {
		fmt.Fprint(&b, d.bytes, d.deadlines.Items())
	}
	return b.String()
}

// randomWrite returns a command that changes keys. Some strings are long enough to be shared.
func randomWrite(r *rand.Rand) string {
	forms := []string{"SET K 7", "SET K 1 EX 100", "SET K 1." + strings.Repeat("0", longText),
		"SETRANGE K 2000 N", "SETRANGE K N xyz", "APPEND K N", "SETBIT K N 1", "SETBIT K 30000 1",
		"BITFIELD K SET u13 N 77 INCRBY i9 N 5", "INCR K", "INCRBYFLOAT K 0.5", "GETDEL K", "DEL K",
		"RPUSH K N N", "LPOP K", "LMOVE K K LEFT RIGHT", "LSET K 0 N", "HSET K N N", "HDEL K N",
		"SADD K N", "SPOP K", "SMOVE K K N", "ZADD K N N", "ZPOPMIN K", "SUNIONSTORE K K K",
		"EXPIRE K 1N", "PERSIST K", "RENAME K K", "COPY K K REPLACE", "MOVE K 1", "MOVE K 0",
		"SELECT 0", "SELECT 1", "SWAPDB 0 1"}
	if r.IntN(100) == 0 {
		forms = []string{"FLUSHDB", "FLUSHALL"}
	}
	line := forms[r.IntN(len(forms))]
	name, rest, _ := strings.Cut(line, " ")
	words := []string{name}
	for word := range strings.FieldsSeq(rest) {
		switch word {
		case "K":
			word = string('a' + rune(r.IntN(6)))
		case "N", "1N":
			word = word[:len(word)-1] + fmt.Sprint(r.IntN(20))
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// A script that is cut off changes nothing. One that ends does what it does at level 0, where
// nothing is recorded.
func TestScriptsAreAllOrNothing(t *testing.T) {
	seeds := tier.Variants[uint64](t, 1, 5, 20)[0]
	for seed := range seeds {
		r := rand.New(rand.NewPCG(seed, 2))
		c, plain := atLevel(t, 1), atLevel(t, 0)
		const run = "for _, line in ipairs(ARGV) do local w = {} " +
			"for word in line:gmatch('[^,]+') do w[#w+1] = word end redis.pcall(unpack(w)) end"
		for _, c := range []*client{c, plain} {
			c.eval(run, "0")
			c.eval(run+cutOff, "0")
		}
		for range 30 {
			lines := "0"
			for range 1 + r.IntN(20) {
				lines += " " + strings.ReplaceAll(randomWrite(r), " ", ",")
			}
			if r.IntN(5) == 0 {
				c.Checkpoint()
			}
			before := c.state()
			if got := c.eval(run+cutOff, lines); !strings.Contains(got, "ran for too long") {
				t.Fatal(got)
			}
			if c.state() != before {
				t.Fatalf("seed %d: something stays of %.2000s", seed, lines)
			}
			plain.position++
			c.eval(run, lines)
			plain.eval(run, lines)
			plain.dataset.level = 1
			if c.state() != plain.state() {
				t.Fatalf("seed %d: the levels differ after %.2000s", seed, lines)
			}
		}
	}
}

// From level 1 on, each limit that aborts a script rolls back its writes and messages.
func TestLimitsOfScripts(t *testing.T) {
	const begin = "redis.call('set', 'a', 1) redis.call('publish', 'news', 'hi') "
	for _, test := range []struct {
		end, err string
		stays    bool // at level 1
	}{
		{cutOff, "ran for too long", false},
		{"pcall(function()" + cutOff + " end)", "ran for too long", false},
		{"for i = 1, 1000 do redis.call('rpush', 'l', i) end", "-OOM ", false},
		{"redis.call('set', 'b', ('x'):rep(600)) redis.call('mget', 'b', 'b')", "512 MB", false},
		{"error('own')", "own", true},
		{"redis.call('lpop', 'a')", "-WRONGTYPE ", true},
	} {
		for level := range uint32(2) {
			c, sent := atLevel(t, level), 0
			c.maxReplies = 1000
			c.dataset.Publish = func(bool, []byte, []byte) int { sent++; return 1 }
			got := c.request(Request{Protocol: 2, MaxMemory: 10_000,
				Commands: [][][]byte{{[]byte("eval"), []byte(begin + test.end), []byte("0")}}})
			stays := test.stays || level == 0
			if exists := c.do("EXISTS a") == ":1"; !strings.Contains(got, test.err) ||
				exists != stays || (sent == 1) != stays {
				t.Errorf("level %d, %s: %s; the key exists: %v; %d messages", level, test.end, got,
					exists, sent)
			}
		}
	}
}

func TestLimitsOfTransactions(t *testing.T) {
	const abort = "-EXECABORT Transaction discarded because of: "
	for _, test := range []struct{ last, err string }{
		{"SETRANGE b 20000 x; SET c 1", "OOM command not allowed"},
		{"SETRANGE b 600 x; MGET b b", "ERR the replies"},
		{"EVAL return(('x'):rep(2^30)) 0", "ERR user_script:1: the script ran for too long"},
	} {
		for level := range uint32(2) {
			c, sent := atLevel(t, level), 0
			c.maxReplies = 1000
			c.dataset.Publish = func(bool, []byte, []byte) int { sent++; return 1 }
			known := "EVALSHA " + hashScript([]byte("return(ARGV[1])")) + " 0 "
			c.do("EVAL return(ARGV[1]) 0 x")
			r := Request{Protocol: 2, Atomic: true, MaxMemory: 10_000}
			for line := range strings.SplitSeq("SELECT 1; SET a 1; PUBLISH news hi; SCRIPT FLUSH; "+
				"EVAL redis.call('set','s',1) 0; "+test.last, ";") {
				r.Commands = append(r.Commands, words(line))
			}
			got := c.request(r)
			if level == 0 {
				c.expect("EXISTS a s => :2")
				if got[0] != '*' || sent != 1 {
					t.Errorf("level 0, %s: %s; %d messages", test.last, got, sent)
				}
				continue
			}
			if !strings.HasPrefix(got, abort+test.err) || sent != 0 || c.database != 0 {
				t.Errorf("%s: %s; %d messages; database %d", test.last, got, sent, c.database)
			}
			c.expect("SELECT 1 => +OK\nDBSIZE => :0\n" + known + "y => $1 y")
		}
	}
}

// A transaction's messages are sent in order at its end, and its replies count the received.
func TestMessagesOfTransactions(t *testing.T) {
	c, sent := atLevel(t, 1), ""
	c.dataset.Publish = func(_ bool, channel, _ []byte) int {
		sent += string(channel)
		return map[string]int{"a": 12, "b": 5, "d": 345}[string(channel)]
	}
	r := Request{Protocol: 2, Atomic: true, Commands: [][][]byte{words("PUBLISH a x"),
		words("EVAL return(redis.call('publish','b','x')) 0"), words("PUBLISH c x"),
		words("SPUBLISH d x"), words("GET e")}}
	if got := c.request(r); got != "*5 :12 :0 :0 :345 $-1" || sent != "abcd" {
		t.Errorf("got %s, and sent %s", got, sent)
	}
}

const pushes = "for i = 1, ARGV[1] + 0 do redis.call('rpush', KEYS[1], i) end " +
	"return redis.call('llen', KEYS[1])"

// From level 1 on a script may run a million commands. The exact limit is fixed for each level.
func TestLongMillionCommands(t *testing.T) {
	tier.Long(t)
	c := atLevel(t, 0)
	c.eval(pushes, "1 l 1000000")
	c.expect("LLEN l => :349721")
	c = atLevel(t, 1)
	if got := c.eval(pushes, "1 l 1000000"); got != ":1000000" {
		t.Error(got)
	}
	got := c.eval("for i = 1, 3200001 do redis.call('lindex', 'none', 0) end", "0")
	if !strings.Contains(got, "ran for too long") {
		t.Error(got)
	}
}

// Step counts are fixed for each feature level.
func TestSteps(t *testing.T) {
	const spends = "local s = ('x'):rep(1e6) for i = 1, ARGV[1] + 0 do redis.pcall('no', s) end"
	for level, limit := range []int{198, 398} {
		c := atLevel(t, uint32(level))
		if got := c.eval(spends, fmt.Sprint("0 ", limit)); got != "$-1" {
			t.Errorf("level %d: %s", level, got)
		}
		if got := c.eval(spends, fmt.Sprint("0 ", limit+1)); !strings.Contains(got, "too long") {
			t.Errorf("level %d, beyond the limit: %s", level, got)
		}
	}
}

// A script that changes a bit of a large string does not copy the string.
func TestLargeStringsAreShared(t *testing.T) {
	c := atLevel(t, 1)
	c.do("SETBIT a 1000000 1")
	first := func() *byte {
		return &c.databases[0].keys.get("a").entry().value.(*text).bytes[0]
	}
	before := first()
	c.eval("redis.call('setbit', 'a', 7, 1)", "0")
	if first() != before {
		t.Error("it was copied")
	}
}

func BenchmarkScript(b *testing.B) {
	for level := range uint32(2) {
		b.Run(fmt.Sprint("level ", level), func(b *testing.B) {
			c := &client{dataset: newDataset(), t: new(testing.T), protocol: 2, applies: level}
			c.eval(pushes, "1 l 10000")
			for b.Loop() {
				c.eval("redis.call('rpush', 'l', redis.call('lpop', 'l')) redis.call('incr', 'n')", "0")
			}
		})
	}
}
