package sim

import (
	"slices"

	"wirepaxos/paxos/cluster"
)

// leaveBehind partitions a learner's machine for so long that the learner needs a snapshot. In half
// of the cases the machine can still send, so its clients' values are delivered meanwhile.
func (f *faults) leaveBehind(r *random) {
	t := f.w.plan.file.Timing
	choice, isHeard := r.next(), r.percent(50)
	length := int64(t.Lease) + r.below(int64(t.Lease))
	if isHeard {
		length = max(length, 9*int64(t.LeaderTimeout))
	}
	var list []*machine
	for _, m := range f.w.machines {
		if m.up() && m.has(cluster.Learner) && f.otherLearner(m) && !f.forwardsForOthers(m) {
			list = append(list, m)
		}
	}
	if len(list) == 0 || slices.ContainsFunc(list, func(m *machine) bool { return m.isCutOff }) {
		return
	}
	f.tally["learners left behind"]++
	m := list[choice%uint64(len(list))]
	f.cutOff(m, isHeard, 1)
	f.w.trace.event(m, "hears nobody for %d ms; others hear it: %v", length/ms, isHeard)
	f.after(length, func() { f.cutOff(m, isHeard, -1) })
}

// cutOff adjusts the partition count of the links to a machine, and unless isHeard, of those from
// it.
func (f *faults) cutOff(m *machine, isHeard bool, by int) {
	m.isCutOff = by > 0
	for _, o := range f.w.machines {
		if o == m {
			continue
		}
		f.changeCuts(o.index, m.index, by)
		if !isHeard {
			f.changeCuts(m.index, o.index, by)
		}
	}
}
