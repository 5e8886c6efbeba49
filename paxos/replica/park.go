package replica

import (
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// maxBlocked is how many drivers of a program may sleep in a system call.
const maxBlocked = 64

// blocked counts the drivers that want to.
var blocked atomic.Int32

// poll waits for an event on fds, for nap at most. It may return early.
//
// A driver wakes sooner from a system call than from Go's netpoller, but holds a thread meanwhile.
// So it takes one only while a user waits for it, and only up to maxBlocked.
func poll(fds []unix.PollFd, nap time.Duration, isAwaited bool) {
	blocks := false
	if isAwaited {
		blocks = blocked.Add(1) <= maxBlocked
		defer blocked.Add(-1)
	}
	if blocks || !park(fds, nap) {
		timeout := unix.NsecToTimespec(nap.Nanoseconds())
		_, _ = unix.Ppoll(fds, &timeout, nil) // a signal only shortens the sleep
	}
}

// park is ppoll(2) without a thread: the goroutine waits in Go's netpoller. It reports false if
// that is not possible, as without a free file descriptor. It may return early.
//
// The descriptors are registered only for this wait. Otherwise each frame would wake the netpoller,
// also while the driver spins.
func park(fds []unix.PollFd, nap time.Duration) bool {
	set, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return false
	}
	err = unix.SetNonblock(set, true) // or NewFile would not register it
	file := os.NewFile(uintptr(set), "client")
	defer file.Close()
	for i := 0; i < len(fds) && err == nil; i++ {
		event := unix.EpollEvent{Events: unix.EPOLLIN}
		err = unix.EpollCtl(set, unix.EPOLL_CTL_ADD, int(fds[i].Fd), &event)
	}
	if err != nil || file.SetReadDeadline(time.Now().Add(nap)) != nil {
		return false
	}
	conn, err := file.SyscallConn()
	if err != nil {
		return false
	}
	_ = conn.Read(func(uintptr) bool { // the deadline is the only error
		ready, _ := unix.Poll(fds, 0)
		return ready != 0
	})
	return true
}
