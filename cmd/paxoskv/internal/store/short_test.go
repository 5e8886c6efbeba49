package store

import (
	"strings"
	"testing"

	"wirepaxos/paxos/replica"
)

func requestOf(lines string) *Request {
	r := &Request{Protocol: 2}
	for line := range strings.SplitSeq(lines, ";") {
		r.Commands = append(r.Commands, words(line))
	}
	return r
}

func TestCostsAreOfCommands(t *testing.T) {
	for name, c := range common {
		if c.Command == nil || c.Flags&(Blocks|Movable) != 0 ||
			c.cost != costsNothing && c.Step != 1 {
			t.Errorf("%s: %+v", name, c.Command)
		}
	}
}

func TestWhatIsTerse(t *testing.T) {
	for line, want := range map[string]bool{"SET a 1 EX 5": true, "INCR a": true, "SADD s a": true,
		"SET a 1 get": false, "GET a": false, "LPOP l": false, "SET a": false, "KEYS *": false} {
		if _, terse := Common(words(line)); terse != want {
			t.Errorf("%s is terse: %v", line, terse)
		}
	}
}

func TestWhatIsShort(t *testing.T) {
	c := newClient(t)
	c.do("SET small 1")
	c.do("SETRANGE large 300000 x")
	c.do("SETRANGE medium 100000 x")
	c.do("RPUSH few a b c")
	c.do("RPUSH many" + strings.Repeat(" element", 10_000))
	c.do("RPUSH heavy " + strings.Repeat("x", 300_000))
	c.eval("for i = 1, 1000 do redis.call('xadd', 's', i, 'a', ('x'):rep(300)) end", "0")
	c.do("HSET fields small 1 large " + strings.Repeat("x", 200_000))
	repeated := "SET new " + strings.Repeat("x", 8000) + "; MGET" + strings.Repeat(" new", 2000)
	for lines, want := range map[string]bool{
		"HMGET fields small small large": true, "HMGET fields large large": false, repeated: false,
		"LPOP many; LPOP many": false, "INCRBYFLOAT small 1e-4900": false,

		"XADD s * a 1; XLEN s; XACK s g 1": true, "XADD s MAXLEN 990 * a 1": true,
		"XADD s MINID ~ 5 * a 1": true, "XADD s MAXLEN 0 * a 1": false,
		"XADD s MINID 900 * a 1": false, "XRANGE s - +": false,

		"GET small; SET small 2; INCR small; GET none": true, "SET large x": true,
		"LRANGE few 0 -1": true, "LPOP many": true, "RPUSH many a b": true, "LPOP few 2": true,
		"GET medium": true, "DEL large": true,

		"GET large": false, "SET large x GET": false, "APPEND large x": false, "LPOP heavy": false,
		"MGET small large": false, "MGET medium medium medium": false, "LPOP many 9999": false,
		"GET medium; GET medium; GET medium": false, "LRANGE many 0 -1": false, "KEYS *": false,
		"SETRANGE small 9999999 x": false, "EVAL return 0": false, "FLUSHALL": false, "GET": false,
		"RENAME large small; GET small": false, "SELECT 1": false,
		"PUBLISH a b": false, "NO": false,
	} {
		if got := c.IsShort(requestOf(lines).Append(nil)); got != want {
			t.Errorf("%s is short: %v", lines, got)
		}
	}
	for lines, want := range map[string]Outcome{"GET small": Answered, "GET large": TooLong,
		"GET small; GET ends": NeedsLog} {
		c.do("SET ends 1 EX 100")
		got, outcome := c.ReadShort([]byte("before "), requestOf(lines))
		replies := map[Outcome]string{Answered: "$1\r\n1\r\n"}[want]
		if outcome != want || string(got) != "before "+replies {
			t.Errorf("%s: %q, %v", lines, got, outcome)
		}
	}
	c.expect("CONFIG SET notify-keyspace-events KEA => +OK")
	if c.IsShort(requestOf("SET small 1").Append(nil)) {
		t.Error("a command that notifies subscribers is short")
	}
}

// A large string aliases the request's buffer only if Command.Given is set.
func TestGivenRequest(t *testing.T) {
	value := strings.Repeat("v", 5000)
	for _, given := range []bool{false, true} {
		c, data := newClient(t), requestOf("SET a "+value).Append(nil)
		c.Apply(replica.Command{Data: data}) // a value that could be overwritten
		c.Apply(replica.Command{Data: data, Given: given})
		data[len(data)-1] = 'w'
		if kept := c.do("GETRANGE a -1 -1") == "$1 w"; kept != given {
			t.Errorf("given: %v, kept: %v", given, kept)
		}
	}
}

// Results share allocations, and stay as they are.
func TestResultsStay(t *testing.T) {
	s := newDataset()
	command := replica.Command{Data: requestOf("INCR n").Append(nil)}
	first := append(s.Apply(command), "more"...)
	second := s.Apply(command)
	if n := testing.AllocsPerRun(5000, func() { s.Apply(command) }); n > 0 {
		t.Errorf("a request allocates %v times", n)
	}
	if got := string(first) + string(second); got != "\x00:1\r\nmore\x00:2\r\n" {
		t.Errorf("%q", got)
	}
}
