package sim

import (
	"fmt"
	"time"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos/cluster"
)

// lineLimits bounds how bad the lines of a run can be: each machine's uplink and downlink. The zero
// value stands for lines without limits. Lines are not faults: they stop changing when the faults
// end, and stay as they are.
type lineLimits struct {
	rttNs         int64 // between two machines, with empty queues
	bitsPerSecond int64
	queueNs       int64 // to send a full queue
	narrow        bool  // MTUs are from minPathMTU up
	percent       int64 // of the lines are at a limit; the others are better
}

const (
	minPathMTU = 1280
	// mtuNoticeNs is how long a process may take to notice that a path has shrunk.
	mtuNoticeNs = 1 * s
)

// drawLines picks random limits for the uplinks and downlinks. It raises only the timers that do
// not adapt to the RTT (heartbeat and lease), and keeps the leader timeout at four heartbeats or
// more.
func (c *plan) drawLines(r *random, p *Profile) {
	l, t := &c.lines, &c.file.Timing
	l.percent, l.narrow = pick(r, int64(20), 50, 100), p.mtus
	if p.rttNs > 0 {
		l.rttNs = p.rttNs / pick(r, int64(1), 4, 10, 30)
	}
	if p.rates {
		l.bitsPerSecond = pick(r, int64(20e6), 20e6, 100e6, 1000e6)
		l.queueNs = pick(r, 2*ms, 20*ms, 200*ms)
	}
	if p.rates || p.rttNs > 0 { // heartbeats to 20 machines each millisecond would fill a line
		t.Heartbeat = max(t.Heartbeat, 5*time.Millisecond)
		t.LeaderTimeout = max(t.LeaderTimeout, 4*t.Heartbeat)
		t.Lease = max(t.Lease, time.Duration(6*c.worstRoundTripNs()))
	}
	c.runNs = c.stretch(c.runNs)
}

// stretch scales a fault interval with the RTT, so that a WAN cluster progresses between faults.
func (c *plan) stretch(ns int64) int64 { return ns * (1 + c.lines.rttNs/(40*ms)) }

// worstRoundTripNs is what the lines can add to the round trip of a value: their delays, a full
// queue each way, and sending it to every machine.
func (c *plan) worstRoundTripNs() int64 {
	l := &c.lines
	if l.bitsPerSecond == 0 {
		return l.rttNs
	}
	bytes := int64(len(c.file.Endpoints()) * max(c.maxValue, c.file.MTU))
	return l.rttNs + 2*l.queueNs + 8*bytes*s/l.bitsPerSecond
}

// timing returns the timers in force if the probe timeout is roundTrips times the worst RTT.
// Configured times are lower bounds.
func (c *plan) timing(roundTrips int64) cluster.Timing {
	t, pto := c.file.Timing, time.Duration(roundTrips*c.worstRoundTripNs())
	t.Retry, t.ClientRetry = max(t.Retry, pto), max(t.ClientRetry, pto)
	t.LeaderTimeout = max(t.LeaderTimeout, 3*pto)
	return t
}

// noticeNs is how long path MTU discovery may delay values in an otherwise healthy cluster.
func (l *lineLimits) noticeNs() int64 {
	if l.narrow {
		return mtuNoticeNs
	}
	return 0
}

// draw draws one line.
func (l *lineLimits) draw(r *random, frameBytes int) simwire.Line {
	line := simwire.Line{DelayNs: l.rttNs / 4, BitsPerSecond: l.bitsPerSecond}
	if !r.percent(l.percent) {
		line.DelayNs = r.below(line.DelayNs/pick(r, int64(1), 100) + 1)
	}
	if !r.percent(l.percent) {
		line.BitsPerSecond *= pick(r, int64(2), 10, 100)
	}
	if line.BitsPerSecond > 0 {
		line.QueueBytes = max(int(l.queueNs*l.bitsPerSecond/(8*s)), 8*frameBytes)
	}
	if l.narrow && r.percent(min(l.percent, 70)) {
		line.MTU = pick(r, minPathMTU, 1400, 1450,
			int(r.between(minPathMTU, int64(frameBytes+simwire.IPHeaders))))
	}
	return line
}

func (l *lineLimits) String() string {
	if *l == (lineLimits{}) {
		return ""
	}
	return fmt.Sprintf("; %d %% of the lines with round trip %v, %d Mbit/s, queue %v, small MTU: %v",
		l.percent, time.Duration(l.rttNs), l.bitsPerSecond/1e6, time.Duration(l.queueNs), l.narrow)
}

// beginLines sets each machine's uplink and downlink, and schedules changes for one or all
// machines.
func (f *faults) beginLines() {
	r := newRandom(f.seed, "lines")
	change := func(list ...*machine) {
		for _, m := range list {
			limits, mtu := &f.w.plan.lines, f.w.plan.file.MTU
			up, down := limits.draw(&r, mtu), limits.draw(&r, mtu)
			f.w.net.SetLines(simwire.Address(m.index), up, down)
			f.w.trace.event(m, "has the uplink %+v and the downlink %+v", up, down)
		}
	}
	change(f.w.machines...)
	f.repeat(f.w.profile.linesNs, &r, func() {
		f.tally["lines that changed"]++
		if r.percent(20) {
			change(f.w.machines...)
		} else {
			change(f.pickMachine(&r))
		}
	})
}

// countLineDrops adds the frames that lines dropped to the faults.
func (f *faults) countLineDrops() {
	for _, m := range f.w.machines {
		up, down := f.w.net.LineCounts(simwire.Address(m.index))
		f.tally["frames over a line's queue"] += up.QueueDrops + down.QueueDrops
		f.tally["frames over a line's MTU"] += up.MTUDrops + down.MTUDrops
	}
}
