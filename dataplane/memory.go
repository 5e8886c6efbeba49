package dataplane

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/offheap"
	"wirepaxos/internal/sys"
)

// PopulateMemory prefaults all memory that this process has allocated (madvise(2),
// MADV_POPULATE_WRITE), with huge pages where possible (MADV_HUGEPAGE). Call it once everything is
// allocated, before it is used. Otherwise the first use of each page causes a page fault on the hot
// path.
//
// It takes some tens of milliseconds, and all allocated memory becomes resident. After an error,
// pages already populated stay resident.
func PopulateMemory() error {
	defer offheap.Hold()()
	f, err := os.Open("/proc/self/maps")
	if err != nil {
		return fmt.Errorf("cannot read which memory this process has: %w", err)
	}
	defer f.Close()
	for _, r := range anonymousMemory(f) {
		// Sound also for memory of the Go runtime: content and protection stay.
		for _, advice := range []uintptr{unix.MADV_HUGEPAGE, unix.MADV_POPULATE_WRITE} {
			_, _, errno := unix.Syscall(unix.SYS_MADVISE, r.from, r.to-r.from, advice)
			if errno == unix.EINVAL && advice == unix.MADV_POPULATE_WRITE { // before Linux 5.14
				r.touch()
			}
			switch errno {
			case 0, unix.EINVAL: // EINVAL: the kernel does not know the advice
			case unix.ENOMEM: // the range was unmapped meanwhile, or memory is short
				if advice == unix.MADV_POPULATE_WRITE {
					return fmt.Errorf(
						"there are no %d MiB of memory left for what this process has allocated",
						(r.to-r.from)>>20)
				}
			default:
				return fmt.Errorf("madvise %d for the memory at %#x: %w", advice, r.from, errno)
			}
		}
	}
	return nil
}

// span is the address range [from, to).
type span struct{ from, to uintptr }

// touch prefaults each page by having the kernel add 0 to its first word (futex(2), FUTEX_WAKE_OP).
// That is atomic, and unlike a store of ours it cannot crash on a page that was unmapped meanwhile.
func (r span) touch() {
	const wakeOpPrivate, addZero = 5 | 128, 1 << 28
	for at := r.from; at < r.to; at += uintptr(os.Getpagesize()) {
		_, _, _ = unix.Syscall6(unix.SYS_FUTEX, at, wakeOpPrivate, 0, 0, at, addZero)
	}
}

// anonymousMemory parses proc_pid_maps(5) and returns the whole huge pages within private, writable
// memory without a file.
func anonymousMemory(maps io.Reader) (list []span) {
	lines := bufio.NewScanner(maps)
	for lines.Scan() {
		var r span
		var mode, offset, device string
		var inode uint64
		if n, _ := fmt.Fscanf(bytes.NewReader(lines.Bytes()), "%x-%x %s %s %s %d", &r.from, &r.to,
			&mode, &offset, &device, &inode); n != 6 {
			continue
		}
		r.from = (r.from + offheap.HugePage - 1) &^ (offheap.HugePage - 1)
		r.to &^= offheap.HugePage - 1
		if mode == "rw-p" && inode == 0 && r.from < r.to {
			list = append(list, r)
		}
	}
	return list
}

// LockMemory keeps all pages of this process in memory, present and future ones (mlockall(2)), so
// that none is swapped out under pressure. Call it after PopulateMemory.
//
// It fails early if the process may not lock without limit: with a limit, the mmap that goes beyond
// it would end the process later.
func LockMemory() error {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit); err != nil {
		return fmt.Errorf("memory cannot be locked: read its limit: %w", err)
	}
	if limit.Cur != unix.RLIM_INFINITY && !mayLock() {
		return fmt.Errorf("memory cannot be locked: only %d KiB may be: run as root, "+
			"give CAP_IPC_LOCK, or `ulimit -l unlimited`", limit.Cur>>10)
	}
	// MCL_ONFAULT: the Go runtime reserves far more addresses than it uses, and without the flag
	// every one of them would get a page.
	if err := unix.Mlockall(unix.MCL_CURRENT | unix.MCL_FUTURE | unix.MCL_ONFAULT); err != nil {
		return fmt.Errorf("memory cannot be locked (mlockall): %w: "+
			"give CAP_IPC_LOCK, or `ulimit -l unlimited`", err)
	}
	return nil
}

// MayLockAll reports whether this process may lock memory without limit.
func MayLockAll() bool {
	var limit unix.Rlimit
	err := unix.Getrlimit(unix.RLIMIT_MEMLOCK, &limit)
	return err == nil && limit.Cur == unix.RLIM_INFINITY || mayLock()
}

// mayLock reports whether this process has CAP_IPC_LOCK, which lifts the limit.
func mayLock() bool { return sys.Capable(unix.CAP_IPC_LOCK) }
