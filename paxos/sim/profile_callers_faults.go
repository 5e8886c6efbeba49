package sim

import (
	"slices"

	"wirepaxos/dataplane/simwire"
)

// disturb now and then pauses a machine, spoils a caller's link, or cuts a member off from the
// others but not from callers.
func (h *history) disturb(callers []*caller) {
	if h.calm {
		return
	}
	w, r := h.w, &h.random
	v, c, ns := pick(r, h.members...), pick(r, callers...), r.between(10*ms, 500*ms)
	switch r.below(7) {
	case 0:
		h.note("pauses of callers")
		c.pause(10 * ns)
	case 1, 2:
		h.note("pauses", v)
		v.pause(ns)
	case 3:
		h.note("slow links of callers", c.name)
		line := simwire.Line{BitsPerSecond: pick[int64](r, 2e6, 20e6, 100e6),
			QueueBytes: pick(r, 8<<10, 64<<10), DelayNs: r.below(20 * ms)}
		w.net.SetLines(simwire.Address(c.index), line, line)
	case 4:
		h.note("reordering for callers", c.name)
		faults := w.faults.link
		faults.JitterNs = r.between(500*us, 10*ms)
		h.eachLink(c.machine, func(from, to simwire.Address) { w.net.SetFaults(from, to, faults) })
	default:
		h.note("partitions", v)
		h.eachLink(v.machine, w.net.Cut)
		w.events.Add(w.now+ns, func() { h.eachLink(v.machine, w.net.Heal) })
	}
	w.events.Add(w.now+ns+r.below(700*ms), func() { h.disturb(callers) })
}

// eachLink visits the links between a machine and the servers, in both directions.
func (h *history) eachLink(m *machine, visit func(from, to simwire.Address)) {
	for _, v := range h.servers {
		visit(simwire.Address(m.index), simwire.Address(v.index))
		visit(simwire.Address(v.index), simwire.Address(m.index))
	}
}

// endFaults ends the random faults, and waits until their effects are over.
func (h *history) endFaults(callers []*caller) {
	h.calm = true
	h.w.net.SetAllFaults(simwire.Faults{DelayNs: h.w.plan.delayNs})
	for _, c := range callers {
		h.w.net.SetLines(simwire.Address(c.index), simwire.Line{}, simwire.Line{})
	}
	h.w.pass(500 * ms)
	h.heal("the faults")
	h.awaitCallers(callers, historyBoundNs)
}

// rest waits until the callers have no calls.
func (h *history) rest(callers []*caller, bound int64) {
	for _, c := range callers {
		c.resting = true
	}
	h.await("end of the calls", bound, func() string {
		if i := slices.IndexFunc(callers, func(c *caller) bool { return c.open > 0 }); i >= 0 {
			return callers[i].name + " gets no answer"
		}
		return ""
	})
}

// callAtOnce has each caller make a few calls, and waits for their answers.
func (h *history) callAtOnce(callers []*caller, bound int64) {
	for _, c := range slices.Repeat(callers, 3) {
		c.begin()
	}
	h.rest(callers, bound)
}

// stallQueries makes queries slow on every replica. Each must run only once.
func (h *history) stallQueries(callers []*caller) {
	h.rest(callers, historyBoundNs)
	h.w.pass(100 * ms)
	if h.w.over() {
		return
	}
	clear(h.runs)
	for _, v := range h.members {
		v.app.busyUntil = h.w.now + 700*ms
	}
	h.callAtOnce(callers, historyBoundNs)
	for _, runs := range h.runs {
		if runs > 1 {
			h.w.suite.Fail("answered",
				"a slow query runs more than once, and no replica has failed")
			return
		}
	}
}

// cutOffReader cuts a member off for good, and makes it the nearest one for all callers. They must
// get their answers from the others.
func (h *history) cutOffReader(callers []*caller) {
	v := pick(&h.random, h.members...)
	h.note("cut-off replicas", v)
	for _, c := range callers {
		h.w.net.SetFaults(simwire.Address(c.index), simwire.Address(v.index), simwire.Faults{})
	}
	h.w.pass(1 * s) // a probe
	h.eachLink(v.machine, h.w.net.Cut)
	h.callAtOnce(callers, readyServesNs)
}
