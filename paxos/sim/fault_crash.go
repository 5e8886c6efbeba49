package sim

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

func (f *faults) pause() {
	f.tally["pauses"]++
	m := f.pickMachine(&f.machines)
	m.pause(f.w.plan.stretch(pick(&f.machines, 1*ms, 10*ms, 100*ms, 300*ms)))
}

// slowDown makes a machine take longer for everything, for a while.
func (f *faults) slowDown() {
	f.tally["slow spells"]++
	m := f.pickMachine(&f.machines)
	m.slowdown = pick(&f.machines, int64(10), 100, 1000)
	f.w.trace.event(m, "is %d times slower", m.slowdown)
	f.after(f.machines.between(5*ms, 200*ms), func() { m.slowdown = 1 })
}

// hangLeader stops the leader for longer than a lease: its learners renew in time, but it reads
// that only later. It still leads then only if the hang is shorter than four leader timeouts and
// nobody took over. Where the timers allow that, the other proposers hang with it.
func (f *faults) hangLeader() {
	i := slices.IndexFunc(f.w.machines, (*machine).leads)
	if i < 0 {
		return
	}
	f.tally["leaders that hung"]++
	t := f.w.plan.file.Timing
	lease, resigns := int64(t.Lease), int64(4*t.LeaderTimeout-2*t.Heartbeat)
	length, all := lease+f.aimed.below(lease), lease < resigns
	if all {
		length = f.aimed.between(lease, resigns)
	}
	f.w.machines[i].port.singly = all // a renewal seldom waits behind a whole burst
	for k, m := range f.w.machines {
		if k == i || all && m.has(cluster.Proposer) {
			m.pause(length)
		}
	}
}

// crashAny crashes a machine and starts it again later, sometimes with an empty disk.
func (f *faults) crashAny() {
	m := f.pickMachine(&f.machines)
	if !m.up() || !f.mayCrash(m) {
		return
	}
	f.tally["crashes"]++
	spare := !m.has(cluster.Learner) || f.otherLearner(m)
	f.crash(m)
	if spare {
		f.loseDisk(m)
	}
	f.restart(m)
}

// onElection crashes an acceptor soon after some elections: nobody else may know what it reported.
func (f *faults) onElection() {
	if f.ended || f.w.profile.crashNs == 0 || !f.aimed.percent(30) {
		return
	}
	f.after(f.aimed.below(2*ms), func() {
		m := f.pickMachine(&f.aimed)
		if m.up() && m.has(cluster.Acceptor) && f.mayCrash(m) {
			f.tally["crashes"]++
			f.crash(m)
			f.restart(m)
		}
	})
}

// onChange sometimes crashes an acceptor soon after a leader proposed to add it: it may not know
// its join epoch yet, or not have it on disk.
func (f *faults) onChange(id paxos.NodeID) {
	if id == 0 || f.ended || f.w.profile.crashNs == 0 || !f.aimed.percent(50) {
		return
	}
	f.after(f.aimed.below(5*ms), func() {
		if m := f.w.machines[f.w.home[id]]; m.up() && f.mayCrash(m) {
			f.tally["crashes of newcomers"]++
			f.crash(m)
			f.restart(m)
		}
	})
}

// crashLearners crashes all learners except one that is furthest ahead. They restart in turn and
// fetch snapshots from each other.
func (f *faults) crashLearners() {
	crashed := 0
	for _, m := range f.w.machines {
		if m.up() && m.has(cluster.Learner) && f.mayCrash(m) {
			f.crash(m)
			f.restart(m)
			crashed++
		}
	}
	if crashed > 1 {
		f.tally["learners that crashed at once"]++
	}
}

// removeProposer switches a proposer's machine off for good, the leader's if possible.
func (f *faults) removeProposer() {
	var victim *machine
	for _, m := range f.w.machines {
		if m.has(cluster.Proposer) && f.mayLeave(m) && (victim == nil || m.leads()) {
			victim = m
		}
	}
	if victim != nil {
		f.tally["proposers gone for good"]++
		f.leave(victim)
	}
}

// crash ends the process of a machine, and notes which acceptors lose their promises with it.
func (f *faults) crash(m *machine) {
	if !f.w.profile.durable {
		f.loseVotes(m)
	}
	m.crash()
}

// loseVotes notes that the acceptors of a machine have lost what they promised.
func (f *faults) loseVotes(m *machine) {
	for _, id := range m.acceptors() {
		if _, lost := f.restarts[id]; !lost {
			f.tally["acceptors without a vote"]++
		}
		f.restarts[id] = m.starts
		f.withLog &^= paxos.SetOf(id)
		for _, o := range f.w.machines {
			o.acked[id] = 0
		}
	}
}

// cutPower crashes all machines at once, except one if it is not nil.
func (f *faults) cutPower(except *machine) {
	var cut []*machine
	for _, m := range f.w.machines {
		if m != except && m.up() && f.mayCrash(m) {
			f.crash(m)
			cut = append(cut, m)
		}
	}
	if len(cut) > 1 {
		f.tally["power cuts"]++
	}
	for _, m := range cut {
		f.restart(m)
	}
}

// restart starts a machine after a while. The power may fail again in the middle of that.
func (f *faults) restart(m *machine) {
	f.after(pick(&f.machines, 1*ms, 20*ms, 150*ms), func() {
		if f.machines.percent(20) {
			m.disk.stepsLeft = int(f.machines.below(6))
		}
		f.pickFile(m)
		if !m.start() {
			f.tally["failed starts"]++
			m.disk.crash(&f.machines)
			f.restart(m)
			return
		}
		m.disk.stepsLeft = forever
	})
}

// mayCrash reports whether the protocol promises to survive a crash of the machine (see Profile).
func (f *faults) mayCrash(m *machine) bool {
	if f.w.profile.durable {
		return m == f.restored && m.late == nil || f.remembered()
	}
	return f.mayLoseVotes(m) && (!m.has(cluster.Learner) || f.otherLearner(m))
}

func (m *machine) acceptors() []paxos.NodeID { return m.having(cluster.Acceptor) }

func (m *machine) learners() []paxos.NodeID { return m.having(cluster.Learner) }

func (m *machine) having(role cluster.Roles) (ids []paxos.NodeID) {
	for _, n := range m.endpoint.Nodes {
		if n.Roles.Has(role) {
			ids = append(ids, paxos.NodeID(n.ID))
		}
	}
	return ids
}

// otherLearner reports whether a learner on another machine has kept as much as those on m.
func (f *faults) otherLearner(m *machine) bool {
	furthest := paxos.Instance(0)
	for _, l := range rolesOf[*paxos.Learner](m) {
		furthest = max(furthest, f.kept(l.role))
	}
	return slices.ContainsFunc(f.w.holders(m),
		func(l running[*paxos.Learner]) bool { return f.kept(l.role) >= furthest })
}

// kept returns the watermark of a learner's state that survives this profile's faults.
func (f *faults) kept(l *paxos.Learner) paxos.Instance {
	if f.w.profile.durable {
		return l.SavedBelow()
	}
	at, _, _ := l.Delivered()
	return at
}

// otherLearners reports whether enough learners are left without those on m to trim the log. One
// that needs a snapshot does not count.
func (f *faults) otherLearners(m *machine) bool {
	n, members := 0, f.w.plan.file.Members()
	for _, l := range f.w.holders(m) {
		if !l.role.Behind() {
			n++
		}
	}
	return f.otherLearner(m) && n >= members.Copies()
}

// otherProposer reports whether there is a proposer on another machine that has not left.
func (f *faults) otherProposer(m *machine) bool {
	return slices.ContainsFunc(f.w.machines,
		func(o *machine) bool { return o != m && !o.isGone && o.has(cluster.Proposer) })
}

// forwardsForOthers reports whether other machines are behind the NIC of m.
func (f *faults) forwardsForOthers(m *machine) bool {
	return slices.ContainsFunc(f.w.machines,
		func(o *machine) bool { return o != m && o.nic == m.index })
}
