// Package group answers a role's questions about the other nodes: which roles they have (Index),
// whose votes make a quorum (Voters), whether a voter has lost its state (Ledger), and how long to
// wait for them (View). Acceptor k is the k-th of Members.Acceptors.
package group

import (
	"wirepaxos/internal/splitmix"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

// Timers are a role's configured times: see paxos.ProposerConfig.
type Timers struct {
	Heartbeat, Retry, LeaderTimeout, Lease wire.Time
}

// View is a proposer's or learner's view of its group. The role updates the voters; its parts share
// the view, read it, and take random numbers from it.
type View struct {
	ID wire.NodeID
	wire.Members
	Voters
	Timers
	Acceptor, Proposer, Learner Index
	Links                       *link.Table
	Random                      Random
}

// NewView returns the view of node id at the first membership. links may be nil.
func NewView(id wire.NodeID, m *wire.Members, links *link.Table, seed uint64, t Timers) View {
	g := View{ID: id, Members: *m, Timers: t, Links: links, Random: Random(seed),
		Acceptor: NewIndex(m.Acceptors), Proposer: NewIndex(m.Proposers),
		Learner: NewIndex(m.Learners)}
	g.Voters = NewVoters(m, &g.Acceptor)
	return g
}

func (g *View) Link(id wire.NodeID) *link.State { return g.Links.Of(uint16(id)) }

// Random is a splitmix64 generator.
type Random uint64

// Below returns a number below n, or 0 if n is 0.
func (r *Random) Below(n uint64) uint64 {
	if n == 0 {
		return 0
	}
	return r.Next() % n
}

// Next returns 64 random bits.
func (r *Random) Next() uint64 { return splitmix.Next((*uint64)(r)) }

// Index maps a node id to its position in a role's list, or to -1.
type Index [wire.MaxNodes]int8

func NewIndex(ids []wire.NodeID) (p Index) {
	for i := range p {
		p[i] = -1
	}
	for i, id := range ids {
		p[id] = int8(i)
	}
	return p
}

// Of returns the position of a node, or -1 if it lacks the role. The id may come from the wire.
func (p *Index) Of(id wire.NodeID) int {
	if id >= wire.MaxNodes {
		return -1
	}
	return int(p[id])
}

// OwnBallot reports whether m is from one of these proposers and carries its own ballot.
func (p *Index) OwnBallot(m *wire.Message) bool {
	return p.Of(m.From) >= 0 && m.Ballot.Proposer() == m.From
}
