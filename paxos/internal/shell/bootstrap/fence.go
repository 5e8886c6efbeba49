package bootstrap

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"

	"wirepaxos/paxos"
)

const (
	// askInterval is the time between two requests to a server that has not answered.
	askInterval = 100e6
	// asksPerRound is the number of requests under one nonce. Rounds are counted in requests, so a
	// stall of this process is not mistaken for the silence of another.
	asksPerRound = 10
	// answerRounds is the number of rounds after which a silent server's answer is forgotten.
	answerRounds = 5
)

// Fence keeps an acceptor of a recovered cluster from voting while listed servers answer for a
// rival: another cluster with the same past that can serve. PROTOCOL.md, N4, has the rule. A Fence
// allocates only when a server's answer changes.
type Fence struct {
	self    Status
	members int           // the length of its list
	asked   paxos.NodeSet // the other members that were listed at the recovery
	draw    func() uint64
	others  [paxos.MaxNodes]witness // by the id that this cluster lists at the address

	nonce       uint64
	round, asks int
	due         paxos.Time
	listened    bool          // all servers have had their chance to answer since the start
	rivals      paxos.NodeSet // the members at whose addresses a rival answers
}

// witness is the last answer from an address.
type witness struct {
	header  Header
	text    []byte
	round   int
	cluster uint64       // that it runs; 0: none that could be a rival
	id      paxos.NodeID // that it has there
	voters  int          // of that cluster, as far as the text shows them
}

// NewFence returns a closed fence for the node with the given status.
func NewFence(self Status, draw func() uint64) *Fence {
	f := &Fence{draw: draw, nonce: draw(), round: 1}
	f.Follow(self)
	return f
}

// Follow takes the node's status after a change of the roster. A member that was added after the
// recovery is not asked, so a mistyped address stops nothing.
func (f *Fence) Follow(self Status) {
	f.self = self
	f.members = 0
	f.asked = 0
	for _, n := range self.Servers {
		if !self.Lists(n.ID) {
			continue
		}
		f.members++
		if n.ID != self.ID && self.Roster.Of(paxos.NodeID(n.ID)).Since <= 1 {
			f.asked |= paxos.SetOf(paxos.NodeID(n.ID))
		}
	}
}

// Closed reports whether the acceptor must not vote.
func (f *Fence) Closed() bool { return !f.listened || f.rivals != 0 }

// Rival returns a member at whose address a rival answers, or 0. A nil Fence has none.
func (f *Fence) Rival() paxos.NodeID {
	if f == nil || f.rivals == 0 {
		return 0
	}
	return f.rivals.Least()
}

// Deadline returns when the next Tick is due.
func (f *Fence) Deadline() paxos.Time { return f.due }

// Tick sends the requests that are due, and opens or closes the fence. voters is the size of the
// present membership, or 0 if the acceptor is no member.
func (f *Fence) Tick(now paxos.Time, voters int, ask func(Header)) {
	quorum := paxos.Quorum(voters)
	f.due, f.rivals = now+askInterval, 0
	if voters == 0 || 2*quorum > f.members { // the list has no space for a rival
		f.listened, f.due = true, now+asksPerRound*askInterval
		f.round += answerRounds
		return
	}
	if f.asks == asksPerRound {
		f.listened = true
		f.nonce = f.draw()
		f.round++
		f.asks = 0
	}
	f.asks++
	complete := true
	for i, n := range f.self.Servers {
		id := paxos.NodeID(n.ID)
		if f.asked.Has(id) && f.others[id].round != f.round {
			complete = false
			ask(Header{Nonce: f.nonce, Index: uint8(i), From: paxos.NodeID(f.self.ID), To: id})
		}
	}
	f.listened = f.listened || complete
	for rest := f.asked; rest != 0; rest &= rest - 1 {
		f.rivals |= f.rivalsBy(&f.others[rest.Least()], quorum)
	}
}

// Take handles an answer that Read has accepted. As in F2 it counts only with the present nonce.
// One under a client's key does not count. The sender may have any id in its own cluster, since a
// backup keeps its id on another machine.
func (f *Fence) Take(h Header, text []byte) {
	if h.Nonce != f.nonce || h.Owner != 0 || h.From >= paxos.MaxNodes {
		return
	}
	w := &f.others[h.From]
	if !bytes.Equal(w.text, text) {
		*w = witness{text: append(w.text[:0], text...)}
		a, err := Parse(text)
		if err == nil && a.Phase == Begun && a.Lists(a.ID) && f.self.isRelatedTo(&a) {
			w.cluster = a.Cluster
			w.id = paxos.NodeID(a.ID)
			w.voters = a.likelyVoters()
		}
	}
	w.header, w.round = h, f.round
}

// likelyVoters stands in for Header.Voters. After a recovery only the founders vote at first.
func (c Charter) likelyVoters() int {
	if c.IsRecovered() {
		return len(c.founders())
	}
	return len(c.Current().Servers)
}

func (f *Fence) counts(w *witness) bool { return w.cluster != 0 && f.round-w.round < answerRounds }

// rivalsBy returns the members that answer for the cluster of w, if that can serve and has at least
// the given quorum. So of two recovered clusters the smaller one yields, and equal ones both do.
func (f *Fence) rivalsBy(w *witness, quorum int) (members paxos.NodeSet) {
	if !f.counts(w) {
		return 0
	}
	var voting paxos.NodeSet
	told := 0 // the largest membership that one of them names
	for rest := f.asked; rest != 0; rest &= rest - 1 {
		other := &f.others[rest.Least()]
		if !f.counts(other) || other.cluster != w.cluster {
			continue
		}
		members |= paxos.SetOf(rest.Least())
		if other.header.Voters != NoVoter {
			voting |= paxos.SetOf(other.id)
			told = max(told, int(other.header.Voters))
		}
	}
	theirs := paxos.Quorum(int(w.header.Voters))
	if w.header.Voters == 0 || w.header.Voters == NoVoter {
		theirs = paxos.Quorum(cmp.Or(told, max(w.voters, voting.Len())))
	}
	canServe := w.header.Leadership == Led || voting.Len() >= theirs
	if !canServe || theirs < quorum {
		return 0
	}
	return members
}

// Describe says where the rivals run, and what the operator can choose.
func (f *Fence) Describe() string {
	var addresses []string
	for rest := f.rivals; rest != 0; rest &= rest - 1 {
		addresses = append(addresses, f.self.Node(uint16(rest.Least())).Address)
	}
	a, _ := Parse(f.others[f.Rival()].text) // Take has parsed it
	return fmt.Sprintf("%s has a quorum too, so this cluster pauses. A further recovery of this "+
		"node alone does not help. To keep this cluster, stop %s: it then resumes, without the "+
		"writes that only they have. To keep the other, stop the nodes of this cluster, which "+
		"loses the writes that only it has. Keep the state directories of the stopped nodes "+
		"until the cluster that you have chosen serves and has your data (RUNBOOK.md, "+
		"\"A recovered cluster that pauses\")",
		f.self.relationOf(&a), strings.Join(addresses, " and "))
}
