package transport

import (
	"encoding/binary"
	"net/netip"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/health"
	"wirepaxos/paxos/internal/shell/paths"
)

// Two processes of one node. The challenges of roam.go prove that both run, and their responses say
// how far each one's log goes. The transport then tells each process of the other. Whether one
// yields is its own decision. PROTOCOL.md, "Duplicates".

// Standing is the state of a process's acceptor. It is zero for a process without one, and for a
// release that does not tell.
type Standing struct {
	JoinEpoch paxos.Epoch // 0: it has no vote
	Promised  paxos.Ballot
	High      paxos.Instance // nothing is accepted at or above
	Confirmed bool           // it has passed its rollback check
	Yielded   bool           // the process serves nothing, and must not be followed
}

// Duplicate describes two processes of one node that run at the same time.
type Duplicate struct {
	Node paxos.NodeID
	// Heard and Ignored are the addresses of the process whose frames a peer accepts, and of the
	// other one. If one of them is this process, its address is zero.
	Heard, Ignored dataplane.Addr
	Other          Standing // of the other process, if this process is one of the two
}

// responder is a process that answers challenges in a peer's name.
type responder struct {
	incarnation paxos.Incarnation
	standing    Standing
	firstAt     paxos.Time // of its first response: it had started by then
	lastAt      paxos.Time // of its last response, when its next token was generated
	aliveAt     paxos.Time // it has answered a token that is no older than this
}

// note records a response. The caller must then replace the token.
func (r *responder) note(now paxos.Time, from paxos.Incarnation, s Standing) {
	if r.incarnation != from {
		*r = responder{incarnation: from, firstAt: now, lastAt: now}
	}
	r.standing = s
	r.aliveAt = r.lastAt
	r.lastAt = now
}

// isProven reports whether the candidate and the process at the peer's address have both run for
// the hold time, and still answer (B1). Delayed frames cannot fake that, since each token is new.
func (t *Transport) isProven(p *peer) bool {
	a, b := &p.candidate.own, &p.candidate.present
	overlap := min(a.aliveAt, b.aliveAt) - max(a.firstAt, b.firstAt)
	silence, hold := t.now-min(a.lastAt, b.lastAt), t.holdTime(p)
	isFenced := a.standing.Yielded && b.incarnation != 0 // it is no restart, so no time is needed
	return a.incarnation != b.incarnation && (overlap >= hold || isFenced) &&
		silence < minUnanswered*max(hold, health.Interval)
}

// isOnTrial reports whether the candidate is another start of a server, and may yet turn out to be
// a duplicate. One without a vote only causes a warning, so its trial ends if the peer has left.
func (t *Transport) isOnTrial(p *peer) bool {
	own := &p.candidate.own
	isBesidePeer := own.incarnation != 0 && p.roles != cluster.Client && !t.hasLeft(p)
	return (own.standing.JoinEpoch != 0 || isBesidePeer) &&
		own.incarnation != t.IncarnationOf(p.nodes.Least()) && !t.isProven(p)
}

// keepsCandidate reports whether the candidate goes before another one that has turned up. Several
// copies would otherwise end each other's trials, or do so just before the notices go out. After
// those, one that has yielded gives way at once, since it could shut out the node.
func (t *Transport) keepsCandidate(p *peer) bool {
	c := &p.candidate
	owesNotice := t.isProven(p) && !c.told
	if t.isOnTrial(p) || owesNotice {
		return t.now < c.due+t.holdTime(p)
	}
	if c.told && t.now >= c.due-t.holdTime(p)/2 { // at c.due its own frame may always come first
		return false
	}
	return t.now < c.due && !c.own.standing.Yielded
}

// isSuspect reports whether a node without keys challenges the source of a server's frame. It does
// so only to find a duplicate, and follows nobody there.
func (t *Transport) isSuspect(p *peer, from dataplane.Addr, h *paxos.FrameHeader) bool {
	return t.guard == nil && p.roles != cluster.Client && h.Nodes()&t.here != 0 &&
		!bootstrap.IsPublic(from)
}

// noteResponse records a response of either process, and reports a duplicate once it is proven.
func (t *Transport) noteResponse(p *peer, r *responder, from paxos.Incarnation, s Standing) {
	c, wasProven := &p.candidate, t.isProven(p)
	r.note(t.now, from, s)
	if p.roles == cluster.Client || !t.isProven(p) {
		return
	}
	if !wasProven {
		c.due = t.now
	}
	p.duplicate, p.duplicateAt = c.addr, t.now
	t.config.Duplicate(Duplicate{Node: p.nodes.Least(), Heard: p.addr(), Ignored: c.addr})
}

// handlePathAnswer handles a Path with the flag last from a peer's present address: a notice, or
// the response to a challenge.
func (t *Transport) handlePathAnswer(m *paxos.Message) {
	p := t.routes[m.From].link
	if p == nil || p.roles == cluster.Client {
		return
	}
	if m.Flags&flagNotice != 0 {
		if !t.withholds(m) {
			t.handleNotice(m.Data)
		}
		return
	}
	c := &p.candidate
	token, s := responseIn(m)
	if token >= paths.Challenge && token == c.oldToken {
		c.oldToken = t.token()
		p.yielded = s.Yielded
		t.noteResponse(p, &c.present, m.FromIncarnation, s)
	}
}

// The layouts of a standing and a notice: WIRE.md, "Duplicates".
const (
	offPromised  = 0
	offHigh      = 8
	offJoinEpoch = 16
	offConfirmed = 20
	offYielded   = 21
	standingSize = 24

	offAddressee = 24
	offIP        = 32
	offPort      = 48
	offMAC       = 50
	offIgnored   = 56
	noticeSize   = 57

	flagNotice = wire.FlagUpdate
)

var le = binary.LittleEndian

func putBool(b []byte, value bool) {
	b[0] = 0
	if value {
		b[0] = 1
	}
}

func (s *Standing) encode(b []byte) {
	le.PutUint64(b[offPromised:], uint64(s.Promised))
	le.PutUint64(b[offHigh:], uint64(s.High))
	le.PutUint32(b[offJoinEpoch:], uint32(s.JoinEpoch))
	putBool(b[offConfirmed:], s.Confirmed)
	putBool(b[offYielded:], s.Yielded)
}

func decodeStanding(b []byte) Standing {
	if len(b) < standingSize {
		return Standing{}
	}
	return Standing{Promised: paxos.Ballot(le.Uint64(b[offPromised:])),
		High:      paxos.Instance(le.Uint64(b[offHigh:])),
		JoinEpoch: paxos.Epoch(le.Uint32(b[offJoinEpoch:])),
		Confirmed: b[offConfirmed] != 0, Yielded: b[offYielded] != 0}
}

// addStanding completes the response to a challenge. A process that has yielded clears the token's
// highest bit, so that earlier releases do not follow it either.
func (t *Transport) addStanding(response *paxos.Message) {
	s := t.config.Standing()
	s.encode(t.links.standing[:])
	response.Data = t.links.standing[:]
	if s.Yielded {
		response.Sequence &^= paths.Challenge
	}
}

// responseIn returns the token of a Path, and the standing if it is a response.
func responseIn(m *paxos.Message) (token uint64, s Standing) {
	token = wire.PathProbe(m)
	if m.Flags&(wire.FlagLast|flagNotice|flagDescent) == wire.FlagLast {
		s = decodeStanding(m.Data)
	}
	if s.Yielded {
		token |= paths.Challenge
	}
	return token, s
}

// addNotice tells one of two processes of the other, in the frame of a challenge.
func (t *Transport) addNotice(p *peer, toCandidate bool) {
	c, b := &p.candidate, t.links.notice[:]
	to, other := &c.present, &c.own
	at := c.addr
	if toCandidate {
		to, other = other, to
		at = p.addr()
	}
	c.told = true
	other.standing.encode(b)
	le.PutUint64(b[offAddressee:], uint64(to.incarnation))
	*(*[16]byte)(b[offIP:]) = at.IP.Addr().As16()
	le.PutUint16(b[offPort:], at.IP.Port())
	copy(b[offMAC:], at.MAC[:])
	putBool(b[offIgnored:], toCandidate)
	p.builder.w.Append(&paxos.Message{Kind: wire.KindPath, Flags: wire.FlagLast | flagNotice,
		Data: b})
}

// handleNotice passes a notice on, unless it is for another incarnation.
func (t *Transport) handleNotice(b []byte) {
	if len(b) < noticeSize || paxos.Incarnation(le.Uint64(b[offAddressee:])) != t.id.incarnation {
		return
	}
	at := dataplane.Addr{MAC: [6]byte(b[offMAC:])}
	if port := le.Uint16(b[offPort:]); port != 0 {
		at.IP = netip.AddrPortFrom(netip.AddrFrom16([16]byte(b[offIP:])).Unmap(), port)
	}
	d := Duplicate{Node: t.id.process, Other: decodeStanding(b)}
	if b[offIgnored] != 0 {
		d.Heard = at
	} else {
		d.Ignored = at
	}
	t.config.Duplicate(d)
}

// Listens reports whether a node has a join epoch, and is local or has acknowledged a new frame of
// this process since some time. A peer that follows another process of this node acknowledges only
// that one's frames.
func (t *Transport) Listens(id paxos.NodeID, joinEpoch paxos.Epoch, since paxos.Time) bool {
	p := t.routes[id].link
	hasAcked := p != nil && p.AckedAt() >= since
	return t.epochs[id] == joinEpoch && (t.here.Has(id) || hasAcked)
}
