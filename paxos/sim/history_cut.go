package sim

import (
	"slices"

	"wirepaxos/paxos/control"
)

// The check "cut" is for one link between members that is cut, in one direction or both. The
// leadership settles, and each member either answers or sends its clients away. At most one does
// the latter.

const (
	cutLinks = "single links that were cut"

	hiccups = 8
	// maxElections lets a hiccup move the leadership away from the cut, in two elections.
	maxElections = 2
)

// cutLink cuts a link, most often one of the leader, and repairs it.
func (h *history) cutLink() {
	h.grow(3)
	w, all := h.w, h.shuffled(h.members)
	if w.over() {
		return
	}
	if i := slices.IndexFunc(all, (*server).leads); i > 1 && h.random.percent(85) {
		all[h.random.below(2)] = all[i]
	}
	h.cut = all[:2]
	both := h.random.percent(50)
	h.note(cutLinks, h.cut, both)
	cut := func() {
		w.net.HealAll()
		h.sever(all[0], all[1])
		if both {
			h.sever(all[1], all[0])
		}
	}
	cut()
	timeout, before := int64(w.plan.file.Timing.LeaderTimeout), w.leaders
	for range hiccups { // a leader at the cut is silent for a moment, as on a busy host
		w.pass(3 * timeout)
		i := slices.IndexFunc(h.cut, (*server).leads)
		if i < 0 {
			break
		}
		for _, v := range except(h.members, h.cut[i]) {
			h.sever(h.cut[i], v)
		}
		w.pass(timeout * 6 / 10)
		cut()
	}
	w.pass(max(2*s, 4*timeout) + 3*s) // the members notice it
	h.checkAdvice()
	if w.leaders-before > maxElections {
		w.suite.Fail("cut", "%d elections with a cut between %v", w.leaders-before, h.cut)
	}
	w.net.HealAll()
	h.heal("a cut link")
	h.cut = nil
}

// sever drops all frames from one server to another.
func (h *history) sever(from, to *server) {
	h.w.net.Cut(h.w.net.Address(from.name), h.w.net.Address(to.name))
}

// checkAdvice checks that all members answer, except one that says that it does not.
func (h *history) checkAdvice() {
	refusing := slices.DeleteFunc(slices.Clone(h.members),
		func(v *server) bool { return v.verdict() != control.Down || v.unready() == nil })
	if len(refusing) > 1 {
		h.w.suite.Fail("cut", "%v send their clients away, with a cut between %v", refusing, h.cut)
	}
	h.keepServing("the cut of a link", except(h.members, refusing...))
}
