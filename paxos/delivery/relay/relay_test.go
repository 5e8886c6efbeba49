package relay

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tidwall/redcon"

	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/delivery"
	"wirepaxos/paxos/node"
)

// testTimeout bounds every wait of a test.
const testTimeout = 5 * time.Minute

// learner is a cluster of one node that publishes its log.
type learner struct {
	t    *testing.T
	file *cluster.File
	dir  string // of the state and the log
	stop func()
}

func newLearner(t *testing.T) *learner {
	t.Helper()
	l := &learner{t: t, file: cluster.New(), dir: t.TempDir()}
	l.file.Transport, l.file.Storage = cluster.TransportMem, cluster.StorageWAL
	l.file.MaxValue = 1 << 16
	n := cluster.NewNode(1, cluster.Replica|cluster.Client)
	var err error
	if n.Identity, err = cluster.DrawIdentity(l.dir); err != nil {
		t.Fatal(err)
	}
	l.file.Nodes = append(l.file.Nodes, n)
	if err := l.file.Validate(); err != nil {
		t.Fatal(err)
	}
	l.start()
	t.Cleanup(func() { l.stop() })
	return l
}

func (l *learner) start() {
	l.t.Helper()
	s := node.Spec{File: l.file, Nodes: []uint16{1}, StateDir: l.dir, Core: node.CoreOfFile}
	w, err := delivery.Publish(delivery.Config{Name: "test", Dir: l.dir, Bytes: 1 << 18}, &s)
	if err != nil {
		l.t.Fatal(err)
	}
	p, err := node.Open(s)
	if err != nil {
		l.t.Fatal(err)
	}
	w.Attend(p)
	ended := make(chan error, 1)
	go func() { ended <- p.Run() }()
	l.stop = func() {
		p.Stop()
		if err := <-ended; err != nil {
			l.t.Error(err)
		}
		if err := w.Close(); err != nil {
			l.t.Error(err)
		}
		p.Close()
	}
}

// newRelay serves the learner's log until the end of the test.
func newRelay(t *testing.T, l *learner) *Relay {
	t.Helper()
	r, err := Open(Config{Dir: l.dir, Ring: "test", Listen: ":0"})
	if err != nil {
		t.Fatal(err)
	}
	if !r.Addr().(*net.TCPAddr).IP.IsLoopback() {
		t.Errorf("it listens on %v unasked", r.Addr())
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return r
}

// redis is a plain client.
type redis struct {
	t *testing.T
	net.Conn
	input *bufio.Reader
	relay *Relay
}

func dial(t *testing.T, r *Relay) *redis {
	t.Helper()
	c, err := net.Dial("tcp", r.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	if err := c.SetDeadline(time.Now().Add(testTimeout)); err != nil {
		t.Fatal(err)
	}
	return &redis{t, c, bufio.NewReader(c), r}
}

func (c *redis) send(words ...string) {
	c.t.Helper()
	b := redcon.AppendArray(nil, len(words))
	for _, w := range words {
		b = redcon.AppendBulkString(b, strings.ReplaceAll(w, "-H", c.relay.history()))
	}
	if _, err := c.Write(b); err != nil {
		c.t.Fatal(err)
	}
}

// history returns the end of the relay's ids, which the tests write as -H.
func (r *Relay) history() string { return fmt.Sprint("-", r.end().history) }

// reply reads an answer: lists in brackets, errors and nulls as they come.
func (c *redis) reply() string {
	c.t.Helper()
	reply := c.read()
	return strings.ReplaceAll(reply, c.relay.history(), "-H")
}

func (c *redis) read() string {
	c.t.Helper()
	line, err := c.input.ReadString('\n')
	if err != nil {
		c.t.Fatal(err)
	}
	line = strings.TrimSuffix(line, "\r\n")
	n, _ := strconv.Atoi(line[1:]) // of those that have one
	switch line[0] {
	case '$':
		b := make([]byte, n+2)
		if _, err := io.ReadFull(c.input, b); err != nil {
			c.t.Fatal(err)
		}
		return string(b[:n])
	case '%':
		n *= 2
	case '*':
	default:
		return line
	}
	if n < 0 {
		return line
	}
	parts := make([]string, n)
	for i := range parts {
		parts[i] = c.read()
	}
	return "[" + strings.Join(parts, " ") + "]"
}

// expect sends a command and compares the answer.
func (c *redis) expect(want, command string) {
	c.t.Helper()
	c.send(strings.Fields(command)...)
	if got := c.reply(); got != want {
		c.t.Errorf("%s: got %s, want %s", command, got, want)
	}
}

func TestCommands(t *testing.T) {
	c := dial(t, newRelay(t, newLearner(t)))
	for _, x := range []struct{ command, want string }{
		{"PING", "+PONG"},
		{"ping hello", "hello"},
		{"CLIENT SETINFO LIB-NAME x", "+OK"},
		{"SELECT 1", "-ERR DB index is out of range"},
		{"GET a b", "-ERR unknown command 'GET', with args beginning with: 'a' 'b' "},
		{"XLEN", "-ERR wrong number of arguments for 'xlen' command"},
		{"XREAD BLOCK 1 STREAMS log 0", "*-1"},
		{"XADD log * v one", "0-H"},
		{"XADD log * v two", "1-H"},
		{"XADD log * v three", "2-H"},
		{"XADD log 5-1 v four", "-ERR the only form here is XADD log * v DATA"},
		{"XLEN log", ":3"},
		{"XRANGE log - +", "[[0-H [v one]] [1-H [v two]] [2-H [v three]]]"},
		{"XRANGE log 1 1", "[[1-H [v two]]]"},
		{"XRANGE log (0-H (2-H", "[[1-H [v two]]]"},
		{"XRANGE log (0-1 2-1", "[[1-H [v two]] [2-H [v three]]]"},
		{"XRANGE log 1-2 + COUNT 5", "[[2-H [v three]]]"},
		{"XRANGE log - + COUNT 1", "[[0-H [v one]]]"},
		{"XRANGE log x +", "-ERR Invalid stream ID specified as stream command argument"},
		{"XRANGE other - +", "[]"},
		{"XREVRANGE log + - COUNT 2", "[[2-H [v three]] [1-H [v two]]]"},
		{"XREVRANGE log (2-H 1", "[[1-H [v two]]]"},
		{"XINFO STREAM log", "[length :3 last-generated-id 2-H max-deleted-entry-id 0-0 " +
			"entries-added :3 recorded-first-entry-id 0-H groups :0 first-entry [0-H [v one]] " +
			"last-entry [2-H [v three]]]"},
		{"XINFO STREAM other", "-ERR no such key"},
		{"XREAD COUNT 2 STREAMS log 0", "[[log [[0-H [v one]] [1-H [v two]]]]]"},
		{"XREAD STREAMS log 1-H", "[[log [[2-H [v three]]]]]"},
		{"XREAD STREAMS log $", "*-1"},
		{"XREAD COUNT 1 log 0", "-ERR syntax error"},
		{"HELLO 4", "-NOPROTO unsupported protocol version"},
		{"HELLO 3", "[server wirepaxos version 7.0.0 proto :3 mode standalone role master modules []]"},
		{"XREAD STREAMS log 1-H", "[log [[2-H [v three]]]]"},
		{"XREAD STREAMS log 2-H", "_"},
		{"QUIT", "+OK"},
	} {
		c.expect(x.want, x.command)
	}
	if _, err := c.input.ReadByte(); err != io.EOF {
		t.Errorf("after QUIT: %v", err)
	}
}

func TestBrowserSubmitsNothing(t *testing.T) {
	r := newRelay(t, newLearner(t))
	for _, request := range []string{"POST / HTTP/1.1", "GET / HTTP/1.1"} {
		c := dial(t, r)
		fmt.Fprintf(c, "%s\r\nHost: x\r\n\r\nXADD log * v x\r\n", request)
		if _, err := io.ReadAll(c); err != nil {
			t.Error(err)
		}
	}
	dial(t, r).expect(":0", "XLEN log")
}

// A frame that no client would send costs its sender the connection, and the others nothing.
func TestMalformedFrame(t *testing.T) {
	r := newRelay(t, newLearner(t))
	c, other := dial(t, r), dial(t, r)
	if _, err := fmt.Fprint(c, "*1\r\n$9223372036854775807\r\n"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Read(make([]byte, 1)); err == nil {
		t.Error("the relay answered")
	}
	other.expect("+PONG", "PING")
}

// Clients that wait get what comes, and those that go leave nothing behind.
func TestBlockedReads(t *testing.T) {
	r := newRelay(t, newLearner(t))
	const clients = 50
	var all []*redis
	for range clients {
		c := dial(t, r)
		c.send("PING")
		c.send("XREAD", "BLOCK", "0", "STREAMS", "log", "$")
		if got := c.reply(); got != "+PONG" { // sent before the wait
			t.Fatal(got)
		}
		all = append(all, c)
	}
	all[0].Close()
	stalltest.Poll{Timeout: testTimeout}.Await(t, "one client has gone",
		func() bool { return r.listener.Len() == clients-1 },
		func() string { return fmt.Sprintf("%d of %d are there", r.listener.Len(), clients) })
	dial(t, r).expect("0-H", "XADD log * v x")
	for _, c := range all[1:] {
		if got := c.reply(); got != "[[log [[0-H [v x]]]]]" {
			t.Errorf("a client that waited got %s", got)
		}
	}
}

// A relay that stops does not answer a blocked read, since a null would pass for a timeout.
func TestStopAnswersNoBlockedRead(t *testing.T) {
	r, err := Open(Config{Dir: newLearner(t).dir, Ring: "test", Listen: ":0"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	c := dial(t, r)
	c.send("PING")
	c.send("XREAD", "BLOCK", "0", "STREAMS", "log", "$")
	c.reply()
	stop()
	if line, _ := c.input.ReadString('\n'); line != "" {
		t.Errorf("the client got %q", line)
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// What arrives between a read and the wait after it ends the wait.
func TestWaitLooksAgain(t *testing.T) {
	r := newRelay(t, newLearner(t))
	seen := r.extent()
	dial(t, r).expect("0-H", "XADD log * v x")
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	if r.wait(ctx, seen); ctx.Err() != nil {
		t.Error("it waits for what is there")
	}
}

// A client that reads too late learns with which id it can go on, and one that begins does not.
func TestLostEntries(t *testing.T) {
	c := dial(t, newRelay(t, newLearner(t)))
	data := strings.Repeat("x", 60_000)
	for i := range 8 {
		c.expect(fmt.Sprintf("%d-H", i), "XADD log * v "+data)
	}
	c.send("XREAD", "STREAMS", "log", "0-H")
	told := c.reply()
	_, id, found := strings.Cut(told, "go on with ")
	if !strings.HasPrefix(told, "-LOST the entries 1-H to ") || !found {
		t.Fatalf("a late client gets %s", told)
	}
	entry := fmt.Sprintf("[[log [[%s-H [v %s]]]]]", id, data)
	c.expect(entry, "XREAD COUNT 1 STREAMS log "+id)
	c.expect(entry, "XREAD COUNT 1 STREAMS log 0")
}

// An id of another cluster or run is refused. One of this history may be counted up or down.
func TestIDNamesItsHistory(t *testing.T) {
	r := newRelay(t, newLearner(t))
	c := dial(t, r)
	c.expect("0-H", "XADD log * v one")
	c.expect("1-H", "XADD log * v two")
	history := r.end().history
	c.expect("[[1-H [v two]]]", fmt.Sprintf("XRANGE log 0-%d +", history+1))
	c.expect("[[0-H [v one]]]", fmt.Sprintf("XRANGE log - 1-%d", history-1))
	for _, command := range []string{"XREAD STREAMS log 0-%d", "XREAD BLOCK 0 STREAMS log 7-%d",
		"XRANGE log 1-%d +", "XRANGE log - 1-%d"} {
		c.expect("-"+errHistory.Error(), fmt.Sprintf(command, history^4))
	}
}

func TestRelayOutlivesItsCluster(t *testing.T) {
	l := newLearner(t)
	c := dial(t, newRelay(t, l))
	c.expect("0-H", "XADD log * v one")
	c.send("XREAD", "BLOCK", "0", "STREAMS", "log", "0-H")
	l.stop()
	l.file.Cluster++
	l.start()
	if got := c.reply(); !strings.HasPrefix(got, "-HISTORY") {
		t.Errorf("a client that waited got %s", got)
	}
}

// The relay outlives its learner, and ids go on.
func TestLearnerRestarts(t *testing.T) {
	l := newLearner(t)
	r := newRelay(t, l)
	c := dial(t, r)
	c.expect("0-H", "XADD log * v one")
	c.send("XREAD", "BLOCK", "0", "STREAMS", "log", "0-H")
	l.stop()
	other := dial(t, r)
	other.send("XADD", "log", "*", "v", "never")
	refusal := other.reply()
	if !strings.HasPrefix(refusal, "-NOTAPPLIED") || !strings.Contains(refusal, "ended") {
		t.Errorf("while the learner is stopped, XADD gets %s", refusal)
	}
	l.start()
	var got string
	stalltest.Poll{Timeout: testTimeout}.Await(t, "the relay takes values again", func() bool {
		other.send("XADD", "log", "*", "v", "two")
		got = other.reply()
		if got != "1-H" && !strings.HasPrefix(got, "-NOTAPPLIED") {
			t.Fatal(got)
		}
		return got == "1-H"
	}, func() string { return got })
	if got := c.reply(); got != "[[log [[1-H [v two]]]]]" {
		t.Errorf("a client that waited got %s", got)
	}
}

func TestRedisCLI(t *testing.T) {
	tier.System(t)
	program, err := exec.LookPath("redis-cli")
	if err != nil {
		t.Skip("needs redis-cli, of Debian's redis-tools: ", err)
	}
	r := newRelay(t, newLearner(t))
	_, port, _ := net.SplitHostPort(r.Addr().String())
	for _, x := range []struct{ command, want string }{
		{"xadd log * v one", "0-H\n"},
		{"-3 xread block 0 streams log 0", "log 0-H\nv\none\n"},
		{"xrange log - +", "0-H\nv\none\n"},
	} {
		args := append([]string{"-p", port}, strings.Fields(x.command)...)
		out, err := exec.Command(program, args...).CombinedOutput()
		if strings.ReplaceAll(string(out), r.history(), "-H") != x.want {
			t.Errorf("%s: %q, %v", x.command, out, err)
		}
	}
}

func TestLocalhostAsIPv6(t *testing.T) {
	l, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("needs IPv6: ", err)
	}
	l.Close()
	r := newRelay(t, newLearner(t))
	c, err := net.Dial("tcp", fmt.Sprint("[::1]:", r.Addr().(*net.TCPAddr).Port))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprint(c, "PING\r\n")
	if line, err := bufio.NewReader(c).ReadString('\n'); line != "+PONG\r\n" {
		t.Errorf("%q, %v", line, err)
	}
}
