package rig

import "fmt"

// hops counts a value's hops through the nodes that the client last used. note names those nodes.
func (o *outcome) hops() (n int, note string) {
	note = "of one value, from the client and back to it"
	for _, s := range o.statuses {
		if len(s.Clients) > 0 {
			c := &s.Clients[0]
			return o.plan.hopsVia(uint16(c.Proposer), uint16(c.Learner)),
				fmt.Sprintf("%s: node %d leads, %d answers", note, c.Proposer, c.Learner)
		}
	}
	return o.plan.Hops(), note
}

// Hops returns the number of transport hops between submitting a value and its reply, if the first
// proposer leads and the first learner answers.
func (p *Plan) Hops() int { return p.hopsVia(p.File.Proposers()[0].ID, p.File.Learners()[0].ID) }

// hopsVia counts the hops to a proposer, to the acceptor that completes a quorum, to a learner, and
// to the client.
func (p *Plan) hopsVia(proposer, learner uint16) int {
	at := map[uint16]int{}
	for i, q := range p.procs {
		for _, id := range q.nodes {
			at[id] = i
		}
	}
	hop := func(a, b uint16) int {
		x, y := p.procs[at[a]], p.procs[at[b]]
		if at[a] == at[b] || p.Layout == LayoutSharedNIC && x.host == y.host {
			return 0
		}
		return 1
	}
	var ways [3]int // acceptors by path length: 0, 1 or 2 hops
	for _, a := range p.File.FirstAcceptors() {
		ways[hop(proposer, a.ID)+hop(a.ID, learner)]++
	}
	middle, quorum := 0, len(p.File.FirstAcceptors())/2+1
	for n := ways[0]; n < quorum; n += ways[middle] {
		middle++
	}
	return hop(p.Client, proposer) + middle + hop(learner, p.Client)
}
