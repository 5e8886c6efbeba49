// Package systemtest runs processes for tests. Program builds a program of this repository, and
// Start runs any command. The test reads the output, and pauses, stops or kills the process. The
// end of the test kills what still runs, and a failed test logs the output of each process.
//
// Every wait fails the test after stalltest.Timeout. The package imports nothing of the product, so
// the tests of every package can use it.
package systemtest

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
)

// Process is a command that ends with the test. Do not use the Wait method or the output pipes of
// its Cmd.
type Process struct {
	Cmd            *exec.Cmd
	Stdout, Stderr Output // empty if Cmd has another writer

	t       testing.TB
	done    chan struct{}
	err     error       // valid once done is closed
	awaited atomic.Bool // the test has seen err
}

// Self returns a command that runs the test binary again. The setting, NAME=value, is added to its
// environment and tells TestMain to act as a program.
func Self(setting string, args ...string) *exec.Cmd {
	c := exec.Command(os.Args[0], args...)
	c.Env = append(os.Environ(), setting)
	return c
}

// Start is New followed by Process.Start.
func Start(t testing.TB, c *exec.Cmd) *Process {
	t.Helper()
	p := New(t, c)
	p.Start()
	return p
}

// New prepares a command, and captures each output that has no writer yet. Unless the command has a
// SysProcAttr, it gets a process group of its own and is killed when the test binary dies.
func New(t testing.TB, c *exec.Cmd) *Process {
	p := &Process{Cmd: c, t: t, done: make(chan struct{})}
	if c.Stdout == nil {
		c.Stdout = &p.Stdout
	}
	if c.Stderr == nil {
		c.Stderr = &p.Stderr
	}
	if c.SysProcAttr == nil {
		c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	}
	return p
}

// Start starts the process in the network and mount namespaces of the calling thread.
func (p *Process) Start() {
	p.t.Helper()
	if err := p.fork(); err != nil {
		close(p.done)
		p.t.Fatalf("%v: %v", p.Cmd, err)
	}
	p.Follow(p.Cmd.Wait)
}

// fork starts the command from a locked thread. The kernel sends Pdeathsig when that thread ends,
// and any goroutine could end a shared thread by returning while locked to it.
func (p *Process) fork() error {
	common, started := make(chan string), make(chan error)
	go func() { common <- namespaces() }()
	if namespaces() != <-common {
		return p.Cmd.Start() // the caller has locked its thread to enter them
	}
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		started <- p.Cmd.Start()
		<-p.done
	}()
	return <-started
}

func namespaces() string {
	network, _ := os.Readlink("/proc/thread-self/ns/net")
	mounts, _ := os.Readlink("/proc/thread-self/ns/mnt")
	return network + mounts
}

// Follow replaces Start for a command that was started in another way, such as in a lab. wait must
// return the result of Cmd.Wait.
func (p *Process) Follow(wait func() error) {
	go func() {
		p.err = wait()
		close(p.done)
	}()
	// The -timeout of go test runs no cleanups, and drops what the test has logged.
	if t, ok := p.t.(*testing.T); ok {
		if deadline, ok := t.Deadline(); ok {
			timer := time.AfterFunc(time.Until(deadline)-beforeTimeout, func() {
				fmt.Fprintf(os.Stderr, "%s runs out of time: %s\n", t.Name(), p.report())
			})
			t.Cleanup(func() { timer.Stop() })
		}
	}
	p.t.Cleanup(func() {
		p.Kill()
		if p.t.Failed() && p.Output() != "" {
			p.t.Log(p.report())
		}
	})
}

// beforeTimeout is how long before the timeout of go test the output of processes is printed.
var beforeTimeout = 2 * time.Second

// report returns the command and its output.
func (p *Process) report() string {
	const maxStdout = 64 << 10 // it may be a whole log of values
	out := p.Stdout.String()
	return fmt.Sprintf("%v:\n%s%s", p.Cmd, out[max(0, len(out)-maxStdout):], p.Said())
}

// Said returns the standard error so far.
func (p *Process) Said() string { return p.Stderr.String() }

// Output returns the standard output so far, followed by the standard error.
func (p *Process) Output() string { return p.Stdout.String() + p.Said() }

// Prints waits until the standard output has a text. It reports false if the process ends before.
func (p *Process) Prints(text string) bool {
	p.t.Helper()
	has := func() bool { return strings.Contains(p.Stdout.String(), text) }
	stalltest.Await(p.t, p.Cmd.String()+" prints "+text, func() bool { return p.Ended() || has() },
		p.Stdout.String)
	return has()
}

// Line waits for the next whole line of the standard output, and returns it without its newline. It
// reports false if the process ends before.
func (p *Process) Line() (string, bool) {
	p.t.Helper()
	for timeout := time.After(stalltest.Timeout); ; {
		ended := p.Ended()
		line, ok, written := p.Stdout.nextLine()
		if ok || ended {
			return line, ok
		}
		select {
		case <-written:
		case <-p.done:
		case <-timeout:
			p.t.Fatalf("%v prints no line within %v", p.Cmd, stalltest.Timeout)
		}
	}
}

// Signal sends a signal to the process alone. It does nothing if the process has ended.
func (p *Process) Signal(s syscall.Signal) { _ = p.Cmd.Process.Signal(s) }

// Pause sends SIGSTOP. The process may run for another moment.
func (p *Process) Pause() { p.Signal(syscall.SIGSTOP) }

// Resume lets a paused process go on.
func (p *Process) Resume() { p.Signal(syscall.SIGCONT) }

// Stop sends SIGTERM, and returns the result of Wait.
func (p *Process) Stop() error {
	p.t.Helper()
	p.Signal(syscall.SIGTERM)
	return p.Wait()
}

// Kill sends SIGKILL to the process and to its own group, and waits for its end. It does nothing if
// the process has ended, since another group may then have its number.
func (p *Process) Kill() {
	p.t.Helper()
	if a := p.Cmd.SysProcAttr; !p.Ended() && (a.Setpgid || a.Setsid) {
		_ = syscall.Kill(-p.Cmd.Process.Pid, syscall.SIGKILL)
	}
	p.Signal(syscall.SIGKILL)
	_ = p.Wait()
}

// Ended reports whether the process has ended and its captured output is complete.
func (p *Process) Ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// EndsWithin waits for the end for at most a given time, and reports whether it came.
func (p *Process) EndsWithin(timeout time.Duration) bool {
	select {
	case <-p.done:
	case <-time.After(timeout):
	}
	return p.Ended()
}

// Wait waits for the end, and returns the result of Cmd.Wait. It may be called again.
func (p *Process) Wait() error {
	p.t.Helper()
	if !p.EndsWithin(stalltest.Timeout) {
		p.t.Fatalf("%v does not end within %v:\n%s", p.Cmd, stalltest.Timeout, p.Output())
	}
	p.awaited.Store(true)
	return p.err
}

// ExitCode waits for the end, and returns the exit status, or -1 if a signal ended the process.
func (p *Process) ExitCode() int {
	p.t.Helper()
	err := p.Wait()
	if _, exited := err.(*exec.ExitError); err != nil && !exited {
		p.t.Fatalf("%v: %v", p.Cmd, err)
	}
	return p.Cmd.ProcessState.ExitCode()
}
