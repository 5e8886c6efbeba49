package cluster

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"wirepaxos/dataplane"
)

// Endpoint is the address of one process, which runs its nodes on one loop.
//
// Nodes share an endpoint if they have the same MAC and queue (AF_XDP with LinkEthernet), the same
// IP and queue (AF_XDP with LinkUDP4), the same IP and port (UDP), or the same endpoint name
// (memory). A node inherits omitted keys from the others. Validate refuses contradictions. A client
// without an address has an endpoint of its own.
//
// Endpoints of one host talk through shared memory: a switch does not send a frame back to the port
// that it came from.
type Endpoint struct {
	Key       string     // the same in all processes: "02:00:00:00:00:01/0", "10.0.0.1:7471", "a"
	Nodes     []Node     // by id
	Interface string     // "": not given
	Queue     int        // AF_XDP
	MAC       MAC        // zero: not given
	IP        netip.Addr // invalid: not given
	Address   string     // host name; "": not given, or IP is
	Bind      string     // as in Node
	Port      uint16     // of the nodes, or the file's UDPPort
	Core      int        // or dataplane.NoCore
	Host      string     // its name, or else an address; the same for all endpoints of a machine
	Idle      Idle       // of the nodes, or the file's
}

// Has reports whether node id runs on the endpoint.
func (e *Endpoint) Has(id uint16) bool {
	return slices.ContainsFunc(e.Nodes, func(n Node) bool { return n.ID == id })
}

// SameHost reports whether two endpoints of one file are on one machine. They are if they share the
// host's name, a MAC or an IP, directly or through other endpoints. In memory, all are.
func SameHost(a, b Endpoint) bool { return a.Host == b.Host }

// Endpoints returns the endpoints of all nodes, in the order of their lowest node ids.
func (f *File) Endpoints() []Endpoint {
	ends, _ := f.endpoints()
	return ends
}

// EndpointOf returns the endpoint that node id runs on.
func (f *File) EndpointOf(id uint16) (Endpoint, error) {
	for _, e := range f.Endpoints() {
		if e.Has(id) {
			return e, nil
		}
	}
	_, err := f.Node(id)
	return Endpoint{}, err
}

// endpoints returns the endpoints and the first contradiction between their nodes.
func (f *File) endpoints() ([]Endpoint, error) {
	var ends []Endpoint
	var fault error
	for _, n := range f.having(0) {
		key := f.endpointKey(n.normalized())
		i := slices.IndexFunc(ends, func(e Endpoint) bool { return e.Key == key })
		if i < 0 {
			i = len(ends)
			ends = append(ends, Endpoint{Key: key, Queue: n.Queue, Core: dataplane.NoCore})
		}
		if field := ends[i].join(f, n); field != "" && fault == nil {
			fault = f.NodeError(n, field,
				"%s differs from that of node %d, which has the same endpoint %s: "+
					"write the same, or give the node another endpoint", field,
				ends[i].Nodes[0].ID, key)
		}
	}
	for i := range ends {
		if ends[i].Idle == "" {
			ends[i].Idle = f.Idle
		}
	}
	if err := f.nameHosts(ends); err != nil && fault == nil {
		fault = err
	}
	return ends, fault
}

func (f *File) endpointKey(n Node) string {
	switch {
	case f.Transport == TransportMem:
		if n.Endpoint == "" {
			return strconv.Itoa(int(n.ID))
		}
		return n.Endpoint
	case n.isUnlisted():
		return fmt.Sprintf("client %d", n.ID)
	case f.Transport == TransportUDP:
		return hostPort(n.Advertised(), f.portOf(n))
	case f.Link == LinkUDP4:
		return fmt.Sprintf("%s/%d", n.IP, n.Queue)
	}
	return fmt.Sprintf("%s/%d", n.MAC, n.Queue)
}

func (f *File) portOf(n Node) uint16 {
	if n.Port != 0 {
		return n.Port
	}
	return f.UDPPort
}

// join adds node n and returns the key in which it contradicts earlier nodes, or "".
func (e *Endpoint) join(f *File, n Node) (contradicts string) {
	e.Nodes = append(e.Nodes, n)
	adopt(&e.Core, n.Core, dataplane.NoCore, "core", &contradicts)
	adopt(&e.Idle, n.Idle, "", "idle", &contradicts)
	adopt(&e.Host, n.Host, "", "host", &contradicts)
	if f.Transport == TransportMem { // it uses no addresses
		return contradicts
	}
	adopt(&e.Interface, n.Interface, "", "interface", &contradicts)
	adopt(&e.MAC, n.MAC, MAC{}, "mac", &contradicts)
	n = n.normalized()
	adopt(&e.IP, n.IP, netip.Addr{}, "ip", &contradicts)
	adopt(&e.Address, n.Address, "", "ip", &contradicts)
	adopt(&e.Bind, n.Bind, "", "bind", &contradicts)
	if f.LinkLayer() == LinkUDP4 {
		adopt(&e.Port, f.portOf(n), 0, "port", &contradicts)
	}
	return contradicts
}

// adopt sets *have to value if it is unset (none). If both are set and differ, it notes the key.
func adopt[T comparable](have *T, value, none T, key string, contradicts *string) {
	switch {
	case value == none || value == *have:
	case *have == none:
		*have = value
	case *contradicts == "":
		*contradicts = key
	}
}

// nameHosts sets Host to the same name for all endpoints of one machine.
func (f *File) nameHosts(ends []Endpoint) error {
	machine := make([]int, len(ends)) // endpoint -> lowest endpoint of the same machine
	for i := range ends {
		machine[i] = i
	}
	for i := range ends {
		for j := range ends[:i] {
			if f.shareMachine(&ends[i], &ends[j]) {
				merge(machine, i, j)
			}
		}
	}
	names := make([]string, len(ends))
	for i, m := range machine {
		if name := ends[i].Host; name != "" && names[m] != "" && name != names[m] {
			return f.NodeError(ends[i].Nodes[0], "host",
				"host %q has an address of host %q: write one name", name, names[m])
		} else if name != "" {
			names[m] = name
		}
	}
	for i, m := range machine {
		if names[m] == "" {
			names[m] = f.unnamedHost(&ends[m])
		}
		ends[i].Host = names[m]
	}
	return nil
}

// shareMachine reports whether two endpoints share a name or an address.
func (f *File) shareMachine(a, b *Endpoint) bool {
	return f.Transport == TransportMem || a.Host != "" && a.Host == b.Host ||
		!a.MAC.IsZero() && a.MAC == b.MAC ||
		a.advertised() != "" && a.advertised() == b.advertised()
}

// merge records that endpoints i and j are on the same machine.
func merge(machine []int, i, j int) {
	from, to := max(machine[i], machine[j]), min(machine[i], machine[j])
	for k := range machine {
		if machine[k] == from {
			machine[k] = to
		}
	}
}

// unnamedHost returns the address that serves as the name of a machine.
func (f *File) unnamedHost(e *Endpoint) string {
	switch {
	case f.Transport == TransportMem:
		return "local"
	case !e.MAC.IsZero():
		return e.MAC.String()
	}
	return cmp.Or(e.advertised(), e.Key)
}

// GroupMAC returns the multicast address of the group: locally administered, and most likely not
// that of another group.
func (f *File) GroupMAC() net.HardwareAddr {
	// the upper bits of x depend on all bits of both
	x := (f.Cluster ^ uint64(f.Group)<<48) * 0x9E3779B97F4A7C15
	return net.HardwareAddr{0x03, 'W', 'P', byte(x >> 56), byte(x >> 48), byte(x >> 40)}
}
