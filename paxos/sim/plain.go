package sim

import (
	"slices"

	"wirepaxos/paxos"
)

// A plain learner is set up as one with a ring: it may miss values, gives no application's state to
// others, and follows any level. It is the only learner of its machine.

func (m *machine) isPlain() bool { return slices.ContainsFunc(m.learners(), m.w.plan.plain.Has) }

// holders returns the learners that run and can send a snapshot to those of a machine.
func (w *world) holders(m *machine) []running[*paxos.Learner] {
	return slices.DeleteFunc(rolesOf[*paxos.Learner](w.machines...),
		func(l running[*paxos.Learner]) bool { return l.m == m || l.m.isPlain() && !m.isPlain() })
}

// installBesidePlain gives all replicas the new program from the start.
func (w *world) installBesidePlain() {
	for _, m := range w.machines {
		m.level = newLevel
		if m.isPlain() {
			m.level.Application = paxos.AnyLevel
		}
	}
}

// raised reports whether all learners deliver at the feature level of the new program.
func (w *world) raised() bool {
	return !slices.ContainsFunc(rolesOf[*paxos.Learner](w.machines...),
		func(l running[*paxos.Learner]) bool { return l.role.Level() != newLevel })
}
