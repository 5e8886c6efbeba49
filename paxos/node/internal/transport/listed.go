package transport

import (
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/shell/bootstrap"
)

// A peer's listed address is the one at which it is expected: by the cluster file, the roster or
// the last lookup of its name. That may be stale, so a peer is moved there only when it is lost.

// SetListed records the address at which a node on another host is expected now.
func (t *Transport) SetListed(id paxos.NodeID, a dataplane.Addr, now paxos.Time) {
	if p := t.routes[id].link; p != nil {
		t.setListed(p, a, now)
	}
}

// ProbeListed sends a frame to a node's listed address, if the node is heard at another one. A
// process that runs there challenges this one, and so turns up as a candidate (H7).
func (t *Transport) ProbeListed(id paxos.NodeID) {
	p := t.routes[id].link
	if p == nil || p.pinned || p.listed == (dataplane.Addr{}) || p.listed == p.addr() {
		return
	}
	if pt := p.builder.port; pt.roamer != nil && t.aimAt(pt, p.listed) {
		t.sendChallenge(p, pt.unknown, 0)
		t.transmit(pt) // as aimAt requires
	}
}

// ListAtSource makes the source of the current frame the listed address of a node, if that node is
// silent or has no address, or if IsTranslated holds and the node has left its address. Being
// unheard is not enough, since the source may be a copy of that node.
func (t *Transport) ListAtSource(id paxos.NodeID) {
	pt, p := t.rx.port, t.routes[id].link
	if p == nil || p.builder.port != pt || pt.roamer == nil || p.pinned {
		return
	}
	isHidden := t.IsTranslated(id) && t.hasLeft(p)
	if p.isMissing() || isHidden {
		t.setListed(p, pt.roamer.Source(t.rx.frame), t.now)
	}
}

// IsTranslated reports whether the current frame comes from another port at the address of an
// unheard node (PROTOCOL.md, H6). With keys it reports false, since challenges find such a node.
func (t *Transport) IsTranslated(id paxos.NodeID) bool {
	pt, p := t.rx.port, t.routes[id].link
	return t.guard == nil && p != nil && pt.roamer != nil && t.isUnheard(p, t.now) &&
		bootstrap.IsTranslated(pt.roamer.Source(t.rx.frame), p.addr(), false)
}

// RetryListed moves the servers that are silent or have no address back to their listed addresses.
// It reports whether there are such servers.
func (t *Transport) RetryListed() (missing bool) {
	for _, p := range t.links.peers {
		if p.roles != cluster.Client && p.isMissing() {
			missing = true
			t.returnToListed(p, t.now)
		}
	}
	return missing
}

// IsUnheard reports whether a node on another host has been silent for a leader timeout.
func (t *Transport) IsUnheard(id paxos.NodeID, now paxos.Time) bool {
	p := t.routes[id].link
	return p != nil && t.isUnheard(p, now)
}

func (p *peer) isMissing() bool { return p.Silent || p.givesWay() || !p.isReachable() }

// givesWay reports whether the process at the peer's address counts as silent although it answers.
func (p *peer) givesWay() bool { return p.yielded || p.refused }

func (t *Transport) setListed(p *peer, a dataplane.Addr, now paxos.Time) {
	p.listed, p.roamed = a, a != p.addr()
	t.returnToListed(p, now)
}

// isUnheard reports whether a peer has been silent for a leader timeout. If no acknowledgement is
// overdue, the heartbeat interval of an idle cluster is added.
func (t *Transport) isUnheard(p *peer, now paxos.Time) bool {
	heardAt, _ := p.HeardAt()
	if !p.Doubted() {
		heardAt += election.IdlePause(t.leaderTimeout)
	}
	return p.givesWay() || now-heardAt >= t.leaderTimeout
}

// returnToListed moves a peer back to its listed address, unless it or that address's owner
// still responds. With a key, hasLeft must hold: DNS may be stale, and a peer that has moved
// announces its new address itself.
func (t *Transport) returnToListed(p *peer, now paxos.Time) {
	lost := func(p *peer) bool {
		if t.hasLeft(p) {
			return true
		}
		return t.guard == nil && t.isUnheard(p, now) && p.addr() != p.listed
	}
	if p.listed == (dataplane.Addr{}) || p.listed == p.addr() || !lost(p) {
		return
	}
	for _, owner := range t.links.peers {
		if owner.builder.port == p.builder.port && owner.addr() == p.listed && !lost(owner) {
			return
		}
	}
	t.move(p, p.listed)
}
