package core

import (
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
)

// emptyCycles is how many cycles without work are timed together, to hide the clock's cost.
const emptyCycles = 64

// Hop is what a lone value spends at one node.
type Hop struct {
	// Ns runs from the start of the cycle until the port has the packet that the value waits for.
	Ns float64 `json:"ns"`
	// EmptyNs is a cycle without work. A packet that arrives waits for half of one, on average.
	EmptyNs float64 `json:"empty_cycle_ns"`
}

// Path is the time that a lone value spends in the nodes' cycles. The client's hop includes the
// reply to the value before.
type Path struct {
	Client   Hop     `json:"client"`
	Leader   Hop     `json:"leader"`
	Follower Hop     `json:"follower"` // the one that answers
	Ns       float64 `json:"ns"`       // the sum of the hops' Ns
	Packets  float64 `json:"packets_per_value"`
}

// hopTimer times the turns in which a node passes a value on.
type hopTimer struct {
	next   int     // the host that waits for the packet
	values *uint64 // grows in such a turn; nil: the node is not on the path
	seen   uint64

	turnNs           []float64 // of this round
	roundNs, emptyNs []float64
}

// note records a turn that began at start.
func (h *hopTimer) note(start int64, p *port) {
	if h.values == nil || *h.values == h.seen {
		return
	}
	h.seen = *h.values
	if at := p.handedAt[h.next]; at != 0 {
		h.turnNs = append(h.turnNs, float64(at-start))
	}
}

// followPath starts the timers of the client, the leader and the follower that answers, and returns
// those hosts. It returns nil if the leader answers.
func (t *testbed) followPath(leader int) []*host {
	follower := int(roleOf[*client.Client](t.hosts[replicas]).Learner()) - 1
	if leader < 0 || follower == leader {
		return nil
	}
	c, l, f := t.hosts[replicas], t.hosts[leader], t.hosts[follower]
	follow := func(h *host, values *uint64, next int) {
		h.hop = hopTimer{next: next, values: values, seen: *values}
	}
	follow(c, &t.load.submitted, leader)
	follow(l, &roleOf[*paxos.Proposer](l).Counters.Proposed, follower)
	follow(f, &f.checker.delivered, replicas)
	return []*host{c, l, f}
}

// endRound keeps the median of a round's turns, and times empty cycles. The node's last turn was at
// now, so no timer is due. Packets that have arrived since then stay in the port.
func (h *host) endRound(now paxos.Time) {
	t := &h.hop
	if len(t.turnNs) > 0 {
		t.roundNs, t.turnNs = append(t.roundNs, quantile(t.turnNs, 2)), t.turnNs[:0]
	}
	arrived := h.port.rx
	h.port.rx = arrived[:h.port.taken]
	start := dataplane.Now()
	for range emptyCycles {
		h.node.Cycle(now)
	}
	t.emptyNs = append(t.emptyNs, float64(dataplane.Now()-start)/emptyCycles)
	h.port.rx = arrived
}

// pathOf returns the figures of the hosts of followPath, or nil if one has passed no value on.
func pathOf(hosts []*host, packets float64) *Path {
	p := &Path{Packets: packets}
	for i, to := range []*Hop{&p.Client, &p.Leader, &p.Follower} {
		if hosts == nil || len(hosts[i].hop.roundNs) == 0 {
			return nil
		}
		t := &hosts[i].hop
		*to = Hop{Ns: lowerQuartile(t.roundNs), EmptyNs: lowerQuartile(t.emptyNs)}
		p.Ns += to.Ns
	}
	return p
}
