package server

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/redistest"
	"wirepaxos/internal/tier"
)

// topics maps patterns of unsupported Redis commands to their names in the reference.
var topics = [][2]string{
	{"geo", "geo*"}, {"HyperLogLog", "pf*"}, {"functions", "function* fcall*"},
	{"modules", "module|*"}, {"ACLs", "acl|*"}, {"cluster mode", "cluster* asking restore-asking"},
	{"MIGRATE", "migrate"},
	{"administration", "*save bgrewriteaof config|rewrite replicaof slaveof psync failover debug " +
		"latency|* memory|* monitor shutdown lolwut command|getkeysandflags command|docs *|help"},
}

// works reports whether the tables have a command or a subcommand, such as "client|id".
func works(c *client, name string) bool {
	args := strings.Split(name, "|")
	own := commands[args[0]]
	switch {
	case len(args) == 1 || own != nil && own.flags&(parent|refuses) != 0:
		return find([]byte(name)) != nil
	case find([]byte(args[0])) == nil:
		return false
	}
	return !strings.HasPrefix(c.do(strings.Join(args, " ")), "-ERR unknown subcommand '")
}

// The reference's line of what is missing is made from a real Redis's commands that do not work.
func TestWhatIsMissing(t *testing.T) {
	tier.System(t)
	names := redistest.Dial(t, redistest.Start(t).Address).Must("COMMAND LIST").([]any)
	c, lacks := startRising(t, 0, nil).dial(0), make([]bool, len(topics))
	for _, name := range names {
		name := fmt.Sprint(name)
		if works(c, name) {
			continue
		}
		at := slices.IndexFunc(topics, func(topic [2]string) bool {
			return slices.ContainsFunc(words(topic[1]),
				func(like []byte) bool { return store.Match(like, []byte(name)) })
		})
		if at < 0 {
			t.Errorf("%s is missing, and belongs to none of the topics", name)
		} else {
			lacks[at] = true
		}
	}
	var line []string
	for i, topic := range topics {
		if lacks[i] {
			line = append(line, topic[0])
		}
	}
	want := "It lacks:\n" + strings.Join(line, ", ") + ".\n"
	text, err := os.ReadFile("../../../../docs/store-reference.md")
	if !strings.Contains(string(text), want) {
		t.Errorf("the reference does not say (%v):\n%s", err, want)
	}
}

func words(line string) [][]byte { return bytes.Fields([]byte(line)) }

func TestCommandListsWhatWorks(t *testing.T) {
	start(t, nil).dial(0).expect(`
		COMMAND LIST FILTERBY PATTERN *save => *1 $8 lastsave
		COMMAND LIST FILTERBY PATTERN config => *1 $6 config
		COMMAND LIST FILTERBY => -ERR syntax error
		COMMAND INFO monitor => *1 $-1
		COMMAND DOCS => -ERR unknown subcommand 'DOCS'. Try COMMAND HELP.
		COMMAND GETKEYS nosuch a => -ERR Invalid command specified
		COMMAND GETKEYS get a b => -ERR Invalid number of arguments specified for command
		MONITOR => -ERR this server has no MONITOR
	`)
}

// Libraries route by COMMAND.
func TestCommandDescribesAll(t *testing.T) {
	c := start(t, nil).dial(0)
	var n int
	if _, err := fmt.Sscanf(c.do("COMMAND COUNT"), ":%d", &n); err != nil {
		t.Fatal(err)
	}
	for line, elements := range map[string]int{"COMMAND": n, "COMMAND INFO": n, "COMMAND LIST": n} {
		got := c.do(line)
		if !strings.HasPrefix(got, fmt.Sprintf("*%d ", elements)) ||
			!strings.Contains(got, " $3 get ") {
			t.Errorf("%s: got %.100s, want %d elements with get", line, got, elements)
		}
	}
}
