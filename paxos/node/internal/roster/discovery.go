package roster

import (
	"bytes"
	"cmp"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/node/internal/transport"
	"wirepaxos/paxos/wal"
)

// Running nodes go on asking each other the questions of the bootstrap. That way nodes learn the
// roster when the log cannot reach them: clients, replicas that were away or are removed, and
// replicas that have all moved. PROTOCOL.md, G4 to G6. Nothing here allocates until an answer has a
// later roster, or comes from a translated port.

// The times between two rounds of questions, in nanoseconds. A nonce lasts for askInterval.
const (
	askInterval    = 1e9
	searchInterval = 250e6 // while a replica is silent
)

// discovery is the loop's state of the questions.
type discovery struct {
	nonce            uint64
	askAt, nonceEnds paxos.Time
	searching        bool                     // a replica is silent, or this one is removed
	seedAddrs        [maxSeeds]dataplane.Addr // zero: its name has not resolved
	heard            []byte                   // the last answer with a later roster
	heardVersion     uint32

	claims     bootstrap.Claims
	askedBack  paxos.NodeSet // in this round: see mayBringClaim
	claimHeard []byte        // the last answer that shows this cluster to be a second one

	report   *wal.Work        // logs conflict
	conflict bootstrap.Status // the loop does not touch it while report runs
	reportAt paxos.Time       // the earliest time of the next report

	joins    bool   // Config.Join, until an answer shows that this node is a member
	joinText []byte // the text of its questions while it is removed
}

// enter prepares the questions of a view.
func (d *discovery) enter(v *View) {
	for i, s := range v.seeds {
		if s.name == "" {
			d.seedAddrs[i] = s.addr
		}
	}
	d.claims.Forget()
	d.joinText = nil
	if d.joins && v.Removed() {
		d.joinText = v.joinText
	}
}

// askPeers sends a round of questions.
func (m *Tracker) askPeers(v *View) {
	if m.now >= m.nonceEnds {
		m.nonce = m.config.Draw()
		m.nonceEnds = m.now + askInterval
		m.askedBack = 0
	}
	if v.claim != nil {
		m.askAt = m.now + askInterval
		return
	}
	m.searching = m.net.RetryListed() || v.Removed()
	m.askAt = m.now + askInterval
	m.askRoutes(v, false)
	m.reportMove(v)
	if !m.searching {
		return
	}
	m.askAt = m.now + searchInterval
	for i := range v.seeds {
		if to := m.seedAddrs[i]; to != (dataplane.Addr{}) && v.isWanted(&v.seeds[i]) {
			m.net.SendBootstrapTo(to, m.question(paxos.NodeID(v.seeds[i].ID), v), m.joinText)
		}
	}
}

// askRoutes asks all replicas, and on request the clients that are connected.
func (m *Tracker) askRoutes(v *View, clients bool) {
	all, connected := m.net.Reachable()
	if clients && v.status.ID != 0 {
		all |= connected
	}
	for ; all != 0; all &= all - 1 {
		m.net.SendBootstrap(m.question(all.Least(), v), m.joinText)
	}
}

// question returns the header of a question, which also tells the version of this node's roster.
func (m *Tracker) question(to paxos.NodeID, v *View) bootstrap.Header {
	h := bootstrap.Header{Nonce: m.nonce, From: m.config.Node, To: to,
		Roster: v.status.Roster.Version}
	if v.status.ID == 0 {
		h.Owner = h.From
	} else if m.net.Roles(to) == cluster.Client {
		h.Owner = to
	}
	return h
}

// Receive handles the current frame of the transport, which is a bootstrap frame.
func (m *Tracker) Receive(now paxos.Time, in *transport.Input) {
	m.now = now
	v, h := m.view.Load(), in.Header
	stranger := m.isStranger(in, v)
	translated := in.Unknown && h.Owner == 0 && h.From < paxos.MaxNodes &&
		m.net.IsTranslated(h.From)
	hasNews := h.Roster > v.status.Roster.Version && (v.status.ID == 0 || h.Owner == 0)
	switch {
	case v.claim != nil:
		if !stranger {
			m.answerClaimed(h, v)
		}
	case h.Answer:
		m.takeAnswer(in, stranger)
	case hasNews:
		m.askBack(h, v)
	case in.Unknown && m.mayBringClaim(h, v):
		m.askWhose(h, v)
	case translated && !m.askedBack.Has(h.From):
		m.askWhose(h, v)
	case stranger && !translated:
		m.net.Reject(wire.DropSource)
	case v.status.ID != 0:
		m.answer(h, in.Data, v)
	}
}

// askBack asks the sender of a question in place of the answer, so that nothing is amplified.
func (m *Tracker) askBack(h bootstrap.Header, v *View) {
	m.net.ReplyBootstrap(m.question(h.From, v), m.joinText)
}

// isStranger reports whether a node without keys got a frame from the IP address of neither a peer
// nor a seed. Strangers never get the cluster id, so an answer with that id comes from a member.
func (m *Tracker) isStranger(in *transport.Input, v *View) bool {
	if m.config.Keyed || !in.Unknown {
		return false
	}
	from := in.Source.IP
	return from.IsValid() && !slices.ContainsFunc(m.seedAddrs[:len(v.seeds)],
		func(a dataplane.Addr) bool { return a.IP == from })
}

// answer answers a question, and passes on a request to join.
func (m *Tracker) answer(h bootstrap.Header, text []byte, v *View) {
	version := v.status.Roster.Version
	if h.Owner == 0 && h.Roster == version && bytes.HasPrefix(text, []byte(bootstrap.JoinPrefix)) {
		m.config.Request(string(bytes.TrimRight(text, "\x00")))
	}
	reply := h.Reply()
	reply.Leadership = bootstrap.Leaderless
	reply.Voters = uint8(cmp.Or(m.config.Voters(), bootstrap.NoVoter))
	if !v.Removed() {
		reply.Roster = version
	}
	if p := m.proposer; p != nil && p.HasLeader(m.now, m.config.LeaderSilence) {
		reply.Leadership = bootstrap.Led
	}
	m.net.ReplyBootstrap(reply, v.file.Charter)
}

// takeAnswer handles the answer to a question.
func (m *Tracker) takeAnswer(in *transport.Input, stranger bool) {
	h, text := in.Header, in.Data
	v := m.view.Load()
	if m.config.Fence != nil && !stranger && h.Leadership != bootstrap.Claimed {
		m.config.Fence.Take(h, text)
	}
	id, c := bootstrap.Peek(text)
	own := v.status.Roster.Version
	switch {
	case h.Nonce != m.nonce, v.status.ID != 0 && h.Owner != 0:
		return
	case c != paxos.Cluster(v.file.Cluster):
		if !stranger || !bootstrap.IsPublic(in.Source) {
			m.takeForeign(in, v)
		}
		return
	case h.Leadership == bootstrap.Claimed && v.status.ID != 0:
		m.noteClaim(text)
		return
	case h.Roster == 0 && own != 0:
		return
	}
	if h.Roster > max(own, m.heardVersion) {
		m.heard = append(m.heard[:0], text...)
		m.heardVersion = h.Roster
		m.due = 0
	}
	if h.Roster < own && in.Unknown { // a former member, whose question askWhose left unanswered
		m.askBack(h, v)
	}
	if h.Roster == own && own != 0 && !v.Removed() {
		m.joins = false
	}
	if !stranger || (m.net.IsTranslated(id) && v.isUnmoved(text)) {
		m.net.ListAtSource(id)
	}
}

// isUnmoved reports whether an answer's sender has the address that this node knows for it. A copy
// of that member, started at another port of its machine, has not.
func (v *View) isUnmoved(answer []byte) bool {
	a, err := bootstrap.Parse(answer)
	return err == nil && a.Node(a.ID).Address == v.status.Node(a.ID).Address
}

// reportMove asks the leader to record this node's address, if the roster has another.
func (m *Tracker) reportMove(v *View) {
	if l := m.learner; l != nil && l.Roster().Version == v.status.Roster.Version {
		e := l.Roster().Of(paxos.NodeID(v.status.ID))
		if e.Node != 0 && e.Address != v.address() && !v.Removed() {
			m.config.Request(v.moveText)
		}
	}
}

// NeedsLookup reports whether to look up the name of a seed: see View.NamedSeeds.
func (m *Tracker) NeedsLookup(seed int) bool {
	return m.searching || m.seedAddrs[seed] == dataplane.Addr{}
}

// SetSeedAddr records the address to which the name of a seed has resolved.
func (m *Tracker) SetSeedAddr(seed int, a dataplane.Addr) { m.seedAddrs[seed] = a }
