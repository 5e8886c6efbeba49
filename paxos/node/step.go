package node

import (
	"math"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// passes is how often a cycle steps the local roles while they send messages to each other. The
// rest waits for the next cycle.
const passes = 8

// passState is what step keeps between passes and cycles.
type passState struct {
	order        []*localRole // all roles, or fromAcceptor
	fromAcceptor []*localRole // all roles, rotated to the first acceptor
	unfinished   bool         // the last cycle has used all its passes
	clockRead    paxos.Time   // see timeOfStep; 0: a value may have arrived since
}

// step steps each role that has messages or whose deadline has come, and again while they send
// messages to each other. frames is the length of this cycle's bursts.
//
// The roles form a circle, and a pass begins where a value enters it. On a follower that is the
// acceptor, so its learner answers the client before its proposer reads the votes. Messages that
// the last cycle has left keep the order as it was: see localRole.
func (n *Node) step(now paxos.Time, frames int) (work int) {
	if !n.passes.unfinished {
		n.passes.order = n.roles.all
		if len(n.passes.fromAcceptor) > 0 && len(n.passes.fromAcceptor[0].inbox) > 0 {
			n.passes.order = n.passes.fromAcceptor
		}
	}
	n.passes.clockRead = 0
	early := n.early.possible && frames <= 1
	if early && frames == 1 {
		n.early.later = n.whoMayWait()
	}
	for pass := range passes {
		stepped := false
		for _, s := range n.passes.order {
			if len(s.inbox) == 0 && (pass > 0 || now < s.due) {
				continue
			}
			work += len(s.inbox)
			stepped = true
			n.stepRole(now, s)
			if early && s.pushes {
				early = !n.net.Push()
			}
		}
		if n.early.later != 0 {
			n.sendPostponed()
		}
		if !stepped {
			n.passes.unfinished = false
			return work
		}
	}
	n.passes.unfinished = true
	return work
}

// planOrder prepares the order of a pass that begins at the first acceptor.
func (n *Node) planOrder() {
	if len(n.roles.acceptors) > 0 {
		at := slices.Index(n.roles.all, n.roles.acceptors[0].localRole)
		n.passes.fromAcceptor = slices.Concat(n.roles.all[at:], n.roles.all[:at])
	}
}

// stepRole steps a role with its inbox, and sends its outbox.
func (n *Node) stepRole(now paxos.Time, s *localRole) {
	out := s.out
	out.Reset()
	out.Room = math.MaxInt
	if s == n.fenced && (n.isClaimed() || n.fence.Closed()) {
		s.inbox = slices.DeleteFunc(s.inbox, isFencedOff)
	}
	if !s.role.before(n) {
		s.inbox = s.inbox[:0]
		s.due = s.role.Deadline()
		return
	}
	if n.clock != nil {
		now = n.timeOfStep(s)
	}
	s.role.Step(now, s.inbox, out)
	held := s.role.after(n)
	if n.hooks.observe != nil {
		n.hooks.observe(Stepped{Now: now, Node: s.node, Role: s.kind, In: s.inbox, Out: out,
			Held: held})
	}
	s.inbox = s.inbox[:0]
	if held {
		out.After = out.After[:0]
	}
	n.sendOutbox(s)
}

// timeOfStep returns the time for a role's step. The loop may have hung since the cycle began, and
// a value that arrived meanwhile must not get a time before it was submitted. So proposers and
// acceptors get a time from after the bursts and the last step of a client. PROTOCOL.md, "Time".
func (n *Node) timeOfStep(s *localRole) paxos.Time {
	if s.kind == cluster.Client {
		n.passes.clockRead = 0
	}
	if len(s.inbox) == 0 || s.kind&(cluster.Proposer|cluster.Acceptor) == 0 {
		return n.now
	}
	if n.passes.clockRead == 0 {
		n.passes.clockRead = n.clock()
	}
	return n.passes.clockRead
}

// wakeRoles makes all roles step in the next pass.
func (n *Node) wakeRoles() {
	for _, s := range n.roles.all {
		s.due = 0
	}
}
