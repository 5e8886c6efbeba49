package netlab

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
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
		folders, _ := io.ReadAll(os.Stdin) // an error means the end too
		reap(os.Getenv(testVariable))
		for folder := range strings.SplitSeq(string(folders), "\x00") {
			_ = os.RemoveAll(folder) // the last one is "", which does nothing
		}
		os.Exit(0)
	}
}

// startReaper starts the reaper for the labs that this process and its children build from now on.
// It returns the reaper's input, which it keeps open until this process ends.
var startReaper = sync.OnceValues(func() (io.Writer, error) {
	if err := os.Setenv(testVariable, fmt.Sprint(self())); err != nil {
		return nil, err
	}
	reaper := exec.Command("/proc/self/exe")
	reaper.Args[0] = reaperName
	reaper.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // Ctrl-C does not reach it
	input, err := reaper.StdinPipe()
	if err != nil {
		return nil, err
	}
	return input, reaper.Start()
})

// MkdirTemp is os.MkdirTemp for the files of a test's lab. If the test does not remove the folder,
// it is removed after the labs when the test binary ends.
func MkdirTemp(dir, pattern string) (string, error) {
	reaper, err := startReaper()
	if err != nil {
		return "", err
	}
	folder, err := os.MkdirTemp(dir, pattern)
	if err != nil {
		return "", err
	}
	_, err = io.WriteString(reaper, folder+"\x00")
	return folder, err
}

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
