package node

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node/internal/transport"
)

// This file moves messages between the transport and the roles' inboxes and outboxes.

// receive reads from a port, and returns the number of frames. They stay until the end of the
// cycle: messages in the inboxes point into them.
func (n *Node) receive(port int) (total int) {
	for frames := n.net.Poll(port); frames > 0; frames = n.net.PollAgain(frames) {
		for range frames {
			n.readFrame()
		}
		total += frames
		if n.isInboxHalfFull() { // a burst of the shortest messages takes less than the other half
			break
		}
	}
	return total
}

func (n *Node) isInboxHalfFull() bool {
	for _, s := range n.roles.all {
		if 2*len(s.inbox) > cap(s.inbox) {
			return true
		}
	}
	return false
}

// readFrame passes the next frame of the burst to its readers. A message reaches the inboxes only
// if its sender has a role that may send it.
func (n *Node) readFrame() {
	in, m := &n.in, &n.in.Message
	kind := n.net.NextFrame(in)
	if n.audible == 0 {
		for kind == transport.Messages && n.net.NextMessage(m) { // the transport takes its own
		}
		return
	}
	switch kind {
	case transport.Messages:
		for n.net.NextMessage(m) {
			from, to := rolesFor(m)
			if in.Roles&from != 0 && n.enqueue(m, in.To, to) {
				n.Counters.Messages++
			} else if m.Kind != wire.KindAdmin || !n.takeAdmin(m) {
				n.net.Reject(wire.DropRole)
			}
		}
	case transport.Bootstrap:
		n.roster.Receive(n.now, in)
	case transport.Call:
		n.readCall(in)
	}
}

// enqueue appends m to the inbox of each local role whose node is in nodes and whose kind is in to.
// It reports whether there is such a role.
func (n *Node) enqueue(m *paxos.Message, nodes paxos.NodeSet, to cluster.Roles) (found bool) {
	n.net.Observe(m)
	for _, s := range n.roles.all {
		if to&s.kind == 0 || nodes&s.set == 0 {
			continue
		}
		found = true
		k := len(s.inbox)
		if k == cap(s.inbox) {
			n.Counters.InboxFull++
			continue
		}
		s.inbox = s.inbox[:k+1]
		kept := &s.inbox[k]
		*kept = *m // append would copy it twice
		kept.To = s.node
	}
	return found
}

// sendOutbox sends what a role wrote in its last step.
func (n *Node) sendOutbox(s *localRole) {
	if len(s.out.Now) > 0 {
		n.send(s, s.out.Now)
	}
	if len(s.out.After) > 0 {
		n.send(s, s.out.After)
	}
	for _, e := range s.out.Events {
		n.tellEvent(s, e)
	}
}

// tellEvent passes an event of a role on. The role does not know that it is the only learner, and
// so expects a snapshot that cannot come.
func (n *Node) tellEvent(s *localRole, e paxos.Event) {
	switch {
	case e.Kind == paxos.EventBehind && n.hasOnlyLearner():
		return // EventNoState follows
	case e.Kind == paxos.EventNoState && n.isRefused():
		return
	case e.Kind == paxos.EventNoState:
		e = outbox.NoState(e.Instance, n.hasOnlyLearner())
	}
	n.tellUnlessYielded(Notice{Node: s.node, Role: s.kind, Event: e})
}

// hasOnlyLearner reports whether the cluster has a single learner.
func (n *Node) hasOnlyLearner() bool {
	learners := 0
	for id := range paxos.NodeID(paxos.MaxNodes) {
		if n.net.Roles(id).Has(cluster.Learner) {
			learners++
		}
	}
	return learners == 1
}

// send sends a role's messages. Consecutive messages that differ only in their destination are sent
// once for each route.
func (n *Node) send(s *localRole, list []paxos.Message) {
	for len(list) > 0 {
		m := &list[0]
		m.From, m.FromIncarnation = s.node, n.incarnation
		m.FromSeat = s.owner.joinEpoch // the API calls a join epoch a seat
		nodes, copies := paxos.SetOf(m.To), 1
		if len(list) > 1 && n.net.SharesFrames() {
			nodes, copies = wire.Destinations(list)
		}
		list = list[copies:]
		nodes &= n.audible
		here, there := nodes&n.here, nodes&^n.here
		if there&n.early.later != 0 {
			there = n.postpone(s.index, m, there)
		}
		switch {
		case there == 0:
		case copies == 1:
			n.net.Send(s.index, m)
		default:
			n.net.SendMany(s.index, m, there)
		}
		if here != 0 {
			n.Counters.LocalMessage += uint64(here.Len())
			_, to := rolesFor(m)
			n.enqueue(m, here, to)
		}
	}
}
