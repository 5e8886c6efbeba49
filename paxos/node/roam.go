package node

import (
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/link"
	"wirepaxos/paxos/internal/wire"
	"wirepaxos/paxos/paths"
)

// A peer is followed to a new address after a challenge: PROTOCOL.md, "Addresses". Frames from a
// peer's present address run nothing of this file.

const (
	// minUnanswered is how many questions an address must miss before its peer loses it.
	minUnanswered = 3
	// duplicateNs is how long status reports a second process after its last answer.
	duplicateNs = 60e9
)

// roaming is where a peer is, and where it may be.
type roaming struct {
	pinned    bool           // other processes share its address, so it stays there
	anonymous bool           // a client on raw Ethernet without a listed address: it needs no key
	listed    dataplane.Addr // by the cluster file, or by the last lookup of its name
	roamed    bool           // a challenge has led away from listed
	source    dataplane.Addr // its frames come from there, and it receives at its address
	moves     uint64

	candidate  candidate
	unanswered int        // questions to its address since it was heard
	askedAt    paxos.Time // the first of them

	duplicate   dataplane.Addr // of a second process that answers in its name
	duplicateAt paxos.Time
}

// candidate is another address from which a peer's frames come.
type candidate struct {
	addr        dataplane.Addr
	incarnation paxos.Incarnation
	token       uint64     // sent to addr alone
	oldToken    uint64     // sent to the peer's present address alone
	owed        uint64     // its own challenge, which is not answered yet; 0: none
	due         paxos.Time // of the next challenge
	answeredAt  paxos.Time // first; 0: never
}

// initRoaming notes where the peers are listed.
func (n *Node) initRoaming(ethernet bool) {
	for _, p := range n.peers {
		b := p.builder
		if b.lane.roamer != nil {
			p.listed = p.addr()
			p.pinned = n.peerAt(b.lane, b.peer, p) != nil
			p.anonymous = ethernet && p.listed == dataplane.Addr{}
		}
	}
}

func (p *peer) addr() dataplane.Addr { return p.builder.lane.roamer.PeerAddr(p.builder.peer) }

// peerAt returns a process other than except that a port's peer leads to, or nil.
func (n *Node) peerAt(l *lane, at dataplane.Peer, except *peer) *peer {
	for _, p := range n.peers {
		if p.builder.lane == l && p.builder.peer == at && p != except {
			return p
		}
	}
	return nil
}

// refuse counts a frame that failed a check, unless it only comes from a peer's other source.
func (n *Node) refuse(l *lane, f *dataplane.Frame, h *paxos.FrameHeader, messages []byte,
	why paxos.Drop) {
	p := n.routes[h.Sender%paxos.MaxNodes].link
	if why == paxos.DropSource && l.roamer != nil && p != nil && p.builder.lane == l && !p.pinned {
		from := l.roamer.Source(f)
		if from == p.source && !p.Health(n.now).OneWay {
			f.Peer = p.builder.peer
			n.readFrame(l, f)
			return
		}
		if n.isAuthentic(p, f, h) {
			n.takeCandidate(p, from, n.peerAt(l, f.Peer, nil), h.Incarnation, messages)
			if p.listed == (dataplane.Addr{}) && !p.hasDuplicate(n.now) {
				return // it has no other way to begin
			}
		}
	}
	if f.Peer != l.unknown {
		n.drop(l, f.Peer, why)
		return
	}
	c := l.port.Counters() // as the port would have counted it
	c.RxStrangers++
	c.RxFrames--
	c.RxBytes -= uint64(len(f.Data))
}

// isAuthentic reports whether a frame may lead to its source. It has to be for this process: a
// client's key seals frames to that client in any server's name.
func (n *Node) isAuthentic(p *peer, f *dataplane.Frame, h *paxos.FrameHeader) bool {
	switch {
	case h.Nodes()&n.here == 0:
		return false
	case paxos.IsSealed(f.Data):
		return n.guard.Authentic(f.Data, h)
	}
	return p.anonymous && (n.guard == nil || n.guard.Open(f.Data, h) == paxos.DropNone)
}

// takeCandidate takes an authentic frame from another address than its sender's. The frame may be
// a replay, so only challenges and answers count. owner has that address now, and may be nil.
func (n *Node) takeCandidate(p *peer, from dataplane.Addr, owner *peer, start paxos.Incarnation,
	messages []byte) {
	c := &p.candidate
	if c.addr != from || c.incarnation != start {
		if n.now < c.due {
			return
		}
		*c = candidate{addr: from, incarnation: start, token: n.token(), oldToken: n.token()}
	}
	var m paxos.Message
	for drop := paxos.DropNone; len(messages) > 0; {
		messages, drop = paxos.Decode(messages, &m)
		token := wire.PathProbe(&m)
		switch {
		case drop != paxos.DropNone || m.Kind != paxos.KindPath || token < paths.Challenge:
		case m.Flags&paxos.FlagLast == 0:
			c.owed = token
		case token == c.oldToken:
			p.source, *c = from, candidate{}
			return
		case token == c.token && n.takeAnswer(p, owner):
			return
		}
	}
	if n.now < c.due {
		return
	}
	n.challenge(p, owner)
	if c.answeredAt == 0 { // it may receive at its listed address alone
		n.returnToListed(p, n.now)
	}
}

func (n *Node) token() uint64 { return n.draw() | paths.Challenge }

// takeAnswer takes the candidate's answer, and reports whether the peer is there from now on.
func (n *Node) takeAnswer(p, owner *peer) bool {
	c := &p.candidate
	same := c.incarnation == n.senders[p.nodes.Least()].incarnation
	if (same || n.hasLeft(p)) && (owner == nil || !owner.pinned && n.hasLeft(owner)) {
		n.move(p, c.addr)
		p.Heard(n.now)
		return true
	}
	c.token = n.token()
	if c.answeredAt == 0 {
		c.answeredAt = n.now
	}
	heardAt, _ := p.HeardAt()
	if !same && heardAt-c.answeredAt >= n.holdTime(p) {
		p.duplicate, p.duplicateAt = c.addr, n.now
	}
	return false
}

// holdTime is how long a peer keeps an address that does not answer.
func (n *Node) holdTime(p *peer) paxos.Time { return max(n.leaderTimeout, 3*p.PTO) }

// hasLeft reports whether nobody answers at a peer's address.
func (n *Node) hasLeft(p *peer) bool {
	heardAt, _ := p.HeardAt()
	return p.Silent || p.addr() == dataplane.Addr{} ||
		heardAt < p.askedAt && p.unanswered >= minUnanswered && n.now-p.askedAt >= n.holdTime(p)
}

func (p *peer) hasDuplicate(now paxos.Time) bool {
	return p.duplicate != dataplane.Addr{} && now-p.duplicateAt < duplicateNs
}

// challenge asks the candidate, and those that would lose an address to it, whether they are there.
func (n *Node) challenge(p, owner *peer) {
	c, l := &p.candidate, p.builder.lane
	c.due = n.now + max(n.holdTime(p)/(minUnanswered+1), p.PTO)
	if p.hasDuplicate(n.now) {
		c.due = n.now + n.holdTime(p)
	}
	n.flushLane(l) // what waits for the unknown peer's last address
	if !l.roamer.SetPeerAddr(l.unknown, c.addr) {
		return
	}
	n.sendChallenge(p, l.unknown, c.token, c.owed)
	n.ask(p, c.oldToken, c.owed)
	c.owed = 0
	if owner != nil {
		n.ask(owner, 0, 0)
	}
}

// ask sends a challenge to a peer's present address.
func (n *Node) ask(p *peer, token, owed uint64) {
	if p.addr() == (dataplane.Addr{}) {
		return
	}
	heardAt, _ := p.HeardAt()
	if p.unanswered == 0 || heardAt >= p.askedAt {
		p.unanswered, p.askedAt = 0, n.now
	}
	p.unanswered++
	n.sendChallenge(p, p.builder.peer, token, owed)
}

// sendChallenge sends a challenge, and the answer to owed unless that is 0, in a frame of their
// own. The frame is of the peer's stream wherever it goes, since its number is a nonce.
func (n *Node) sendChallenge(p *peer, to dataplane.Peer, token, owed uint64) {
	b := p.builder
	if b.open {
		n.closeFrame(b)
	}
	if !n.openFrame(b, min(link.BaseMTU, n.mtu)) {
		return
	}
	b.frame.Peer, b.content = to, link.Probe // its loss is no congestion
	b.w.Append(&paxos.Message{Kind: paxos.KindPath, Sequence: token})
	b.w.Append(&paxos.Message{Kind: paxos.KindPath}) // release 0.2.0 answers only this
	if owed != 0 {
		b.w.Append(&paxos.Message{Kind: paxos.KindPath, Flags: paxos.FlagLast, Sequence: owed})
	}
	n.closeFrame(b)
}

// move changes a peer's address. Its stream and its replay window go on.
func (n *Node) move(p *peer, to dataplane.Addr) {
	if p.addr() != (dataplane.Addr{}) {
		p.moves++
	}
	p.builder.lane.roamer.SetPeerAddr(p.builder.peer, to)
	p.roamed = p.addr() != p.listed // to may have a MAC that the port does not keep
	p.source, p.candidate, p.unanswered = dataplane.Addr{}, candidate{}, 0
}

// isUnheard reports whether no frame of a peer has arrived for a leader timeout. If the peer
// owes no answer, it gets the pause of an idle cluster on top.
func (n *Node) isUnheard(p *peer, now paxos.Time) bool {
	heardAt, _ := p.HeardAt()
	if !p.Doubted() {
		heardAt += paxos.IdlePause(n.leaderTimeout)
	}
	return now-heardAt >= n.leaderTimeout
}

// returnToListed gives a peer its listed address, unless it or that address's owner still answers.
// With a key it must have left: a name may be stale, and a peer that has moved says so by itself.
func (n *Node) returnToListed(p *peer, now paxos.Time) {
	lost := func(p *peer) bool {
		return n.hasLeft(p) || n.guard == nil && n.isUnheard(p, now) && p.addr() != p.listed
	}
	if p.listed == (dataplane.Addr{}) || p.listed == p.addr() || !lost(p) {
		return
	}
	for _, owner := range n.peers {
		if owner.builder.lane == p.builder.lane && owner.addr() == p.listed && !lost(owner) {
			return
		}
	}
	n.move(p, p.listed)
}
