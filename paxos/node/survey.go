package node

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/loopsurvey"
)

// askSurveys sends the requests of Process.Survey.
func (n *Node) askSurveys(nodes paxos.NodeSet, token uint64, query string) {
	for ; nodes != 0; nodes &= nodes - 1 {
		id := nodes.Least()
		n.sendAdmin(id, adminMessage{flags: adminSurvey, token: token + uint64(id), text: query})
	}
}

// readActivity adds the counters of roles and links, and the longest pause that is new to asker.
// It leaves the state of the links in links.
func (n *Node) readActivity(a *loopsurvey.Activity, links *control.Status, asker paxos.NodeID) {
	pauses := &n.admin.pauses
	for id := range pauses {
		pauses[id] = max(pauses[id], a.LongestPauseNs)
	}
	a.LongestPauseNs, pauses[asker] = pauses[asker], 0
	a.Drops += n.Counters.Lost()
	a.Forwarded = n.Counters.Forwarded
	n.net.ReadStatus(links, nil, a.Ns)
	for _, peer := range links.Peers {
		a.Retransmissions += peer.Lost
	}
	for _, c := range n.roles.clients {
		a.Retransmissions += c.Counters.Retries
	}
	for _, r := range n.roles.proposers {
		a.Retransmissions += r.Counters.Retries
		a.IgnoredVotes += r.Counters.Reborn
	}
	for _, r := range n.roles.learners {
		a.Retransmissions += r.Counters.Repeats
		a.IgnoredVotes += r.Counters.Reborn
	}
}

// readProtocol adds whether a local proposer leads, the log's length, and what protects frames.
func (n *Node) readProtocol(s *loopsurvey.Survey) {
	for _, r := range n.roles.proposers {
		if ballot, leads := r.Leading(); leads {
			s.Ballot = uint64(ballot)
		}
	}
	for _, r := range n.roles.learners {
		_, values, _ := r.Delivered()
		s.Delivered = max(s.Delivered, values)
	}
	switch {
	case n.net.Encrypts():
		s.Setup.Key = loopsurvey.KeyEncrypts
	case n.net.Authenticates():
		s.Setup.Key = loopsurvey.KeyAuthenticates
	default:
		s.Setup.Key = loopsurvey.KeyNone
	}
}
