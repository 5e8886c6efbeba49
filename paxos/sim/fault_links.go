package sim

import (
	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos/internal/shell/paths"
)

// degradeLinks makes the link between two machines, in one direction, or all links much worse for a
// while.
func (f *faults) degradeLinks() {
	f.tally["bad links"]++
	r := &f.wires
	bad, length := f.link, r.between(5*ms, 200*ms)
	switch r.below(5) {
	case 0:
		bad.DropPPM = uint32(r.between(200_000, 900_000))
	case 1:
		bad.DelayNs = r.between(1*ms, 50*ms)
	case 2:
		bad.DuplicatePPM, bad.JitterNs = uint32(r.between(200_000, 900_000)), r.between(1*ms, 10*ms)
	case 3:
		bad.CorruptPPM = uint32(r.between(100_000, 900_000))
	case 4: // heartbeats pass but values do not, for long enough that the leader must notice
		bad.Longest, length = int(r.between(120, int64(f.w.plan.file.MTU))), 4*length
	}
	if r.percent(30) {
		f.w.net.SetAllFaults(bad)
		f.w.trace.text("all links turn bad")
		f.after(length, func() { f.w.net.SetAllFaults(f.link) })
		return
	}
	a, b := f.pickMachine(r), f.pickMachine(r)
	if a == b {
		return
	}
	from, to := simwire.Address(a.index), simwire.Address(b.index)
	f.w.net.SetFaults(from, to, bad)
	f.w.trace.event(a, "has a bad link to %s", b.name)
	f.after(length, func() { f.w.net.SetFaults(from, to, f.link) })
}

// narrow makes all links drop long frames, in half of the runs also after the faults have ended.
func (f *faults) narrow(r *random) {
	f.tally["paths that shrank"]++
	f.link.Longest = int(r.between(paths.ShortMTU, int64(f.w.plan.file.MTU)-1))
	if r.percent(50) {
		f.calm.Longest = f.link.Longest
	}
	f.w.net.SetAllFaults(f.link)
	f.w.trace.text("all links drop frames of more than %d bytes", f.link.Longest)
}

// partition cuts links for a while: all of one machine, in one direction or both; all between two
// sets of machines; or a random few.
func (f *faults) partition() {
	const (
		oneMachine = iota
		oneMachineSending
		oneMachineReceiving
		twoSides
		someLinks
	)
	r, n := &f.cuts, len(f.w.machines)
	f.tally["partitions"]++
	inside := make([]bool, n)
	kind := r.below(5)
	alone := int(r.below(int64(n)))
	for i := range inside {
		inside[i] = i == alone
		if kind == twoSides {
			inside[i] = r.percent(50)
		}
	}
	if kind == oneMachineSending || kind == oneMachineReceiving {
		f.tally["one-way partitions"]++
	}
	isCut := func(from, to int) bool {
		switch {
		case kind == someLinks:
			return from != to && r.percent(20)
		case inside[from] && !inside[to]:
			return kind != oneMachineReceiving
		case !inside[from] && inside[to]:
			return kind != oneMachineSending
		}
		return false
	}
	var links [][2]int
	for from := range n {
		for to := range n {
			if isCut(from, to) {
				links = append(links, [2]int{from, to})
			}
		}
	}
	for _, l := range links {
		f.changeCuts(l[0], l[1], 1)
	}
	f.w.trace.text("%d links are cut", len(links))
	f.after(f.w.plan.stretch(r.between(5*ms, 300*ms)), func() {
		for _, l := range links {
			f.changeCuts(l[0], l[1], -1)
		}
		f.w.trace.text("%d links are healed", len(links))
	})
}

// changeCuts adjusts the number of partitions that cut a link. The link works while that is 0.
func (f *faults) changeCuts(from, to, by int) {
	f.cutBy[from][to] += by
	if f.cutBy[from][to] > 0 {
		f.w.net.Cut(simwire.Address(from), simwire.Address(to))
	} else {
		f.w.net.Heal(simwire.Address(from), simwire.Address(to))
	}
}
