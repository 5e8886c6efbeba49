package transport

import (
	"maps"
	"net/netip"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// route says how a node is reached.
type route struct {
	port      *port // nil: the node is local or unreachable
	peer      dataplane.Peer
	multicast dataplane.Peer // reaches it and others at once; NoPeer: there is none
	forward   bool           // frames for it that arrive here are forwarded: it is on this host
	ring      bool           // as in Way
	process   paxos.NodeID   // the lowest node id of its process
	link      *peer          // nil: there is no port, or it is a memory ring
}

// spareWays returns the ways that lead to no endpoint of the file.
func spareWays(c *Config) (spare []Way) {
	rest := maps.Clone(c.Ways)
	for _, e := range c.File.Endpoints() {
		delete(rest, e.Key)
	}
	for _, key := range slices.Sorted(maps.Keys(rest)) {
		spare = append(spare, Way{Peer: rest[key].Peer, Multicast: true})
	}
	return spare
}

// fillRoutes fills the tables of routes and roles.
func (t *Transport) fillRoutes() {
	c := &t.config
	for _, e := range c.File.Endpoints() {
		r := route{process: paxos.NodeID(e.Nodes[0].ID)}
		if e.Has(c.Nodes[0]) {
			t.id.process = r.process
		}
		if way, ok := c.Ways[e.Key]; ok {
			r = t.routeBy(way, r.process)
		}
		var nodes paxos.NodeSet
		var roles cluster.Roles
		for _, node := range e.Nodes {
			nodes, roles = nodes|paxos.SetOf(paxos.NodeID(node.ID)), roles|node.Roles
		}
		if r.port != nil && !r.ring {
			r.link = t.addPeer(&r, nodes, roles)
			r.link.key = e.Key
		}
		for _, node := range e.Nodes {
			t.roles[node.ID], t.routes[node.ID] = node.Roles, r
		}
	}
}

// routeBy returns the route to a process, without a link.
func (t *Transport) routeBy(way Way, process paxos.NodeID) route {
	r := route{port: t.ports[way.Port], peer: way.Peer, multicast: dataplane.NoPeer,
		forward: way.Forward, ring: way.Ring, process: process}
	if peer, ok := t.config.Multicast[way.Port]; ok && way.Multicast {
		r.multicast = peer
	}
	if way.Forward {
		r.port.forwarders |= 1 << way.Peer
	}
	return r
}

// makeBuilders creates a builder for each destination, and the fanouts if nodes may share frames.
func (t *Transport) makeBuilders() {
	f := t.config.File
	for i := range t.streams {
		t.streams[i].id = uint32(i)
	}
	t.tx.builders = make([][paxos.MaxNodes]builder, len(t.local))
	for sender := range t.tx.builders {
		for id := range t.tx.builders[sender] {
			r := &t.routes[id]
			t.tx.builders[sender][id] = builder{port: r.port, peer: r.peer,
				stream: &t.streams[r.process], nodes: paxos.SetOf(paxos.NodeID(id)),
				roles: t.roles[id], sender: sender, ring: r.ring, link: r.link}
		}
	}
	for _, p := range t.links.peers {
		p.builder = &t.tx.builders[0][p.nodes.Least()]
	}
	packs := f.Batch != cluster.BatchOff && f.Casting != cluster.CastingApart
	if f.Multicast || packs {
		t.tx.fanouts, t.tx.reach = newFanouts(len(t.local)), newReach(f)
	}
	t.tx.open = make([]*builder, 0, len(t.local)*paxos.MaxNodes*(1+fanoutsKept))
}

// Roles returns the roles of a node, as the file or the last Relist has them; 0: it is unknown.
func (t *Transport) Roles(id paxos.NodeID) cluster.Roles { return t.roles[id%paxos.MaxNodes] }

// ProcessOf returns the lowest node id of a node's process, or 0 if no port leads there.
func (t *Transport) ProcessOf(id paxos.NodeID) paxos.NodeID {
	if id >= paxos.MaxNodes || t.routes[id].port == nil {
		return 0
	}
	return t.routes[id].process
}

// IsBehindRing reports whether a node is reached through a memory ring.
func (t *Transport) IsBehindRing(id paxos.NodeID) bool { return t.routes[id].ring }

// Reachable returns the servers whose frames have an address to go to, and the clients on other
// hosts that have one and are not silent.
func (t *Transport) Reachable() (servers, clients paxos.NodeSet) {
	for id := range t.routes {
		r := &t.routes[id]
		switch {
		case r.port == nil:
		case r.link != nil && !r.link.isReachable():
		case t.roles[id] != cluster.Client:
			servers |= paxos.SetOf(paxos.NodeID(id))
		case r.link != nil && !r.link.Silent:
			clients |= paxos.SetOf(paxos.NodeID(id))
		}
	}
	return servers, clients
}

// Relist changes the replicas of the cluster to the set all. Other servers lose their routes, and
// new replicas get a route to their endpoint. Only the first local node can send to those.
//
// The first port has a spare peer for each replica that there may be. A node id keeps its stream
// and its link for the life of the process, so that no frame number is used twice.
func (t *Transport) Relist(all paxos.NodeSet, endpoints []cluster.Endpoint) {
	for _, b := range t.tx.open {
		if b.open {
			t.closeFrame(b)
		}
	}
	for _, pt := range t.ports {
		t.flushPort(pt) // before addresses change
	}
	for i := range t.tx.fanouts {
		for k := range t.tx.fanouts[i] {
			t.tx.fanouts[i][k].nodes = 0
		}
	}
	for _, p := range slices.Clone(t.links.peers) {
		if p.roles != cluster.Client && p.nodes&all == 0 {
			t.disconnect(p)
		}
	}
	for i := range endpoints {
		if e := &endpoints[i]; (all &^ t.here).Has(paxos.NodeID(e.Nodes[0].ID)) {
			t.connectTo(e)
		}
	}
	t.policy.SetReplicas(all)
	t.links.due = 0
}

// disconnect ends the route to a replica.
func (t *Transport) disconnect(p *peer) {
	id, b := p.nodes.Least(), p.builder
	if b.port.roamer != nil {
		b.port.roamer.SetPeerAddr(b.peer, dataplane.Addr{})
		t.links.spare = append(t.links.spare, Way{Peer: b.peer, Multicast: true})
	}
	t.links.peers = slices.DeleteFunc(t.links.peers, func(o *peer) bool { return o == p })
	t.links.table[id] = nil
	t.roles[id] = 0
	t.routes[id] = route{}
	t.senders[id] = sender{}
	b.port = nil
	if t.long.joiner != nil {
		t.long.joiner.Forget(id)
	}
}

// connectTo makes or updates the route to the replica of an endpoint.
func (t *Transport) connectTo(e *cluster.Endpoint) {
	id, roles := paxos.NodeID(e.Nodes[0].ID), e.Nodes[0].Roles
	r, b := &t.routes[id], &t.tx.builders[0][id]
	if r.port == nil {
		way, ok := t.config.Ways[e.Key]
		if last := len(t.links.spare) - 1; t.ports[0].roamer != nil && last >= 0 {
			way, t.links.spare = t.links.spare[last], t.links.spare[:last]
		} else if t.ports[0].roamer != nil || !ok {
			return
		}
		*r = t.routeBy(way, id)
		r.link = b.link
		if r.link == nil {
			r.link = t.addPeer(r, paxos.SetOf(id), roles)
		} else {
			t.links.peers, t.links.table[id] = append(t.links.peers, r.link), &r.link.State
			r.link.roaming = roaming{}
		}
		*b = builder{port: r.port, peer: r.peer, stream: &t.streams[id], nodes: paxos.SetOf(id),
			link: r.link, listed: b.listed}
		r.link.builder = b
		r.link.fragments = false
		r.link.setFragmenting(true)
	}
	t.roles[id], b.roles = roles, roles
	if p := r.link; p != nil && r.port.roamer != nil && p.key != e.Key {
		p.key = e.Key
		if e.IP.IsValid() && t.config.File.LinkLayer() == cluster.LinkUDP4 {
			t.setListed(p, dataplane.Addr{IP: netip.AddrPortFrom(e.IP, e.Port)}, t.now)
		} else if !e.MAC.IsZero() {
			t.setListed(p, dataplane.Addr{MAC: [6]byte(e.MAC)}, t.now)
		}
	}
}
