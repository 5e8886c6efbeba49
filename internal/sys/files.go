package sys

import (
	"math"

	"golang.org/x/sys/unix"
)

// Files divides the process's limit on open files, so that connections never take the descriptors
// that the log, snapshots and peers need.
type Files struct {
	Limit   int // the soft RLIMIT_NOFILE
	Clients int // connections of all clients together, on whichever port
	// Operators is the number of connections for each listener of operators and monitors, such as
	// the control socket and HTTP. They come out of the reserve, which has room for two listeners.
	Operators int
}

// minFileReserve is the number of descriptors that clients never get, if the limit is at least
// twice as high. The reserve grows with the limit, since a log keeps each of its segments open.
const minFileReserve = 256

// ReadFiles returns the current shares, for one system call. Call it for each new connection:
// prlimit(1) can change the limit of a running process.
func ReadFiles() Files {
	limit := unix.Rlimit{Cur: math.MaxInt32}
	_ = unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) // it fails only for wrong arguments
	return divideFiles(int(min(limit.Cur, math.MaxInt32)))
}

func divideFiles(limit int) Files {
	reserve := min(limit/2, max(minFileReserve, limit/8))
	return Files{Limit: limit, Clients: limit - reserve, Operators: max(1, reserve/8)}
}

// IsAt reports whether a path still names an open file.
func IsAt(fd int, path string) bool {
	var open, named unix.Stat_t
	return unix.Fstat(fd, &open) == nil && unix.Lstat(path, &named) == nil &&
		open.Ino == named.Ino && open.Dev == named.Dev
}

// IsLocked reports whether another open file description holds a lock on a byte of a file.
func IsLocked(fd int, at int64) bool {
	l := unix.Flock_t{Type: unix.F_WRLCK, Start: at, Len: 1}
	return unix.FcntlFlock(uintptr(fd), unix.F_OFD_GETLK, &l) == nil && l.Type != unix.F_UNLCK
}
