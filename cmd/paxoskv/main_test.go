package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/cmd/paxoskv/internal/kvtest"
	"wirepaxos/cmd/paxoskv/internal/local"
	"wirepaxos/internal/ports"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
)

func init() { tier.ManyReplicas() }

const testTimeout = stalltest.Timeout

// TestMain runs the program itself if a test starts this binary as paxoskv.
func TestMain(m *testing.M) {
	if os.Getenv("TEST_AS_PAXOSKV") != "" {
		dropRoot()
		os.Exit(run(os.Args[1:]))
	}
	tier.HideNodes()
	os.Exit(m.Run())
}

func command(args ...string) *exec.Cmd { return systemtest.Self("TEST_AS_PAXOSKV=1", args...) }

// freePorts reserves three client ports and their peer ports, and returns the first.
func freePorts(t *testing.T) int {
	t.Helper()
	port, release, err := ports.Reserve()
	must(t, err)
	t.Cleanup(release)
	return port
}

// three is `paxoskv local` in a process of its own.
type three struct {
	t    *testing.T
	json string
	*systemtest.Process
}

func startThree(t *testing.T, port int, state string, flags ...string) *three {
	t.Helper()
	l := &three{t: t, json: filepath.Join(t.TempDir(), "replicas.json")}
	l.Process = systemtest.Start(t, command(append([]string{"local", "--port", fmt.Sprint(port),
		"--state-dir", state, "--json", l.json}, flags...)...))
	if !l.Prints("Ctrl-C") {
		t.Fatal("paxoskv local has ended")
	}
	return l
}

func (l *three) end() {
	l.t.Helper()
	if err := l.Stop(); err != nil {
		l.t.Errorf("paxoskv local: %v", err)
	}
	if _, err := os.Stat(l.json); err == nil {
		l.t.Errorf("%s still says that replicas run", l.json)
	}
}

type listed struct {
	Replicas []local.Replica
}

func (l *three) list() (all listed) {
	l.t.Helper()
	text, err := os.ReadFile(l.json)
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	must(l.t, err)
	return all
}

// ask sends a command and returns the reply as on the wire, or "" if the connection is lost.
func ask(address, line string) string {
	c, err := net.Dial("tcp", address)
	if err != nil {
		return ""
	}
	defer c.Close()
	return askOn(c, line)
}

// askOn returns the reply to a command, or "".
func askOn(c net.Conn, line string) string {
	_ = c.SetDeadline(time.Now().Add(testTimeout))
	fmt.Fprint(c, line+"\r\n")
	reply, _, _ := kvtest.ReadReply(bufio.NewReader(c))
	return reply
}

// insist retries until a replica has a quorum, which it may lose at any time on a busy machine.
func insist(t *testing.T, address, command string) (reply string) {
	t.Helper()
	await(t, "an answer to "+command, func() bool {
		reply = ask(address, command)
		return reply != "" && !isRefusal(reply)
	})
	return reply
}

// leads reports whether a replica says that it leads. It asks its event loop for that.
func leads(r local.Replica) bool {
	return strings.Contains(ask(r.Addr, "INFO replication"), "paxoskv_leads:yes")
}

// The leader timeout of `paxoskv local`, and how many of them a failover may take. An election
// begins after one and a half at most.
const (
	leaderTimeout    = 120 * time.Millisecond
	failoverTimeouts = 25
)

// failOver kills the leader, and has a write answered by the others before the leader is started
// again. It returns the leader as it was, and another replica.
func (l *three) failOver(write string) (killed, other local.Replica) {
	t := l.t
	t.Helper()
	all, at := l.list().Replicas, -1
	await(t, "a replica leads", func() bool {
		at = slices.IndexFunc(all, func(r local.Replica) bool { return leads(r) })
		return at >= 0
	})
	killed, others := all[at], slices.Delete(slices.Clone(all), at, at+1)
	l.Pause()
	defer l.Resume()
	awaitStop(t, l.Cmd.Process.Pid)
	must(t, syscall.Kill(killed.PID, syscall.SIGKILL))

	// A tick is a leader timeout after which both of the others have run.
	clock := stalltest.Start(t, leaderTimeout, func() {
		leads(others[0])
		leads(others[1])
	})
	defer clock.Stop()
	for !strings.HasPrefix(ask(others[0].Addr, write), ":") {
		if clock.Ticks() > failoverTimeouts {
			break
		}
		time.Sleep(time.Millisecond)
	}
	if ticks := clock.Ticks(); ticks > failoverTimeouts {
		t.Fatalf("the failover takes %d leader timeouts or more, want at most %d", ticks,
			failoverTimeouts)
	}
	return killed, others[0]
}

// The leader is killed between writes. The others go on within a few leader timeouts, and nothing
// that was answered is lost. Then all are killed, and it is still there.
func TestKill(t *testing.T) {
	t.Parallel()
	const write, each = "RPUSH list x", 100
	port, state := freePorts(t), t.TempDir()
	l := startThree(t, port, state)
	writes := func(r local.Replica) {
		for range each {
			if reply := insist(t, r.Addr, write); !strings.HasPrefix(reply, ":") {
				t.Fatalf("a write was answered with %q", reply)
			}
		}
	}
	writes(l.list().Replicas[1])
	killed, other := l.failOver(write)
	writes(other)
	const answered = 2*each + 1
	await(t, "the old leader runs again",
		func() bool { return l.list().Replicas[killed.ID-1].PID != killed.PID })
	hasAll := func(r local.Replica, when string) {
		var n int
		reply := insist(t, r.Addr, "LLEN list")
		if _, err := fmt.Sscanf(reply, ":%d", &n); err != nil || n < answered {
			t.Errorf("%s, replica %d has %q of %d elements", when, r.ID, reply, answered)
		}
	}
	hasAll(killed, "after its restart")
	l.Signal(syscall.SIGKILL) // the replicas die with it
	_ = l.Wait()
	l = startThree(t, port, state)
	defer l.end()
	hasAll(l.list().Replicas[2], "after the death of all")
	benchmark(t, port)
}

// `paxoskv local --background` returns when the replicas are ready, and says how to stop them.
func TestBackground(t *testing.T) {
	tier.System(t)
	port := freePorts(t)
	state := filepath.Join(t.TempDir(), "it's here")
	c := command("local", "--background", "--port", fmt.Sprint(port), "--state-dir", state)
	out, err := c.CombinedOutput()
	var pid int
	if _, end, found := strings.Cut(string(out), "`kill "); found {
		_, _ = fmt.Sscan(strings.Split(end, "`")[0], &pid)
	}
	if err != nil || pid == 0 {
		t.Fatalf("%v: %s", err, out)
	}
	supervisor, err := os.FindProcess(pid)
	must(t, err)
	defer supervisor.Kill()
	for i := range 3 {
		reply := ask(fmt.Sprintf("127.0.0.1:%d", port+i), "INCR n")
		if reply != fmt.Sprint(":", i+1) {
			t.Errorf("replica %d answers %q", i+1, reply)
		}
	}
	_, line, _ := strings.Cut(string(out), "`paxoskv local --stop")
	line, _, _ = strings.Cut(line, "`")
	if line == "" || strings.Contains(string(out), "Ctrl-C") {
		t.Fatalf("it does not say how to stop it:\n%s", out)
	}
	for _, runs := range []bool{true, false} {
		stop := exec.Command("sh", "-c", `exec "$0" local --stop`+line, os.Args[0])
		stop.Env = c.Env
		out, err = stop.CombinedOutput()
		if (err == nil) != runs || !runs && !strings.Contains(string(out), "no `paxoskv local`") {
			t.Errorf("--stop%s while it runs (%v): %v: %s", line, runs, err, out)
		}
		for i := range 3 {
			if ask(fmt.Sprintf("127.0.0.1:%d", port+i), "PING") != "" {
				t.Errorf("replica %d runs after --stop", i+1)
			}
		}
	}
}

// awaitStop returns when all threads of a process have stopped, which is a while after the signal.
func awaitStop(t *testing.T, pid int) {
	t.Helper()
	await(t, "the process has stopped", func() bool {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
		running := err != nil || len(threads) == 0
		for _, path := range threads {
			text, err := os.ReadFile(path)
			running = running || err == nil && !strings.Contains(string(text), "State:\tT")
		}
		return !running
	})
}

// While two replicas hang, the third says what was not applied, and that stays true.
func TestNoQuorum(t *testing.T) {
	tier.System(t)
	t.Parallel()
	l := startThree(t, freePorts(t), t.TempDir())
	defer l.end()
	all := l.list().Replicas
	for _, r := range all[1:] {
		must(t, syscall.Kill(r.PID, syscall.SIGSTOP))
		defer syscall.Kill(r.PID, syscall.SIGCONT)
		awaitStop(t, r.PID)
	}
	write := func(i int) string { return ask(all[0].Addr, fmt.Sprint("RPUSH list ", i)) }
	var refused []int
	i := 0
	await(t, "writes are refused", func() bool {
		i++
		switch reply := write(i); {
		case strings.HasPrefix(reply, "-CLUSTERDOWN "):
			refused = append(refused, i)
		case reply != "": // or the connection closes: nobody knows
			t.Fatalf("write %d was answered with %s", i, reply)
		}
		return len(refused) == 5
	})
	for _, r := range all[1:] {
		_ = syscall.Kill(r.PID, syscall.SIGCONT)
	}
	await(t, "a write is answered", func() bool { return strings.HasPrefix(write(-1), ":") })
	for _, i := range refused {
		if reply := insist(t, all[2].Addr, fmt.Sprint("LPOS list ", i)); reply != "$-1" {
			t.Errorf("write %d was refused, and is there: %s", i, reply)
		}
	}
}

// benchmark runs Redis's own benchmark, which ends at the first error.
func benchmark(t *testing.T, port int) {
	program, err := exec.LookPath("redis-benchmark")
	if err != nil {
		t.Log("redis-benchmark is not installed: it was left out")
		return
	}
	out, err := exec.Command(program, "-p", fmt.Sprint(port), "-n", "1000", "-P", "16", "-q", "-t",
		"set,get,incr,lpush,rpop,sadd,hset,zadd,mset").CombinedOutput()
	if err != nil || strings.Count(string(out), "requests per second") != 9 {
		t.Errorf("redis-benchmark: %v\n%s", err, out)
	}
}

// lockedDirectory returns a directory that is locked as `paxoskv local` locks its own.
func lockedDirectory(t *testing.T) string {
	dir := t.TempDir()
	held, err := os.Open(dir)
	must(t, err)
	t.Cleanup(func() { held.Close() })
	must(t, unix.Flock(int(held.Fd()), unix.LOCK_EX))
	return dir
}

// Bad input gets one line that says what to do.
func TestRefusals(t *testing.T) {
	tier.System(t)
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer l.Close()
	used := l.Addr().String()
	dir := t.TempDir()
	locked := lockedDirectory(t)
	file := writeFile(t, "cluster.toml", `cluster = "0x0123456789abcdef"
transport = "mem"
storage = "wal"
[[node]]
id = 1
roles = ["replica", "client"]
[[node]]
id = 2
roles = ["client"]
`)
	for _, c := range []struct{ args, want string }{
		{"serve --config nosuch.toml", "nosuch.toml: no such file"},
		{"serve --id 1 --config " + writeFile(t, "memory.toml",
			"cluster = \"auto\"\ntransport = \"udp\"\nnode = [{id = 1, roles = [\"replica\"], "+
				"ip = \"127.0.0.1\"}]"), "add --storage memory"},
		{"serve --id 7", "no node 7: choose from nodes 1, 2"},
		{"serve --id 2", `node 2 is client, and a replica is a learner and a client too`},
		{"serve --id 1 --listen " + used, "is in use: end the process that has it, or choose another"},
		{"serve --id 1 --listen 10.0.0.1:6379", "add --password-file, or listen on 127.0.0.1:6379"},
		{"serve --id 1 --sentinel-listen " + used, "--sentinel-listen " + used + ": port "},
		{"serve --id 1 --sentinel-listen 10.0.0.1:26379", "add --password-file"},
		{"serve --id 1 --read-only-listen 6380", "--read-only-listen 6380: "},
		{"serve --id 1 --announce host", "--announce host: "},
		{"local --sentinel-port 65535", "--sentinel-port 65535: choose one from 1 to"},
		{"serve --id 1 --listen 6379", "write an address such as :6379"},
		{"serve --id 1 --max-memory 4x", "write one such as 512mb or 4gb"},
		{"serve --id 1 --tls-cert nosuch", "name a certificate and its key"},
		{"serve --id 1 --password-file " + writeFile(t, "mark", "\ufeff\n"),
			"write the password into it"},
		{"serve --id 1 --password-file " + writeFile(t, "empty", "\n"),
			"write the password into it"},
		{"local --port 70000", "choose one from 1 to"},
		{"local --background --port 70000", "choose one from 1 to"},
		{"local --json /nosuch/x --state-dir " + dir + "/l", "--json: "},
		{"local --memory --state-dir /proc", "--memory: /proc is not in memory"},
		{"local --state-dir " + locked, "another `paxoskv local` has its data in " + locked},
		{"local --host 0.0.0.0", "add --password-file"},
		{"local --host x", "write an IP address"},
		{"serve --id 1 --http " + used, "--http: "},
		{"local x", `unknown command "x"`},
		{"nosuch", `unknown command "nosuch"`},
	} {
		args := strings.Fields(c.args)
		if args[0] == "serve" && !strings.Contains(c.args, "--config") {
			args = append(args, "--config", file, "--state-dir", filepath.Join(dir, "state"))
		}
		if args[0] == "serve" && !strings.Contains(c.args, "--listen") {
			args = append(args, "--listen", "127.0.0.1:0")
		}
		out, err := command(args...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), c.want) ||
			strings.Count(string(out), "\n") != 1 {
			t.Errorf("%s: %v, want a line with %q, got\n%s", c.args, err, c.want, out)
		}
	}
}

func TestParseBytes(t *testing.T) {
	tier.System(t)
	for text, want := range map[string]uint64{"0": 0, "100": 100, "4gb": 4 << 30,
		"512MB": 512 << 20, "1kb": 1024, "1g": 1e9, "1tb": 1 << 40} {
		if got, err := parseBytes(text); got != want || err != nil {
			t.Errorf("%s is %d, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "x", "-1", "4bg", "99999999tb"} {
		if got, err := parseBytes(text); err == nil {
			t.Errorf("%q is %d", text, got)
		}
	}
}

// Data in memory does not go into a directory that another user has made before.
func TestForeignDirectory(t *testing.T) {
	tier.System(t)
	dir := t.TempDir()
	if err := os.Chown(dir, 12345, -1); err != nil {
		t.Skip("only root can give a directory away")
	}
	out, err := command("local", "--memory", "--state-dir", dir).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "belongs to another user") {
		t.Errorf("%v: %s", err, out)
	}
}
