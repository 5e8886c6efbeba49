package dataplane

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// UsualNice is the default nice value for a process whose poll loops share their cores. A busy
// thread of nice 0 that competes with such a loop gets a tenth of the core.
const UsualNice = -10

// SetNice sets the nice value of all threads of this process. New threads and child processes
// inherit it. On failure the process keeps its priority.
//
// With autogroups (sched_autogroup_enabled) a nice value counts only within its session. The
// session's own value is left alone: at -10 there, threads of other sessions got no time at all on
// the core of a loop.
func SetNice(nice int) error {
	if nice < -20 || nice > 19 {
		return fmt.Errorf("nice %d does not exist: choose -20 to 19", nice)
	}
	// setpriority(2) affects one thread. A starting thread may inherit the old value and appear in
	// /proc only a moment later. So repeat until several scans in a row find no thread to change.
	for unchanged := 0; unchanged < 3; unchanged++ {
		time.Sleep(time.Millisecond)
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return fmt.Errorf("nice %d: list the threads of this process: %w", nice, err)
		}
		for _, t := range threads {
			thread, _ := strconv.Atoi(t.Name())
			if now, err := readNice(thread); err != nil || now == nice {
				continue // an error means that the thread has ended
			}
			switch err := unix.Setpriority(unix.PRIO_PROCESS, thread, nice); {
			case err == nil:
				unchanged = -1
			case !errors.Is(err, unix.ESRCH):
				return fmt.Errorf("nice %d is refused (%w): run as root, or give CAP_SYS_NICE",
					nice, err)
			}
		}
	}
	return nil
}

// Nice returns the nice value of this process, which is that of its first thread.
func Nice() int {
	nice, _ := readNice(os.Getpid()) // it cannot fail for a thread of our own
	return nice
}

// readNice returns the nice value of a thread; 0 is the calling one.
func readNice(thread int) (int, error) {
	n, err := unix.Getpriority(unix.PRIO_PROCESS, thread)
	return 20 - n, err // the system call returns 20 - nice, which is never negative
}
