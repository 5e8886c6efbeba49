package dataplane

import (
	"runtime"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/epoll"
)

// A loop counts as idle while fewer than busyThreshold cycles in idleWindowNs have work.
const (
	idleWindowNs  = 100_000_000
	busyThreshold = 64
)

// parking lets an idle loop sleep in Go's netpoller, so that sysmon sleeps too. During a raw ppoll,
// sysmon wakes every 10 ms and signals the loop, which dominates an idle replica's CPU time.
//
// Every frame wakes the netpoller while the descriptors are in the epoll set, so they are
// registered only while the loop is idle. The loop also unlocks its thread then, or the netpoller
// would have to wake a second thread. The timeout is a timerfd because Go's timers wake sysmon.
type parking struct {
	loop *Loop
	fds  []unix.PollFd // what the loop sleeps on

	cycles int   // cycles with work in the current window
	since  int64 // start of that window

	set   *epoll.Set // timer, and fds while the loop is idle
	timer int
}

// newParking returns nil if the process has no descriptors left. A nil *parking is valid and never
// parks.
func newParking(l *Loop, fds []unix.PollFd) *parking {
	p := &parking{loop: l, fds: fds}
	var err error
	p.timer, err = unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC)
	if err != nil {
		return nil
	}
	p.set, err = epoll.Open()
	if err != nil {
		_ = unix.Close(p.timer)
		return nil
	}
	if p.set.Add(int32(p.timer)) != nil {
		p.close()
		return nil
	}
	return p
}

// parked reports whether the loop has unlocked its thread.
func (p *parking) parked() bool { return !p.loop.thread.held }

// worked is called after a cycle with work.
func (p *parking) worked(now int64) {
	if p == nil {
		return
	}
	p.cycles++
	if p.cycles >= busyThreshold {
		p.since, p.cycles = now, 0
		p.end()
	}
}

// sleep replaces idler.sleep for an idle loop. For a busy loop it returns false at once.
func (p *parking) sleep(now int64, nap *unix.Timespec) bool {
	if p == nil {
		return false
	}
	if now-p.since >= idleWindowNs {
		p.since, p.cycles = now, 0
		p.begin()
	}
	if !p.parked() {
		return false
	}
	setTimer(p.timer, nap)
	p.loop.thread.gaps.voluntary++
	return p.set.Wait() == nil
}

// begin parks the loop. It is repeated while the loop is idle, because a reopened port has a new
// socket under the same descriptor, which must be added to the epoll set again.
func (p *parking) begin() {
	if !p.parked() {
		p.loop.thread.leave()
	}
	for _, fd := range p.fds {
		err := p.set.Add(fd.Fd)
		if err != nil && err != unix.EEXIST {
			p.end()
			return
		}
	}
}

// end locks the loop to a thread again.
func (p *parking) end() {
	if !p.parked() {
		return
	}
	for _, fd := range p.fds {
		p.set.Remove(fd.Fd)
	}
	// This thread may have been serving the netpoller and Go's timers. Gosched starts another
	// thread for that, which would not happen while the loop keeps its P.
	runtime.Gosched()
	p.loop.thread.take()
}

func (p *parking) close() {
	if p != nil {
		p.end()
		_, _ = p.set.Close(), unix.Close(p.timer)
	}
}
