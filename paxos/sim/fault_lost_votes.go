package sim

import (
	"slices"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node"
)

// hideVotes keeps the votes of most acceptors from a learner until it has told the leader of the
// gap. Then the leader restarts phase 1. It has values in flight, because votes reach it late. In
// half of the cases the last of its Accepts are lost, so no promise reports these values.
func (f *faults) hideVotes(r *random) {
	w := f.w
	leader := slices.IndexFunc(w.machines, (*machine).leads)
	choice, late, loses := r.next(), f.link, r.percent(50)
	late.DelayNs, late.JitterNs = late.DelayNs+r.between(200*us, 1*ms), r.between(1*ms, 6*ms)
	retry := int64(w.plan.file.Timing.Retry)
	length, lost := r.between(36*retry, 50*retry), r.between(28*retry, 32*retry)
	var list []*machine
	for _, m := range w.machines {
		if leader >= 0 && m.index != leader && m.up() && m.has(cluster.Learner) &&
			!m.has(cluster.Acceptor) {
			list = append(list, m)
		}
	}
	if len(list) == 0 || len(w.plan.file.Learners()) < 2 {
		return
	}
	f.tally["votes hidden from a learner"]++
	m := list[choice%uint64(len(list))]
	w.trace.event(m, "gets no votes")
	for _, o := range w.machines {
		if !o.has(cluster.Acceptor) || o.index == leader {
			continue
		}
		from, to := simwire.Address(o.index), simwire.Address(leader)
		f.changeCuts(o.index, m.index, 1)
		w.net.SetFaults(from, to, late)
		if loses {
			f.after(lost, func() { f.changeCuts(leader, o.index, 1) })
			f.after(lost+5*retry, func() { f.changeCuts(leader, o.index, -1) })
		}
		f.after(length, func() {
			f.changeCuts(o.index, m.index, -1)
			w.net.SetFaults(from, to, f.link)
		})
	}
}

// inFlight is how many instances each proposer of a machine had in flight after its last step.
type inFlight [paxos.MaxNodes]paxos.Instance

// watchGaps counts the gaps that are told to a leader with values in flight, for which it restarts
// phase 1.
func (m *machine) watchGaps(s *node.Stepped) {
	if s.Role != cluster.Proposer {
		return
	}
	p := roleOf[*paxos.Proposer](m, s.Node)
	_, leads := p.Leading()
	if !leads && m.inFlight[s.Node] > 0 && slices.ContainsFunc(s.In, func(in paxos.Message) bool {
		return in.Kind == wire.KindHi && in.Flags&wire.FlagGap != 0
	}) && slices.ContainsFunc(s.Out.Now, func(out paxos.Message) bool {
		return out.Kind == wire.KindPrepare
	}) {
		m.w.features[gapsInFlight]++
	}
	m.inFlight[s.Node] = 0
	if leads {
		m.inFlight[s.Node] = p.Next() - p.ChosenBelow()
		m.w.suite.Counted(s.Node, p.ChosenBelow())
	}
}
