package netlab

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/eintr"
)

// identity identifies a process even if its PID is reused.
type identity struct {
	PID   int    `json:"pid"`
	Start uint64 `json:"start"` // clock ticks since boot, as /proc/PID/stat has it
}

// identify returns the identity of a running process; zero if it has ended, reaped or not.
func identify(pid int) identity {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return identity{}
	}
	// proc(5): the name, in parentheses, may hold anything. State is the first field after it, the
	// start time the 20th.
	fields := bytes.Fields(raw[bytes.LastIndexByte(raw, ')')+1:])
	if len(fields) < 20 || fields[0][0] == 'Z' || fields[0][0] == 'X' {
		return identity{}
	}
	start, err := strconv.ParseUint(string(fields[19]), 10, 64)
	if err != nil {
		return identity{}
	}
	return identity{PID: pid, Start: start}
}

func self() identity { return identify(os.Getpid()) }

// alive reports whether the process runs.
func (id identity) alive() bool { return id.PID > 0 && identify(id.PID) == id }

// end sends SIGTERM to the process, or to its whole group, and SIGKILL after grace. It returns nil
// if the process has ended already.
func (id identity) end(grace time.Duration, group bool) error {
	if id.PID <= 1 || id.PID == os.Getpid() {
		return nil
	}
	fd, err := unix.PidfdOpen(id.PID, 0)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("process %d: open it: %w", id.PID, err)
	}
	defer func() { _ = unix.Close(fd) }()
	// Check after the open: the pidfd keeps referring to this process even if its PID is reused.
	if !id.alive() {
		return nil
	}
	for _, step := range []struct {
		signal unix.Signal
		wait   time.Duration
	}{{unix.SIGTERM, grace}, {unix.SIGKILL, killGrace}} {
		err := unix.PidfdSendSignal(fd, step.signal, nil, 0)
		if group && err == nil && id.alive() {
			err = unix.Kill(-id.PID, step.signal)
		}
		if err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("process %d: send %v: %w", id.PID, step.signal, err)
		}
		if ended, _ := eintr.WaitReadable(fd, step.wait); ended {
			return nil
		}
	}
	return fmt.Errorf("process %d: still there %v after SIGKILL", id.PID, killGrace)
}

// killGrace bounds the wait for the end of a process after SIGKILL.
const killGrace = 5 * time.Second
