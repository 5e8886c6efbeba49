package sim

import (
	"fmt"
	"slices"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/sim/internal/check"
)

type proposer = running[*paxos.Proposer]

func isLeader(p proposer) bool {
	_, leads := p.role.Leading()
	return leads
}

// handover asks a proposer, mostly the leader, to hand over to another node, which may be no
// proposer.
func (f *faults) handover() {
	r, w := &f.operators, f.w
	list := rolesOf[*paxos.Proposer](w.machines...)
	to, choice := w.pickNode(r), r.next()
	preferLeader := r.percent(80)
	if !r.percent(30) {
		proposers := w.plan.file.Proposers()
		to = paxos.NodeID(proposers[r.below(int64(len(proposers)))].ID)
	}
	if len(list) == 0 {
		return
	}
	from := list[choice%uint64(len(list))]
	if i := slices.IndexFunc(list, isLeader); i >= 0 && preferLeader {
		from = list[i]
	}
	if from.m.pausedUntil <= w.now { // a paused process does not answer
		w.askHandover(from, to)
	}
}

// pickNode draws a node of the cluster, or an id that no node has.
func (w *world) pickNode(r *random) paxos.NodeID {
	nodes := w.plan.file.Nodes
	if i := r.below(int64(len(nodes) + 1)); i > 0 {
		return paxos.NodeID(nodes[i-1].ID)
	}
	return paxos.MaxNodes - 1
}

// askHandover asks between two turns, as the control socket does, and has the answer checked. It
// reports whether the proposer agreed.
func (w *world) askHandover(from proposer, to paxos.NodeID) bool {
	node, err := w.plan.file.Node(uint16(to))
	asked := check.Handover{
		From: from.id, To: to, FromLeads: isLeader(from),
		ToIsProposer: err == nil && node.Roles.Has(cluster.Proposer),
		Underway:     from.role.HandoverTo(),
	}
	asked.Refusal = from.role.Handover(from.m.clock.local(w.now), to)
	if w.profile.roster && strings.Contains(fmt.Sprint(asked.Refusal), "is no proposer") {
		asked.ToIsProposer = false // only its node knows which roster it follows
	}
	w.suite.HandoverAsked(&asked)
	if asked.Refusal != nil {
		w.features[handoversRefused]++
		return false
	}
	w.features[handoversAsked]++
	w.trace.event(from.m, "proposer %d is asked to hand over to %d", from.id, to)
	from.m.wake(w.now)
	return true
}

// handedOver asks the leader to hand over, and reports whether that has happened.
func (w *world) handedOver() bool {
	list := rolesOf[*paxos.Proposer](w.machines...)
	if w.successor != 0 && slices.ContainsFunc(list,
		func(p proposer) bool { return p.id == w.successor && isLeader(p) }) {
		return true
	}
	for i, p := range list {
		if isLeader(p) && p.role.HandoverTo() == 0 && len(list) > 1 {
			if to := list[(i+1)%len(list)].id; w.askHandover(p, to) {
				w.successor = to
			}
			return false
		}
	}
	return len(list) < 2
}
