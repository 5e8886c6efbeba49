package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/epoll"
	"wirepaxos/internal/wait"
)

// maxBlocked is how many drivers of a program may sleep in a system call.
const maxBlocked = 64

// blocked counts the drivers that want to.
var blocked atomic.Int32

// parked is the epoll set that all Clients of a program share, so that a parked driver holds
// neither a thread nor a file descriptor. It is open while there is a Client.
var parked struct {
	sync.Mutex
	set     *epoll.Set
	users   int
	waiting map[int32]*sleeper // by the descriptors in set
}

// sleeper is where the driver of one Client sleeps.
type sleeper struct {
	woken chan struct{}
	timer *time.Timer
}

func newSleeper() (*sleeper, error) {
	parked.Lock()
	defer parked.Unlock()
	if parked.users == 0 {
		set, err := epoll.Open()
		if err != nil {
			return nil, err
		}
		parked.set = set
		parked.waiting = map[int32]*sleeper{}
		go func() {
			for set.Wait() == nil {
				wakeParked(set)
			}
		}()
	}
	parked.users++
	return &sleeper{woken: make(chan struct{}, 1), timer: time.NewTimer(0)}, nil
}

// poll waits for input on fds, for nap at most. It may return early. No other sleeper may wait for
// the same descriptors.
//
// A driver wakes sooner from a system call than from park, but holds a thread meanwhile. So it
// takes one only while a user waits for it, and only up to maxBlocked.
func (s *sleeper) poll(fds []unix.PollFd, nap time.Duration, isAwaited bool) {
	blocks := false
	if isAwaited {
		blocks = blocked.Add(1) <= maxBlocked
		defer blocked.Add(-1)
	}
	if !blocks && s.park(fds, nap) {
		nap = 0 // only fill in Revents
	}
	timeout := unix.NsecToTimespec(nap.Nanoseconds())
	_, _ = unix.Ppoll(fds, &timeout, nil) // a signal only shortens the sleep
}

// park waits without a thread. It reports false if the set does not take the descriptors.
//
// They are in the set only for this wait. Otherwise each frame would wake the netpoller, also while
// the driver spins.
func (s *sleeper) park(fds []unix.PollFd, nap time.Duration) bool {
	defer s.leave(fds)
	if !s.enter(fds) {
		return false
	}
	s.timer.Reset(nap)
	select {
	case <-s.woken:
	case <-s.timer.C:
	}
	return true
}

func (s *sleeper) enter(fds []unix.PollFd) bool {
	parked.Lock()
	defer parked.Unlock()
	for _, fd := range fds {
		if parked.set.Add(fd.Fd) != nil {
			return false
		}
		parked.waiting[fd.Fd] = s
	}
	return true
}

// wakeParked wakes the sleepers whose descriptors are ready. It removes those from the set, which
// would otherwise stay ready until the sleepers have run.
func wakeParked(set *epoll.Set) {
	parked.Lock()
	defer parked.Unlock()
	if set != parked.set { // it is closed
		return
	}
	var events [128]unix.EpollEvent
	for _, event := range set.Ready(events[:]) {
		if s := parked.waiting[event.Fd]; s != nil {
			wait.Wake(s.woken)
		}
		unpark(event.Fd)
	}
}

func (s *sleeper) leave(fds []unix.PollFd) {
	parked.Lock()
	defer parked.Unlock()
	for _, fd := range fds {
		if parked.waiting[fd.Fd] == s {
			unpark(fd.Fd)
		}
	}
	wait.Poll(s.woken) // so that it does not end the next wait
}

// unpark removes a descriptor from the set. The caller holds the lock.
func unpark(fd int32) {
	parked.set.Remove(fd)
	delete(parked.waiting, fd)
}

// close frees the sleeper. The last one closes the set.
func (s *sleeper) close() {
	parked.Lock()
	defer parked.Unlock()
	parked.users--
	if parked.users == 0 {
		_ = parked.set.Close() // nothing was written
		parked.set = nil
	}
}
