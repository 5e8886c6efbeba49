package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/sockets"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
)

// localSite runs commands that see only each other's control sockets.
type localSite struct {
	t   *testing.T
	dir string
}

func newLocalSite(t *testing.T) *localSite {
	dir, err := os.MkdirTemp("", "kv") // short, for sockets
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	return &localSite{t, dir}
}

func (s *localSite) command(line string) *exec.Cmd {
	c := command(strings.Fields(line)...)
	c.Env = append(c.Env, sockets.Variable+"="+s.dir)
	return c
}

// says repeats a command until its output has all texts, and returns that.
func (s *localSite) says(line string, texts ...string) (out string) {
	s.t.Helper()
	await(s.t, fmt.Sprintf("%s says %q", line, texts), func() bool {
		c := s.command(line)
		c.Env = append(c.Env, "PAXOSKV_ID=7") // is meant for a replica
		text, _ := c.CombinedOutput()
		if string(text) != out {
			out = string(text)
			s.t.Logf("%s:\n%s", line, out)
		}
		for _, want := range texts {
			if !strings.Contains(out, want) {
				return false
			}
		}
		return true
	})
	return out
}

// bootstrap begins a cluster at node 1. The command must say that it waits, until the last node is
// started. A second run changes nothing.
func (s *localSite) bootstrap(waits string, last func() *systemtest.Process) *systemtest.Process {
	command := systemtest.Start(s.t, s.command("admin bootstrap --id 1"))
	await(s.t, "the command names the missing node",
		func() bool { return strings.Contains(command.Said(), waits) })
	node := last()
	await(s.t, "the command ends", command.Ended)
	if !strings.Contains(command.Output(), "a new cluster has begun") {
		s.t.Fatal(command.Output())
	}
	s.says("admin bootstrap --id 2", "exists already: nothing was changed")
	if out := s.says("admin bootstrap", "several nodes run"); strings.Count(out, "program") != 1 {
		s.t.Errorf("the nodes are not listed once:\n%s", out)
	}
	return node
}

// A store without --control is watched while it founds, grows, and loses its quorum. No command
// names a socket or needs the other program.
func TestLongNoSocketToName(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s := newLocalSite(t)
	ports := []int{freePorts(t), freePorts(t), freePorts(t)}
	address := func(id, offset int) string { return fmt.Sprint("127.0.0.1:", ports[id-1]+offset) }
	key := filepath.Join(s.dir, "key")
	must(t, s.command("key new "+key).Run())
	serve := func(id int, flags string) *systemtest.Process {
		return systemtest.Start(t, s.command(fmt.Sprintf("serve --state-dir %s/%d --listen %s "+
			"--http %s --key %s %s", s.dir, id, address(id, 0), address(id, 1), key, flags)))
	}
	peers := "--peers " + address(1, 10_000) + "," + address(2, 10_000)
	s.says("admin members list", "no running node")
	other, err := net.Listen("unix", s.dir+"/wirepaxos-000000.sock")
	must(t, err)
	s.says("admin members remove 3", "only one of wirepaxos")
	other.Close()
	serve(1, peers+" --id 1")
	waits := "node 2 (" + address(2, 10_000) + ") does not answer"
	s.says("admin status", "starting: ", waits)
	s.says("admin status --id 1", "starting: node 1 is waiting")
	pages := map[string]string{"/readyz": waits, "/status": waits, "/healthz": "ok"}
	for path, want := range pages {
		reply, err := http.Get("http://" + address(1, 1) + path)
		must(t, err)
		text, _ := io.ReadAll(reply.Body)
		reply.Body.Close()
		if !strings.Contains(string(text), want) {
			t.Errorf("%s: %s", path, text)
		}
	}

	second := s.bootstrap(waits, func() *systemtest.Process { return serve(2, peers+" --id 2") })
	s.says("admin members list", "paxoskv  1     0x", "paxoskv  2     0x", "choose one with --id")
	s.says("admin members list --id 3", "no such node")
	out := s.says("admin members add --id 2 "+address(3, 10_000), "/etc/wirepaxos/paxoskv-3.env",
		"PAXOSKV_PEERS=1=", "--now paxoskv@3")
	flags, _, _ := strings.Cut(out[strings.Index(out, "--peers"):], "\n")
	third := serve(3, flags)
	s.says("top --once", "3 of 3 acceptors vote", "paxoskv-1\n", "paxoskv-3\n")
	if strings.Contains(third.Said(), "members add") {
		t.Errorf("a node that was added asks for it:\n%s", third.Said())
	}
	if !strings.Contains(third.Said(), "node 3 is catching up") ||
		strings.Contains(third.Said(), "it is new") {
		t.Errorf("a node that was added warns of that:\n%s", third.Said())
	}
	if out := s.says("key status --id 1", "node 3"); strings.Contains(out, "client") {
		t.Errorf("it lists clients that never ran:\n%s", out)
	}

	second.Kill()
	third.Kill()
	s.says("admin status", "down: ") // until then a leader would begin the change
	out = s.says("admin members remove 3", "quorum")
	if strings.Count(out, "\n") != 1 || strings.Contains(out, "wirepaxos") {
		t.Errorf("want one line that names only paxoskv:\n%s", out)
	}
	if left, _ := filepath.Glob(s.dir + "/*.sock"); len(left) != 1 {
		t.Errorf("the sockets of killed nodes stay: %q", left)
	}
}

// A replica refuses a wrong flag at once, and not when the last founder has started.
func TestFlagsAreCheckedBeforeTheWait(t *testing.T) {
	tier.System(t)
	t.Parallel()
	s, port := newLocalSite(t), freePorts(t)
	for flags, want := range map[string]string{
		"--core 1023":                        "core 1023 is not among",
		"--password-file " + s.dir + "/none": "--password-file",
		"--password-file " + writeFile(t, "secret", "secret\n"): "a key is missing",
		"--bind 0.0.0.0":                        "a key is missing",
		"--tls-cert " + s.dir + "/none":         "--tls-cert",
		fmt.Sprint("--http 127.0.0.1:", port):   "is in use",
		fmt.Sprint("--listen 0.0.0.0:", port+1): "without a password",
	} {
		p := systemtest.Start(t, s.command(fmt.Sprintf("serve --peers 127.0.0.1:%d,127.0.0.1:%d "+
			"--id 1 --state-dir %s --listen :%d %s", port+10_000, port+10_001, s.dir, port, flags)))
		await(t, "it ends or waits", func() bool {
			return p.Ended() || strings.Contains(p.Said(), "waiting to join")
		})
		if p.Kill(); !strings.Contains(p.Said(), want) {
			t.Errorf("%s: want %q, got %s", flags, want, p.Said())
		}
	}
	if left, _ := filepath.Glob(s.dir + "/*.sock"); left != nil {
		t.Errorf("failed starts have left %q", left)
	}
}

func TestHelpIsGroupedAndNamesThisProgram(t *testing.T) {
	tier.System(t)
	var check func(c *cobra.Command)
	check = func(c *cobra.Command) {
		text := c.Long + c.Example + c.Flags().FlagUsages()
		if strings.Contains(text, "wirepaxos admin") || strings.Contains(text, "wirepaxos key") {
			t.Errorf("%s names the other program:\n%s", c.CommandPath(), text)
		}
		if c.Parent() == c.Root() && c.IsAvailableCommand() && c.GroupID == "" {
			t.Errorf("%s is in no group", c.CommandPath())
		}
		for _, below := range c.Commands() {
			check(below)
		}
	}
	check(newRoot())
}

// The early check of the flags leaves a password in a pipe to the replica.
func TestLongPasswordFromAPipe(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	s, port := newLocalSite(t), freePorts(t)
	c := s.command(fmt.Sprintf("serve --peers 127.0.0.1:%d --state-dir %s --listen 127.0.0.1:%d "+
		"--password-file /dev/stdin --bootstrap --insecure", port+10_000, s.dir, port))
	c.Stdin = strings.NewReader("secret\n")
	p := systemtest.Start(t, c)
	await(t, "it takes the password", func() bool {
		return p.Ended() || ask(fmt.Sprint("127.0.0.1:", port), "AUTH secret") == "+OK"
	})
	if p.Ended() {
		t.Error("the replica has ended")
	}
}
