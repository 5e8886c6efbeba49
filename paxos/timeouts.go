package paxos

import (
	"slices"

	"wirepaxos/paxos/internal/link"
)

// Configured times are lower bounds: on a far or congested path they follow the measured round
// trip. On a LAN every function here returns the configured time. PROTOCOL.md, "Timers".

// ptosPerTimeout is how many probe timeouts a leader timeout lasts at least.
const ptosPerTimeout = 3

// farPTO returns the probe timeout of the link to a node; 0: the node is near, silent or not
// measured.
func farPTO(links *link.Table, id NodeID) Time { return links.Of(uint16(id)).FarPTO() }

// ptos returns the probe timeouts of the acceptor that completes a quorum, and of the farthest one.
// It leaves out acceptors that are silent or have no vote.
func (s *seats) ptos(links *link.Table, acceptors []NodeID) (quorum, farthest Time) {
	var all [MaxAcceptors]Time
	list := all[:0]
	for k, id := range acceptors {
		l := links.Of(uint16(id))
		if s.votes(k) && !l.Silent {
			list = append(list, l.FarPTO())
		}
	}
	if len(list) == 0 {
		return 0, 0
	}
	slices.Sort(list)
	return list[min(s.quorumNow, len(list))-1], list[len(list)-1]
}

// PathTimeout returns three probe timeouts of the way to the leader or to a quorum, whichever is
// farther. It is 0 on a LAN. A timeout for a read or a write should not be shorter.
func (l *Learner) PathTimeout() Time {
	quorum, _ := l.seats.ptos(l.cfg.Links, l.cfg.Members.Acceptors)
	return ptosPerTimeout * max(quorum, farPTO(l.cfg.Links, l.leader))
}

// timeout returns the leader timeout in force for a wait on a quorum and on one more node.
func (p *Proposer) timeout(id NodeID) Time {
	quorum, _ := p.ptos(p.cfg.Links, p.cfg.Members.Acceptors)
	return max(p.cfg.LeaderTimeout, ptosPerTimeout*max(quorum, farPTO(p.cfg.Links, id)))
}

// LeaderTimeout returns the leader timeout in force: the configured one, or three probe timeouts of
// the way to the leader or to a quorum if that is longer.
func (p *Proposer) LeaderTimeout() Time { return p.timeout(p.highest.Proposer()) }

// retry returns the retry time in force: every acceptor that is not silent can answer within it.
func (p *Proposer) retry() Time {
	_, farthest := p.ptos(p.cfg.Links, p.cfg.Members.Acceptors)
	return max(p.cfg.Retry, farthest)
}

// electionBound returns for how long phase 1 may make no progress. After it, a proposer that is cut
// off asks the acceptors instead of using up rounds. It doubles each time that it runs out.
func (p *Proposer) electionBound() Time {
	return max(2*p.cfg.LeaderTimeout, 4*p.retry()) << min(p.timedOut, mostFailures)
}

// recoveryBound returns for how long a recovery may get no value before phase 1 begins anew.
func (p *Proposer) recoveryBound() Time { return max(recoveryRetries*p.cfg.Retry, 16*p.retry()) }
