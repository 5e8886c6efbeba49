package node

import (
	"net/netip"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node/internal/wiring"
)

// namedHosts returns the peers and seeds that have host names. A host's peer is its node id, or
// MaxNodes plus the position of a seed. Any goroutine may call it.
func (n *Node) namedHosts() (hosts []wiring.Host) {
	for _, e := range n.currentFile().Endpoints() {
		id := e.Nodes[0].ID
		if e.Address != "" && !n.here.Has(paxos.NodeID(id)) {
			hosts = append(hosts,
				wiring.Host{Peer: dataplane.Peer(id), Name: e.Address, Port: e.Port})
		}
	}
	if n.roster != nil {
		n.roster.View().NamedSeeds(func(index int, name string, port uint16) {
			hosts = append(hosts, wiring.Host{Peer: dataplane.Peer(paxos.MaxNodes + index),
				Name: name, Port: port, Quiet: true})
		})
	}
	return hosts
}

// needsLookup reports whether one of namedHosts may have another address.
func (n *Node) needsLookup(now paxos.Time, host dataplane.Peer) bool {
	if host >= paxos.MaxNodes {
		return n.roster.NeedsLookup(int(host - paxos.MaxNodes))
	}
	return n.net.IsUnheard(paxos.NodeID(host), now) || n.mayBeCopy(paxos.NodeID(host))
}

// mayBeCopy reports whether the process that is heard for an acceptor has no vote. The one with the
// votes may run at the address to which the acceptor's name leads by now (H7).
func (n *Node) mayBeCopy(id paxos.NodeID) bool {
	return n.reports != nil && n.net.Roles(id)&cluster.Acceptor != 0 && n.reports.LacksVote(id)
}

// takeLookup records the address of one of namedHosts.
func (n *Node) takeLookup(now paxos.Time, host dataplane.Peer, a dataplane.Addr) {
	if host >= paxos.MaxNodes {
		n.roster.SetSeedAddr(int(host-paxos.MaxNodes), a)
		return
	}
	id := paxos.NodeID(host)
	n.net.SetListed(id, a, now)
	if n.mayBeCopy(id) {
		n.net.ProbeListed(id)
	}
}

// LookUpNames resolves the host names of the peers that the node does not hear. resolve returns the
// zero address for an unknown name. Call it between two cycles. A Process does that by itself.
func (n *Node) LookUpNames(now paxos.Time, resolve func(name string) netip.Addr) {
	for _, h := range n.namedHosts() {
		if !n.needsLookup(now, h.Peer) {
			continue
		}
		if ip := resolve(h.Name); ip.IsValid() {
			n.takeLookup(now, h.Peer, dataplane.Addr{IP: netip.AddrPortFrom(ip, h.Port)})
		}
	}
}
