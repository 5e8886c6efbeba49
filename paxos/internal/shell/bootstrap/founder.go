// Package bootstrap lets the listed servers agree on an initial configuration (Charter), and empty
// nodes and clients discover it. PROTOCOL.md, "Bootstrap", has the rules F1 to F9 and their proof.
//
// A Founder has the rules, and is pure. Its Run repeats these steps until it has Begun:
//
//  1. It writes Kept to disk, if that has changed.
//  2. It asks the other servers of the list with Nonce, and answers their requests with Status.
//  3. It asks back any other node that has a roster, under the index Unlisted.
//  4. It gives each answer to Take, and calls Listen(false) when no cluster was heard for a while.
//     If the node is Torn then, it calls ListenAgain.
package bootstrap

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Phase is a node's progress in the bootstrap.
type Phase uint8

// The phases. Only Proposed can be revoked.
const (
	Listed   Phase = iota // it knows only its own identity
	Proposed              // it has heard the identities of all initial members
	Pinned                // committed: it will never adopt another configuration
	Begun                 // all initial members have committed, so the cluster may run
)

// Config describes one start of a node.
type Config struct {
	List    Charter // without cluster id and identities
	Address string  // of this node in the list; "": it is a client
	NoFound bool    // it may join a cluster but not bootstrap one
	Lost    bool    // it has lost its pin, which is why NoFound is set
	Roams   bool    // peers accept this node at an address that they do not list
	Join    bool    // it asks a running cluster to add it, and replaces no listed node
	// Permitted says that an operator asks this node for a new cluster. A node founds nothing
	// unless it or another listed node has that permission (F3).
	Permitted bool
	// Listens says that the node founds nothing yet: a running cluster may be about to claim it.
	Listens bool
	// Plain are the settings of List without the defaults of this release. The node founds with
	// these if another founder has them.
	Plain []string
	Draw  func() uint64 // returns random bits, never 0
	Now   func() uint64 // returns the time in Unix milliseconds; nil: it is unknown
}

// Founder is the state of a node that bootstraps or joins. It is not safe for concurrent use.
type Founder struct {
	Config
	status Status
	nonce  uint64
	// answers are those to nonce, by index in the list; nil: none has come. Behind them are those
	// of unlisted nodes that claim this one.
	answers []*Status
}

// Unlisted is the index of a question to a node that is not in the list.
const Unlisted = 255

// maxAnswers bounds the answers that a Founder keeps.
const maxAnswers = 64

// New returns a node that resumes from its stored status; nil: its directory is empty.
func New(c Config, kept *Status) (*Founder, error) {
	f := &Founder{Config: c}
	f.status = Status{ID: c.List.At(c.Address).ID, Identity: c.Draw(), Charter: c.List}
	// Uncommitted state written under another address may be a copy of another node's (F1).
	if kept != nil && (kept.Phase >= Pinned || kept.Node(kept.ID).Address == c.Address) {
		f.status.Identity = kept.Identity
	}
	if kept != nil && kept.Roster.Version != 0 { // its id is its own, wherever it runs (G4)
		f.status = kept.movedTo(c.Address)
	} else if kept != nil && kept.Phase >= Pinned {
		f.pin(kept.Charter)
		if f.status.ID != kept.ID && c.List.At(c.Address).ID == kept.ID {
			f.pin(kept.readdressed(c.List)) // the machines have each other's addresses
		}
		if f.status.ID != kept.ID {
			return nil, fmt.Errorf("it belongs to node %d (%s), and the list makes %s node %d",
				kept.ID, kept.Node(kept.ID).Address, c.Address, f.status.ID)
		}
		f.status.Phase = kept.Phase
	}
	f.newRound()
	f.step()
	return f, nil
}

// Status returns the node's answer to a request. The caller must first persist the result of Kept.
func (f *Founder) Status() Status {
	s := f.status
	s.Permits = f.permits()
	return s
}

// Kept returns the status that must survive a restart. It omits an uncommitted proposal.
func (f *Founder) Kept() Status {
	s := f.status
	if s.Phase == Proposed {
		s.Phase, s.Charter = Listed, f.List
	}
	return s
}

// Nonce returns the number that requests carry now.
func (f *Founder) Nonce() uint64 { return f.nonce }

// newRound forgets all answers, and invalidates answers that are still in flight (F2).
func (f *Founder) newRound() {
	f.nonce, f.answers = f.Draw(), make([]*Status, len(f.List.Servers))
}

// Take handles the answer to a request that went to server i of the list, or to an Unlisted one.
func (f *Founder) Take(i int, nonce uint64, answer Status) {
	if nonce == f.nonce && i == Unlisted {
		f.takeUnlisted(&answer)
	}
	if nonce != f.nonce || i < 0 || i >= len(f.List.Servers) {
		return
	}
	f.answers[i] = &answer
	if f.status.Phase < Pinned && answer.Phase < Pinned && slices.Equal(answer.Settings, f.Plain) &&
		!slices.Equal(f.List.Settings, f.Plain) {
		f.List.Settings = f.Plain
		f.status.Phase, f.status.Charter = Listed, f.List
	}
	f.step()
}

// takeUnlisted keeps the answer of an unlisted node if it claims this one (F7).
func (f *Founder) takeUnlisted(a *Status) {
	listed := len(f.List.Servers)
	rest := slices.DeleteFunc(f.answers[listed:],
		func(b *Status) bool { return b.ID == a.ID && b.Cluster == a.Cluster })
	f.answers = f.answers[:listed+len(rest)]
	if a.claims(f.Address) && len(f.answers) < maxAnswers {
		f.answers = append(f.answers, a)
		f.step()
	}
}

// claimed reports whether an unlisted node has claimed this one. A listed one needs no such rule:
// its pin keeps this node from proposing (F3).
func (f *Founder) claimed() bool { return len(f.answers) > len(f.List.Servers) }

// Listen sets Listens.
func (f *Founder) Listen(listens bool) {
	f.Listens = listens
	f.step()
}

// Torn reports whether the node does not join a cluster because another one has a better right.
func (f *Founder) Torn() bool {
	a, _ := f.contest()
	return a != nil
}

// ListenAgain forgets all answers, so that a node that has stopped no longer counts.
func (f *Founder) ListenAgain() {
	f.Listens = true
	f.newRound()
}

// TakeFromNeighbour handles the status of a server on a client's own NIC. The client believes that
// server alone, because the other servers' answers arrive on its queue (F5).
func (f *Founder) TakeFromNeighbour(s Status) {
	if f.Address == "" && s.Phase == Begun {
		f.pin(s.Charter)
	}
}

func (f *Founder) step() {
	if f.status.Phase < Pinned && !f.adopt() && f.Address != "" && !f.NoFound {
		f.propose()
	}
	if f.status.Phase == Pinned && f.mayBegin() {
		f.begin()
	}
}

// begin lets the node run. A founder records the origin, unless a peer has given it one.
func (f *Founder) begin() {
	s := &f.status
	s.Phase = Begun
	if !s.Origin.isKnown() && s.Node(s.ID).Identity == s.Identity && f.Now != nil {
		s.Origin = s.origin()
		s.Origin.Born = f.Now()
	}
}

// heard returns the answer of server i, unless another server gave it. A client may spell
// addresses in its own way.
func (f *Founder) heard(i int) *Status {
	a := f.answers[i]
	if a == nil {
		return nil
	}
	knowsAddress := f.Address != "" && i < len(f.List.Servers)
	if knowsAddress && a.Node(a.ID).Address != f.List.Servers[i].Address {
		return nil
	}
	return a
}

// all reports whether all other servers of the list have given an answer that is ok.
func (f *Founder) all(ok func(a *Status) bool) bool {
	for i, n := range f.List.Servers {
		a := f.heard(i)
		if n.Address != f.Address && (a == nil || !ok(a)) {
			return false
		}
	}
	return true
}

// count returns how many different servers have given an answer that is ok.
func (f *Founder) count(ok func(a *Status) bool) int {
	ids := map[uint16]bool{}
	for i := range f.answers {
		a := f.heard(i)
		if a != nil && ok(a) {
			ids[a.ID] = true
		}
	}
	return len(ids)
}

// propose proposes the identities of all initial members (F3), and commits once all agree (F4).
func (f *Founder) propose() {
	if f.Listens || f.claimed() { // F7
		f.status.Phase, f.status.Charter = Listed, f.List
		return
	}
	agrees := func(a *Status) bool { return a.Phase < Pinned && f.List.difference(a.Charter) == "" }
	if !f.all(agrees) {
		return
	}
	if !f.MayFound() {
		f.status.Phase, f.status.Charter = Listed, f.List
		return
	}
	c := f.List
	c.Servers = slices.Clone(c.Servers)
	for i, n := range c.Servers {
		c.Servers[i].Identity = f.status.Identity
		if n.Address != f.Address {
			c.Servers[i].Identity = f.answers[i].Identity
		}
	}
	c.Cluster = c.digest()
	if c.Cluster != f.status.Cluster {
		f.status.Phase, f.status.Charter = Proposed, c
		f.newRound()
	}
	if f.all(func(a *Status) bool { return a.Cluster == c.Cluster }) {
		f.pin(c)
	}
}

// adopt commits to a configuration that peers have committed to, and reports whether it did (F5).
func (f *Founder) adopt() bool {
	for i := range f.answers {
		a := f.heard(i)
		if a != nil && a.Phase >= Pinned && a.Lists(a.ID) && (a.Phase == Begun || !f.claimed()) &&
			f.believes(a) && !f.hesitates(a) {
			f.pin(a.Charter)
			return true
		}
	}
	return false
}

// hesitates reports whether the node may belong to another cluster than the one that answers (F5).
func (f *Founder) hesitates(a *Status) bool {
	if f.isForeign(a) {
		return true
	}
	return f.isDoubtful(a) && (f.Listens || f.contestant(a) != nil)
}

// isForeign reports whether the list was written for another cluster than the one that answers. It
// names other nodes, but none of that cluster. A list of that cluster, however old, would name a
// founder that has never moved.
func (f *Founder) isForeign(a *Status) bool {
	anyOther := func(is func(address string) bool, among []Server) bool {
		return slices.ContainsFunc(among,
			func(n Server) bool { return n.Address != f.Address && is(n.Address) })
	}
	isKnown := func(address string) bool { return a.At(address).ID != 0 }
	return f.Address != "" && len(f.List.Servers) > 1 && anyOther(a.isHome, a.Servers) &&
		!anyOther(isKnown, f.List.Servers)
}

// isDoubtful reports whether an answer may be from a neighbour that has taken over a listed
// address, or from a backup that is tried out.
func (f *Founder) isDoubtful(a *Status) bool {
	if f.Address == "" || f.placeIn(a.Charter).ID == 0 {
		return false
	}
	if a.Roster.Version == 0 { // it is new, or has never had a leader
		return a.Phase >= Pinned && a.At(f.Address).ID == 0
	}
	return !a.claims(f.Address) || a.first() != 0
}

// contestant returns the answer of a cluster with a better right to this node than the doubtful a,
// or nil. That cluster has this node's address, and a has not, or seems to be recovered from it.
func (f *Founder) contestant(a *Status) *Status {
	// A real recovery runs at a listed address, and what is left of the old cluster has no leader.
	isSpare := f.List.At(a.Node(a.ID).Address).ID != a.ID
	for _, b := range f.answers {
		if b == nil || b.Cluster == a.Cluster || b.Leadership == Claimed || !b.claims(f.Address) ||
			f.isForeign(b) {
			continue
		}
		// A forgotten former member of a cluster that is over does not count.
		isRemembered := isSpare &&
			(a.claims(b.Node(b.ID).Address) || a.Node(b.ID).Identity == b.Identity)
		lives := b.Leadership == Led || isRemembered
		takesPrecedence := b.first() < a.first() && lives
		if !a.claims(f.Address) || takesPrecedence {
			return b
		}
	}
	return nil
}

// contest returns a doubtful answer and its contestant, or nil twice.
func (f *Founder) contest() (a, b *Status) {
	for _, a := range f.answers {
		if a != nil && f.status.Phase < Pinned && f.isDoubtful(a) && f.contestant(a) != nil {
			return a, f.contestant(a)
		}
	}
	return nil, nil
}

// believes reports whether enough servers vouch for the committed configuration in an answer.
func (f *Founder) believes(a *Status) bool {
	me := f.placeIn(a.Charter)
	same := func(b *Status) bool {
		return b.Phase >= Pinned && b.Cluster == a.Cluster && f.placeIn(b.Charter).ID == me.ID &&
			(f.Address != "" || b.Phase == Begun)
	}
	switch {
	case f.Address != "" && me.ID == 0, a.Leadership == Claimed:
		return false
	case f.Address != "" && me.Identity == f.status.Identity:
		return true
	case a.Roster.Version != 0 && a.Leadership != Untold: // the roster takes the list's place
		members := f.count(func(b *Status) bool { return same(b) && a.Lists(b.ID) })
		return a.Leadership == Led || 2*members > len(a.Roster.Replicas)
	}
	majority := 2*f.count(same) > min(len(a.founders()), len(f.List.Servers))
	unopposed := f.Address != "" &&
		f.all(func(b *Status) bool { return b.Phase < Pinned || same(b) })
	return majority || unopposed
}

// placeIn returns the server in c that this node is or replaces, or the zero Server.
func (f *Founder) placeIn(c Charter) Server {
	c = c.Current()
	joinsRoster := f.Join && c.Roster.Version != 0
	if !f.Roams || joinsRoster {
		return c.At(f.Address)
	}
	return c.Node(c.extend(f.List).At(f.Address).ID)
}

// Request returns the text and the roster version of a question to server i: a JoinText if that
// server's roster has no place for this node.
func (f *Founder) Request(i int) (text []byte, version uint32) {
	a := f.heard(i)
	if a == nil || f.Address == "" || a.Roster.Version == 0 || f.placeIn(a.Charter).ID != 0 {
		return nil, 0
	}
	goal := JoinSpare
	if f.Join {
		goal = JoinVoter
	}
	return JoinText(goal, f.status.ID, f.Address), a.Roster.Version
}

func (f *Founder) pin(c Charter) {
	if f.Address == "" {
		f.status.Phase, f.status.Charter = Begun, c
		return
	}
	if c.Roster.Version != 0 {
		f.status.Phase = Pinned
		f.status.ID = f.placeIn(c).ID
		f.status.Charter = c
		f.status = f.status.movedTo(f.Address)
		return
	}
	f.status.Phase, f.status.Charter = Pinned, c.extend(f.List)
	f.status.ID = f.status.At(f.Address).ID
}

// mayBegin reports whether all initial members have adopted the initial configuration for good, as
// they or any peer report (PROTOCOL.md, F6).
func (f *Founder) mayBegin() bool {
	s := &f.status
	if s.Roster.Version != 0 ||
		f.count(func(a *Status) bool { return a.Cluster == s.Cluster && a.Phase == Begun }) > 0 {
		return true
	}
	return !slices.ContainsFunc(s.founders(), func(n Server) bool {
		return n.ID != s.ID && f.count(func(a *Status) bool {
			return a.ID == n.ID && a.Cluster == s.Cluster && a.Phase == Pinned
		}) == 0
	})
}

// Conflict returns an error if this node can only bootstrap a cluster, and another founder was
// started with another list or other settings.
func (f *Founder) Conflict() error {
	hasPin := func(a *Status) bool { return a != nil && a.Phase >= Pinned }
	if f.status.Phase >= Pinned || f.Address == "" || f.NoFound || f.Listens ||
		slices.ContainsFunc(f.answers, hasPin) {
		return nil
	}
	for i, a := range f.answers {
		if a != nil && f.List.difference(a.Charter) != "" {
			return fmt.Errorf("this node ends, since %s would bootstrap another cluster: %s: "+
				"start all listed nodes with the same list and settings",
				f.List.Servers[i].Address, f.List.difference(a.Charter))
		}
	}
	return nil
}

// Waits describes what the node waits for, and the state of each other server.
func (f *Founder) Waits() string {
	goal := "waiting to bootstrap the cluster, which takes all listed nodes, or to join it"
	switch a, b := f.contest(); {
	case a != nil:
		return fmt.Sprintf("waiting to rejoin cluster 0x%016x, whose node %d (%s) has this node as "+
			"a member: start its other members. To join cluster 0x%016x of node %d (%s) instead, "+
			"stop the nodes of the first one", b.Cluster, b.ID, b.Node(b.ID).Address, a.Cluster,
			a.ID, a.Node(a.ID).Address)
	case f.Address == "":
		goal = "waiting for a majority of the cluster"
	case f.status.Phase == Pinned:
		goal = fmt.Sprintf("waiting until all listed nodes have pinned cluster 0x%016x",
			f.status.Cluster)
	case f.claimed() && f.status.Phase < Pinned:
		a := f.answers[len(f.answers)-1]
		if f.isForeign(a) {
			return fmt.Sprintf("waiting for the listed nodes: start them. Node %d (%s) of cluster "+
				"0x%016x has this address among its members, but the list names no other node of "+
				"that cluster. To join it all the same, list one", a.ID, a.Node(a.ID).Address,
				a.Cluster)
		}
		return fmt.Sprintf("waiting to rejoin cluster 0x%016x, which has no leader: node %d (%s) "+
			"has this node as a member. Start the other members. %s. Only if that cluster is over "+
			"for good, stop its nodes and restart this one", a.Cluster, a.ID, a.Node(a.ID).Address,
			recoveryAdvice)
	case f.Lost:
		goal = "waiting to rejoin the cluster, since both copies of the state record are lost"
	case f.NoFound:
		goal = "waiting to join the cluster, since --no-bootstrap forbids a new one"
	case !f.MayFound():
		goal = "waiting to join the cluster, since its state directory is empty"
	}
	var others []string
	for i, n := range f.List.Servers {
		why := f.standing(i)
		if n.Address != f.Address && why != "" {
			others = append(others, fmt.Sprintf("node %d (%s) %s",
				cmp.Or(f.status.At(n.Address).ID, n.ID), n.Address, why))
		}
	}
	text := goal + ": " + cmp.Or(strings.Join(others, "; "), "no other node is listed")
	isLeaderless := func(a *Status) bool { return a.Leadership == Leaderless }
	if f.Address != "" && f.status.Phase < Pinned && f.count(isLeaderless) > 0 {
		text += ". " + recoveryAdvice
	}
	return text
}

// recoveryAdvice is for an empty replica whose cluster has no leader to let it in.
const recoveryAdvice = `If a majority has lost its state for good, see "A lost quorum" in the ` +
	"runbook"

// standing describes the state of server i, or returns "" if it has done its part.
func (f *Founder) standing(i int) string {
	switch a := f.answers[i]; {
	case a == nil:
		return "does not answer"
	case f.heard(i) == nil:
		return "answers as " + a.Node(a.ID).Address
	case a.Cluster != 0 && a.Cluster == f.status.Cluster && a.Phase >= f.status.Phase:
		return ""
	case a.Phase < Pinned && !f.HearsCluster() && f.differs(a):
		return "would bootstrap another cluster: " + f.List.difference(a.Charter)
	case a.Phase == Listed && f.status.Phase == Proposed:
		return "has not agreed yet: it must run without --no-bootstrap"
	case a.Phase < Pinned:
		return "waits too"
	case f.Address != "" && f.placeIn(a.Charter).ID == 0 && a.Roster.Version != 0:
		return "does not list this node: run `wirepaxos admin members add " + f.Address +
			"` there"
	case f.Address != "" && f.placeIn(a.Charter).ID == 0:
		return "does not list this node: restart it with this list"
	case !a.Lists(a.ID):
		return "was removed from its cluster"
	case a.Leadership == Claimed:
		return "is in a second cluster, and serves nothing"
	case a.Leadership == Leaderless:
		return fmt.Sprintf("runs cluster 0x%016x, and hears no leader", a.Cluster)
	default:
		return fmt.Sprintf("has pinned cluster 0x%016x", a.Cluster)
	}
}
