//go:build system || long

package child

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"testing"

	"wirepaxos/internal/stalltest"
)

// onEndingThread calls do on a thread that ends afterwards, and sends that thread's id.
func onEndingThread(do func(), thread chan<- int) {
	runtime.LockOSThread()
	if syscall.Gettid() != os.Getpid() {
		do()
		thread <- syscall.Gettid()
		return
	}
	defer runtime.UnlockOSThread() // the main thread never ends: keep the next try off it
	other := make(chan int)
	go onEndingThread(do, other)
	thread <- <-other
}

// A child lives on when the thread ends that asked for its start.
func TestChildOutlivesThreads(t *testing.T) {
	var p Process
	var err error
	thread := make(chan int)
	go onEndingThread(func() { err = p.Begin("sleep", nil, exec.Command("sleep", "600"), nil) },
		thread)
	task := fmt.Sprintf("/proc/self/task/%d", <-thread)
	if err != nil {
		t.Fatal(err)
	}
	stalltest.Await(t, "the thread has ended", func() bool {
		_, err := os.Stat(task)
		return errors.Is(err, fs.ErrNotExist)
	})
	p.Signal(syscall.SIGTERM)
	<-p.Done()
	var exit *exec.ExitError
	if !errors.As(p.Err(), &exit) || exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGTERM {
		t.Errorf("it ended by %v, want the test's SIGTERM", p.Err())
	}
}
