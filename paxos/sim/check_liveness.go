package sim

import (
	"fmt"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
)

// checkRecovery checks that the cluster recovers by itself once the faults have ended: it serves
// every client, readmits acceptors, hands over, survives one crash, and brings all learners to the
// same instance. In some runs it must first settle without new values, which could hide what the
// faults left behind.
func (w *world) checkRecovery() {
	bound, full := w.plan.recoveryBoundNs(), w.profile.fixed == nil
	if len(w.flawed) > 0 {
		w.await("all replicas serve with the same state", bound+5*s, w.statesAgree)
		w.healedAt = w.now
	}
	if r := newRandom(w.faults.seed, "ending"); full && r.percent(30) {
		w.quiet = true
		w.await("all learners are level and nothing is unanswered, without new values", bound,
			w.settled)
		w.quiet, w.healedAt = false, w.now
		w.wakeAll()
	}
	if full {
		w.await("every client is served", bound, w.served)
		w.servedAt = w.now
		w.await("every acceptor that runs can vote", bound, w.readmitted)
		if w.profile.plain {
			w.await("the level has risen", bound, w.raised)
		}
		w.await("a leader hands over", bound, w.handedOver)
		if r := newRandom(w.faults.seed, "strike"); r.percent(40) {
			w.crashOne(&r)
		}
	}
	if w.profile.timed {
		w.quiet = true
		w.awaitLeases()
	}
	w.quiet, w.quietAt = true, w.now
	w.await("all learners are level and nothing is unanswered", bound, w.settled)
	if !w.over() {
		end := w.end()
		w.suite.Ended(&end)
		w.registry.checkHistory()
	}
	w.settledAt = w.now
	if r := newRandom(w.faults.seed, "stop"); full && !w.profile.durable && r.percent(10) {
		w.loseQuorum()
	}
}

// pollNs is the polling interval of await.
const pollNs = 2 * ms

// await runs until a goal is reached, which must happen within bound.
func (w *world) await(goal string, bound int64, reached func() bool) {
	if w.over() {
		return
	}
	isReached, until := false, w.now+bound
	w.events.Add(until, func() {}) // moves time on even if nothing else happens
	w.run(until, func() bool {
		if !isReached && w.now >= w.pollAt {
			w.pollAt = w.now + pollNs
			w.trustLogs()
			isReached = reached()
		}
		return isReached
	})
	for !isReached && !w.over() && w.quiet && w.takesTail() {
		isReached = reached()
	}
	if !isReached && !w.over() && !reached() {
		w.suite.Fail("progress", "%d virtual ms after the faults ended it is not true that %s: %s",
			(w.now-w.healedAt)/ms, goal, w.describe())
	}
}

// takesTail reports whether a learner that is behind makes progress in the next 50 ms, which it
// lets pass. The bounds do not cover that: all values of a run may be 80 MB, in frames of 280
// bytes.
func (w *world) takesTail() bool {
	return slices.ContainsFunc(rolesOf[*paxos.Learner](w.machines...),
		func(l running[*paxos.Learner]) bool {
			before, _, _ := l.role.Delivered()
			if !l.role.Behind() {
				return false
			}
			w.pass(50 * ms)
			after, _, _ := l.role.Delivered()
			return after > before
		})
}

// clientGoal is how many values each client must get through after the faults.
const clientGoal = 5

// served reports whether every client got values through since the faults ended.
func (w *world) served() bool {
	for _, m := range w.machines {
		if m.source != nil && m.source.answers.since(w.healedAt) < clientGoal ||
			m.host != nil && m.has(cluster.Client) &&
				m.host.answers.since(w.healedAt) < clientGoal {
			return false
		}
	}
	return true
}

// settled reports whether nothing is unanswered and all learners delivered up to the same instance,
// the last that a leader has proposed. (A learner may have heard of later ones from a former
// leader; no acceptor remembers them.)
func (w *world) settled() bool {
	for _, m := range w.machines {
		if m.source != nil && len(m.source.open) > 0 || m.host != nil && len(m.host.calls) > 0 {
			return false
		}
	}
	var level paxos.Instance
	for i, l := range rolesOf[*paxos.Learner](w.machines...) {
		at, _, _ := l.role.Delivered()
		if l.role.Behind() || i > 0 && at != level {
			return false
		}
		level = at
	}
	for _, p := range rolesOf[*paxos.Proposer](w.machines...) {
		if _, leads := p.role.Leading(); leads && p.role.Next() > level {
			return false
		}
	}
	return true
}

// crashOne crashes one machine while all else is well, and checks that values go on being delivered
// until the leases of its nodes have ended.
func (w *world) crashOne(r *random) {
	if w.over() || w.plan.file.Sessions < manySessions || w.hasSickLog() {
		return // a client without a session submits nothing
	}
	w.pass(2 * int64(w.plan.timing(1).LeaderTimeout)) // proposers know who leads
	idle := newRandom(w.faults.seed, "lull before a crash")
	if idle.percent(40) {
		w.features[idleCrash]++
		w.lull(&idle)
	}
	if w.over() || slices.ContainsFunc(rolesOf[*paxos.Learner](w.machines...),
		func(l running[*paxos.Learner]) bool { return !l.role.Counts() }) {
		return // a snapshot transfer dies with its sender, and leaders wait for no other learner
	}
	role := pick(r, cluster.Acceptor, cluster.Proposer, cluster.Learner)
	m := w.pickVictim(role, r.next())
	if m == nil {
		return
	}
	w.features[singleCrash]++
	w.longestGap, w.deliveredAt, w.gaps = 0, w.now, 0
	led := m.leads()
	w.faults.crash(m)
	w.pass(3 * int64(w.plan.file.Timing.Lease) / 2)
	w.delivered()
	bound := w.plan.gapBoundNs(led, w.gaps > 0 || w.hasGap())
	if w.longestGap > bound && w.failure == "" {
		w.suite.Fail("stall",
			"no value was delivered for %d ms after %s crashed (%v, leader: %v); the bound is %d ms: %s",
			w.longestGap/ms, m.name, role, led, bound/ms, w.describe())
	}
	if !m.start() {
		w.failure = fmt.Sprintf("%s does not start again, although its disk works", m.name)
	}
}

// hasGap reports whether a learner waits for an instance that is chosen, but not by the votes of
// acceptors that run. It will report that to the leader.
func (w *world) hasGap() bool {
	runs := func(id paxos.NodeID) bool { return w.machines[w.home[id]].up() }
	return slices.ContainsFunc(rolesOf[*paxos.Learner](w.machines...),
		func(l running[*paxos.Learner]) bool {
			next, _, _ := l.role.Delivered()
			return w.suite.Hidden(next, runs)
		})
}

// pass lets time pass.
func (w *world) pass(ns int64) {
	until := w.now + ns
	w.events.Add(until, func() {}) // moves time on even if nothing else happens
	w.run(until, func() bool { return false })
}

// hasSickLog reports whether a log still suffers from a fault of its disk that has ended: a full
// log retries once a second, and a write that began on a slow disk ends late.
func (w *world) hasSickLog() bool {
	return slices.ContainsFunc(w.machines, func(m *machine) bool {
		return slices.ContainsFunc(m.logs, func(l *logWriter) bool {
			return l.log.Stats(0).Full != "" || len(l.ops) > 0 && l.ops[0].until > w.now+ms
		})
	})
}

// delivered records that a value was delivered for the first time.
func (w *world) delivered() {
	w.longestGap, w.deliveredAt = max(w.longestGap, w.now-w.deliveredAt), w.now
	w.values++
}

// pickVictim returns a machine with the role that the cluster can do without, and that leaves a
// client to notice. Of proposers it prefers the leader.
func (w *world) pickVictim(role cluster.Roles, choice uint64) *machine {
	var list []*machine
	for _, m := range w.machines {
		isElsewhere := func(role cluster.Roles) bool {
			return slices.ContainsFunc(w.machines,
				func(o *machine) bool { return o != m && o.up() && o.has(role) })
		}
		if m.up() && m.has(role) && isElsewhere(cluster.Client) && isElsewhere(cluster.Proposer) &&
			w.faults.mayLoseVotes(m) && (!m.has(cluster.Learner) || w.faults.otherLearners(m)) &&
			!w.faults.forwardsForOthers(m) {
			if role == cluster.Proposer && m.leads() {
				return m
			}
			list = append(list, m)
		}
	}
	if len(list) == 0 {
		return nil
	}
	return list[choice%uint64(len(list))]
}

// loseQuorum restarts acceptors until too few have kept their promises, and checks that every
// client is told that the cluster has stopped.
func (w *world) loseQuorum() {
	if w.over() {
		return
	}
	w.features[quorumLost]++
	for _, m := range w.machines {
		if !m.up() {
			m.start()
		}
	}
	for _, m := range w.machines {
		if n, of := w.voters(); m.has(cluster.Acceptor) && n > of/2 {
			w.faults.crash(m)
			m.start()
		}
	}
	w.quiet = false
	w.wakeAll()
	w.await("every client is told that the cluster has stopped", w.plan.recoveryBoundNs(),
		func() bool {
			for _, c := range rolesOf[*client.Client](w.machines...) {
				if !c.role.Stopped() {
					return false
				}
			}
			return true
		})
}
