package sim

import (
	"slices"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// steadyLoad is a cluster of three acceptors, proposers and learners with logs, and clients that
// would fill its window within a few leader timeouts.
func (c *plan) steadyLoad() {
	f, r := c.file, newRandom(c.file.Cluster, "half")
	f.Nodes, f.Multicast, c.switched, c.shared = nil, false, false, false
	c.place(nodeCounts{acceptors: 3, proposers: 3, learners: 3, clients: 2},
		pick(&r, apart, replicas))
	f.MTU, f.MaxValue, c.maxValue = 1472, 0, 200
	c.sessions, c.outstanding, c.paceNs = 2, 16, 500*us
	c.drawLogs(r)
}

// grayFailure is a kind of partial (gray) failure of a machine.
type grayFailure int

const (
	fullDisk grayFailure = iota
	hangingDisk
	brokenDisk
	deaf // it sends, but receives nothing
	mute // it receives, but its frames are lost
	numGrayFailures
)

func (a grayFailure) String() string {
	return [...]string{"full disk", "hanging disk", "broken disk", "deaf", "mute"}[a]
}

// halfAlive injects a partial failure into one machine of a healthy cluster. That must cost clients
// no more than a crash: delivery resumes within the same time, at nearly the same rate. The leader
// stays unless it is the victim. After the repair the machine must rejoin.
func (w *world) halfAlive() {
	const before, during = 300 * ms, 1500 * ms
	w.await("every client is served", w.plan.recoveryBoundNs(), w.served)
	w.pass(before)
	values := w.values
	w.pass(before)
	baseline := w.values - values
	r := newRandom(w.faults.seed, "half")
	role, kind := pick(&r, cluster.Acceptor, cluster.Proposer, cluster.Learner),
		grayFailure(r.below(int64(numGrayFailures)))
	m := w.pickVictim(role, r.next())
	if w.over() || m == nil {
		return
	}
	led, leaders := m.leads(), w.leaders
	w.faults.tally["half alive: "+kind.String()]++
	w.trace.event(m, "is half alive: %v", kind)
	w.injectGray(m, kind, during)
	values, w.longestGap, w.deliveredAt = w.values, 0, w.now
	w.pass(during)
	w.delivered()
	bound := w.plan.halfAliveBoundNs(kind)
	want := int(int64(baseline) * 8 / 10 * (during - bound) / before)
	got, changes := w.values-values, w.leaders-leaders
	if w.failure == "" && (w.longestGap > bound || got < want || !led && changes > 0) {
		w.suite.Fail("half alive", "%s (%v, leader: %v) is half alive, %v: %d values in %d ms, "+
			"want %d; no value for %d ms, the bound is %d ms; %d new leaders: %s", m.name, role,
			led, kind, got, during/ms, want, w.longestGap/ms, bound/ms, changes, w.describe())
	}
	w.net.HealAll()
	w.faults.repairDisk(m)
	w.healedAt = w.now
	w.await("the machine takes its part again", w.plan.recoveryBoundNs()+during+2*s, func() bool {
		return !slices.ContainsFunc(rolesOf[*paxos.Learner](w.machines...),
			func(l running[*paxos.Learner]) bool { return !l.role.Counts() })
	})
}

// stallAllDisks makes one write of every disk take most of a lease. The leader must stay: another
// one would wait for the same disks.
func (w *world) stallAllDisks() {
	t := w.plan.file.Timing
	w.pass(int64(t.Lease)) // leadership has settled
	leaders, stall := w.leaders, int64(t.Lease)*9/10
	if w.over() || w.hasSickLog() {
		return
	}
	w.faults.tally["stalls of all disks"]++
	for _, lagNs := range []int64{stall, 0} {
		for _, m := range w.machines {
			m.disk.lagNs = lagNs
		}
		w.pass(stall)
	}
	if w.leaders != leaders {
		w.suite.Fail("slow disks", "%d elections after all disks stalled for %d ms",
			w.leaders-leaders, stall/ms)
	}
	w.healedAt = w.now
}

// injectGray injects a partial failure. A write to a disk that hangs takes ns longer.
func (w *world) injectGray(m *machine, kind grayFailure, ns int64) {
	switch kind {
	case fullDisk:
		m.disk.isFull, m.disk.copies = true, m.random.percent(50)
	case hangingDisk:
		m.disk.lagNs = ns
	case brokenDisk:
		m.disk.isGone = true
	}
	here := simwire.Address(m.index)
	for _, o := range w.machines {
		switch there := simwire.Address(o.index); {
		case o == m:
		case kind == deaf:
			w.net.Cut(there, here)
		case kind == mute:
			w.net.Cut(here, there)
		}
	}
}
