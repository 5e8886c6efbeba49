package sim

import (
	"slices"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node"
)

// leases records when learners renewed their leases with the proposers of a machine. A renewal that
// arrives while the machine hangs waits in its port: the proposer must read it before it ends the
// lease.
type leases struct {
	readAt  [paxos.MaxNodes]int64             // by learner: when a proposer read its last renewal
	of      [paxos.MaxNodes]paxos.Incarnation // sender of that renewal; 0: no known lease
	arrived [paxos.MaxNodes]int64             // when the first unread Hi arrived; 0: none is
}

// watchLeases sees each frame that arrives, and records renewals for a machine that hangs.
func (w *world) watchLeases(e *simwire.TapEvent) {
	if e.Forged || w.machines[e.To].pausedUntil <= w.now {
		return
	}
	h, rest, drop := w.read(e.Data)
	for len(rest) > 0 && drop == paxos.DropNone {
		var m paxos.Message
		rest, drop = paxos.Decode(rest, &m)
		l := &w.machines[e.To].leases
		if drop == paxos.DropNone && m.Kind == wire.KindHi && m.Flags&wire.FlagClient == 0 &&
			l.arrived[h.Sender] == 0 && h.Incarnation == l.of[h.Sender] {
			l.arrived[h.Sender] = w.now
		}
	}
}

// read records the renewals that a proposer reads in a step. While one incarnation of a learner has
// a lease, the Hi of another renews nothing unless it answers the proposer's challenge.
func (l *leases) read(s *node.Stepped, now int64) {
	if s.Role != cluster.Proposer {
		return
	}
	for i := range s.In {
		m := &s.In[i]
		of := l.of[m.From]
		switch {
		case m.Kind == wire.KindHi && (of == 0 || of == m.FromIncarnation || m.Question != 0):
			l.readAt[m.From], l.of[m.From] = now, m.FromIncarnation
		case m.Kind == wire.KindDelete && of == m.FromIncarnation:
			l.of[m.From] = 0
		}
	}
}

// checkExpiry is called when a proposer ends the lease of a learner. Only a leader does harm by
// that: it trims.
func (m *machine) checkExpiry(proposer, learner paxos.NodeID) {
	read, arrived := m.leases.readAt[learner], m.leases.arrived[learner]
	lease := int64(m.w.plan.file.Timing.Lease)
	if read != 0 && arrived != 0 && arrived-read < lease*9/10 &&
		slices.ContainsFunc(rolesOf[*paxos.Proposer](m), func(p running[*paxos.Proposer]) bool {
			return p.id == proposer && isLeader(p)
		}) {
		m.w.suite.Fail("lease",
			"proposer %d ends the lease of learner %d, whose renewal arrived in time and is unread",
			proposer, learner)
	}
	m.leases.of[learner] = 0
}
