package sim

import "wirepaxos/paxos/node"

// sharing is the part of a host that applies commands as paxoskv does: short ones on the loop,
// long ones on a goroutine. The steps of that goroutine are events, so the loop runs between them.
type sharing struct {
	hook   node.Guest // nil: the replica applies all commands in one step, off the loop
	onLoop bool       // the event-loop hook is running
}

// finishStart is called when the node is open. It lets two in three replicas apply short commands
// on the loop.
func (h *host) finishStart() {
	if h == nil {
		return
	}
	h.replica.Begin()
	if h.timed == nil && h.random.percent(33) { // only a shared replica can wake its ticker
		return
	}
	m := h.m
	h.app.onLoop, h.app.longPercent = &h.onLoop, pick[uint32](&h.random, 5, 50)
	// Now and then commands seem to have taken so long that the turn of the loop ends.
	clock := func() int64 { return m.clock.local(m.w.now) + pick(&h.random, 0, 0, 0, 1*ms) }
	h.hook = h.replica.Share(clock, func() {
		if h.timed != nil {
			m.node.Prompt()
		}
		m.wake(m.w.now)
	})
}

// cycle runs the replica's part of a turn of the loop.
func (h *host) cycle(now int64) (work int) {
	if h == nil || h.hook == nil {
		return 0
	}
	h.onLoop = true
	work = h.hook.Cycle(now)
	h.onLoop = false
	h.applySoon()
	return work
}

// nextCycle returns when cycle is due, by the machine's clock.
func (h *host) nextCycle() int64 {
	if h == nil || h.hook == nil {
		return never
	}
	return h.hook.Deadline()
}

// applySoon ends the calls that return, and schedules the next step of the applier's goroutine.
func (h *host) applySoon() {
	h.collect()
	if !h.replica.Pending() || h.isApplying {
		return
	}
	h.isApplying = true
	delay := pick(&h.random, 0, 10*us, 100*us, 2*ms)
	h.m.w.events.Add(h.m.w.now+delay, func() {
		h.isApplying = false
		switch {
		case h.m.host != h: // the process has ended
		case h.hook == nil:
			h.replica.Apply()
			h.collect()
		default:
			h.replica.Assist()
			h.checkAwake()
			h.applySoon()
		}
	})
}

// checkAwake checks that the goroutine has woken the loop if it left work to it. Otherwise that
// work waits for the next frame or timer.
func (h *host) checkAwake() {
	m := h.m
	if h.nextCycle() == 0 && m.w.turnAt[m.index] > max(m.w.now, m.busyUntil, m.pausedUntil) {
		m.w.suite.Fail("replica", "the loop of %s sleeps, and has commands or results to handle",
			m.name)
	}
}
