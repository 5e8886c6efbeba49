package client

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// route is the client's choice of a proposer, and what that one has answered.
type route struct {
	nodes []paxos.NodeID
	at    int // index of the one in use

	trying     bool         // it is a guess, and has not accepted a value yet
	reason     wire.Reason  // of its last refusal; cleared when a value is accepted
	named      paxos.NodeID // the leader named in that refusal
	stopped    bool         // it said that the cluster has stopped
	stoppedAt  paxos.Time
	redirected paxos.Time // when it was chosen because of a redirect

	announced paxos.NodeID // the leader that the learner named last; 0: none yet
	guessed   bool         // the client has turned to other nodes since then
}

func (r *route) node() paxos.NodeID { return r.nodes[r.at] }

// next returns the proposer to try after the one in use.
func (r *route) next() paxos.NodeID { return r.nodes[(r.at+1)%len(r.nodes)] }

// isOther reports whether a node is a proposer, and not the one in use.
func (r *route) isOther(id paxos.NodeID) bool {
	return id != r.node() && slices.Contains(r.nodes, id)
}

// use turns to a proposer for which isOther holds.
func (r *route) use(id paxos.NodeID) { r.at, r.trying = slices.Index(r.nodes, id), false }

// relist keeps the proposer in use if it is still there.
func (r *route) relist(nodes []paxos.NodeID) {
	r.nodes, r.at = nodes, max(0, slices.Index(nodes, r.node()))
	r.guessed = true // the learner may have named a leader that was unknown
}

// probing reports whether no leader is known to take values. Only one is sent then.
func (r *route) probing() bool { return r.reason == wire.ReasonNoLeader || r.trying }

// refused notes a Busy of the proposer in use.
func (r *route) refused(now paxos.Time, m *paxos.Message) {
	r.reason = m.Reason
	r.named = m.Leader
	r.stopped = m.Reason == wire.ReasonStopped
	if r.stopped {
		r.stoppedAt = now
	}
}

// accepted forgets the last refusal, and reports whether that ends the probing.
func (r *route) accepted() (wasProbing bool) {
	wasProbing = r.probing()
	r.reason = wire.ReasonNone
	r.trying = false
	return wasProbing
}

// delivered notes when a value was sent that the cluster has delivered.
func (r *route) delivered(sent paxos.Time) { r.stopped = r.stopped && sent <= r.stoppedAt }

// announce notes the leader that the learner in use names, and reports whether to follow it. That
// is only when the name changes, or after a guess: a learner may go on naming the previous leader,
// and proposers know better.
func (r *route) announce(leader paxos.NodeID) (follow, changed bool) {
	follow, changed = leader != r.announced || r.guessed, leader != r.announced
	r.announced, r.guessed = leader, false
	return follow, changed
}
