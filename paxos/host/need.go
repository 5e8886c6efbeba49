package host

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/doctor"
	"wirepaxos/internal/netlist"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// groupPlace returns " of group N" if there are several groups.
func groupPlace(f *cluster.File, groups int) string {
	if groups == 1 {
		return ""
	}
	return fmt.Sprintf(" of group %d", f.Group)
}

// AddNeed adds the machine requirements of some endpoints to need. f is one group's view of the
// file, and groups is the number of groups.
func AddNeed(need *doctor.Need, f *cluster.File, ends []cluster.Endpoint, groups int) {
	place := groupPlace(f, groups)
	need.AFXDP = f.Transport == cluster.TransportAFXDP
	for i := range ends {
		e := &ends[i]
		name := e.Name() + place
		idle := e.Idle.Resolve(e.Core != dataplane.NoCore)
		loop := doctor.Loop{Name: name, Core: e.Core, Spins: idle == cluster.IdleSpin}
		if need.AFXDP {
			loop.Interface = e.Interface
			need.HugePages, need.Cell = f.Hugepages == cluster.HugepagesOn, f.Chunk
			n := nicOf(f, e, name)
			n.Sleeps = idle.Sleeps()
			need.NICs = append(need.NICs, n)
		}
		if f.Transport == cluster.TransportUDP {
			need.UDPInterfaces = append(need.UDPInterfaces, udpInterfaces(e)...)
			polls := f.BusyPoll == cluster.BusyPollPrefer && !idle.Sleeps()
			need.UDPPolls = need.UDPPolls || polls
		}
		need.Loops = append(need.Loops, loop)
	}
}

// udpInterfaces returns the interfaces on which an endpoint's UDP socket may receive: the one with
// its address, or else all that have an address. It leaves the loopback interface out.
func udpInterfaces(e *cluster.Endpoint) (names []string) {
	m, err := thisMachine("")
	if err != nil || e.IP.IsLoopback() {
		return nil
	}
	if name := m.interfaces[e.IP.String()]; name != "" {
		return []string{name}
	}
	for address, name := range m.interfaces {
		ip, err := netip.ParseAddr(address)
		if err == nil && ip.IsGlobalUnicast() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func nicOf(f *cluster.File, e *cluster.Endpoint, name string) doctor.NIC {
	n := doctor.NIC{
		Name: name, Interface: e.Interface, Queue: e.Queue, Mode: string(f.Mode),
		UDP: f.LinkLayer() == cluster.LinkUDP4, MTU: f.MTU, VLAN: int(f.VLAN),
		EtherType: f.EtherType, Port: e.Port, IP: e.IP,
		BusyPoll: f.BusyPoll == cluster.BusyPollPrefer,
	}
	if n.MTU == 0 { // frames are as long as the interface allows
		n.MTU = paxos.MinMTU
	}
	if !e.MAC.IsZero() {
		n.MAC = net.HardwareAddr(slices.Clone(e.MAC[:]))
	}
	if n.UDP {
		n.Routed = routedPeers(f, e)
	}
	n.Shared = slices.ContainsFunc(f.Endpoints(), func(other cluster.Endpoint) bool {
		sameMAC := !e.MAC.IsZero() && other.MAC == e.MAC
		sameIP := e.IP.IsValid() && other.IP == e.IP
		return other.Key != e.Key && (sameMAC || sameIP)
	})
	s := f.SteeringOf(*e)
	n.MatchIP = s.IP.IsValid()
	for _, other := range s.Endpoints {
		if other.Key != e.Key {
			n.Alike = append(n.Alike, doctor.Sharer{Name: other.Name(), Queue: other.Queue})
		}
	}
	return n
}

// routedPeers returns the IP addresses on other hosts for which the file has no MAC.
func routedPeers(f *cluster.File, e *cluster.Endpoint) (ips []netip.Addr) {
	for _, peer := range f.Endpoints() {
		isRouted := peer.IP.IsValid() && peer.MAC.IsZero() && !cluster.SameHost(peer, *e)
		if isRouted && !slices.Contains(ips, peer.IP) {
			ips = append(ips, peer.IP)
		}
	}
	return ips
}

// EndpointsHere returns the endpoints whose address an interface of this network namespace has.
func EndpointsHere(f *cluster.File) (ends []cluster.Endpoint, err error) {
	interfaces, err := netlist.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list the interfaces of this machine: %w", err)
	}
	macs, ips := map[string]bool{}, map[netip.Addr]bool{}
	for _, i := range interfaces {
		macs[i.HardwareAddr.String()] = true
		for _, prefix := range i.Prefixes {
			ips[prefix.Addr()] = true
		}
	}
	for _, e := range f.Endpoints() {
		if f.Transport == cluster.TransportMem || !e.MAC.IsZero() && macs[e.MAC.String()] ||
			e.IP.IsValid() && ips[e.IP] {
			ends = append(ends, e)
		}
	}
	if len(ends) == 0 {
		return nil, fmt.Errorf(
			"%s: no node has a MAC or an IP of this machine: name the nodes that "+
				"shall run here with --id", f.Name)
	}
	return ends, nil
}

// EndpointsOf returns the endpoints of some nodes, each once.
func EndpointsOf(f *cluster.File, ids []uint16) (ends []cluster.Endpoint, err error) {
	for _, id := range ids {
		e, err := f.EndpointOf(id)
		if err != nil {
			return nil, err
		}
		same := func(other cluster.Endpoint) bool { return other.Key == e.Key }
		if !slices.ContainsFunc(ends, same) {
			ends = append(ends, e)
		}
	}
	return ends, nil
}
