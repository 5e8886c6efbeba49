package dataplane

import (
	"syscall"
	"unsafe" // for go:linkname, and for a system call

	"golang.org/x/sys/unix"
)

// Now returns the time in nanoseconds on CLOCK_MONOTONIC, the same clock in every process of a
// host. It is read through the vdso and allocates nothing. A loop reads it once a cycle and passes
// it to its task.
//
// Go keeps this function of its runtime reachable by linkname (go.dev/issue/67401).
//
//go:linkname Now runtime.nanotime
func Now() int64

// hiddenPoll is ppoll(2) as a raw system call: see idler.sleep.
func hiddenPoll(fds []unix.PollFd, timeout *unix.Timespec) {
	_, _, _ = syscall.RawSyscall6(unix.SYS_PPOLL,
		uintptr(unsafe.Pointer(unsafe.SliceData(fds))), uintptr(len(fds)),
		uintptr(unsafe.Pointer(timeout)), 0, 0, 0)
}

// setTimer arms a timerfd and clears any earlier expiry. It never blocks, and uses a raw system
// call to avoid waking sysmon. The kernel does not retain the pointer.
func setTimer(timer int, after *unix.Timespec) {
	spec := unix.ItimerSpec{Value: *after}
	_, _, _ = syscall.RawSyscall6(unix.SYS_TIMERFD_SETTIME, uintptr(timer), 0,
		uintptr(unsafe.Pointer(&spec)), 0, 0, 0)
}

// openSchedstat opens the calling thread's statistics, or returns -1. unix.Open would allocate the
// path. A constant with its NUL never moves, and the kernel only reads it.
func openSchedstat() int {
	const path = "/proc/thread-self/schedstat\x00"
	here := unix.AT_FDCWD
	fd, _, _ := syscall.Syscall(unix.SYS_OPENAT, uintptr(here),
		uintptr(unsafe.Pointer(unsafe.StringData(path))), unix.O_RDONLY|unix.O_CLOEXEC)
	return int(fd)
}
