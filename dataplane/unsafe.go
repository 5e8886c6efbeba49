package dataplane

import (
	"syscall"
	"unsafe" // for go:linkname, and for a system call

	"golang.org/x/sys/unix"
)

// Three functions of Go's runtime that a poll loop needs and that have no public name. Go keeps
// them reachable by linkname (go.dev/issue/67401). A toolchain without them fails to link.

// Now returns the time in nanoseconds on CLOCK_MONOTONIC, the same clock in every process of a
// host. It is read through the vdso and allocates nothing. A loop reads it once a cycle and passes
// it to its task.
//
//go:linkname Now runtime.nanotime
func Now() int64

// procPin keeps the goroutine on its P: the scheduler cannot preempt it until procUnpin. A pinned
// goroutine must not park (channel, mutex, net poller), or the runtime ends the process with
// "schedule: holding locks". System calls are allowed while the goroutine is locked to its thread:
// then the thread itself waits for a P, and the scheduler is not entered.
//
//go:linkname procPin runtime.procPin
func procPin() int

//go:linkname procUnpin runtime.procUnpin
func procUnpin()

// pinnedSafepoint passes a GC safepoint and, unless the core is contended, yields.
//
// It is sound because it enters a system call: there the runtime hands over the P if a
// stop-the-world waits, and the garbage collector may scan this stack. Neither this function nor
// the three that it calls have a stack check (nosplit), so sysmon's request to preempt after 10 ms
// cannot take effect between unpin and pin. Preemption would cost a hand-over between two threads.
//
//go:nosplit
func pinnedSafepoint(contended bool) {
	call := uintptr(syscall.SYS_SCHED_YIELD)
	if contended {
		call = syscall.SYS_GETPPID // the cheapest system call that does nothing
	}
	procUnpin()
	_, _, _ = syscall.Syscall(call, 0, 0, 0)
	procPin()
}

// hiddenPoll is ppoll(2) as a raw system call: see idler.sleep.
func hiddenPoll(fds []unix.PollFd, timeout *unix.Timespec) {
	_, _, _ = syscall.RawSyscall6(unix.SYS_PPOLL,
		uintptr(unsafe.Pointer(unsafe.SliceData(fds))), uintptr(len(fds)),
		uintptr(unsafe.Pointer(timeout)), 0, 0, 0)
}

// setTimer arms a timerfd and clears any earlier expiry. Like hasEvent it never blocks, and uses a
// raw system call to avoid waking sysmon. The kernel retains neither pointer.
func setTimer(timer int, after *unix.Timespec) {
	spec := unix.ItimerSpec{Value: *after}
	_, _, _ = syscall.RawSyscall6(unix.SYS_TIMERFD_SETTIME, uintptr(timer), 0,
		uintptr(unsafe.Pointer(&spec)), 0, 0, 0)
}

// hasEvent reports whether a descriptor of an epoll set is ready.
func hasEvent(set int) bool {
	var event unix.EpollEvent
	n, _, _ := syscall.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(set),
		uintptr(unsafe.Pointer(&event)), 1, 0, 0, 0)
	return n != 0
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
