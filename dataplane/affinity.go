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
	crowded   atomic.Bool  // a thread has no core left, and stays on those of the loops

	// Empty while no loop is dedicated.
	placed  map[int]threadCores         // by thread
	widened map[unix.CPUSet]unix.CPUSet // own by given, for new threads that inherit given
}{pinned: map[int]bool{}, dedicated: map[int]int{}, placed: map[int]threadCores{},
	widened: map[unix.CPUSet]unix.CPUSet{}}

// threadCores is the affinity of a thread.
type threadCores struct {
	own   unix.CPUSet // as the program has set it, or the thread would have inherited it
	given unix.CPUSet // as it is now
}

// coresOf reads the affinity of a thread. One that differs from what placeOthers has left is the
// program's own choice. The caller holds the lock of placement.
func coresOf(thread int) (c threadCores, err error) {
	err = unix.SchedGetaffinity(thread, &c.given)
	c.own = c.given
	last, known := placement.placed[thread]
	wide, inherited := placement.widened[c.given]
	switch {
	case known && last.given == c.given:
		c.own = last.own
	case !known && inherited:
		c.own = wide
	}
	return c, err
}

// pinThread pins the calling thread, which must be locked to its goroutine, to one core. If the
// core is dedicated, the threads that are not pinned leave it. restore undoes both.
func pinThread(core int, dedicated bool) (restore func(), err error) {
	if core == NoCore {
		return func() {}, nil
	}
	p, thread := &placement, unix.Gettid()
	p.Lock()
	defer p.Unlock()
	former, err := coresOf(thread)
	if err != nil {
		return nil, fmt.Errorf("cannot read the thread's cores (sched_getaffinity): %w", err)
	}
	if dedicated { // or the runtime would follow the affinity, perhaps down to the loop's own P
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	}
	var wanted unix.CPUSet
	wanted.Set(core)
	if err := unix.SchedSetaffinity(0, &wanted); err != nil {
		return nil, fmt.Errorf(
			"cannot pin the thread to core %d (sched_setaffinity; allowed at start: %s): %w",
			core, FormatCores(coresAtStart.Allowed), err)
	}
	p.pinned[thread] = true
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
		_ = unix.SchedSetaffinity(0, &former.own)
		if dedicated || len(p.dedicated) > 0 {
			p.placed[thread] = threadCores{own: former.own, given: former.own}
			placeOthers()
		}
	}, nil
}

// Core returns the core that a pinned loop is confined to now, or NoCore if it may use several. A
// change of its cpuset or affinity can make that differ from LoopConfig.Core, which Core returns
// for any loop that does not run. It is safe for concurrent use, and does not interrupt the loop.
func (l *Loop) Core() int {
	placement.Lock()
	defer placement.Unlock()
	_, set, ok := l.affinity()
	switch {
	case !ok:
		return l.cfg.Core
	case set.Count() > 1:
		return NoCore
	}
	core := 0
	for core < maxCores && !set.IsSet(core) {
		core++
	}
	return core
}

// Repin pins a loop again whose affinity has been widened, as a change of its cpuset does, and
// reports whether it did. It leaves a loop alone that was moved off its core. It is safe for
// concurrent use.
func (l *Loop) Repin() bool {
	placement.Lock()
	defer placement.Unlock()
	thread, set, ok := l.affinity()
	if !ok || set.Count() == 1 || !set.IsSet(l.cfg.Core) {
		return false
	}
	var wanted unix.CPUSet
	wanted.Set(l.cfg.Core)
	if unix.SchedSetaffinity(thread, &wanted) != nil {
		return false
	}
	if l.cfg.dedicated {
		placeOthers()
	}
	return true
}

// affinity reads the cores of a pinned loop that runs. The caller holds the lock of placement, so
// the loop cannot give its thread back meanwhile.
func (l *Loop) affinity() (thread int, set unix.CPUSet, ok bool) {
	thread = int(l.pinned.Load())
	ok = thread != 0 && unix.SchedGetaffinity(thread, &set) == nil
	return thread, set, ok
}

// placeOthers takes the dedicated cores from the threads that are not pinned, and gives back those
// that are no longer dedicated. Later threads inherit that, also from a loop: the runtime starts
// those through its template thread.
func placeOthers() {
	p := &placement
	// Note all threads before any changes: afterwards an own affinity may look like an inherited
	// one. Without /proc the threads stay where they are.
	_ = changeThreads(func(thread int) (bool, error) {
		if c, err := coresOf(thread); err == nil {
			p.placed[thread] = c
		}
		return false, nil
	})
	crowded, moved := false, map[int]bool{}
	_ = changeThreads(func(thread int) (bool, error) {
		c, err := coresOf(thread)
		if err != nil || p.pinned[thread] || moved[thread] { // it may have ended
			return false, nil
		}
		moved[thread] = true
		wanted, fits := withoutDedicated(c.own)
		crowded = crowded || !fits
		if wanted == c.given || unix.SchedSetaffinity(thread, &wanted) != nil {
			return false, nil
		}
		p.placed[thread] = threadCores{own: c.own, given: wanted}
		if wanted != c.own {
			p.widened[wanted] = c.own
		}
		return true, nil
	})
	p.crowded.Store(crowded)
	if len(p.dedicated) == 0 {
		clear(p.placed)
		clear(p.widened)
	}
}

// withoutDedicated returns the cores of a set that are not dedicated. If there is none, it returns
// the whole set and false.
func withoutDedicated(set unix.CPUSet) (rest unix.CPUSet, ok bool) {
	rest = set
	for _, core := range placement.dedicated {
		rest.Clear(core)
	}
	if rest.Count() == 0 {
		return set, false
	}
	return rest, true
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
