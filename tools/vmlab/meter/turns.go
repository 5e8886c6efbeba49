package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// Priorities under SCHED_FIFO.
const (
	hostPriority  = 1
	meterPriority = 2
)

// settleTime lets the loops wake that have gone to sleep while the meter asked its questions.
const settleTime = time.Millisecond

// turns are the threads of the hosts' processes, in the order in which a value meets them: the
// client's, the leader's, and those of the followers.
type turns []int

// takeTurns gives SCHED_FIFO to this process and to those of the hosts. A loop then keeps the
// CPU until it has nothing to do, as on a core of its own. Under the default scheduler the lengths
// of the batches drift, and the count with them. The kernel's threads that system calls wait for
// get it too, or they would starve.
func takeTurns(all hosts, leader *host) (t turns, err error) {
	for _, id := range threadsOf("self") {
		err = errors.Join(err, setPriority(id, meterPriority))
	}
	err = errors.Join(err, raiseThreads(`^(wirepaxos|rcu_|kworker/|ksoftirqd/)`))
	followers := slices.DeleteFunc(slices.Clone(all[:replicas]),
		func(h *host) bool { return h == leader })
	for _, h := range append(hosts{all[replicas], leader}, followers...) {
		t = append(t, threadsOf(strconv.Itoa(h.process.Process.Pid))...)
	}
	return t, err
}

// run lets the hosts run for a window, with their turns in order. Loops that yield keep any order
// that they have, and in another one they poll in vain: a lone value then takes a fifth more.
func (t turns) run(window time.Duration) error {
	time.Sleep(settleTime)
	// A runnable thread whose priority is lowered goes to the head of its queue (sched(7)).
	for _, id := range slices.Backward(t) {
		err := errors.Join(setPriority(id, meterPriority), setPriority(id, hostPriority))
		if err != nil {
			return err
		}
	}
	time.Sleep(window)
	return nil
}

// threadsOf returns the threads of the processes whose folders in /proc match a pattern.
func threadsOf(pattern string) (ids []int) {
	paths, _ := filepath.Glob("/proc/" + pattern + "/task/*") // the patterns are valid
	for _, path := range paths {
		id, _ := strconv.Atoi(filepath.Base(path))
		ids = append(ids, id)
	}
	return ids
}

// setPriority gives SCHED_FIFO to a thread, unless it has ended.
func setPriority(thread int, priority uint32) error {
	attr := &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: priority}
	if err := unix.SchedSetAttr(thread, attr, 0); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("SCHED_FIFO for thread %d: %w", thread, err)
	}
	return nil
}

// finishInterruptsFirst lets the work that the kernel defers from an interrupt preempt the meter.
func finishInterruptsFirst() error { return raiseThreads(`^ksoftirqd/`) }

// raiseThreads gives the hosts' priority to the threads whose names match a pattern.
func raiseThreads(pattern string) (err error) {
	concerned := regexp.MustCompile(pattern)
	for _, id := range threadsOf("[0-9]*") {
		name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", id)) // it may have ended
		if concerned.Match(name) {
			err = errors.Join(err, setPriority(id, hostPriority))
		}
	}
	return err
}
