package sim

import (
	"cmp"
	"fmt"
	"slices"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/sim/internal/check"
)

// The profile "deployed" has the shape that --peers gives a cluster. Its faults keep only to what
// users are promised: a minority of the voters may lose their disks, whatever the others have.

// placeDeployed makes 3, 5 or 7 replicas and some spares, each with all four roles.
func (c *plan) placeDeployed(r *random, p *Profile) {
	f := c.file
	f.Nodes, f.SlowLearner, f.Batch = nil, cluster.SlowAuto, cluster.BatchInstance
	f.MTU, f.Multicast, f.Casting = simwire.DefaultMTU, false, ""
	c.switched, c.shared = false, false
	c.maxValue, c.paceNs = min(c.maxValue, paxos.MaxValue(f.MTU)), pick(r, 8*ms, 16*ms)
	f.Window = pick(r, int64(64), 256)
	voters := pick(r, 3, 3, 5, 5, 7)
	for k := range min(voters+int(r.below(4)), paxos.MaxAcceptors) {
		n := cluster.NewNode(uint16(firstAcceptor+k), cluster.Replica|cluster.Client)
		n.Endpoint, n.Spare = fmt.Sprintf("r%d", n.ID), k >= voters
		f.Nodes = append(f.Nodes, n)
	}
	if p.roster {
		c.placeRoster()
	}
}

// beginDeployed starts the faults and the checker that only this profile has.
func (f *faults) beginDeployed() {
	r := newRandom(f.seed, "deployed")
	f.repeat(300*ms, &r, func() { f.outage(&r) })
	if f.w.profile.roster {
		f.beginRoster()
		f.watchSurvival()
		return
	}
	f.repeat(100*ms, &r, func() { f.changeReplicas(&r) })
	if aimed := newRandom(f.seed, "bare majority"); aimed.percent(50) {
		f.replaceOnBareMajority(&aimed)
	}
	f.watchSurvival()
}

// survivalNs is the time between two checks of the disks.
const survivalNs = 4 * ms

// watchSurvival checks until the end of the run that no minority has the only copies of a value.
func (f *faults) watchSurvival() {
	f.checkSurvival()
	f.w.events.Add(f.w.now+survivalNs, f.watchSurvival)
}

func (f *faults) checkSurvival() {
	f.noteReturned()
	if latest, ended := f.latestMembers(); ended {
		f.complete = latest.Epoch
	}
	var lost paxos.NodeSet
	for id := range f.restarts {
		lost |= paxos.SetOf(id)
	}
	f.w.suite.Survives(func(id paxos.NodeID) map[string][]byte {
		return f.w.machines[f.w.home[id]].disk.files()
	}, lost, f.complete)
}

// snapshotDelay returns how long the application takes to write a state that it has just frozen.
// During replaceOnBareMajority it outlasts the lease of the replica that joins.
func (m *machine) snapshotDelay() int64 {
	froze := m.froze
	m.froze = false
	if !froze || !m.w.profile.deployed || m.w.faults.ended {
		return 0
	}
	m.w.faults.tally["slow snapshots"]++
	if m.w.faults.behind.Has(m.replicaID()) {
		return int64(m.w.plan.file.Timing.Lease) + m.random.between(20*ms, 300*ms)
	}
	return m.random.between(20*ms, 300*ms)
}

// outage switches a machine off for about a lease, so that it needs a snapshot. Some come back with
// an empty disk. Two are off at most, and none is switched off during replaceOnBareMajority.
func (f *faults) outage(r *random) {
	m, wipe := f.pickMachine(r), r.percent(40)
	if !m.up() || f.behind != 0 ||
		len(rolesOf[*paxos.Acceptor](f.w.machines...)) <= len(f.w.machines)-2 {
		return
	}
	f.tally["outages"]++
	f.crash(m)
	if wipe && f.mayLoseVotes(m) {
		f.emptyDisk(m)
	}
	f.after(r.below(2*int64(f.w.plan.file.Timing.Lease)), func() { f.restart(m) })
}

// changeReplicas asks for a replica to be added, removed or replaced. At least three remain.
func (f *faults) changeReplicas(r *random) {
	latest, _ := f.latestMembers()
	leaves, joins := f.pickAcceptor(r), f.pickAcceptor(r)
	if latest.Has(joins) {
		joins = 0
	}
	if !latest.Has(leaves) || joins == 0 && (latest.Size() <= 3 || r.percent(80)) {
		leaves = 0
	}
	if leaves|joins != 0 && f.behind == 0 {
		f.askChange(leaves, joins)
	}
}

// replaceOnBareMajority aims at rule C2. It cuts off a minority of the voters until they need a
// snapshot, and asks for another voter to be replaced. Once that is chosen the minority returns,
// and the replica that joins is cut off. So the new voters have a quorum of votes, but too few
// copies of the state.
func (f *faults) replaceOnBareMajority(r *random) {
	voters, spares := f.healthyReplicas(r)
	if len(voters) < 3 || len(spares) == 0 {
		f.after(10*ms, func() { f.replaceOnBareMajority(r) })
		return
	}
	followers := slices.DeleteFunc(slices.Clone(voters), (*machine).leads)
	behind := followers[:min(len(followers), (len(voters)-1)/2)]
	others := slices.DeleteFunc(voters, func(m *machine) bool { return slices.Contains(behind, m) })
	leaves, joins := others[r.below(int64(len(others)))], spares[0]
	for _, m := range behind {
		f.behind |= paxos.SetOf(m.replicaID())
		f.cutOff(m, false, 1)
		f.w.trace.event(m, "is cut off before a change")
	}
	lease := int64(f.w.plan.file.Timing.Lease)
	giveUp := f.w.now + 3*lease
	var try func()
	try = func() {
		latest, _ := f.latestMembers()
		chosen := latest.Has(joins.replicaID())
		if !chosen && f.w.now < giveUp {
			if p, ok := f.awakeLeader(); ok && !p.role.Changing() && needSnapshots(behind, p.role) {
				f.askChange(leaves.replicaID(), joins.replicaID())
			}
			f.after(500*us, try)
			return
		}
		for _, m := range behind {
			f.cutOff(m, false, -1)
		}
		if !chosen {
			f.behind = 0
			return
		}
		f.tally["changes with too few copies"]++
		f.cutOff(joins, false, 1)
		f.w.trace.event(joins, "is cut off while it joins")
		f.after(lease+r.below(lease), func() {
			f.cutOff(joins, false, -1)
			f.behind = 0
		})
	}
	try()
}

// healthyReplicas returns the voters and the spares that run and have the state, in random order.
// It returns none during a change, or if a voter is missing.
func (f *faults) healthyReplicas(r *random) (voters, spares []*machine) {
	p, ok := f.awakeLeader()
	if !ok || p.role.Changing() {
		return nil, nil
	}
	members := p.role.Members()
	_, stateless := p.role.Redundancy(p.m.clock.local(f.w.now))
	for _, m := range f.w.machines {
		if !m.up() || m.isCutOff || stateless.Has(m.replicaID()) {
			continue
		}
		list := &spares
		if members.Has(m.replicaID()) {
			list = &voters
		}
		*list = slices.Insert(*list, int(r.below(int64(len(*list)+1))), m)
	}
	if len(voters) < members.Size() {
		return nil, nil
	}
	return voters, spares
}

// needSnapshots reports whether the leader has trimmed instances that each of the machines lacks.
func needSnapshots(machines []*machine, leader *paxos.Proposer) bool {
	return !slices.ContainsFunc(rolesOf[*paxos.Learner](machines...),
		func(l running[*paxos.Learner]) bool {
			at, _, _ := l.role.Delivered()
			return at >= leader.Low()
		})
}

// replicaID returns the only node of a machine of this profile.
func (m *machine) replicaID() paxos.NodeID { return paxos.NodeID(m.ids[0]) }

// replaceMachine destroys the machine of a replica that was removed. An empty one takes its place.
func (f *faults) replaceMachine(m *machine) {
	if m.up() && f.mayLoseVotes(m) {
		f.tally["removed replicas destroyed"]++
		f.crash(m)
		f.emptyDisk(m)
		f.restart(m)
	}
}

// destroyMinority destroys for good all spares and as many voters as the promise allows, in the
// middle of the faults. It prefers the machines that have saved most.
func (f *faults) destroyMinority() {
	f.checkSurvival()
	saved := func(m *machine) paxos.Instance {
		m.noteSaved()
		return m.disk.saved[m.ids[0]]
	}
	for _, m := range slices.SortedStableFunc(slices.Values(f.w.machines),
		func(a, b *machine) int { return cmp.Compare(saved(b), saved(a)) }) {
		if !f.mayLoseVotes(m) {
			continue
		}
		f.tally["machines destroyed in the end"]++
		if m.up() {
			f.crash(m)
		}
		f.emptyDisk(m)
		m.isGone = true
	}
}

// readBack checks that the application of each remaining replica gets all that was ever delivered.
func (w *world) readBack() {
	w.await("every replica has every answered value", w.plan.recoveryBoundNs(), func() bool {
		var all registers
		w.registry.restore(&all, uint64(len(w.registry.order)))
		want := [replicaKeys]check.Register(all.states[firstReplicaKey:])
		return !slices.ContainsFunc(w.machines,
			func(m *machine) bool { return m.up() && m.host.app.states != want })
	})
}
