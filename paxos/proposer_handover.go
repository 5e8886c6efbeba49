package paxos

import "fmt"

// handover is a planned change of leader. The leader asks another proposer to begin phase 1, and
// leads on until that preempts it. Clients notice only a redirect. A proposer may begin phase 1 at
// any time, so a stray request does no harm.
type handover struct {
	to    NodeID // 0: no handover is under way
	until Time   // then the leader gives it up
}

// handoverTimeouts is for how many leader timeouts the leader repeats its request.
const handoverTimeouts = 8

// Handover asks another proposer to take over from this one, which must lead. HandoverTo reports
// when the handover is over, and Leadership how it ended.
func (p *Proposer) Handover(now Time, to NodeID) error {
	switch {
	case p.phase != leading:
		return p.notLeading()
	case p.peer.of(to) < 0:
		return fmt.Errorf("node %d is no proposer: choose from proposers %v", to,
			p.cfg.Members.Proposers)
	case to == p.cfg.ID:
		return fmt.Errorf("node %d leads already", to)
	case p.handover.to != 0:
		return fmt.Errorf("a handover to node %d is under way: wait until it is over",
			p.handover.to)
	}
	p.handover = handover{to: to, until: now + handoverTimeouts*p.timeout(to)}
	p.nextBeat = now
	return nil
}

// Successor returns the proposer that a leader should hand over to before some nodes leave, except
// those that it has tried. It prefers the node whose learner has delivered most. It returns 0 if
// no proposer is fit, or if no quorum would remain.
func (p *Proposer) Successor(now Time, leaving, tried NodeSet) (best NodeID) {
	remaining := 0
	for k, id := range p.cfg.Members.Acceptors {
		if !leaving.Has(id) && p.current[k] != 0 && !p.lost(k) && p.answers(now, k) {
			remaining++
		}
	}
	if remaining < p.quorumNow {
		return 0
	}
	for _, id := range p.cfg.Members.Proposers {
		k, lease := p.acceptor.of(id), &p.leases.of[id]
		silent := k >= 0 && !p.answers(now, k)
		behind := p.learner.of(id) >= 0 && (!lease.live || lease.letGo || lease.lagging)
		if !(leaving | tried).Has(id) && !silent && !behind &&
			(best == 0 || lease.delivered > p.leases.of[best].delivered) {
			best = id
		}
	}
	return best
}

// notLeading is the error of a request that only the leader can fulfil.
func (p *Proposer) notLeading() error {
	if p.leader != 0 && p.leader != p.cfg.ID {
		return fmt.Errorf("proposer %d does not lead, node %d does: ask the process of node %d",
			p.cfg.ID, p.leader, p.leader)
	}
	return fmt.Errorf(
		"proposer %d does not lead, and knows no leader: `wirepaxos admin status` says why",
		p.cfg.ID)
}

// HandoverTo returns the node that is asked to take over; 0: no handover is under way.
func (p *Proposer) HandoverTo() NodeID { return p.handover.to }

// tickHandover repeats the request with each heartbeat.
func (p *Proposer) tickHandover(now Time, out *Outbox) {
	h := &p.handover
	if h.to == 0 {
		return
	}
	if now >= h.until {
		out.event(Event{Kind: EventHandoverFailed, Node: h.to, Ballot: p.ballot})
		p.Counters.HandoversFailed++
		h.to = 0
		return
	}
	out.send(KindHandover, h.to).Ballot = p.ballot
}

// onHandover begins phase 1 without asking the acceptors. It ignores a request unless the sender is
// the leader that this proposer follows, by just that ballot.
func (p *Proposer) onHandover(now Time, m *Message, out *Outbox) {
	if p.phase != following || p.leader != m.From || p.highest != m.Ballot {
		repeated := m.Ballot == p.handed && m.Ballot.Proposer() == m.From
		if !repeated {
			p.Counters.HandoversIgnored++
		}
		return
	}
	if p.haveRounds(out) && p.prepare(now, reason{cause: CauseAsked, node: m.From}, out) {
		p.handed = m.Ballot
	}
}
