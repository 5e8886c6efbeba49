package epoll

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Ready returns the start of events, filled with descriptors that are ready. It never blocks, so it
// uses a raw system call, which does not wake Go's sysmon. The set must be open.
func (s *Set) Ready(events []unix.EpollEvent) []unix.EpollEvent {
	// The kernel writes at most len(events) entries, and only during the call.
	n, _, errno := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(s.fd),
		uintptr(unsafe.Pointer(unsafe.SliceData(events))), uintptr(len(events)), 0, 0, 0)
	if errno != 0 {
		return nil
	}
	return events[:n]
}
