package repair

import (
	"slices"

	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

// wait returns the time without progress after which a round starts: a few round trips, with
// exponential backoff to spare an overloaded cluster. Fragmented values get the configured time,
// because they take longer and early requests fill the queues on the path. On long or congested
// links it is at least linkWait.
func (r *Repair) wait() wire.Time {
	slow := r.backedOff()
	probe, rtt := r.register.Probe()
	switch {
	case r.links > 0 || rtt == 0 || r.failures > 0 || r.fragmented > r.window.Next():
		return max(r.links, slow)
	case r.quick == 0 && r.overtaken():
		return min(rtt/4, slow)
	}
	return min(probe<<r.quick+r.heldUp(), slow)
}

func (r *Repair) backedOff() wire.Time { return r.cfg.Wait << min(r.failures, maxBackoff) }

// slowWait replaces wait while nothing points to a loss.
func (r *Repair) slowWait() wire.Time {
	return r.group.LeaderTimeout + max(r.links, r.backedOff())
}

// seemsSlow reports whether the next instance is probably just late: the learner gets all Accepts,
// nothing has overtaken this one, and no link to the leader or a live acceptor has lost a frame.
func (r *Repair) seemsSlow(now wire.Time) bool {
	g := r.group
	_, value := r.window.Has()
	missedAccept := !value && r.newest > r.window.Next()
	if r.active || r.tail.on || r.overtaken() || missedAccept ||
		!g.Intact(r.register.Leader.ID(), now, r.since) {
		return false
	}
	for k, id := range g.Acceptors {
		if g.Votes(k) && !g.Link(id).Silent && !g.Intact(id, now, r.since) {
			return false
		}
	}
	return true
}

// heldUp returns how late the next instance may be without any loss: a leader coalesces Accepts
// that are not urgent, and durable acceptors vote after a sync.
func (r *Repair) heldUp() wire.Time {
	chosen, value := r.window.Has()
	switch {
	case r.group.Durable && !chosen:
		return r.cfg.Wait
	case r.newest <= r.window.Next() && !value:
		return r.cfg.Patience
	}
	return 0
}

// overtaken reports whether a later instance has the votes or the value that the next one still
// lacks. Frames from one node are seldom reordered, so that indicates loss.
func (r *Repair) overtaken() bool {
	next := r.window.Next()
	chosen, _ := r.window.Has()
	missedValue := r.newest > next && chosen && !r.window.Ready(next)
	return r.window.Ready(next+1) || missedValue
}

// linkWait returns how long a value or its votes may be queued or in retransmission on the links to
// the leader, a quorum and the repair source. It is 0 unless those are long or congested.
func (r *Repair) linkWait() wire.Time {
	g := r.group
	if !slices.ContainsFunc(g.Acceptors, func(id wire.NodeID) bool { return isLate(g.Link(id)) }) {
		return lateBy(g.Link(r.register.Leader.ID()))
	}
	var byDelay group.Ranking
	for _, id := range g.Acceptors {
		byDelay.Add(id, lateBy(g.Link(id)))
	}
	wait := max(lateBy(g.Link(r.register.Leader.ID())), lateBy(g.Link(byDelay.Nth(g.QuorumNow))))
	if r.active {
		wait = max(wait, lateBy(g.Link(g.Acceptors[r.source])))
	}
	return wait
}

func isLate(l *link.State) bool { return l.PeerRepeats || l.FarPTO() != 0 }

func lateBy(l *link.State) wire.Time {
	if !isLate(l) {
		return 0
	}
	return max(3*l.PTO, l.Timeout())
}
