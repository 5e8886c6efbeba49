package dataplane

import (
	"math"
	"os"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// parkingOn returns the parking of a loop on the calling goroutine that sleeps on a descriptor.
func parkingOn(fd int) (p *parking, end func()) {
	l := &Loop{}
	l.thread.take()
	p = newParking(l, []unix.PollFd{{Fd: int32(fd)}})
	return p, func() {
		p.close()
		l.thread.leave()
	}
}

func TestParksOnlyWhileCalm(t *testing.T) {
	readEnd, _ := newPipe(t)
	p, end := parkingOn(readEnd)
	defer end()
	now := int64(1e9)
	for _, c := range []struct {
		what   string
		cycles int
		passes int64
		want   bool
	}{
		{"at first", 0, 0, true},
		{"after some work", busyThreshold - 1, idleWindowNs, true},
		{"after some more", busyThreshold - 1, idleWindowNs, true},
		{"under load", busyThreshold, 0, false},
		{"soon after", 0, idleWindowNs - 1, false},
		{"later", 0, 1, true},
	} {
		for range c.cycles {
			p.worked(now)
		}
		now += c.passes
		got := p.sleep(now, &unix.Timespec{Nsec: 1000})
		if held := p.loop.thread.held; got != c.want || held == c.want {
			t.Errorf("%s it parks: %v, and has a thread: %v", c.what, got, held)
		}
	}
	if n := testing.AllocsPerRun(10, func() {
		now += idleWindowNs
		p.sleep(now, &unix.Timespec{Nsec: 1000})
		p.end()
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// Go's poller reports only changes. What came before the sleep must end it too.
func TestParkingSeesWhatHasCome(t *testing.T) {
	readEnd, writeEnd := newPipe(t)
	if _, err := unix.Write(writeEnd, []byte{1}); err != nil {
		t.Fatal(err)
	}
	woke := make(chan bool, 3)
	go func() {
		p, end := parkingOn(readEnd)
		defer end()
		for range cap(woke) {
			woke <- p.sleep(Now(), &unix.Timespec{Sec: 3600})
		}
	}()
	for range cap(woke) {
		if !within(t, woke) {
			t.Error("it did not park")
		}
	}
}

func TestParkingFollowsANewSocket(t *testing.T) {
	readEnd, _ := newPipe(t)
	other, writeEnd := newPipe(t)
	p, end := parkingOn(readEnd)
	defer end()
	p.sleep(idleWindowNs, &unix.Timespec{Nsec: 1000})
	_, err := unix.Write(writeEnd, []byte{1})
	if err != nil || unix.Dup3(other, readEnd, unix.O_CLOEXEC) != nil {
		t.Fatal("the pipe cannot be replaced", err)
	}
	p.sleep(2*idleWindowNs, &unix.Timespec{Nsec: 1000})
	setTimer(p.timer, &unix.Timespec{Sec: 3600})
	if len(p.set.Ready(make([]unix.EpollEvent, 1))) == 0 {
		t.Error("the set does not have the new pipe")
	}
}

func TestParkedLoopSleepsUntilWoken(t *testing.T) {
	sleepsUntil(t, func(c *LoopConfig, fd int) {
		c.Parks, c.Ports = true, []Port{&pipePort{fd: fd}}
	})
	sleepsUntil(t, func(c *LoopConfig, fd int) { c.Parks, c.FDs = true, []int{fd} })
}

// busyTask has work while it is told to.
type busyTask struct{ busy atomic.Bool }

func (b *busyTask) Deadline() int64 { return Now() + 1e6 }

func (b *busyTask) Cycle(int64) int {
	if b.busy.Load() {
		return 1
	}
	return 0
}

// alarmTask has work once a timerfd has fired. When the loop has a thread again, it waits there for
// fired, a minute at most, and stops the loop.
type alarmTask struct {
	loop  *Loop
	timer []unix.PollFd
	fired atomic.Bool
	saw   bool
}

func (*alarmTask) Deadline() int64 { return math.MaxInt64 }

func (a *alarmTask) Cycle(now int64) int {
	if hiddenPoll(a.timer, &unix.Timespec{}); a.timer[0].Revents == 0 {
		return 0
	}
	if a.loop.thread.held {
		for !a.saw && Now()-now < int64(time.Minute) {
			a.saw = a.fired.Load()
		}
		a.loop.Stop()
	}
	return 1
}

// The thread that wakes a parked loop is the one that waited for Go's timers. If the loop keeps it,
// another one has to take that over.
func TestTimersGoOnAfterParking(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // a collection would wait for the task
	timer, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(timer)
	task := &alarmTask{timer: []unix.PollFd{{Fd: int32(timer), Events: unix.POLLIN}}}
	task.loop, err = NewLoop(LoopConfig{Core: NoCore, Idle: IdleBlock, Parks: true,
		FDs: []int{timer}}, task)
	if err != nil {
		t.Fatal(err)
	}
	setTimer(timer, &unix.Timespec{Nsec: idleWindowNs / 2})
	time.AfterFunc(3*idleWindowNs, func() { task.fired.Store(true) })
	if err := task.loop.Run(); err != nil || !task.saw {
		t.Errorf("a timer did not fire beside the loop (%v)", err)
	}
}

func TestLoopParksAgainAndAgain(t *testing.T) {
	open := func() int {
		all, _ := os.ReadDir("/proc/self/fd")
		return len(all)
	}
	before := open()
	t.Run("loop", func(t *testing.T) {
		task := &busyTask{}
		loop := startLoop(t, LoopConfig{Core: NoCore, Idle: IdleBlock, Parks: true}, task)
		var switches uint64
		for _, busy := range []bool{false, true, false, true, false} {
			task.busy.Store(busy)
			for parked, begun := busy, time.Now(); parked == busy; time.Sleep(time.Millisecond) {
				err := loop.Inspect(func() {
					parked = loop.idle.parking.parked()
					now := loop.ReadStats().VoluntarySwitches
					if now < switches {
						t.Errorf("switches fell from %d to %d", switches, now)
					}
					switches = now
				})
				if err != nil || time.Since(begun) > time.Minute {
					t.Fatalf("busy: %v, parked: %v, %v", busy, parked, err)
				}
			}
		}
	})
	if after := open(); after > before {
		t.Errorf("%d descriptors were open before, and %d after", before, after)
	}
}
