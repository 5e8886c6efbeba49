package sim

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// Most runs have this library's level from the start, and a tenth stay at level 0. In the others
// the cluster is upgraded while the faults go on: some learners begin with a program that supports
// only level 0. The operator installs the new program at some restarts, and wherever a learner has
// stopped because it is outdated.

// newLevel is the feature level of the new program.
var newLevel = paxos.Level{Library: paxos.LibraryLevel, Application: 2}

// drawLevels picks each machine's initial program version. A machine starts with the new version if
// a restart would cost one of its acceptors its vote.
func (w *world) drawLevels(r *random) {
	if w.profile.plain {
		w.installBesidePlain()
		return
	}
	switch kind := r.below(100); {
	case w.profile.fixed != nil || kind < 50:
		for _, m := range w.machines {
			m.level = paxos.Level{Library: paxos.LibraryLevel}
		}
		return
	case kind < 60:
		return
	}
	// Learners renew every eighth of a lease, so at a tenth each sometimes counts as unresponsive.
	w.missingAfter = int64(w.plan.file.Timing.Lease) / pick(r, int64(2), 4, 10)
	for _, m := range w.machines {
		m.level = newLevel
		if (w.profile.durable || !m.has(cluster.Acceptor)) && r.percent(50) {
			m.level = paxos.Level{}
		}
	}
	w.upgraded = true
}

// chooseProgram is called when a machine starts again.
func (m *machine) chooseProgram() {
	if m.w.upgraded && m.starts > 0 && m.random.percent(30) {
		m.level = newLevel
	}
}

// upgrade installs the new program on a machine, and starts it again as soon as that loses nothing.
func (m *machine) upgrade() {
	start := m.starts
	m.w.events.Add(m.w.now+m.random.between(1*ms, 10*ms), func() {
		m.level = newLevel
		switch {
		case !m.up() || m.starts != start:
		case !m.w.faults.mayCrash(m):
			m.upgrade()
		default:
			m.w.faults.crash(m)
			if !m.start() {
				m.w.faults.restart(m)
			}
		}
	})
}
