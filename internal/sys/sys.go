// Package sys has the small requests to the kernel and the runtime that several packages make.
package sys

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime/metrics"

	"golang.org/x/sys/unix"

	_ "wirepaxos/internal/linuxonly"
)

// KernelRelease returns the release of the running kernel, or "".
func KernelRelease() string {
	var u unix.Utsname
	_ = unix.Uname(&u) // an error leaves it empty
	return unix.ByteSliceToString(u.Release[:])
}

// OlderThan compares the first two numbers of two kernel releases. One that cannot be parsed is not
// older.
func OlderThan(release, than string) bool {
	var a, b [2]int
	if n, _ := fmt.Sscanf(release, "%d.%d", &a[0], &a[1]); n != 2 {
		return false
	}
	if n, _ := fmt.Sscanf(than, "%d.%d", &b[0], &b[1]); n != 2 {
		return false
	}
	return a[0] < b[0] || a[0] == b[0] && a[1] < b[1]
}

// ProcessCPUNs returns the CPU time that the process has used.
func ProcessCPUNs() int64 { return readClock(unix.CLOCK_PROCESS_CPUTIME_ID) }

// ThreadCPUNs returns the CPU time that the calling thread has used.
func ThreadCPUNs() int64 { return readClock(unix.CLOCK_THREAD_CPUTIME_ID) }

func readClock(clock int32) int64 {
	var t unix.Timespec
	_ = unix.ClockGettime(clock, &t) // every Linux has these clocks
	return t.Nano()
}

// Metrics reads integer metrics of the runtime. One that the runtime does not have is 0.
func Metrics(names ...string) []uint64 {
	samples, values := make([]metrics.Sample, len(names)), make([]uint64, len(names))
	for i, name := range names {
		samples[i].Name = name
	}
	metrics.Read(samples)
	for i, s := range samples {
		if s.Value.Kind() == metrics.KindUint64 {
			values[i] = s.Value.Uint64()
		}
	}
	return values
}

// IsTerminal reports whether f is a terminal.
func IsTerminal(f *os.File) bool {
	_, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	return err == nil
}

// BootID identifies this boot of the machine. If the kernel does not tell it, the result is random.
func BootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return rand.Text()
	}
	return string(id)
}

// Random returns 64 unpredictable bits, never 0.
func Random() uint64 {
	var b [8]byte
	rand.Read(b[:]) // never fails: the runtime ends the process instead
	return max(1, binary.LittleEndian.Uint64(b[:]))
}

// KernelError returns the innermost error. The eBPF library wraps it in advice about locked memory,
// which is often wrong.
func KernelError(err error) error {
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return err
}

// SkipZeros makes the logs that are opened from now on allocate new segments without writing zeros.
// They read the same, but the first write of each block is slower. Only tier.ManyReplicas sets it.
var SkipZeros bool
