package node

import (
	"strings"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
)

// drop counts a received frame, or a message in it, that is dropped.
func (t *transport) drop(l *lane, from dataplane.Peer, why paxos.Drop) {
	t.counters.Dropped[why]++
	l.dropped[from%paxos.MaxNodes][why]++ // a port has fewer peers than there may be nodes
}

// drops are frames from one source that were dropped for one reason.
type drops struct {
	lane  *lane
	port  dataplane.Info
	from  dataplane.Peer // NoPeer: from addresses that are not in the cluster file
	why   string
	count uint64
}

// unknownPeer is the reason for frames that the port dropped because of their source address.
const unknownPeer = "stranger"

// logDrops logs the frames dropped since the last call. inspect runs a function on the loop.
func (p *Process) logDrops(inspect func(read func()) error) {
	var list []drops
	var routes [paxos.MaxNodes]route // they change with the roster
	read := func() { list, routes = p.node.net.takeDrops(), p.node.net.routes }
	if p.spec.Log == nil || inspect(read) != nil {
		return // the loop hangs; the next call retries
	}
	for _, d := range list {
		fields := []any{"node", p.node.net.id.process, "reason", d.why, "count", d.count}
		if d.from == dataplane.NoPeer {
			fields = append(fields, "interface", d.port.Interface, "queue", d.port.Queue)
			if d.why == unknownPeer {
				fields = append(fields, "address", d.port.Stranger) // of the last one
			}
		} else {
			address, peers := p.nodesAt(&routes, d.lane, d.from)
			if d.from == d.lane.unknown {
				address = d.port.Stranger
			}
			fields = append(fields, "address", address, "peers", peers)
		}
		p.spec.Log.Warn("frames were dropped", fields...)
	}
}

// takeDrops returns what was dropped since the last call.
func (t *transport) takeDrops() (list []drops) {
	for _, l := range t.ports {
		add := func(from dataplane.Peer, why string, count uint64) {
			if count > 0 {
				list = append(list, drops{l, l.port.Info(), from, why, count})
			}
		}
		for from := range l.dropped {
			for why, count := range l.dropped[from] {
				add(dataplane.Peer(from), paxos.Drop(why).String(), count)
			}
		}
		clear(l.dropped[:])
		c := l.port.Counters()
		add(dataplane.NoPeer, unknownPeer, c.RxStrangers-l.reported.RxStrangers)
		add(dataplane.NoPeer, "malformed", c.RxMalformed-l.reported.RxMalformed)
		l.reported = *c
	}
	return list
}

// nodesAt returns the address of a peer as the cluster file has it, and the nodes there. Behind one
// NIC there may be several.
func (p *Process) nodesAt(routes *[paxos.MaxNodes]route, l *lane,
	from dataplane.Peer) (address string, nodes []paxos.NodeID) {
	var keys []string
	for _, e := range p.file().Endpoints() {
		if r := &routes[e.Nodes[0].ID]; r.lane != l || r.peer != from {
			continue
		}
		keys = append(keys, e.Key)
		for _, n := range e.Nodes {
			nodes = append(nodes, paxos.NodeID(n.ID))
		}
	}
	return strings.Join(keys, " "), nodes
}
