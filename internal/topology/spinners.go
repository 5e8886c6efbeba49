package topology

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A thread counts as spinning if it is runnable in most of spinSamples samples, spinPause apart.
// Even a spinning loop sometimes waits, as for a page fault.
const (
	spinSamples = 5
	spinPause   = 5 * time.Millisecond
)

// Spinners names the other processes that have a thread which is pinned to a core and spins there,
// as in "wirepaxos (pid 7)". It reads /proc under root, usually "/", and so misses the processes of
// other containers.
func Spinners(root string, core int) (names []string) {
	threads, _ := filepath.Glob(filepath.Join(root, "/proc/[0-9]*/task/*/status")) // well-formed
	threads = slices.DeleteFunc(threads, func(path string) bool { return !isPinnedTo(path, core) })
	runnable := make([]int, len(threads))
	for sample := 0; sample < spinSamples && len(threads) > 0; sample++ {
		time.Sleep(spinPause)
		for i, path := range threads {
			if strings.Contains(readStatus(path), "\nState:\tR") {
				runnable[i]++
			}
		}
	}
	for i, path := range threads {
		if runnable[i] <= spinSamples/2 {
			continue
		}
		process := filepath.Dir(filepath.Dir(filepath.Dir(path)))
		pid := filepath.Base(process)
		command, _ := os.ReadFile(filepath.Join(process, "comm")) // it may have ended
		name := fmt.Sprintf("%s (pid %s)", strings.TrimSpace(string(command)), pid)
		if pid != strconv.Itoa(os.Getpid()) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// isPinnedTo reports whether a status file is that of a user thread that may use only this core.
func isPinnedTo(path string, core int) bool {
	status := readStatus(path)
	isUser := strings.Contains(status, "\nVmSize:") // the kernel's threads have no memory
	return isUser && strings.Contains(status, fmt.Sprintf("\nCpus_allowed_list:\t%d\n", core))
}

// readStatus returns a thread's proc_pid_status(5), or "" if the thread has ended.
func readStatus(path string) string {
	content, _ := os.ReadFile(path)
	return string(content)
}
