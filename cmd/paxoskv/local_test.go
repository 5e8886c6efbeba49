package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/tier"
)

// spoil keeps a replica from starting until fix is called, by replacing its directory with a file.
func spoil(t *testing.T, state string, id int) (fix func()) {
	t.Helper()
	dir := filepath.Join(state, fmt.Sprint("replica", id))
	must(t, os.WriteFile(dir+".away", nil, 0o600))
	exchange := func() { // in one step, or a replica that starts would make a new directory
		must(t,
			unix.Renameat2(unix.AT_FDCWD, dir, unix.AT_FDCWD, dir+".away", unix.RENAME_EXCHANGE))
	}
	exchange()
	return func() {
		exchange()
		must(t, os.Remove(dir+".away"))
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (l *three) awaitWrite(i int) {
	await(l.t, fmt.Sprint("a write on replica ", i+1), func() bool {
		return ask(l.list().Replicas[i].Addr, "SET a 1") == "+OK"
	})
}

// Two replicas go on while the third cannot start, at first or later, and while the JSON file
// cannot be written. That file always has a process for each.
func TestLongOneCannotStart(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	port, state := freePorts(t), t.TempDir()
	startThree(t, port, state).end()
	fix := spoil(t, state, 1)
	l := startThree(t, port, state)
	defer l.end()
	l.awaitWrite(1)
	fix()
	l.awaitWrite(0)

	before := l.list().Replicas
	must(t, syscall.Kill(before[2].PID, syscall.SIGSTOP))
	awaitStop(t, before[2].PID)
	fix = spoil(t, state, 3)
	must(t, syscall.Kill(before[2].PID, syscall.SIGKILL))
	tried := map[int]bool{}
	await(t, "it is tried again", func() bool {
		r := l.list().Replicas[2]
		tried[r.PID] = true
		return len(tried) > 3 && !r.Running
	})
	if tried[0] {
		t.Error("the file has had no process for the replica")
	}
	l.awaitWrite(0)
	await(t, "the file is blocked", func() bool { return os.Mkdir(l.json+".new", 0o700) == nil })
	fix()
	l.awaitWrite(2)
	must(t, os.Remove(l.json+".new"))
	await(t, "the file is up to date", func() bool {
		r := l.list().Replicas[2]
		return r.Running && syscall.Kill(r.PID, 0) == nil
	})
	if now := l.list().Replicas; now[0] != before[0] || now[1] != before[1] {
		t.Errorf("the others were %v, and are %v", before[:2], now[:2])
	}
}

// The start fails if no majority can run, or if a port that was asked for is in use.
func TestLocalRefuses(t *testing.T) {
	tier.System(t)
	t.Parallel()
	port, state := freePorts(t), t.TempDir()
	fails := func(want string, flags ...string) {
		t.Helper()
		out, err := command(append([]string{"local", "--port", fmt.Sprint(port), "--state-dir",
			state}, flags...)...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%v, want %q, got\n%s", err, want, out)
		}
	}
	take := func(port int) (free func() error) {
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			return func() error { return nil } // another program has it
		}
		return l.Close
	}
	defer take(port + 10_000)()
	l := startThree(t, port, state)
	if got := ask(l.list().Replicas[0].Sentinel, "ROLE"); !strings.HasPrefix(got, "*2 ") {
		t.Errorf("a Sentinel whose usual port is in use answers %q", got)
	}
	l.end()
	fails("is in use", "--sentinel-port", fmt.Sprint(port+10_000))
	free := take(port + 1)
	fails("is in use")
	must(t, free())
	spoil(t, state, 1)
	spoil(t, state, 2)
	fails("not a directory")
}
