package sim

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/sim/internal/check"
)

// A node's callbacks feed the trace, the checkers and the targeted faults.

func (m *machine) onDeliver(id paxos.NodeID, d *paxos.Delivery) {
	if m.up() { // else it is replaying its journal
		m.w.trace.delivered(m, id, d)
		m.w.suite.Delivered(m.actor(id, cluster.Learner), d)
		m.w.countDelivered(d)
	}
	if op, known := m.w.registry.deliver(id, d); known && m.host != nil {
		m.host.deliver(op, d)
	}
}

func (m *machine) onStep(s node.Stepped) {
	m.leases.read(&s, m.w.now)
	if m.w.profile.rollbackNs > 0 {
		m.noteWALPositions(&s)
	}
	m.watchParts(&s)
	m.watchTails(&s)
	m.watchGaps(&s)
	m.watchStepOrder(&s)
	m.w.watchPauses(&s)
	m.checkWithheld(&s)
	a := m.actor(s.Node, s.Role)
	a.Now = s.Now
	m.readJoinEpoch(a)
	m.w.suite.Stepped(a, s.In, s.Out, s.Held)
}

// watchTails counts the tails from a log that end at a hole, or where their sender is.
func (m *machine) watchTails(s *node.Stepped) {
	for i := range s.In {
		if q := &s.In[i]; q.Kind == wire.KindStatePart && q.Flags&wire.FlagEnd != 0 {
			m.w.features[shortTails]++
		}
	}
}

// readJoinEpoch records an acceptor's join epoch and the epoch of its latest membership.
func (m *machine) readJoinEpoch(a *check.Actor) {
	if a.Role != cluster.Acceptor {
		return
	}
	r := roleOf[*paxos.Acceptor](m, a.Node)
	a.Seat, a.Epoch, a.Asks = r.Seat(), r.Members().Epoch, r.Asks()
	m.fragile.rewrite = m.fragile.rewrite || r.Rewriting()
}

// onLeft is called when promises and votes that waited for an acceptor's WAL sync are sent.
func (m *machine) onLeft(id paxos.NodeID, list []paxos.Message) {
	m.w.faults.withLog |= paxos.SetOf(id)
	m.w.suite.Left(m.actor(id, cluster.Acceptor), list)
}

func (m *machine) onNotice(n node.Notice) {
	w := m.w
	if n.Event.Kind == paxos.EventLeading {
		w.leaders++
		w.faults.onElection()
		switch roleOf[*paxos.Proposer](m, n.Node).Leadership().Cause {
		case outbox.CauseAsked:
			w.features[handoversDone]++
		case outbox.CauseGap:
			w.gaps++
			w.features[gapsTold]++
		}
	}
	if n.Event.Kind == paxos.EventRestored {
		m.fragile.restoredUntil = w.now + 20*ms
		if w.plan.gaps {
			w.features[learnersTaken]++
		}
	}
	if n.Event.Kind == paxos.EventCaughtUp && n.Event.Node == n.Node {
		w.features[caughtUpAlone]++
	} else if n.Event.Kind == paxos.EventCaughtUp {
		w.features[caughtUp]++
	}
	if n.Event.Kind == paxos.EventForgotten ||
		n.Event.Kind == paxos.EventWentBack && w.profile.rollbackNs == 0 {
		w.suite.Fail("amnesia", "%s: %v %d %v, but no disk went back, or too few", m.name, n.Role,
			n.Node, n.Event)
	}
	if n.Event.Kind == paxos.EventForked {
		w.suite.Fail("verify", "%s: learner %d: %v", m.name, n.Node, n.Event)
	}
	if n.Event.Kind == paxos.EventChanging {
		w.faults.onChange(n.Event.Node)
	}
	if n.Event.Kind == paxos.EventLeaseExpired && n.Role == cluster.Proposer {
		m.checkExpiry(n.Node, n.Event.Node)
	}
	if n.Event.Kind == paxos.EventOutdated {
		m.upgrade()
	}
	if name := eventFeature[n.Event.Kind]; name != "" {
		w.features[name]++
	}
	w.trace.event(m, "%v %d %v", n.Role, n.Node, n.Event)
}
