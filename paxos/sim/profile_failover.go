package sim

import (
	"slices"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// The profile "failover": the leader changes while each write of a disk takes many leader timeouts.
// Proposers must wait for the promises instead of outbidding each other, so an election takes no
// more ballots than on fast disks.

const (
	slowCrashes   = "crashes of a leader on slow disks"
	slowRestarts  = "restarts of all on slow disks"
	slowHandovers = "handovers on slow disks"

	// failoverWrites bounds the time until clients are served again, in writes. The pre-vote, the
	// promises, the clock and the values each need a write, and may wait for an earlier one.
	failoverWrites = 16
)

// slowDisks is 3 or 5 replicas with logs and the default timeouts, each with a client.
func (c *plan) slowDisks() {
	r := newRandom(c.file.Cluster, "slow disks")
	c.placeLinked(pick(&r, 3, 5), cluster.Replica|cluster.Client)
	c.file.Timing = cluster.New().Timing
	c.file.Timing.Heartbeat = pick(&r, time.Millisecond, 5*time.Millisecond)
	c.file.Storage = cluster.StorageWAL
	c.sizes.LogMemory = 1 << 18
	c.sizes.LogSegment = 8 * c.sizes.LogMemory
	c.delayNs = pick(&r, 10*us, 200*us)
	c.jitterNs = c.delayNs
	c.outstanding = clientGoal
	c.paceNs = 20 * ms
}

// failOver slows the disks of a healthy cluster down, and changes its leader in each way.
func (w *world) failOver() {
	w.await("every client is served", w.plan.recoveryBoundNs(), w.served)
	r := newRandom(w.faults.seed, "failover")
	writeNs := pick(&r, 100*ms, 400*ms, 400*ms, 800*ms)
	fastestNs := pick(&r, writeNs, writeNs/2, 0)
	for _, m := range w.machines {
		m.disk.lagNs = r.between(fastestNs, writeNs)
		w.trace.event(m, "has a disk that is late by %d ms", m.disk.lagNs/ms)
	}
	for _, kind := range []string{slowCrashes, slowRestarts, slowHandovers} {
		w.pass(r.between(writeNs, 3*writeNs))
		w.changeLeader(kind, writeNs, &r)
	}
	for _, m := range w.machines {
		m.disk.lagNs = 0
	}
	w.healedAt = w.now
}

// changeLeader ends the leader's term, and checks the election that follows.
func (w *world) changeLeader(kind string, writeNs int64, r *random) {
	if w.over() {
		return
	}
	proposers := rolesOf[*paxos.Proposer](w.machines...)
	i := slices.IndexFunc(proposers, isLeader)
	if i < 0 {
		w.suite.Fail("slow disks", "nobody leads while writes take %d ms", writeNs/ms)
		return
	}
	w.faults.tally[kind]++
	leader := proposers[i]
	switch kind {
	case slowHandovers:
		next := proposers[(i+1)%len(proposers)]
		if err := leader.role.Handover(leader.m.clock.local(w.now), next.id); err != nil {
			w.suite.Fail("handover", "%s refuses to hand over: %v", leader.m.name, err)
		}
		w.wakeAll()
	case slowCrashes:
		w.faults.crash(leader.m)
	case slowRestarts:
		for _, m := range w.machines {
			if m.up() {
				w.faults.crash(m)
			}
			w.events.Add(w.now+r.below(writeNs), func() { m.start() })
		}
	}
	w.checkElection(kind, writeNs)
}

// checkElection waits until a new leader serves, and bounds the ballots that this takes. Proposers
// may win their pre-votes at the same time, so the bound is one for each.
func (w *world) checkElection(kind string, writeNs int64) {
	since := w.now
	leaders := w.leaders
	before := w.ballots()
	isOutbidding := func() bool { return w.ballots()-before > uint64(len(w.machines)) }
	boundNs := failoverWrites*writeNs + int64(w.plan.file.Timing.Lease)
	w.healedAt = w.now
	w.await("a new leader is elected", boundNs,
		func() bool { return isOutbidding() || w.leaders > leaders })
	w.healedAt = w.now
	w.await("the new leader serves", since+boundNs-w.now,
		func() bool { return isOutbidding() || w.servesRunning() })
	if !w.over() && isOutbidding() {
		w.suite.Fail("failover", "%s: %d proposers have used %d ballots in %d ms, with writes of "+
			"up to %d ms: %s", kind, len(w.machines), w.ballots()-before, (w.now-since)/ms,
			writeNs/ms, w.describe())
	}
}

// ballots returns how many ballots the running proposers have used since they started.
func (w *world) ballots() (n uint64) {
	for _, p := range rolesOf[*paxos.Proposer](w.machines...) {
		n += p.role.Counters.Prepares
	}
	return n
}

// servesRunning reports whether the client of each running machine was served since healedAt.
func (w *world) servesRunning() bool {
	return !slices.ContainsFunc(w.machines, func(m *machine) bool {
		return m.up() && m.source.answers.since(w.healedAt) < clientGoal
	})
}
