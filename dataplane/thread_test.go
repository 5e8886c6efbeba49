package dataplane

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/sys"
)

// A loop has the short slice while it sleeps, and the usual one while it yields.
func TestSliceOfALoop(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	read := func() unix.SchedAttr {
		attr, err := unix.SchedGetAttr(0, 0)
		if err != nil || attr.Policy != unix.SCHED_NORMAL || attr.Runtime == 0 {
			t.Skip("this thread has no time slice of its own: that needs Linux 6.12")
		}
		return *attr
	}
	before := read()
	for _, c := range []struct {
		cfg  LoopConfig
		want uint64
	}{
		{LoopConfig{Idle: IdleBlock}, sys.ShortSliceNs},
		{LoopConfig{Idle: IdleBlock, FDs: []int{0}}, before.Runtime},
		{LoopConfig{Idle: IdleSpin}, before.Runtime},
	} {
		c.cfg.Core = NoCore
		l := &Loop{cfg: c.cfg}
		restore, err := l.setUpThread()
		if err != nil {
			t.Fatal(err)
		}
		i := newIdler(&LoopConfig{Idle: IdleBlock, MaxNapNs: 2 * minNapNs}, -1, &l.thread)
		i.block(1, unhurried{}, true)
		i.linger.short = briskPauses
		i.block(2, unhurried{}, true)
		if yielding := read(); yielding != before || i.yields != 1 {
			t.Errorf("%+v: %+v after %d yields", c.cfg, yielding, i.yields)
		}
		i.block(2*lingerNs, unhurried{}, true)
		during := read()
		restore()
		after := read()
		if during.Runtime != c.want || during.Nice != before.Nice || after != before {
			t.Errorf("%+v: %+v, and then %+v", c.cfg, during, after)
		}
	}
}

func TestALoopHasNoTimerSlack(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	former := swapTimerSlack(70_000)
	var thread ownThread
	thread.take()
	during := swapTimerSlack(1)
	thread.leave()
	after := swapTimerSlack(former)
	if during != 1 || after != 70_000 {
		t.Errorf("%d ns, and then %d", during, after)
	}
}
