package wal

import (
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// alignedBytes allocates n bytes that begin at a multiple of BlockSize, as O_DIRECT wants it. Go
// does not move heap objects, and a slice of this size is on the heap.
func alignedBytes(n int) []byte {
	b := make([]byte, n+BlockSize)
	skip := -int(uintptr(unsafe.Pointer(&b[0]))) & (BlockSize - 1)
	return b[skip : skip+n : skip+n]
}

// The operations of futex(2) that we use, on memory of one process.
const (
	futexWait = 0 | 128
	futexWake = 1 | 128
)

// futexSleep sleeps while word is value, at most ns nanoseconds. It may also wake without a reason.
func futexSleep(word *atomic.Uint32, value uint32, ns int64) {
	timeout := unix.NsecToTimespec(ns)
	_, _, _ = unix.Syscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(word)), futexWait,
		uintptr(value), uintptr(unsafe.Pointer(&timeout)), 0, 0)
}

// futexWakeOne wakes the thread that sleeps on word. RawSyscall is right because the call never
// blocks.
func futexWakeOne(word *atomic.Uint32) {
	_, _, _ = unix.RawSyscall6(unix.SYS_FUTEX, uintptr(unsafe.Pointer(word)), futexWake, 1, 0, 0, 0)
}
