// Package epoll lets a goroutine wait for file descriptors in Go's netpoller, without a thread.
//
// The netpoller watches a descriptor from its first use to its close, and each event wakes it. A
// Set is an epoll set inside the netpoller's. Its owner adds descriptors only for as long as it
// waits for them, so they cost nothing while it polls them itself.
package epoll

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	_ "wirepaxos/internal/linuxonly"
)

// Set is a level-triggered epoll set. One goroutine may be in Wait and Ready, while one other calls
// Add, Remove or Close. Only Open allocates.
type Set struct {
	file  *os.File
	fd    int
	conn  syscall.RawConn
	added unix.EpollEvent // the argument of Add's system call

	isDue func(fd uintptr) bool
	woken bool
}

// Open returns an empty set. It takes one file descriptor.
func Open() (*Set, error) {
	fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	failed := unix.SetNonblock(fd, true) // or NewFile would not register it with the netpoller
	s := &Set{file: os.NewFile(uintptr(fd), "epoll"), fd: fd}
	s.conn, err = s.file.SyscallConn()
	if err != nil || failed != nil {
		return nil, errors.Join(failed, err, s.Close())
	}
	// The netpoller reports only events after the first call of isDue, so that call polls the set.
	s.isDue = func(uintptr) bool {
		var one [1]unix.EpollEvent
		again := s.woken
		s.woken = true
		return again || len(s.Ready(one[:])) > 0
	}
	return s, nil
}

// Add watches a descriptor for input. It returns unix.EEXIST if the set has it already.
func (s *Set) Add(fd int32) error {
	s.added = unix.EpollEvent{Events: unix.EPOLLIN, Fd: fd}
	return unix.EpollCtl(s.fd, unix.EPOLL_CTL_ADD, int(fd), &s.added)
}

// Remove ends the watch of a descriptor, if the set has it.
func (s *Set) Remove(fd int32) { _ = unix.EpollCtl(s.fd, unix.EPOLL_CTL_DEL, int(fd), nil) }

// Wait returns when a descriptor is ready, or earlier. It fails once the set is closed.
func (s *Set) Wait() error {
	s.woken = false
	return s.conn.Read(s.isDue)
}

// Close ends a Wait, and frees the set.
func (s *Set) Close() error { return s.file.Close() }
