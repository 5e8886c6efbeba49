package sys

import (
	"sync"

	"golang.org/x/sys/unix"
)

// Mutex is a lock for short critical sections that a poll loop may take. A contended sync.Mutex
// parks the goroutine, which crashes a loop that is pinned to its P. Mutex sleeps in a system call.
type Mutex struct{ sync.Mutex }

// Lock waits until it has the lock. It is not fair.
func (m *Mutex) Lock() {
	for !m.TryLock() {
		_ = unix.Nanosleep(&unix.Timespec{Nsec: 1000}, nil) // a signal only shortens the sleep
	}
}
