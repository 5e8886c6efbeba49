package dataplane

import (
	"errors"
	"fmt"
	"os"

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
	return changeThreads(func(thread int) (bool, error) { // setpriority(2) affects one thread
		if now, err := readNice(thread); err != nil || now == nice {
			return false, nil // an error means that the thread has ended
		}
		err := unix.Setpriority(unix.PRIO_PROCESS, thread, nice)
		if err != nil && !errors.Is(err, unix.ESRCH) {
			return false, fmt.Errorf("nice %d is refused (%w): run as root, or give CAP_SYS_NICE",
				nice, err)
		}
		return err == nil, nil
	})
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
