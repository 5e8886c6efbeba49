package dataplane

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// placement says which threads of this process are pinned, and which cores the others must avoid.
var placement = struct {
	sync.Mutex
	pinned    map[int]bool // by thread
	dedicated map[int]int  // the core of each dedicated loop, by thread
	others    unix.CPUSet  // the cores of the other threads before there was such a loop
	crowded   atomic.Bool  // they have no core left, and stay on those of the loops
}{pinned: map[int]bool{}, dedicated: map[int]int{}}

// pinThread pins the calling thread, which must be locked to its goroutine, to one core. If the
// core is dedicated, the threads that are not pinned leave it. restore undoes both.
func pinThread(core int, dedicated bool) (restore func(), err error) {
	if core == NoCore {
		return func() {}, nil
	}
	p, thread := &placement, unix.Gettid()
	p.Lock()
	defer p.Unlock()
	var former, wanted unix.CPUSet
	if err := unix.SchedGetaffinity(0, &former); err != nil {
		return nil, fmt.Errorf("cannot read the thread's cores (sched_getaffinity): %w", err)
	}
	if dedicated { // or the runtime would follow the affinity, perhaps down to the loop's own P
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	}
	wanted.Set(core)
	if err := unix.SchedSetaffinity(0, &wanted); err != nil {
		return nil, fmt.Errorf(
			"cannot pin the thread to core %d (sched_setaffinity; allowed at start: %s): %w",
			core, FormatCores(coresAtStart.Allowed), err)
	}
	p.pinned[thread] = true
	if len(p.dedicated) == 0 {
		p.others = former
	}
	former = p.others
	if dedicated {
		p.dedicated[thread] = core
		placeOthers()
	}
	return func() {
		p.Lock()
		defer p.Unlock()
		delete(p.pinned, thread)
		delete(p.dedicated, thread)
		// Restoring fails only if a cpuset changed meanwhile. Nothing can be done about that.
		_ = unix.SchedSetaffinity(0, &former)
		if dedicated || len(p.dedicated) > 0 {
			placeOthers()
		}
	}, nil
}

// placeOthers keeps the threads that are not pinned off the dedicated cores. Later threads inherit
// that, also from a loop: the runtime starts those through its template thread.
func placeOthers() {
	p := &placement
	wanted := p.others
	for _, core := range p.dedicated {
		wanted.Clear(core)
	}
	p.crowded.Store(wanted.Count() == 0)
	if p.crowded.Load() {
		wanted = p.others
	}
	moved := map[int]bool{}
	_ = changeThreads(func(thread int) (bool, error) { // without /proc they stay
		if p.pinned[thread] || moved[thread] {
			return false, nil
		}
		moved[thread] = true
		return unix.SchedSetaffinity(thread, &wanted) == nil, nil // it may have ended
	})
}

// changeThreads calls change for all threads of this process. A starting thread may inherit an old
// setting and appear in /proc only a moment later. So it repeats until several scans in a row have
// changed no thread.
func changeThreads(change func(thread int) (changed bool, err error)) error {
	for unchanged := 0; unchanged < 3; unchanged++ {
		time.Sleep(time.Millisecond)
		threads, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return fmt.Errorf("list the threads of this process: %w", err)
		}
		for _, t := range threads {
			thread, _ := strconv.Atoi(t.Name())
			changed, err := change(thread)
			if err != nil {
				return err
			}
			if changed {
				unchanged = -1
			}
		}
	}
	return nil
}
