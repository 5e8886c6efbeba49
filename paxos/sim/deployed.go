package sim

import (
	"cmp"
	"fmt"
	"slices"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/sim/check"
)

// The profile "deployed" has the shape that --peers gives a cluster. Its faults keep only to what
// users are promised: a minority of the voters may lose their disks, whatever the others have.

// placeDeployed makes 3, 5 or 7 replicas and some spares, each with all four roles.
func (c *plan) placeDeployed(r *random) {
	f := c.file
	f.Nodes, f.SlowLearner, f.Batch = nil, cluster.SlowAuto, cluster.BatchInstance
	f.MTU, f.Multicast, f.Casting, c.groups, c.shared = simwire.DefaultMTU, false, "", false, false
	c.maxValue, c.paceNs = min(c.maxValue, paxos.MaxValue(f.MTU)), pick(r, 8*ms, 16*ms)
	f.Window = pick(r, int64(64), 256)
	voters := pick(r, 3, 3, 5, 5, 7)
	for k := range min(voters+int(r.below(4)), paxos.MaxAcceptors) {
		n := cluster.NewNode(uint16(firstAcceptor+k), cluster.Replica|cluster.Client)
		n.Endpoint, n.Spare = fmt.Sprintf("r%d", n.ID), k >= voters
		f.Nodes = append(f.Nodes, n)
	}
}

// beginDeployed starts the faults and the checker that only this profile has.
func (f *faults) beginDeployed() {
	r := newRandom(f.seed, "deployed")
	f.repeat(300*ms, &r, func() { f.outage(&r) })
	f.repeat(100*ms, &r, func() { f.changeReplicas(&r) })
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
		files := map[string][]byte{}
		for _, n := range f.w.machines[f.w.home[id]].disk.synced {
			files[n.path] = n.file.synced
		}
		return files
	}, lost, f.complete)
}

// snapshotDelay returns how long the application takes to write a state that it has just frozen.
func (m *machine) snapshotDelay() int64 {
	froze := m.froze
	m.froze = false
	if !froze || !m.w.profile.deployed || m.w.faults.ended {
		return 0
	}
	m.w.faults.tally["slow snapshots"]++
	return m.random.between(20*ms, 300*ms)
}

// outage switches a machine off for about a lease, so that it needs a snapshot. Some come back with
// an empty disk. Two are off at most.
func (f *faults) outage(r *random) {
	m, wipe := f.pickMachine(r), r.percent(40)
	if !m.up() || len(rolesOf[*paxos.Acceptor](f.w.machines...)) <= len(f.w.machines)-2 {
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
	if leaves|joins != 0 {
		f.askChange(leaves, joins)
	}
}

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
