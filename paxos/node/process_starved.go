package node

import (
	"runtime"
	"time"

	"wirepaxos/dataplane"
)

// Go's scheduler preempts a spinning loop every 10 ms, and queues it behind all runnable
// goroutines. A core of its own does not help, and Go has no priorities. So a node can only warn.
// That also holds after dataplane.DedicateCores, while goroutines wait for a P.

// warnIfStarved warns once if a spinning loop has waited for other goroutines.
func (p *Process) warnIfStarved(s *dataplane.LoopStats) {
	const minStalls = 3
	stalls := s.Away.Runtime[2] + s.Away.Runtime[3] // of 10 ms or more, and only of a spinning loop
	if p.warnedStarved || stalls < minStalls || !runQueueIsLong() {
		return
	}
	p.warnedStarved = true
	p.spec.warn("the spinning loop waits for this program's CPU-bound goroutines, so far %d times "+
		"for 10 ms or more: run the node in a process of its own, or keep fewer goroutines busy "+
		"than GOMAXPROCS (%d)", stalls, runtime.GOMAXPROCS(0))
}

// runQueueIsLong reports whether a preempted goroutine usually waits for milliseconds. That tells
// busy goroutines from the other causes of such stalls: page faults, SIGSTOP, a busy machine.
func runQueueIsLong() bool {
	const tries, long = 5, 5 * time.Millisecond
	waits := 0
	for i := 0; i < tries && waits <= tries/2; i++ {
		began := time.Now()
		runtime.Gosched()
		if time.Since(began) >= long {
			waits++
		}
	}
	return waits > tries/2
}
