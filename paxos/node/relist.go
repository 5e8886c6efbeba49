package node

import (
	"net/netip"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/thrifty"
	"wirepaxos/paxos/internal/wire"
)

// The routes to replicas change with the roster. The port has a peer for each replica that there
// may be. A node id keeps its stream and its link for the life of the process, so that no frame
// number, and so no nonce, is used twice.

// relist gives the transport the routes of a view. A node that serves nothing has none.
func (t *transport) relist(c *Config, v *view) {
	for _, b := range t.openFrames {
		if b.open {
			t.closeFrame(b)
		}
	}
	for _, l := range t.ports {
		t.flushLane(l) // before addresses change
	}
	for i := range t.fanouts {
		for k := range t.fanouts[i] {
			t.fanouts[i][k].nodes = 0
		}
	}
	all := wire.SetOfAll(v.members.Acceptors)
	if v.exclusion != nil {
		all = t.here
	}
	for _, p := range slices.Clone(t.links.peers) {
		if p.roles != cluster.Client && p.nodes&all == 0 {
			t.disconnect(p)
		}
	}
	for i := range v.endpoints {
		if e := &v.endpoints[i]; (all &^ t.here).Has(paxos.NodeID(e.Nodes[0].ID)) {
			t.connectTo(c, e)
		}
	}
	t.thrifty = thrifty.New(all, all, t.here, t.thrifty.Delay, &t.links.table)
	t.links.due = 0
}

// disconnect ends the route to a replica.
func (t *transport) disconnect(p *peer) {
	id, b := p.nodes.Least(), p.builder
	if b.lane.roamer != nil {
		b.lane.roamer.SetPeerAddr(b.peer, dataplane.Addr{})
		t.links.spare = append(t.links.spare, Way{Peer: b.peer, Multicast: true})
	}
	t.links.peers = slices.DeleteFunc(t.links.peers, func(o *peer) bool { return o == p })
	t.links.table[id], t.roles[id], t.routes[id] = nil, 0, route{}
	t.senders[id], b.lane = sender{}, nil
}

// connectTo makes or updates the route to the replica of an endpoint.
func (t *transport) connectTo(c *Config, e *cluster.Endpoint) {
	id, roles := paxos.NodeID(e.Nodes[0].ID), e.Nodes[0].Roles
	r, b := &t.routes[id], &t.builders[0][id]
	if r.lane == nil {
		way, ok := c.Ways[e.Key]
		if last := len(t.links.spare) - 1; t.ports[0].roamer != nil && last >= 0 {
			way, t.links.spare = t.links.spare[last], t.links.spare[:last]
		} else if t.ports[0].roamer != nil || !ok {
			return
		}
		*r = t.routeBy(c, way, id)
		r.link = b.link
		if r.link == nil {
			t.paths.Watch(paxos.SetOf(id))
			r.link = t.addPeer(c, r, paxos.SetOf(id), roles)
		} else {
			t.links.peers, t.links.table[id] = append(t.links.peers, r.link), &r.link.State
			r.link.roaming = roaming{}
		}
		*b = builder{lane: r.lane, peer: r.peer, stream: &t.streams[id], nodes: paxos.SetOf(id),
			link: r.link, listed: b.listed}
		r.link.builder = b
		r.link.fragments = false
		r.link.setFragmenting(true)
	}
	t.roles[id], b.roles = roles, roles
	if p := r.link; p != nil && r.lane.roamer != nil && p.key != e.Key {
		p.key = e.Key
		if e.IP.IsValid() && c.File.LinkLayer() == cluster.LinkUDP4 {
			t.setListed(p, dataplane.Addr{IP: netip.AddrPortFrom(e.IP, e.Port)}, t.now)
		} else if !e.MAC.IsZero() {
			t.setListed(p, dataplane.Addr{MAC: [6]byte(e.MAC)}, t.now)
		}
	}
}
