package store

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/paxos/replica"
)

// client runs commands on a store as a connection would.
type client struct {
	*dataset
	t        *testing.T
	position uint64
	time     time.Duration
	wall     time.Duration // by the clock of its replica
	database int
	protocol int
	applies  uint32 // the level
}

func newClient(t *testing.T) *client { return atLevel(t, Level) }

func atLevel(t *testing.T, level uint32) *client {
	return &client{dataset: newDataset(), t: t, protocol: 2, applies: level}
}

// do runs a command, whose words are split at spaces, and returns the reply as it is on the wire
// with "\r\n" shown as a space.
func (c *client) do(line string) string {
	c.t.Helper()
	return c.request(Request{Protocol: c.protocol, Commands: [][][]byte{words(line)}})
}

func words(line string) [][]byte { return bytes.Fields([]byte(line)) }

func (c *client) request(r Request) string {
	c.t.Helper()
	r.Database, r.Wall = c.database, max(r.Wall, c.wall)
	result := c.Apply(replica.Command{Data: r.Append(nil), Position: c.position, Time: c.time,
		Level: c.applies})
	c.position++
	c.database = int(result[0])
	return strings.TrimSpace(strings.ReplaceAll(string(result[1:]), "\r\n", " "))
}

// expect runs lines of the form "command => reply".
func (c *client) expect(script string) {
	c.t.Helper()
	for line := range strings.Lines(script) {
		command, want, found := strings.Cut(strings.TrimSpace(line), " => ")
		if command == "" {
			continue
		}
		if !found {
			c.t.Fatalf("the line %q has no reply", command)
		}
		if got := c.do(command); got != want {
			c.t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

func TestStrings(t *testing.T) {
	c := newClient(t)
	c.expect(`
		GET a => $-1
		SET a 7 => +OK
		incr a => :8
		GET a => $1 8
		SET a x => +OK
		INCR a => -ERR value is not an integer or out of range
		GET => -ERR wrong number of arguments for 'get' command
		NO a b => -ERR unknown command 'NO', with args beginning with: 'a' 'b'
	`)
}

func TestCheckpoint(t *testing.T) {
	c := newClient(t)
	c.do("SET a 1")
	write := c.Checkpoint()
	c.do("INCR a")
	c.do("SET b 1")
	var saved bytes.Buffer
	if err := write(&saved); err != nil {
		t.Fatal(err)
	}
	restored := newClient(t)
	if err := restored.Restore(&saved); err != nil {
		t.Fatal(err)
	}
	restored.expect("GET a => $1 1\nGET b => $-1")
	c.expect("GET a => $1 2")
}

// Replies take a bounded amount of memory, however often a client asks for a large value.
func TestManyLargeReplies(t *testing.T) {
	c := newClient(t)
	c.maxReplies = 100
	const tooLarge = "-ERR the replies to one burst of commands would take more than 512 MB"
	c.do("HSET h f " + strings.Repeat("x", 30))
	c.expect("HMGET h f f f f => " + tooLarge + "\nHSTRLEN h f => :30")
	r := Request{Protocol: 2, Commands: [][][]byte{words("HMGET h f f"), words("RPUSH l " +
		strings.Repeat("y", 50)), words("LPOP l"), words("DEL h")}}
	if got := c.request(r); !strings.HasSuffix(got, "yyy "+tooLarge) {
		t.Errorf("got %s", got)
	}
	c.expect("EXISTS h => :1")
}

// A read leaves nothing behind that the next request would write over.
func TestReadKeepsArguments(t *testing.T) {
	c := newClient(t)
	c.do("SET a 1")
	args := [][][]byte{words("GET a"), words("GET b")}
	if _, ok := c.Read(&Request{Protocol: 2, Commands: args}); !ok {
		t.Error("the read wants the log")
	}
	c.do("SET c 2")
	if got := string(args[0][0]); got != "GET" {
		t.Errorf("the caller's first command is now %s", got)
	}
}

// A transaction without commands still says whether its keys have changed.
func TestEmptyTransaction(t *testing.T) {
	c := newClient(t)
	r := Request{Protocol: 2, Atomic: true}
	if got := c.request(r); got != "*0" {
		t.Errorf("got %s", got)
	}
	r.Watches = []Watch{{Key: []byte("a"), Version: c.Version(0, []byte("a"))}}
	c.do("SET a 1")
	if got := c.request(r); got != "*-1" {
		t.Errorf("got %s after a change", got)
	}
}

func TestPublish(t *testing.T) {
	c := atLevel(t, feature.Subscribers-1)
	c.expect("PUBLISH news hello => :0")
	var receivers []string
	c.dataset.Publish = func(sharded bool, channel, message []byte) int {
		receivers = append(receivers, fmt.Sprintf("%v %s %s", sharded, channel, message))
		return 7
	}
	c.expect("PUBLISH news hello => :7\nSPUBLISH news hello => :7")
	if want := "[false news hello true news hello]"; fmt.Sprint(receivers) != want {
		t.Errorf("heard %v, want %s", receivers, want)
	}
}

// A replica's number of subscribers does not affect the commands after a PUBLISH.
func TestPublishInFullReply(t *testing.T) {
	for _, receivers := range []int{1, 1e9} {
		c := atLevel(t, feature.Subscribers-1)
		c.maxReplies = 40
		c.dataset.Publish = func(bool, []byte, []byte) int { return receivers }
		c.do("SET a " + strings.Repeat("x", 29))
		c.request(Request{Protocol: 2, Commands: [][][]byte{words("GET a"), words("PUBLISH b c"),
			words("SET a 1")}})
		c.expect("GET a => $1 1")
	}
}

// A malformed log entry does not crash a replica.
func TestMalformedRequest(t *testing.T) {
	c := newClient(t)
	for _, r := range []Request{{Database: -1}, {Database: Databases},
		{Atomic: true, Watches: []Watch{{Database: -1}}}} {
		r.Commands = [][][]byte{words("GET a")}
		got := c.Apply(replica.Command{Data: r.Append(nil)})
		if want := "\x00-ERR the request is malformed\r\n"; string(got) != want {
			t.Errorf("%+v: %q", r, got)
		}
	}
}
