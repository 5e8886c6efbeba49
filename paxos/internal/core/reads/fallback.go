package reads

import "wirepaxos/paxos/internal/core/wire"

// A read that cannot get or reach its read index falls back to a value in the log. That does not
// help a read that waits for disks: the value would wait for the same disks, and later reads would
// wait for the value. This file tells the two cases apart. PROTOCOL.md, "Reads through the log".

// diskLeases limits each wait for disks, in learner leases. An answer or a vote may wait for the
// write in progress and for its own, and a disk counts as hung if one write takes a lease.
const diskLeases = 2

// poll checks that the acceptors are reachable while a request is unanswered. They answer a Hi
// without their disks.
type poll struct {
	next     wire.Time // when to send the next Hi
	deadline wire.Time // for the answers; 0: no Hi was sent for this request
}

// FallbackAt returns when the reads of a request should go through the log, if nothing changes.
// The time may have passed. timeout is how long an answer may take on the network. Call it at least
// once per timeout while a read is late: it polls the acceptors.
func (r *Index) FallbackAt(now wire.Time, request uint64, timeout wire.Time) wire.Time {
	if !r.group.Durable || request <= r.served {
		return 0
	}
	diskWait := diskLeases * r.group.Lease
	for _, p := range r.pending[:r.n] {
		if p.request < request {
			continue
		}
		if p.high <= r.register.Proposed(now) { // a new value would be delivered after these
			return p.since + diskWait
		}
		return p.since + timeout // the answers may have overtaken an Accept
	}
	hungAt := r.began + diskWait
	if now >= hungAt {
		return hungAt
	}
	return min(hungAt, r.unreachableAt(now, timeout))
}

// unreachableAt polls the acceptors, and returns when those that the request needs count as
// unreachable. Once they have answered, a later poll gets a leader timeout, so that a lost frame or
// a short stall does not end a long wait.
func (r *Index) unreachableAt(now, timeout wire.Time) wire.Time {
	p := &r.poll
	isFirst := p.deadline == 0
	reachable := !isFirst && r.suffice(r.register.Responders())
	if now >= p.next {
		if isFirst {
			p.deadline = now + timeout
		} else if reachable {
			p.deadline = now + max(timeout, r.group.LeaderTimeout)
		}
		p.next = now + timeout
		r.register.Poll()
	} else if reachable {
		return wire.Never
	}
	return p.deadline
}

// suffice reports whether the request in flight would end if some nodes answered it too.
func (r *Index) suffice(nodes wire.NodeSet) bool {
	g, next := r.group, r.window.Next()
	var answered wire.NodeSet
	for k, id := range g.Acceptors {
		answered = wire.With(answered, id, r.joinEpochs[k] != 0)
	}
	nodes |= answered
	if r.hasQuorum() { // it waits for the other voters: see awaitsVoters
		missing := g.NodesFrom(next) &^ answered
		return missing != 0 && missing&^nodes == 0
	}
	return (nodes&g.NodesNow).Len() >= g.QuorumNow &&
		(nodes&g.Nodes(next)).Len() >= g.Quorum(next)
}
