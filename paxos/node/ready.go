package node

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/health"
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
	var lines []string
	for _, r := range n.roles.all {
		if n.countsForReadiness(r) {
			faults := n.subjectOf(r, now).faults(roleFaults(r.kind), storageFaults)
			lines = append(lines, unreadyLines(faults)...)
		}
	}
	if len(lines) == 0 && n.isCutOff() { // its roles hear the leader, but are not heard
		return []string{health.ErrCutOff.Error()}
	}
	return lines
}

// countsForReadiness reports whether a role's faults can make the node unready.
func (n *Node) countsForReadiness(r *localRole) bool {
	switch r.kind {
	case cluster.Client:
		return len(n.roles.learners) == 0 // a learner says more
	case cluster.Acceptor:
		hasOtherRoles := len(n.roles.proposers)+len(n.roles.learners) > 0
		return r.owner.acceptor.isMember() || !hasOtherRoles // a spare replica needs no vote
	}
	return true
}

// unreadyLines says which of a role's faults keep it from serving.
func unreadyLines(faults []fault) (lines []string) {
	for _, f := range faults {
		isListed := false
		switch f.row.ready {
		case unready:
			isListed = true
		case acceptorUnready:
			isListed = f.kind == cluster.Acceptor
		case explainsUnready:
			isListed = len(lines) > 0
		}
		switch {
		case !isListed:
		case f.row.reason != nil:
			lines = append(lines, f.row.reason(f.subject))
		default:
			lines = append(lines, f.String())
		}
	}
	return lines
}
