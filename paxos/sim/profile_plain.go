package sim

import (
	"slices"

	"wirepaxos/paxos"
)

// A plain learner is configured like one that delivers to a shared-memory ring: it may miss values,
// sends no application state, and accepts any feature level. It is its machine's only learner.

func (m *machine) isPlain() bool { return slices.ContainsFunc(m.learners(), m.w.plan.plain.Has) }

// holders returns the running learners that can send a snapshot to the learners of m.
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
