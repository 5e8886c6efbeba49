package node

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/mem"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/link"
)

// wiring holds the ports of a process and its routes to other endpoints.
type wiring struct {
	ports     []dataplane.Port
	ways      map[string]Way         // by Endpoint.Key
	multicast map[int]dataplane.Peer // as in Config
	mtu       int
	names     *resolver // nil: the transport has no host names
	hints     bool      // the addresses are only hints: one that cannot be used is a silent peer
}

// newWiring opens the ports that reach all other endpoints. On an error it leaves nothing open.
func newWiring(s *Spec, local cluster.Endpoint) (w *wiring, err error) {
	opening := &wiring{
		ways: map[string]Way{}, multicast: map[int]dataplane.Peer{}, mtu: MTU(s.File),
		hints: s.File.Charter != nil,
	}
	w = opening
	defer func() {
		if err != nil {
			opening.close() // not w: the return statement has set it to nil
		}
	}()
	var far, near []cluster.Endpoint
	for _, e := range s.File.Endpoints() {
		switch {
		case e.Key == local.Key:
		case s.Links[e.Key] != nil, s.File.Transport != cluster.TransportUDP &&
			cluster.SameHost(local, e):
			near = append(near, e)
		default:
			far = append(far, e)
		}
	}
	if err := w.openNIC(s, local, append(far, spareEndpoints(s.File)...)); err != nil {
		return nil, err
	}
	for _, e := range near {
		port := s.Links[e.Key]
		if port == nil {
			port, err = openRing(s, local, e, w.mtu)
			if err != nil {
				return nil, err
			}
		}
		w.mtu = min(w.mtu, port.MTU())
		w.ways[e.Key] = Way{Port: len(w.ports), Forward: shareMAC(local, e), Ring: true}
		w.ports = append(w.ports, port)
	}
	return w, s.File.CheckMTU(w.mtu)
}

// spareEndpoints returns an endpoint without an address for each replica that a roster may add.
func spareEndpoints(f *cluster.File) (list []cluster.Endpoint) {
	for i := len(f.Acceptors()); f.Charter != nil && i < paxos.MaxAcceptors; i++ {
		list = append(list, cluster.Endpoint{Key: fmt.Sprint("spare ", i)})
	}
	return list
}

// shareMAC reports whether frames for one of two endpoints of this host may arrive at the other:
// behind one MAC the NIC chooses the queue.
func shareMAC(a, b cluster.Endpoint) bool {
	return a.MAC == b.MAC || a.MAC.IsZero() || b.MAC.IsZero()
}

func (w *wiring) close() {
	for _, p := range w.ports {
		p.Close()
	}
}

// openNIC opens the port to other hosts. Over AF_XDP it does so even if there are none, to count
// frames from unknown peers.
func (w *wiring) openNIC(s *Spec, local cluster.Endpoint, far []cluster.Endpoint) error {
	var port dataplane.Port
	var err error
	switch s.File.Transport {
	case cluster.TransportMem:
		if len(far) > 0 {
			return fmt.Errorf("%s: there is no path from %s to %s: transport \"mem\" joins nodes of "+
				"one host only", s.File.Name, local.Key, far[0].Key)
		}
		return nil
	case cluster.TransportUDP:
		port, err = w.openUDP(s, local, far)
	default:
		port, err = w.openAFXDP(s, local, far)
	}
	if err != nil {
		return err
	}
	w.ports = append(w.ports, port)
	switch {
	case s.File.MTU == 0:
		w.mtu = min(port.MTU(), paxos.MaxMTU)
	case port.MTU() < min(s.File.MTU, link.BaseMTU):
		return fmt.Errorf("%s: mtu is %d, but %s takes frames of at most %d bytes: lower it, or "+
			"raise the interface's", s.File.Name, s.File.MTU, local.Key, port.MTU())
	case port.MTU() < s.File.MTU:
		s.warn("%s: mtu is %d, but %s takes frames of at most %d bytes: longer messages are cut "+
			"to fit, which is slower", s.File.Name, s.File.MTU, local.Key, port.MTU())
	}
	return nil
}

// umemTailBytes is the part of the UMEM that holds the buffer pool.
const umemTailBytes = 8 << 20

// openAFXDP opens the local queue. Endpoints behind one MAC and IP are one peer: their NIC chooses
// the queue, and the process there forwards what is for another.
func (w *wiring) openAFXDP(s *Spec, local cluster.Endpoint,
	far []cluster.Endpoint) (dataplane.Port, error) {
	f := s.File
	if local.Interface == "" {
		return nil, fmt.Errorf("%s: node %d has no interface: give it one (interface = \"eth1\", "+
			"or --interface)", f.Name, local.Nodes[0].ID)
	}
	c := afxdp.Config{
		Interface: local.Interface, Queue: local.Queue, Mode: string(f.Mode),
		Link: string(f.LinkLayer()), EtherType: f.EtherType, VLAN: f.VLAN,
		UDPPort: local.Port, LocalIP: local.IP, Cores: coresOf(s, local),
		CellSize: f.Chunk, MTU: f.MTU, Hugepages: string(f.Hugepages), TailBytes: umemTailBytes,
		BusyPoll: afxdp.BusyPoll{Prefer: f.BusyPoll == cluster.BusyPollPrefer},
		Tell:     func(line string) { s.warn("%s", line) },
	}
	if !local.MAC.IsZero() {
		c.LocalMAC = slices.Clone(local.MAC[:])
	}
	for _, e := range far {
		p := afxdp.PeerAddr{}
		if !e.MAC.IsZero() {
			p.MAC = slices.Clone(e.MAC[:])
		}
		if f.LinkLayer() == cluster.LinkUDP4 && e.Listed() {
			p.IP, p.UDPPort = e.IP, e.Port
		}
		w.ways[e.Key] = Way{Peer: addPeer(&c.Peers, p), Multicast: listensToMulticast(f, e)}
	}
	if f.LinkLayer() == cluster.LinkEthernet {
		mac := f.GroupMAC()
		if listensToMulticast(f, local) { // even if f.Multicast is off: peers may have it on
			c.Listen = []net.HardwareAddr{mac}
		}
		if f.Multicast {
			w.multicast[len(w.ports)] = addPeer(&c.Peers, afxdp.PeerAddr{MAC: mac})
		}
	}
	return afxdp.Open(c)
}

// coresOf returns the core that the loop will be pinned to, if any.
func coresOf(s *Spec, local cluster.Endpoint) []int {
	core := s.Core
	if core == CoreOfFile {
		core = local.Core
	}
	if core == dataplane.NoCore {
		return nil
	}
	return []int{core}
}

// listensToMulticast reports whether an endpoint receives frames to the group's multicast address:
// acceptors and learners do, unless they share their NIC. (fanout.go says why.)
func listensToMulticast(f *cluster.File, e cluster.Endpoint) bool {
	return slices.ContainsFunc(e.Nodes,
		func(n cluster.Node) bool { return n.Roles&(cluster.Acceptor|cluster.Learner) != 0 }) &&
		!slices.ContainsFunc(f.Endpoints(),
			func(o cluster.Endpoint) bool { return o.Key != e.Key && o.MAC == e.MAC })
}

func addPeer(peers *[]afxdp.PeerAddr, p afxdp.PeerAddr) dataplane.Peer {
	for i, q := range *peers {
		if net.HardwareAddr(q.MAC).String() == p.MAC.String() && q.IP == p.IP &&
			q.UDPPort == p.UDPPort && (p.MAC != nil || p.IP.IsValid()) {
			return dataplane.Peer(i)
		}
	}
	*peers = append(*peers, p)
	return dataplane.Peer(len(*peers) - 1)
}

// ringPrefix begins the names of a cluster's rings in shared memory.
func ringPrefix(cluster uint64) string { return fmt.Sprintf("wirepaxos-%016x-", cluster) }

// RemoveRings removes the rings that killed processes of a cluster left in shared memory. Call it
// when no process of the cluster runs.
func RemoveRings(cluster uint64) error {
	paths, err := filepath.Glob(filepath.Join(mem.DefaultDir, ringPrefix(cluster)+"*"))
	for _, path := range paths {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// openRing opens the local side of the ring to another process of this host.
func openRing(s *Spec, local, other cluster.Endpoint, mtu int) (dataplane.Port, error) {
	low, high, side := local.Nodes[0].ID, other.Nodes[0].ID, mem.A
	if low > high {
		low, high, side = high, low, mem.B
	}
	return mem.OpenShared(mem.Config{
		Name: ringPrefix(s.File.Cluster) + fmt.Sprintf("%d-%d-%d", s.File.Group, low, high),
		Side: side, MTU: mtu, Frames: cmp.Or(s.File.RingFrames, 2048),
	})
}

// joinFrames is how many frames a ring of Join holds.
const joinFrames = 2048

// Join connects each pair of endpoints by a memory ring, for processes that run in one program. It
// returns the Spec.Links of each endpoint. On an error it leaves nothing open.
func Join(f *cluster.File, keys []string) ([]map[string]dataplane.Port, error) {
	links := make([]map[string]dataplane.Port, len(keys))
	for i := range keys {
		links[i] = map[string]dataplane.Port{}
		for k := range i {
			a, b, err := mem.NewPair(mem.Config{Name: keys[k] + "-" + keys[i], MTU: MTU(f),
				Frames: joinFrames})
			if err != nil {
				for _, ports := range links {
					for _, port := range ports {
						port.Close()
					}
				}
				return nil, err
			}
			links[k][keys[i]], links[i][keys[k]] = a, b
		}
	}
	return links, nil
}

// OpenPort opens the network port of the Spec's nodes as Open does, but runs no role on it. It
// returns the port's peer for each endpoint of far. The caller closes the port.
func OpenPort(s Spec, far []cluster.Endpoint) (dataplane.Port, []dataplane.Peer, error) {
	local, err := s.endpoint()
	if err != nil {
		return nil, nil, err
	}
	if s.File.Transport == cluster.TransportMem {
		return nil, nil, fmt.Errorf("%s: transport mem has no network port: use afxdp or udp",
			s.File.Name)
	}
	w := &wiring{ways: map[string]Way{}, multicast: map[int]dataplane.Peer{}}
	if err := w.openNIC(&s, local, far); err != nil {
		w.close()
		return nil, nil, err
	}
	peers := make([]dataplane.Peer, len(far))
	for i, e := range far {
		peers[i] = w.ways[e.Key].Peer
	}
	return w.ports[0], peers, nil
}
