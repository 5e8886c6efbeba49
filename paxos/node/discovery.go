package node

import (
	"bytes"
	"net/netip"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/bootstrap"
	"wirepaxos/paxos/internal/config"
	"wirepaxos/paxos/internal/found"
	"wirepaxos/paxos/seal"
)

// Running nodes go on asking each other the questions of the bootstrap. That way a node learns what
// the log cannot tell it: a client, a replica that was away or is removed, and replicas that have
// all moved. PROTOCOL.md, G4 to G6. Nothing here allocates until an answer has news.

// The times between two rounds of questions, in nanoseconds. A nonce lasts for askInterval.
const (
	askInterval    = 1e9
	searchInterval = 250e6 // while a replica is silent
)

// seed is an address at which a replica runs or ran: one of the list of peers, or of a roster.
type seed struct {
	found.Server
	given bool           // it is in the list of peers
	name  string         // its host name; "": addr has the address
	addr  dataplane.Addr // only the port, if it has a name
}

const maxSeeds = 128

// withSeeds returns seeds with those servers that it lacks.
func withSeeds(seeds []seed, servers []found.Server, given bool, portOffset uint16) []seed {
	seeds = slices.Clone(seeds)
	for _, s := range servers {
		i := slices.IndexFunc(seeds, func(o seed) bool { return o.Address == s.Address })
		n, err := config.ParseAddress(s.Address, portOffset)
		switch {
		case i >= 0:
			seeds[i].ID = s.ID
		case err == nil && len(seeds) < maxSeeds && (n.Port != 0 || !n.MAC.IsZero()):
			seeds = append(seeds, seed{s, given, n.Address,
				dataplane.Addr{MAC: [6]byte(n.MAC), IP: netip.AddrPortFrom(n.IP, n.Port)}})
		}
	}
	return seeds
}

// isWanted reports whether a replica may be at a seed's address now.
func (v *view) isWanted(s *seed) bool {
	return s.Address != v.address() && (s.given || v.status.Roster.At(s.Address).Node != 0)
}

// discovery is the loop's state of the questions.
type discovery struct {
	nonce            uint64
	askAt, nonceEnds paxos.Time
	searching        bool                     // a replica is silent, or this one is removed
	seedAddrs        [maxSeeds]dataplane.Addr // zero: its name has not resolved
	heard            []byte                   // the last answer with a later roster
	heardVersion     uint32

	joins    bool   // Spec.Join, until an answer shows that this node is a member
	joinText []byte // what its questions say while it is removed

	noted, level uint32 // the learner's roster version and library level, as last seen
}

// enter prepares the questions of a view.
func (d *discovery) enter(v *view) {
	for i, s := range v.seeds {
		if s.name == "" {
			d.seedAddrs[i] = s.addr
		}
	}
	d.joinText = nil
	if d.joins && v.removed() {
		d.joinText = v.joinText
	}
}

// askPeers sends a round of questions.
func (n *Node) askPeers(v *view) {
	m, t := n.members, &n.net
	if n.now >= m.nonceEnds {
		m.nonce, m.nonceEnds = t.random(), n.now+askInterval
	}
	m.searching = v.removed()
	for _, p := range t.links.peers {
		if p.roles != cluster.Client && (p.Silent || !p.isReachable()) {
			m.searching = true
			t.returnToListed(p, n.now)
		}
	}
	m.askAt = n.now + askInterval
	n.askRoutes(v, false)
	n.reportMove(v)
	if !m.searching {
		return
	}
	m.askAt = n.now + searchInterval
	l := t.ports[0]
	for i := range v.seeds {
		to := m.seedAddrs[i]
		isRoute := slices.ContainsFunc(t.links.peers,
			func(p *peer) bool { return isSameAddr(p.addr(), to) })
		if l.roamer != nil && to != (dataplane.Addr{}) && v.isWanted(&v.seeds[i]) && !isRoute {
			t.flushLane(l) // before the address of l.unknown changes
			if l.roamer.SetPeerAddr(l.unknown, to) {
				n.ask(l, l.unknown, paxos.NodeID(v.seeds[i].ID), v)
			}
		}
	}
}

// isSameAddr compares IP addresses, or MACs where there are none.
func isSameAddr(a, b dataplane.Addr) bool { return a.IP == b.IP && (a.IP.IsValid() || a == b) }

// askRoutes asks all replicas, and on request the clients that are connected.
func (n *Node) askRoutes(v *view, clients bool) {
	for id := range n.net.routes {
		r := &n.net.routes[id]
		if r.lane == nil || r.link != nil && !r.link.isReachable() {
			continue
		}
		if n.net.roles[id] != cluster.Client || clients && v.status.ID != 0 && r.link != nil &&
			!r.link.Silent {
			n.ask(r.lane, r.peer, paxos.NodeID(id), v)
		}
	}
}

// ask sends a question, which also tells the version of this node's roster.
func (n *Node) ask(l *lane, at dataplane.Peer, to paxos.NodeID, v *view) {
	m := n.members
	h := found.Header{Nonce: m.nonce, Group: n.net.id.group, From: n.net.local[0], To: to,
		Roster: v.status.Roster.Version}
	if v.status.ID == 0 {
		h.Owner = h.From
	} else if n.net.roles[to%paxos.MaxNodes] == cluster.Client {
		h.Owner = to
	}
	l.sendBootstrap(at, h, m.joinText, n.net.guard)
}

// answerBootstrap handles a bootstrap frame on the loop.
func (n *Node) answerBootstrap(l *lane, f *dataplane.Frame) {
	m := n.members
	v := m.view.Load()
	h, text, drop := l.readBootstrap(f, n.net.id.group, n.net.guard, m.seedAddrs[:len(v.seeds)])
	version, isClient := v.status.Roster.Version, v.status.ID == 0
	switch {
	case drop != paxos.DropNone:
		n.net.drop(l, f.Peer, drop)
	case h.Answer:
		if n.fence != nil {
			n.fence.Take(h, text)
		}
		if h.Nonce == m.nonce && (isClient || h.Owner == 0) {
			n.takeStatus(l, f, h.Roster, text, v)
		}
	case h.Roster > version && (isClient || h.Owner == 0):
		if l.turnTo(f) { // in place of the answer, so that nothing is amplified
			n.ask(l, f.Peer, h.From, v)
		}
	case !isClient:
		if h.Owner == 0 && h.Roster == version && bytes.HasPrefix(text, []byte(found.JoinPrefix)) {
			n.toAdmin(adminMessage{text: string(bytes.TrimRight(text, "\x00"))})
		}
		reply := h.Reply()
		if !v.removed() {
			reply.Roster = version
		}
		if l.turnTo(f) {
			l.sendBootstrap(f.Peer, reply, v.file.Charter, n.net.guard)
		}
	}
}

// takeStatus handles the answer to a question of this round.
func (n *Node) takeStatus(l *lane, f *dataplane.Frame, version uint32, text []byte, v *view) {
	m, own := n.members, v.status.Roster.Version
	id, c := found.Peek(text)
	if c != n.net.id.cluster || version == 0 && own != 0 {
		return
	}
	if version > max(own, m.heardVersion) {
		m.heard, m.heardVersion, m.due = append(m.heard[:0], text...), version, 0
	}
	if version == own && own != 0 && !v.removed() {
		m.joins = false
	}
	p := n.net.routes[id].link
	if p != nil && p.builder.lane == l && l.roamer != nil && !p.pinned &&
		(p.Silent || !p.isReachable()) {
		n.net.setListed(p, l.roamer.Source(f), n.now)
	}
}

// reportMove asks the leader to record this node's address, if the roster has another.
func (n *Node) reportMove(v *view) {
	if l := n.members.learner; l != nil && l.Roster().Version == v.status.Roster.Version {
		e := l.Roster().Of(paxos.NodeID(v.status.ID))
		if e.Node != 0 && e.Address != v.address() && !v.removed() {
			n.toAdmin(adminMessage{text: v.moveText})
		}
	}
}

// readBootstrap wraps found.Read. Without keys it drops frames from IP addresses of neither a peer
// nor a seed, which anybody on the Internet may have sent.
func (l *lane) readBootstrap(f *dataplane.Frame, group paxos.Group, g *seal.Guard,
	seeds []dataplane.Addr) (found.Header, []byte, paxos.Drop) {
	if g == nil && f.Peer == l.unknown {
		from := l.roamer.Source(f).IP
		isSeed := slices.ContainsFunc(seeds, func(a dataplane.Addr) bool { return a.IP == from })
		if from.IsValid() && !isSeed {
			return found.Header{}, nil, paxos.DropSource
		}
	}
	return found.Read(f.Data, group, g)
}

// turnTo makes the peer of a received frame lead to its source, and reports whether it does.
func (l *lane) turnTo(f *dataplane.Frame) bool {
	return f.Peer != l.unknown || l.roamer.SetPeerAddr(l.unknown, l.roamer.Source(f))
}

func (l *lane) sendBootstrap(to dataplane.Peer, h found.Header, status []byte, g *seal.Guard) {
	bootstrap.Send(l.port, &l.bootstrap, to, h, status, g)
}
