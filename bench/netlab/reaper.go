package netlab

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"syscall"
)

// A test binary that is interrupted, killed or timed out runs no cleanups. Its labs have its
// process id in their names, so no later Up would remove them. The reaper does: it is a second
// process of the same binary, which waits for the end of the first.

const (
	// testVariable names the test binary on whose behalf a process builds its labs.
	testVariable = "NETLAB_TEST"
	// reaperName is the reaper's only argument, and so its name in ps.
	reaperName = "netlab-reaper"
)

func init() {
	if len(os.Args) == 1 && os.Args[0] == reaperName {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error means the end too
		reap(os.Getenv(testVariable))
		os.Exit(0)
	}
}

// startReaper starts the reaper for the labs that this process and its children build from now on.
var startReaper = sync.OnceValue(func() error {
	if err := os.Setenv(testVariable, fmt.Sprint(self())); err != nil {
		return err
	}
	// No finalizer closes a bare descriptor, so the writing end lasts as long as this process.
	var pipe [2]int
	if err := syscall.Pipe2(pipe[:], syscall.O_CLOEXEC); err != nil {
		return err
	}
	input := os.NewFile(uintptr(pipe[0]), "pipe")
	defer input.Close()
	reaper := exec.Command("/proc/self/exe")
	reaper.Args[0] = reaperName
	reaper.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C does not reach it
	reaper.Stdin = input
	return reaper.Start()
})

// reap removes the labs of a test binary. Nobody is left to read its errors: a lab that it cannot
// remove keeps its state file, for `wirepaxos lab down`.
func reap(test string) {
	labs, _ := List()
	for _, lab := range labs {
		s, err := readState(lab.Name)
		if err == nil && test != "" && s.Test == test {
			_ = Down(lab.Name)
		}
	}
}
