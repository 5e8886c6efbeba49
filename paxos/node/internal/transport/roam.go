package transport

import (
	"encoding/binary"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/paths"
)

// Address migration. As in QUIC, a peer moves to a new address only after path validation by
// challenge and response: PROTOCOL.md, "Addresses". The same challenge admits an incarnation that
// looks older than the last, and finds duplicates (duplicates.go). Other frames from the current
// address skip this file.

const (
	// minUnanswered is the number of unanswered challenges before a peer may lose its address.
	minUnanswered = 3
	// maxChallengePTO caps the probe timeout of challenges. Only answers lower an estimate, and a
	// peer that has left gives none: its successor must not wait for whatever it was last.
	maxChallengePTO = 1e9
	// duplicateNs is how long status reports a second process after its last answer.
	duplicateNs = 60e9
)

// roaming is the address migration state of a peer.
type roaming struct {
	pinned    bool           // other processes share its address, so it stays there
	anonymous bool           // a client on raw Ethernet without a listed address: it needs no key
	listed    dataplane.Addr // by the cluster file, or by the last lookup of its name
	roamed    bool           // its current address differs from listed
	source    dataplane.Addr // validated source of its frames, if not its address (NAT)
	moves     uint64

	candidate  candidate
	unanswered int        // challenges to its address since its last frame
	askedAt    paxos.Time // when the first of them was sent

	duplicate   dataplane.Addr // of a second process that responds with the same node id
	duplicateAt paxos.Time
	yielded     bool // the process at its address has yielded to another one
	refused     bool // that process lacks a vote: see descent.go
}

// candidate is a new source address of a peer that is being validated.
type candidate struct {
	addr        dataplane.Addr
	incarnation paxos.Incarnation
	token       uint64        // sent to addr alone
	oldToken    uint64        // sent to the peer's present address alone
	owed        paxos.Message // the response to the peer's challenge; its Kind is 0 if none is owed
	older       bool          // its incarnation looks older: see answerChallenge
	due         paxos.Time    // of the next challenge
	told        bool          // the notices of a duplicate have gone out

	proof     paxos.Message // the answer to its last question (descent.go), if its Kind is set
	proofData [proofSize]byte

	own, present responder // the candidate, and the process at the peer's present address
}

// initRoaming records the listed address of each peer.
func (t *Transport) initRoaming(ethernet bool) {
	for _, p := range t.links.peers {
		b := p.builder
		if b.port.roamer != nil {
			p.listed = p.addr()
			p.pinned = t.links.peerAt(b.port, b.peer, p) != nil
			p.anonymous = ethernet && p.listed == dataplane.Addr{}
		}
	}
}

// addr returns the present address. It is zero if the port has none.
func (p *peer) addr() dataplane.Addr {
	if p.builder.port.roamer == nil {
		return dataplane.Addr{}
	}
	return p.builder.port.roamer.PeerAddr(p.builder.peer)
}

// isReachable reports whether frames to the peer have an address to go to.
func (p *peer) isReachable() bool {
	return p.builder.port.roamer == nil || p.addr() != dataplane.Addr{}
}

// isAuthentic reports whether a frame may start the validation of its source address. It must be
// for this process: a client's key can authenticate frames to that client in any server's name.
func (t *Transport) isAuthentic(p *peer, f *dataplane.Frame, h *paxos.FrameHeader) bool {
	switch {
	case h.Nodes()&t.here == 0:
		return false
	case wire.IsSealed(f.Data):
		return t.guard.Authentic(f.Data, h)
	}
	return p.anonymous && (t.guard == nil || t.guard.Open(f.Data, h) == paxos.DropNone)
}

// handleCandidate handles an authentic frame from a new address, or of an incarnation that needs a
// challenge. The frame may be a replay, so only challenges and responses count. owner is another
// peer that has the address now, or nil.
func (t *Transport) handleCandidate(p *peer, from dataplane.Addr, owner *peer,
	h *paxos.FrameHeader, messages []byte) {
	c, start := &p.candidate, h.Incarnation
	if c.addr != from || c.incarnation != start {
		if t.keepsCandidate(p) {
			return
		}
		*c = candidate{addr: from, incarnation: start, token: t.token(), oldToken: t.token(),
			older: t.guard != nil && t.guard.NeedsChallenge(h)}
	}
	var m paxos.Message
	for drop := paxos.DropNone; len(messages) > 0; {
		messages, drop = paxos.Decode(messages, &m)
		token, standing := responseIn(&m)
		switch {
		case drop != paxos.DropNone || m.Kind != wire.KindPath || token < paths.Challenge:
		case isQuestion(&m): // it heeds a notice only after the answer
			c.proof, _ = t.prove(&m, &c.proofData)
		case m.Flags&flagDescent != 0:
		case m.Flags&wire.FlagLast == 0:
			c.owed = t.answerChallenge(&m)
		case c.older && m.Flags&flagOlder == 0: // it has not repeated its rollback check
			if token == c.token {
				t.keepWaiting(p, standing)
			}
		case token == c.oldToken && t.mayFollow(p):
			p.source, *c = from, candidate{}
			return
		case token == c.token && t.handleResponse(p, owner, standing):
			if t.guard != nil {
				t.guard.Admit(h)
			}
			return
		}
	}
	if t.now < c.due {
		return
	}
	t.challenge(p, owner)
	if c.own.incarnation == 0 { // the peer may be reachable only at its listed address
		t.returnToListed(p, t.now)
	}
}

// flagOlder marks a challenge to an incarnation that looks older, whose number is the Data, and
// that incarnation's response.
const flagOlder = wire.FlagValues

// answerChallenge returns the response to a challenge. If the challenge says that a higher
// incarnation of this process has run, it first calls Config.Superseded (PROTOCOL.md, W5).
func (t *Transport) answerChallenge(m *paxos.Message) paxos.Message {
	response := paxos.Message{Kind: wire.KindPath, Flags: wire.FlagLast, To: m.From,
		Sequence: m.Sequence}
	if m.Flags&flagOlder != 0 && len(m.Data) == 8 &&
		paxos.Incarnation(binary.LittleEndian.Uint64(m.Data)) == t.id.incarnation {
		t.config.Superseded()
		response.Flags |= flagOlder
	}
	if m.Sequence >= paths.Challenge {
		t.addStanding(&response)
	}
	return response
}

func (t *Transport) token() uint64 { return t.config.Draw() | paths.Challenge }

// mayFollow reports whether a response is enough to accept a peer's frames from another address.
func (t *Transport) mayFollow(p *peer) bool { return t.guard != nil || p.anonymous }

// handleResponse handles the candidate's response, and reports whether the peer has migrated.
func (t *Transport) handleResponse(p, owner *peer, s Standing) bool {
	c := &p.candidate
	same := c.incarnation == t.senders[p.nodes.Least()].incarnation
	succeeds := same || t.hasLeft(p)
	if t.mayFollow(p) && !s.Yielded && succeeds && t.isFreeOf(owner) {
		t.move(p, c.addr)
		p.Heard(t.now)
		return true
	}
	t.keepWaiting(p, s)
	return false
}

// keepWaiting records a response of the candidate that does not move the peer.
func (t *Transport) keepWaiting(p *peer, s Standing) {
	c := &p.candidate
	c.token = t.token()
	t.noteResponse(p, &c.own, c.incarnation, s)
	heardAt, _ := p.HeardAt()
	isOther := c.incarnation != t.IncarnationOf(p.nodes.Least())
	if isOther && heardAt-c.own.firstAt >= t.holdTime(p) {
		p.duplicate, p.duplicateAt = c.addr, t.now
	}
}

// isFreeOf reports whether a peer may take over the address that owner has; nil: nobody has it.
func (t *Transport) isFreeOf(owner *peer) bool {
	if owner == nil {
		return true
	}
	return !owner.pinned && t.hasLeft(owner)
}

// holdTime is how long a peer keeps an address that does not answer.
func (t *Transport) holdTime(p *peer) paxos.Time { return max(t.leaderTimeout, 3*p.challengePTO()) }

func (p *peer) challengePTO() paxos.Time { return min(p.PTO, maxChallengePTO) }

// hasLeft reports whether nobody answers at a peer's address.
func (t *Transport) hasLeft(p *peer) bool {
	heardAt, _ := p.HeardAt()
	if p.isMissing() {
		return true
	}
	return heardAt < p.askedAt && p.unanswered >= minUnanswered && t.now-p.askedAt >= t.holdTime(p)
}

// mayHaveLeft reports whether hasLeft can hold after one more challenge.
func (p *peer) mayHaveLeft() bool {
	heardAt, _ := p.HeardAt()
	return p.isMissing() || (heardAt < p.askedAt && p.unanswered >= minUnanswered-1)
}

func (p *peer) hasDuplicate(now paxos.Time) bool {
	return p.duplicate != dataplane.Addr{} && now-p.duplicateAt < duplicateNs
}

// challenge sends challenges to the candidate, the peer's current address, and owner if any.
func (t *Transport) challenge(p, owner *peer) {
	c, pt := &p.candidate, p.builder.port
	c.due = t.now + max(t.holdTime(p)/(minUnanswered+1), p.challengePTO())
	if p.hasDuplicate(t.now) && !t.isOnTrial(p) {
		c.due = t.now + t.holdTime(p)
	}
	if c.addr == p.addr() { // both incarnations may be there
		t.ask(p, c.token)
		c.owed.Kind = 0
		return
	}
	if !t.aimAt(pt, c.addr) {
		return
	}
	t.sendChallenge(p, pt.unknown, c.token)
	t.transmit(pt) // as aimAt requires
	t.ask(p, c.oldToken)
	c.owed.Kind = 0
	if owner != nil {
		t.ask(owner, 0)
	}
}

// ask sends a challenge to a peer's present address.
func (t *Transport) ask(p *peer, token uint64) {
	if !p.isReachable() {
		return
	}
	heardAt, _ := p.HeardAt()
	if p.unanswered == 0 || heardAt >= p.askedAt {
		p.unanswered, p.askedAt = 0, t.now
	}
	p.unanswered++
	t.sendChallenge(p, p.builder.peer, token)
}

// sendChallenge sends a challenge, and the response that the candidate is owed, in a separate
// frame. The frame is numbered in the peer's stream whatever its address, since the number is a
// nonce.
func (t *Transport) sendChallenge(p *peer, to dataplane.Peer, token uint64) {
	b, c := p.builder, &p.candidate
	if b.open {
		t.closeFrame(b)
	}
	if !t.openFrame(b, min(link.BaseMTU, t.limits.mtu)) {
		return
	}
	b.frame.Peer, b.content = to, link.Probe // its loss is no congestion
	m := paxos.Message{Kind: wire.KindPath, Sequence: token}
	// The flag suspends the candidate's vote, which other nodes may need. So a candidate at another
	// address gets it only if its response may move the peer.
	mayMove := to == b.peer || p.mayHaveLeft()
	if c.older && token != 0 && mayMove {
		m.Flags = flagOlder
		m.Data = binary.LittleEndian.AppendUint64(t.links.ack[:0], uint64(c.incarnation))
	}
	b.w.Append(&m)
	if c.owed.Kind != 0 && token != 0 {
		b.w.Append(&c.owed)
	}
	if c.proof.Kind != 0 && token == c.token {
		b.w.Append(&c.proof)
		c.proof.Kind = 0
	}
	if token != 0 && t.isProven(p) {
		t.addNotice(p, token == c.token)
	}
	t.closeFrame(b)
}

// move changes a peer's address. Frame numbers and the replay window carry over.
func (t *Transport) move(p *peer, to dataplane.Addr) {
	if from := p.addr(); from != to {
		if from != (dataplane.Addr{}) {
			p.moves++
		}
		p.builder.port.roamer.SetPeerAddr(p.builder.peer, to)
		p.yielded = false
		p.refused = false
	}
	if p.duplicate == to { // the other one has left
		p.duplicate = dataplane.Addr{}
	}
	p.roamed = p.addr() != p.listed // to may have a MAC that the port does not keep
	p.source = dataplane.Addr{}
	p.candidate = candidate{}
	p.unanswered = 0
}
