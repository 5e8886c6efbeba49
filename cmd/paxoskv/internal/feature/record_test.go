package feature_test

import (
	"bufio"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/kvtest"
	"wirepaxos/internal/ports"
	"wirepaxos/internal/releasetest"
	"wirepaxos/internal/resp"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
)

// writers has the first release with each level. This tree writes the levels that have none.
var writers = map[uint32]string{0: "0.1.0", 1: "0.2.0", 2: "0.2.0", 3: "0.2.0", 4: "0.3.0",
	5: "0.3.0", 6: "0.3.0", 7: "0.4.0", 8: "0.7.0", 9: "0.10.0", 10: "0.11.0"}

// buildWriter returns a store whose clusters rise to a level.
func buildWriter(t *testing.T, level uint32) string {
	version, isReleased := writers[level]
	if !isReleased {
		return systemtest.Program(t, "cmd/paxoskv")
	}
	return releasetest.BuildEdited(t, version, "cmd/paxoskv", func(source string) {
		if writers[level+1] == version { // the release would pass this level
			releasetest.Replace(t, filepath.Join(source, "cmd/paxoskv/server/open.go"),
				"Level: store.Level", fmt.Sprint("Level: min(store.Level, ", level, ")"))
		}
	})
}

// writer is a running cluster of the store that writes a log.
type writer struct {
	*client   // of the last replica
	program   string
	level     uint32
	dir       string
	port      int
	processes []*systemtest.Process

	name     string // of the current case, and of the list to which it appends its outcomes
	question string // shows the outcome of the current case
}

// record runs the cases on a new cluster in dir, and returns their outcomes. On a busy machine they
// take so long that the store writes a checkpoint. TestStoredLogs then fails: record again.
func record(t *testing.T, level uint32, dir string) (result string) {
	isNear := func(change uint32) bool { return level == change || level+1 == change }
	w := &writer{client: &client{t: t}, program: buildWriter(t, level), level: level,
		dir: dir, port: reservePorts(t), processes: make([]*systemtest.Process, 1)}
	if isNear(feature.Handover) {
		w.processes = make([]*systemtest.Process, 3)
	}
	releasetest.NewCluster(t, dir, len(w.processes), w.port+ports.Above, "")
	w.start()
	time.Sleep(3 * time.Second) // for the level and its checkpoint; TestStoredLogs checks both
	for _, c := range cases {
		if c.onlyNear != 0 && !isNear(c.onlyNear) {
			continue
		}
		w.name, w.question = c.name, "LRANGE "+c.name+" 0 -1"
		c.run(w)
		result += w.question + " => " + w.ask() + "\n"
	}
	for _, p := range w.processes {
		p.Kill() // a master that stops in good order would hand over
	}
	t.Log("the writer reports:\n" + result)
	return result
}

func (w *writer) address(i int) string { return fmt.Sprint("127.0.0.1:", w.port+i) }

func (w *writer) start() {
	for i := range w.processes {
		w.processes[i] = systemtest.Start(w.t, exec.Command(w.program, "serve",
			"--config", filepath.Join(w.dir, releasetest.ClusterFile), "--id", strconv.Itoa(i+1),
			"--state-dir", releasetest.StateDir(w.dir, uint16(i+1)), "--listen", w.address(i)))
	}
	w.client = w.dial(len(w.processes) - 1)
	stalltest.Await(w.t, "the store serves", func() bool { return w.do("DEL none") == ":0" })
}

// askPrimary is the question for the address of the master.
const askPrimary = "SENTINEL get-master-addr-by-name mymaster"

func (w *writer) ask() string {
	answer := w.do(w.question)
	if words := strings.Fields(answer); w.question == askPrimary && len(words) == 5 {
		return net.JoinHostPort(words[2], words[4])
	}
	return answer
}

// prelude lets a script call commands with r, and append to the list of its case with note.
const prelude = `local r = redis.call
local function note(v) r('rpush', KEYS[1], tostring(v)) end
`

func (w *writer) script(text string) []string {
	return []string{"EVAL", prelude + text, "1", w.name}
}

func (w *writer) eval(text string) string { return w.pipe(w.script(text)) }

// note returns a command that appends to the list of the current case.
func (w *writer) note(text string) string { return "RPUSH " + w.name + " " + text }

// burn is a script that is charged for compiling ARGV[1] bytes, but takes no time: the compiler
// stops at the first one.
const burn = `local text, n = ('?'):rep(1e4), tonumber(ARGV[1])
for i = 1, n / #text do loadstring(text) end
loadstring(text:sub(1, n % #text))
`

// bisect searches for the most that a request can burn within its limits. The log then has one
// request that barely fits and one that barely fails, so any other cost changes an outcome.
func (w *writer) bisect(request func(burnt string) [][]string) {
	sort.Search(1<<22, func(n int) bool {
		replies := w.pipe(request(strconv.Itoa(n))...)
		return strings.Contains(replies, "-ERR") || strings.Contains(replies, "-EXECABORT")
	})
}

// measureScript makes the outcome depend on the steps of a script.
func (w *writer) measureScript(text string) {
	w.bisect(func(burnt string) [][]string {
		return [][]string{append(w.script(burn+text+" note(n)"), burnt)}
	})
}

// measureCommand makes the outcome depend on a command's share of the work budget.
func (w *writer) measureCommand(line string) {
	w.bisect(func(burnt string) [][]string {
		third := append(w.script(burn), burnt)
		return [][]string{{"MULTI"}, third, third, third, strings.Fields(line),
			strings.Fields(w.note(burnt)), {"EXEC"}}
	})
}

// client is a connection to a replica.
type client struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func (w *writer) dial(i int) *client {
	c := &client{t: w.t}
	stalltest.Await(w.t, "the store listens", func() bool {
		c.conn, _ = net.Dial("tcp", w.address(i))
		return c.conn != nil
	}, w.processes[i].Output)
	w.t.Cleanup(func() { c.conn.Close() })
	c.in = bufio.NewReader(c.conn)
	return c
}

func (c *client) send(commands ...[]string) {
	var all []byte
	for _, args := range commands {
		all = resp.Append(all, args...)
	}
	must(c.t, c.conn.SetDeadline(time.Now().Add(stalltest.Timeout)))
	_, err := c.conn.Write(all)
	must(c.t, err)
}

// pipe sends commands at once, and returns their replies. Errors are among the outcomes.
func (c *client) pipe(commands ...[]string) string {
	c.send(commands...)
	return c.receive(len(commands))
}

func (c *client) receive(n int) string {
	replies := make([]string, n)
	for i := range replies {
		var err error
		replies[i], _, err = kvtest.ReadReply(c.in)
		must(c.t, err)
	}
	return strings.Join(replies, " ")
}

// do runs lines of words one after the other, and returns the last reply.
func (c *client) do(lines ...string) (reply string) {
	for _, line := range lines {
		reply = c.pipe(strings.Fields(line))
	}
	return reply
}
