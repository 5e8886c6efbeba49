package node

import (
	"net/netip"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// loopbackFrames counts the frames that a UDP socket has received from its own machine. The kernel
// passes them on without the NIC, whatever interface has the socket's address.
func loopbackFrames(f *cluster.File, local cluster.Endpoint, links *control.Status) (n uint64) {
	if f.Transport != cluster.TransportUDP {
		return 0
	}
	var near paxos.NodeSet
	for _, e := range f.Endpoints() {
		if cluster.SameHost(local, e) {
			near |= paxos.SetOf(paxos.NodeID(e.Nodes[0].ID))
		}
	}
	for _, peer := range links.Peers { // the file may have no address for a client
		at, err := netip.ParseAddrPort(peer.Address)
		if err == nil && (at.Addr().IsLoopback() || at.Addr() == local.IP) {
			near |= paxos.SetOf(peer.Node)
		}
	}
	for _, sender := range links.Senders {
		if near.Has(sender.Node) {
			n += sender.Frames
		}
	}
	return n
}
