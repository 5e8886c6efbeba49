package rig

import (
	"fmt"
	"math"
	"slices"
	"time"

	"wirepaxos/bench"
)

// curve chooses the steps of one sweep, each from the results of those before it:
//
//  1. The load rises: through the given steps, or by doubling until the cluster is saturated.
//  2. An open loop with a limit then bisects between the highest rate that kept the limit and the
//     next one above it.
//
// No single run ends either part. The steps on which an end rests are measured once more, and the
// new run replaces the old one. So does a step in which the client itself stood still.
type curve struct {
	next     Load
	why      string // ends the line of the next step, unless that only rises
	measured bench.Scenario
	verdict  string // why the load rose no further; "" for given steps
	over     bool
	failed   bool

	given      []int
	limitUs    float64 // of the 99th percentile; 0: none
	maxClients int
	steps      []step // indexed like measured.Points, which ascend
	risen      bool   // the first part is over
	widening   bool   // next repeats the highest step, with more clients
	widened    bool   // an open loop has needed more clients, so they double with its rate
}

// step is what a curve knows about a point beside its figures.
type step struct {
	load     Load
	waited   bool // values waited, since no more could be in flight
	repeated bool
}

// resolution is the ratio of two rates at which a bisection ends.
const resolution = 1.05

func newCurve(first Load, given []int, p99 time.Duration, maxClients int) *curve {
	c := &curve{next: first, given: given, limitUs: float64(p99) / 1e3, maxClients: maxClients}
	if len(given) > 0 {
		c.next = first.at(given[0])
	}
	return c
}

func (c *curve) run(i int) *bench.Run { return &c.measured.Points[i].Runs[0] }
func (c *curve) top() int             { return len(c.steps) - 1 }

// add takes the result of the load next, and chooses the following one. It reports whether the
// result counts.
func (c *curve) add(p bench.Point, waited bool) (counts bool) {
	run, widening := &p.Runs[0], c.widening
	c.why, c.widening = "", false
	if widening && !run.Improves(c.run(c.top())) {
		top := &c.steps[c.top()]
		top.waited = false // more clients do not help
		top.repeated = top.repeated || !run.Disturbed()
		c.double()
		return false
	}
	c.widened = c.widened || widening
	p.Config.P99LimitUs = c.limitUs
	counts = c.keep(p, waited, widening)
	switch {
	case len(run.Problems) > 0:
		c.fail("the sweep ended at a step that failed")
	case c.risen:
		c.bisect()
	case len(c.given) == 0:
		c.double()
	case len(c.steps) < len(c.given):
		c.next = c.next.at(c.given[len(c.steps)])
	default:
		c.endRise("")
	}
	return counts
}

// keep inserts a point, or replaces that of the same load. A disturbed run replaces no sound one.
func (c *curve) keep(p bench.Point, waited, widened bool) (kept bool) {
	at, again := slices.BinarySearchFunc(c.measured.Points, p,
		func(a, b bench.Point) int { return bench.CompareLoads(&a.Config, &b.Config) })
	s := step{load: c.next, waited: waited, repeated: again && !widened}
	run := &p.Runs[0]
	switch {
	case !again:
		c.measured.Points = slices.Insert(c.measured.Points, at, p)
		c.steps = slices.Insert(c.steps, at, s)
	case s.repeated && run.Disturbed() && !c.run(at).Disturbed() && len(run.Problems) == 0:
		c.steps[at].repeated = true
		return false
	default:
		c.measured.Points[at], c.steps[at] = p, s
	}
	return true
}

// repeats makes a step the next one, and reports true, unless it was repeated before.
func (c *curve) repeats(i int, why string) bool {
	if c.steps[i].repeated {
		return false
	}
	c.next, c.why = c.steps[i].load, "; again, "+why
	return true
}

// double doubles the highest load, or ends the rise. If an open loop fell behind with all its
// sessions full, the limit may be the client's own. Then it doubles only the clients.
func (c *curve) double() {
	top := c.top()
	disturbed := c.run(top).Disturbed()
	if disturbed && c.repeats(top, "since the client had stood still") {
		return
	}
	c.next = c.steps[top].load
	canWiden := c.next.Clients < c.maxClients
	wasFull := c.run(top).FellBehind() && c.steps[top].waited && !disturbed
	lastGain, saturated := c.measured.LastGain()
	switch {
	case wasFull && canWiden:
		c.next.Clients *= 2
		c.widening, c.why = true, fmt.Sprintf("; again, with %d clients", c.next.Clients)
	case wasFull:
		c.endRise(fmt.Sprintf("the client had its limit of %d values in flight, so the cluster may "+
			"deliver more: raise --clients", c.next.Clients*c.next.Outstanding))
	case saturated:
		const why = "to confirm the saturation"
		if !c.repeats(lastGain, why) && !c.repeats(top, why) {
			c.endRise(saturation(&c.measured.Points[top]))
		}
	case c.next.Rate != 0:
		c.next.Rate *= 2
		if c.widened && canWiden {
			c.next.Clients *= 2
		}
		if c.next.Check() != nil {
			c.endRise("not saturated at the highest rate that a client offers")
		}
	case canWiden:
		c.next.Clients *= 2
	default:
		c.endRise("not saturated at the limit of clients: raise --outstanding, or name --steps")
	}
}

// saturation says why the rate does not rise beyond that of a step.
func saturation(last *bench.Point) string {
	if last.ClientWasLimit() {
		return "the client's loop was busy all the time and no server's was, so the cluster may " +
			"deliver more: run clients on several machines"
	}
	return "saturated: a higher load delivered little more, or less"
}

func (c *curve) endRise(verdict string) {
	c.risen, c.verdict = true, verdict
	c.bisect()
}

// bisect chooses a rate between the highest one that kept the limit and the next, or ends the
// curve.
func (c *curve) bisect() {
	low := c.top()
	for low >= 0 && !c.run(low).KeptLimit(c.limitUs) {
		low--
	}
	if c.limitUs == 0 || low == c.top() {
		c.over = true
		return
	}
	high := c.steps[low+1].load
	if low >= 0 {
		from := c.steps[low].load.Rate
		middle := threeDigits(math.Sqrt(from * high.Rate))
		if high.Rate > resolution*from && from < middle && middle < high.Rate {
			c.next, c.why = high.at(int(middle)), "; seeking the limit"
			return
		}
	}
	c.over = !c.repeats(low+1, "to confirm the limit")
}

// threeDigits rounds a rate to a whole number with at most three significant digits.
func threeDigits(rate float64) float64 {
	unit := math.Pow(10, max(0, math.Floor(math.Log10(rate))-2))
	return math.Round(rate/unit) * unit
}

func (c *curve) fail(verdict string) {
	c.verdict = verdict
	c.over, c.failed = true, true
}
