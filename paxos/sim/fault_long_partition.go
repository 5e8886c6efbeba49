package sim

import (
	"slices"

	"wirepaxos/paxos/cluster"
)

const longCuts = "long cuts before a change of leader"

// cutForLong cuts the link between the leader and a follower for seconds, while their clocks drift
// apart. Then commands take leases, and the leader fails. Mostly the follower's clock is the faster
// one, by as much as PROTOCOL.md allows, so that a copy of the log's clock would gain on it.
func (w *world) cutForLong() {
	bound := w.plan.recoveryBoundNs()
	w.await("every client is served", bound, w.served)
	w.await("every acceptor that runs can vote", bound, w.readmitted)
	r := newRandom(w.faults.seed, "long cut")
	p, ok := w.faults.awakeLeader()
	if w.over() || !ok {
		return
	}
	leader := p.m
	followers := slices.DeleteFunc(slices.Clone(w.machines),
		func(m *machine) bool { return m == leader || !m.up() || !m.has(cluster.Acceptor) })
	follower := pick(&r, followers...)
	drift := pick(&r, maxDrift, maxDrift, maxDrift, -maxDrift)
	follower.clock.setDrift(w.now, drift)
	leader.clock.setDrift(w.now, -drift)
	w.trace.event(follower, "is cut off from %s for long", leader.name)
	w.faults.changeCuts(leader.index, follower.index, 1)
	w.faults.changeCuts(follower.index, leader.index, 1)
	w.quiet = true
	w.pass(r.between(4*s, 8*s))
	w.quiet = false
	w.wakeAll()
	w.pass(int64(maxLease) / 2)
	if leader.leads() {
		w.faults.tally[longCuts]++
	}
	leader.pause(int64(maxLease))
	w.pass(int64(maxLease))
	w.net.HealAll()
	w.healedAt = w.now
}
