package sim

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/wal"
)

// fragile tracks short windows in which state is not durable yet. Random power cuts seldom hit
// them.
type fragile struct {
	rewrite       bool  // an acceptor is rewriting its WAL
	restoredUntil int64 // until then a learner's snapshot counts as just installed
}

// onWritten sometimes cuts a machine's power when a write of a log has ended: if an acceptor has
// rewritten its WAL and more has to be written, or soon after a learner installed a snapshot.
func (f *faults) onWritten(m *machine, l *wal.Log) {
	if f.ended || m.isSupervised || !f.mayCrash(m) || f.tally[cutsWithRollback] > 0 {
		return
	}
	waits := m.fragile.rewrite && l.Stats(0).Waiting > 0
	goesOn := slices.ContainsFunc(rolesOf[*paxos.Acceptor](m),
		func(a running[*paxos.Acceptor]) bool { return a.role.Rewriting() })
	if waits && !goesOn && f.aimed.percent(50) {
		f.tally["power cuts after a rewrite"]++
		f.crash(m)
		f.restart(m)
		return
	}
	m.fragile.rewrite = goesOn || waits
	if start := m.starts; m.fragile.restoredUntil > f.w.now && f.aimed.percent(30) {
		f.after(f.aimed.below(200*us), func() {
			if m.up() && m.starts == start {
				f.leaveAlone(m)
			}
		})
	}
}

// leaveAlone cuts the power of a learner that installed a snapshot just before, while one of the
// others loses its disk: somebody must have that state on disk.
func (f *faults) leaveAlone(m *machine) {
	i := slices.IndexFunc(f.w.machines, func(o *machine) bool {
		return o != m && o.up() && o.has(cluster.Learner) && !o.has(cluster.Client) &&
			f.mayLoseVotes(o) && f.otherLearner(o)
	})
	if i < 0 || f.w.profile.rots { // there the other disk may have an only copy behind a hole
		return
	}
	f.tally["power cuts after a transfer"]++
	other := f.w.machines[i]
	f.crash(other)
	f.emptyDisk(other)
	f.restart(other)
	f.crash(m)
	f.restart(m)
}
