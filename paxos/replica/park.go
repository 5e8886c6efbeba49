package replica

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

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
