package found

import (
	"bytes"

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

// Fence keeps an acceptor of a recovered cluster from voting while listed servers form the quorum
// of a rival: a cluster that was recovered separately, from other survivors. PROTOCOL.md, N4, has
// the rule. A Fence allocates only when a server's answer changes.
type Fence struct {
	self   Status
	draw   func() uint64
	others []witness // by index in self.Servers
	quorum int

	nonce       uint64
	round, asks int
	due         paxos.Time
	listened    bool         // all servers have had their chance to answer since the start
	rival       paxos.NodeID // a server of the rival; 0: there is none
}

// witness is the last answer of a server.
type witness struct {
	text     []byte
	round    int
	cluster  uint64 // that it runs; 0: none that could be a rival
	founders int
}

// NewFence returns a closed fence for the node with the given status.
func NewFence(self Status, draw func() uint64) *Fence {
	return &Fence{self: self, draw: draw, others: make([]witness, len(self.Servers)),
		nonce: draw(), round: 1}
}

// Closed reports whether the acceptor must not vote.
func (f *Fence) Closed() bool { return !f.listened || f.rival != 0 }

// Rival returns a server of the cluster that keeps the fence closed, or 0.
func (f *Fence) Rival() paxos.NodeID { return f.rival }

// Deadline returns when the next Tick is due.
func (f *Fence) Deadline() paxos.Time { return f.due }

// Tick sends the requests that are due, and opens or closes the fence. voters is the size of the
// present membership, or 0 if the acceptor is no member.
func (f *Fence) Tick(now paxos.Time, voters int, ask func(Header)) {
	f.quorum, f.due = voters/2+1, now+askInterval
	if voters == 0 || 2*f.quorum > len(f.others) { // the list has no space for a rival
		f.listened, f.rival, f.due = true, 0, now+asksPerRound*askInterval
		clear(f.others)
		return
	}
	if f.asks == asksPerRound {
		f.listened, f.nonce, f.round, f.asks = true, f.draw(), f.round+1, 0
	}
	f.asks++
	complete := true
	for i, n := range f.self.Servers {
		if n.ID != f.self.ID && f.others[i].round != f.round {
			complete = false
			ask(Header{Nonce: f.nonce, Index: uint8(i), From: paxos.NodeID(f.self.ID),
				To: paxos.NodeID(n.ID)})
		}
	}
	f.listened, f.rival = f.listened || complete, f.findRival()
}

// Take handles an answer that Read has accepted. As in F2 it counts only with the present nonce,
// and from the server that was asked. One under a client's key does not count.
func (f *Fence) Take(h Header, text []byte) {
	if h.Nonce != f.nonce || h.Owner != 0 || int(h.Index) >= len(f.others) {
		return
	}
	w := &f.others[h.Index]
	if !bytes.Equal(w.text, text) {
		*w = witness{text: append(w.text[:0], text...)}
		a, err := Parse(text)
		asked := f.self.Servers[h.Index]
		if err == nil && a.Phase == Begun && f.self.isSiblingOf(&a) && f.self.Lists(asked.ID) &&
			a.ID == asked.ID && a.Node(a.ID).Address == asked.Address {
			w.cluster, w.founders = a.Cluster, len(a.founders())
		}
	}
	w.round = f.round
}

// findRival returns a server of another cluster if enough of them answer for a quorum there and
// here. So of two clusters that could serve, the smaller one yields, and equal ones both do.
func (f *Fence) findRival() paxos.NodeID {
	for i, w := range f.others {
		count := 0
		for _, other := range f.others {
			if other.cluster == w.cluster && f.round-other.round < answerRounds {
				count++
			}
		}
		if w.cluster != 0 && 2*count > w.founders &&
			count >= f.quorum {
			return paxos.NodeID(f.self.Servers[i].ID)
		}
	}
	return 0
}
