package sys

import (
	"unsafe" // for system calls

	"golang.org/x/sys/unix"
)

// Ring adds 1 to an eventfd, or writes 8 bytes to a FIFO that does not block. The system call is a
// raw one, so a loop may make it without entering the scheduler. The kernel retains no pointer.
func Ring(fd int) {
	one := uint64(1)
	unix.RawSyscall(unix.SYS_WRITE, uintptr(fd), uintptr(unsafe.Pointer(&one)), 8)
}

// ShortSliceNs is the shortest time slice that Linux grants. From 6.12 on, a thread that wakes up
// preempts one with a longer slice, without getting a larger CPU share. That needs no privilege.
// Older kernels ignore it.
const ShortSliceNs = 100_000

// Slice is a time slice for a thread that is locked to its goroutine.
type Slice struct {
	Ns   uint64
	attr unix.SchedAttr // here, so that Swap allocates nothing
}

// Swap swaps Ns with the calling thread's time slice, and reports whether it did. It leaves a
// thread alone whose policy is not SCHED_NORMAL. The kernel writes no more than the size of attr.
func (s *Slice) Swap() bool {
	_, _, errno := unix.RawSyscall6(unix.SYS_SCHED_GETATTR, 0, uintptr(unsafe.Pointer(&s.attr)),
		unix.SizeofSchedAttr, 0, 0, 0)
	if errno != 0 || s.attr.Policy != unix.SCHED_NORMAL {
		return false
	}
	former := s.attr.Runtime
	s.attr.Runtime = s.Ns
	if unix.SchedSetAttr(0, &s.attr, 0) != nil {
		return false
	}
	s.Ns = former
	return true
}
