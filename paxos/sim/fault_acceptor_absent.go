package sim

import (
	"slices"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// retire waits until a membership change is complete. Then it sometimes switches the removed
// acceptor's machine off permanently, as an operator may. Another acceptor loses its disk at once:
// the new membership tolerates that, the old one would not.
func (f *faults) retire(c wire.Change) {
	if c.Out == 0 || c.Out == c.In || c != f.asked[len(f.asked)-1] {
		return // nobody leaves, or the next change has come first
	}
	latest, ended := f.latestMembers()
	if latest.Epoch <= c.Epoch || !ended {
		f.after(1*ms, func() { f.retire(c) })
		return
	}
	m := f.w.machines[f.w.home[c.Out]]
	if f.w.profile.deployed {
		f.replaceMachine(m)
		return
	}
	if slices.ContainsFunc(m.acceptors(), latest.Has) || !f.mayLeave(m) ||
		f.absences.percent(30) {
		return
	}
	f.tally["acceptors gone for good"]++
	f.leave(m)
	i := slices.IndexFunc(f.w.machines, func(o *machine) bool {
		return o.has(cluster.Acceptor) && f.mayLeave(o)
	})
	if i >= 0 {
		other := f.w.machines[i]
		f.crash(other)
		f.emptyDisk(other)
		f.restart(other)
	}
}

// mayLeave reports whether the cluster can do without a machine permanently. Machines with learners
// or clients stay, because those must be served to the end.
func (f *faults) mayLeave(m *machine) bool {
	return m.up() && !m.has(cluster.Learner) && !m.has(cluster.Client) && f.otherProposer(m) &&
		!f.forwardsForOthers(m) && f.mayLoseVotes(m) && f.remembered()
}

// leave switches a machine off permanently.
func (f *faults) leave(m *machine) {
	m.isGone = true
	f.loseVotes(m)
	f.crash(m)
}

// isolateAcceptor isolates an acceptor for a long time. If the profile has power cuts, all other
// machines sometimes lose power meanwhile. When the acceptor is back, the leader and some other
// acceptors hang, so the next leader needs the promise of the stale one.
func (f *faults) isolateAcceptor() {
	r := &f.absences
	m := f.w.machines[f.w.home[f.pickAcceptor(r)]]
	f.cutOff(m, false, 1)
	f.w.trace.event(m, "is cut off for long")
	if f.w.profile.powerNs > 0 && r.percent(50) {
		f.cutPower(m)
	}
	f.after(r.between(100*ms, 500*ms), func() {
		f.cutOff(m, false, -1)
		f.tally["elections after a long absence"]++
		for _, o := range f.w.machines {
			if o != m && (o.leads() || o.has(cluster.Acceptor) && r.percent(50)) {
				o.pause(r.between(50*ms, 300*ms))
			}
		}
	})
}
