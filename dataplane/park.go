package dataplane

import (
	"errors"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

// A loop is calm while fewer than calmCycles cycles in calmNs have work.
const (
	calmNs     = 100_000_000
	calmCycles = 64
)

// parking lets a calm loop sleep as goroutines do, in Go's poller. Then the runtime's monitor
// sleeps too. Beside a hidden sleep it wakes every 10 ms and signals the loop, which is most of an
// idle replica's time.
//
// The poller hears of every frame while the descriptors are in the set, so they are there only
// while the loop is calm. For that time the loop leaves its thread: else the poller would have to
// wake a second one. The timeout is a timerfd, since each of Go's own timers wakes the monitor.
type parking struct {
	loop *Loop
	fds  []unix.PollFd // what the loop sleeps on

	cycles int   // with work,
	since  int64 // since then

	set   *os.File // epoll: timer, and fds while the loop is calm
	setFD int
	conn  syscall.RawConn
	timer int
	event unix.EpollEvent // here, so that a change of the set allocates nothing
	ready func(fd uintptr) bool
	woken bool
}

// newParking returns nil if the process has no descriptors left. The methods that a loop calls take
// nil, and then it never parks.
func newParking(l *Loop, fds []unix.PollFd) *parking {
	p := &parking{loop: l, fds: fds, event: unix.EpollEvent{Events: unix.EPOLLIN}}
	var err error
	if p.timer, err = unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC); err != nil {
		return nil
	}
	if p.setFD, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		_ = unix.Close(p.timer)
		return nil
	}
	// NewFile gives the poller only a descriptor that does not block.
	failed := errors.Join(unix.SetNonblock(p.setFD, true),
		unix.EpollCtl(p.setFD, unix.EPOLL_CTL_ADD, p.timer, &p.event))
	p.set = os.NewFile(uintptr(p.setFD), "parking")
	if p.conn, err = p.set.SyscallConn(); err != nil || failed != nil {
		p.close()
		return nil
	}
	// The poller reports only what happens after the first call.
	p.ready = func(set uintptr) bool {
		again := p.woken
		p.woken = true
		return again || hasEvent(int(set))
	}
	return p
}

// calm reports whether the loop has left its thread.
func (p *parking) calm() bool { return !p.loop.thread.held }

// worked follows a cycle with work.
func (p *parking) worked(now int64) {
	if p == nil {
		return
	}
	if p.cycles++; p.cycles >= calmCycles {
		p.since, p.cycles = now, 0
		p.end()
	}
}

// sleep is idler.sleep for a calm loop. For any other it returns false at once.
func (p *parking) sleep(now int64, nap *unix.Timespec) bool {
	if p == nil {
		return false
	}
	if now-p.since >= calmNs {
		p.since, p.cycles = now, 0
		p.begin()
	}
	if !p.calm() {
		return false
	}
	setTimer(p.timer, nap)
	p.woken = false
	p.loop.thread.gaps.voluntary++
	return p.conn.Read(p.ready) == nil
}

// begin is called again and again while the loop is calm: a port that opens anew has another socket
// under the same number, and the old one has left the set.
func (p *parking) begin() {
	if !p.calm() {
		p.loop.unpin()
		p.loop.thread.leave()
	}
	for _, fd := range p.fds {
		err := unix.EpollCtl(p.setFD, unix.EPOLL_CTL_ADD, int(fd.Fd), &p.event)
		if err != nil && err != unix.EEXIST {
			p.end()
			return
		}
	}
}

// end gives the loop a thread again.
func (p *parking) end() {
	if !p.calm() {
		return
	}
	for _, fd := range p.fds {
		_ = unix.EpollCtl(p.setFD, unix.EPOLL_CTL_DEL, int(fd.Fd), nil) // it may have left
	}
	// This thread may be the one that waited in the poller, and for Go's timers. Gosched starts
	// another one for that. Beside a pinned loop nothing else would.
	runtime.Gosched()
	p.loop.thread.take()
	p.loop.pin()
}

func (p *parking) close() {
	if p != nil {
		p.end()
		p.loop.unpin() // Close may wait
		_, _ = p.set.Close(), unix.Close(p.timer)
	}
}
