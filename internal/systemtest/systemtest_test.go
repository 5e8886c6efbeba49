//go:build system || long

package systemtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
)

func shell(t *testing.T, script string) *Process {
	return Start(t, exec.Command("sh", "-c", script))
}

// awaitState waits until a process is in a state of /proc. A reaped process counts as a zombie.
func awaitState(t *testing.T, pid, state string) {
	t.Helper()
	stalltest.Await(t, "process "+pid+" is in state "+state, func() bool {
		stat, err := os.ReadFile("/proc/" + pid + "/stat")
		return strings.Contains(string(stat), ") "+state) || err != nil && state == "Z"
	})
}

func TestOutputAndExit(t *testing.T) {
	p := shell(t, "printf o; sleep 0.01; echo ne; echo; echo two; echo bad >&2; exit 3")
	var lines []string
	for line, ok := p.Line(); ok; line, ok = p.Line() {
		lines = append(lines, line)
	}
	if strings.Join(lines, ",") != "one,,two" || !p.Prints("two") || p.Prints("bad") ||
		p.Said() != "bad\n" || p.ExitCode() != 3 {
		t.Errorf("lines %q, output %q, %v", lines, p.Output(), p.Wait())
	}
}

func TestPauseAndStop(t *testing.T) {
	p := shell(t, "echo $$; exec sleep 600")
	pid, _ := p.Line()
	p.Pause()
	awaitState(t, pid, "T")
	p.Resume()
	awaitState(t, pid, "S")
	if p.EndsWithin(time.Millisecond) || fmt.Sprint(p.Stop()) != "signal: terminated" {
		t.Error(p.Wait())
	}
}

func TestNoOrphans(t *testing.T) {
	switch os.Getenv("TEST_END") {
	case "failure":
		grandchild, _ := shell(t, "echo $((6*7)) words >&2; sleep 600 & echo $!; wait").Line()
		fmt.Println(grandchild)
		_ = shell(t, "echo $((6*8)) words").Wait()
		t.FailNow()
	case "crash":
		fmt.Println(shell(t, "exec sleep 600").Cmd.Process.Pid)
		os.Exit(1)
	}
	for end, logged := range map[string]string{"failure": "42 words", "crash": ""} {
		p := Start(t, Self("TEST_END="+end, "-test.run=^TestNoOrphans$"))
		pid, _ := p.Line()
		if p.ExitCode() != 1 || !p.Prints(logged) || strings.Trim(pid, "0123456789") != "" {
			t.Errorf("after a %s: %v\n%s", end, p.Wait(), p.Output())
		}
		if end == "failure" && !p.Prints("48 words") {
			t.Errorf("the log lacks the standard output of a process:\n%s", p.Output())
		}
		awaitState(t, pid, "Z")
	}
}

func TestOutputBeforeTimeout(t *testing.T) {
	if os.Getenv("TEST_END") == "timeout" {
		beforeTimeout = time.Hour
		p := New(t, exec.Command("sleep", "600"))
		fmt.Fprint(&p.Stderr, "last words")
		p.Start()
		select {}
	}
	p := Start(t, Self("TEST_END=timeout", "-test.run=^"+t.Name()+"$", "-test.timeout=1h"))
	stalltest.Await(t, "a test that hangs prints the output of its process",
		func() bool { return strings.Contains(p.Said(), "sleep 600:\nlast words") })
}

// The runtime never ends the main thread, so no test may get it.
func init() { runtime.LockOSThread() }

func TestProcessOutlivesThread(t *testing.T) {
	var p *Process
	var thread int
	var starting sync.WaitGroup
	starting.Go(func() {
		runtime.LockOSThread()
		p, thread = shell(t, "exec sleep 600"), syscall.Gettid()
	})
	starting.Wait()
	awaitState(t, fmt.Sprint(thread), "Z")
	if err := p.Stop(); fmt.Sprint(err) != "signal: terminated" {
		t.Error(err)
	}
}

func TestNamespaceOfCaller(t *testing.T) {
	runtime.LockOSThread() // the thread ends with the test
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		t.Skip("needs a network namespace: ", err)
	}
	want, _ := os.Readlink("/proc/thread-self/ns/net")
	if got, _ := shell(t, "readlink /proc/self/ns/net").Line(); got != want {
		t.Errorf("it runs in %q, want %q", got, want)
	}
}

// Each checkout gets the program of its own sources. Equal sources are linked once.
func TestProgram(t *testing.T) {
	for i, word := range []string{"one", "two", "one"} {
		t.Chdir(t.TempDir())
		for name, text := range map[string]string{"go.mod": "module wirepaxos\ngo 1.26\n",
			"say/main.go": fmt.Sprintf("package main\nfunc main() { print(%q) }", word),
			"nolink":      "#!/bin/sh\ncase $1$2 in *link-o) exit 1; esac\nexec \"$@\"\n"} {
			_ = os.Mkdir(filepath.Dir(name), 0o700)
			if err := os.WriteFile(name, []byte(text), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if i == 2 {
			t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" '-toolexec="+os.Getenv("PWD")+"/nolink'")
		} else { // also here, the variable overrides `go env -w`
			t.Setenv("GOFLAGS", os.Getenv("GOFLAGS")+" -trimpath")
		}
		if p := Start(t, exec.Command(Program(t, "say"))); p.Wait() != nil || p.Said() != word {
			t.Errorf("it says %q, want %q: %v", p.Said(), word, p.Wait())
		}
	}
}
