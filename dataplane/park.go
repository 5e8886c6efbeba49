package dataplane

import (
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// A loop is calm while fewer than calmCycles cycles in calmNs have work.
const (
	calmNs     = 100_000_000
	calmCycles = 64
)

// parking lets a calm loop that may be preempted sleep as goroutines do, in Go's poller. Then the
// runtime's monitor sleeps too. Beside a hidden sleep it wakes every 10 ms and preempts the loop,
// which was two thirds of an idle replica's time.
//
// The poller hears of every frame while the descriptors are in the set, so the set exists only
// while the loop is calm. For that time the loop leaves its thread: else the poller would have to
// wake a second one. The timeout is a timerfd, since each of Go's own timers wakes the monitor.
//
// The price: while the poller's thread runs another goroutine, the loop may wait for that one, up
// to the monitor's next look.
type parking struct {
	thread *ownThread

	cycles int   // with work,
	since  int64 // since then

	set   *os.File // epoll: what the loop sleeps on, and timer; nil: it is closed
	setFD int
	conn  syscall.RawConn
	timer int
	ready func(fd uintptr) bool
	woken bool
}

// worked follows a cycle with work. p may be nil.
func (p *parking) worked(now int64) {
	if p == nil {
		return
	}
	if p.cycles++; p.cycles >= calmCycles {
		p.since, p.cycles = now, 0
		p.close()
	}
}

// sleep is idler.sleep for a calm loop. It returns false at once if the loop is not calm, or if the
// process has no descriptors left. p may be nil.
func (p *parking) sleep(now int64, fds []unix.PollFd, nap *unix.Timespec) bool {
	if p == nil {
		return false
	}
	if now-p.since >= calmNs {
		if p.since, p.cycles = now, 0; p.set == nil && p.open() != nil || p.watch(fds) != nil {
			p.close()
		}
	}
	if p.set == nil {
		return false
	}
	setTimer(p.timer, nap)
	p.woken = false
	return p.conn.Read(p.ready) == nil
}

// watch adds the descriptors that the set lacks. A port that opens anew has another socket under
// the same number, and the old one has left the set.
func (p *parking) watch(fds []unix.PollFd) error {
	for _, fd := range fds {
		if err := p.add(int(fd.Fd)); err != nil && err != unix.EEXIST {
			return err
		}
	}
	return nil
}

func (p *parking) add(fd int) error {
	return unix.EpollCtl(p.setFD, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN})
}

func (p *parking) open() (err error) {
	if p.timer, err = unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC); err != nil {
		return err
	}
	if p.setFD, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err != nil {
		_ = unix.Close(p.timer)
		return err
	}
	// NewFile gives the poller only a descriptor that does not block.
	err = errors.Join(unix.SetNonblock(p.setFD, true), p.add(p.timer))
	p.thread.leave()
	if p.set = os.NewFile(uintptr(p.setFD), "parking"); err != nil {
		return err
	}
	// The poller reports only what happens after the first call.
	p.ready = func(set uintptr) bool {
		again := p.woken
		p.woken = true
		return again || hasEvent(int(set))
	}
	p.conn, err = p.set.SyscallConn()
	return err
}

// close gives the loop a thread again. p may be nil.
func (p *parking) close() {
	if p != nil && p.set != nil {
		_, _ = p.set.Close(), unix.Close(p.timer)
		p.set = nil
		p.thread.take()
	}
}
