package node

import (
	"cmp"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/health"
)

// minLeaderSilence is the minimum time without a leader before a node becomes unready.
const minLeaderSilence = 2e9

func (n *Node) leaderSilence() paxos.Time { return max(minLeaderSilence, 4*n.leaderTimeout) }

// Unready says why the roles cannot serve; nil: they can. Call it on the loop.
//
// Operators restart the next node once all are ready. So an acceptor is ready only if it can take
// the place of any other one in a quorum.
func (n *Node) Unready(now paxos.Time) []string {
	if why := n.exclusion(); why != nil { // it explains all else
		return []string{why.Error()}
	}
	var t warnings
	var roles cluster.Roles
	for _, local := range n.localRoles {
		roles |= local.kind
	}
	silence := n.leaderSilence()
	for _, l := range n.nodes {
		if r := l.client; r != nil && !roles.Has(cluster.Learner) { // a learner says more
			if text := r.Trouble(now); text != "" {
				t.add("client %d: %s", l.id, text)
			}
		}
		if r := l.proposer; r != nil && !r.HasLeader(now, silence) {
			t.add("proposer %d knows no leader: most acceptors must run and vote", l.id)
		} else if r != nil && r.Stopped() {
			t.add("proposer %d takes no values: most acceptors have lost their votes", l.id)
		}
		if r := l.acceptor; r != nil {
			hasOtherRoles := roles&(cluster.Proposer|cluster.Learner) != 0
			if m := r.Members(); m.Has(l.id) || !hasOtherRoles { // a spare replica needs no vote
				t = append(t, n.acceptorUnready(r, now, r.HeardFor(now) < silence)...)
			}
		}
		if l.learner != nil {
			t = append(t, learnerUnready(l.learner, now)...)
		}
	}
	if len(t) == 0 && n.isCutOff() { // its roles hear the leader, but are not heard
		t.add("%v", health.ErrCutOff)
	}
	return t
}

func (n *Node) acceptorUnready(r *acceptorRole, now paxos.Time, hearsLeader bool) (t warnings) {
	id, m := r.node, r.Members()
	switch why := n.whyNoVote(r); {
	case why != "":
		t.add("acceptor %d does not vote: %s", id, why)
	case !hearsLeader:
		t.add("acceptor %d hears no leader", id)
	case r.Doubts():
		t.add("acceptor %d may lack its last write, until a leader has recovered the log", id)
	case r.Low() < m.From: // until then a quorum of the earlier acceptors is needed too
		t.add("acceptor %d waits for epoch %d of the membership: %d instances to go", id, m.Epoch,
			m.From-r.Low())
	}
	return append(t, r.stateWarnings(now)...)
}

func learnerUnready(r *learnerRole, now paxos.Time) warnings {
	t, id := verifyWarnings(r), r.node
	watermark, _, _ := r.Delivered()
	switch {
	case r.Outdated() != nil:
		t.add("learner %d: %v", id, r.Outdated())
	case r.Stuck():
		t.add("learner %d has stopped delivering: `wirepaxos status` says why", id)
	case r.Behind():
		t.add("learner %d waits for a snapshot", id)
	case !r.journal.Complete(r.Learner):
		t.add("learner %d is no copy of the state until it has written a checkpoint", id)
	case r.Fresh(now):
	case watermark < r.High():
		t.add("learner %d is %d instances behind", id, r.High()-watermark)
	default:
		t.add("learner %d hears no leader", id)
	}
	if len(t) > 0 && r.journal != nil { // the disk may be the cause
		if text := cmp.Or(r.transfer.Trouble(), r.journal.Warning()); text != "" {
			t = append(t, text)
		}
	}
	return t
}
