package wiring

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/nic"
	"wirepaxos/internal/netlist"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node/internal/transport"
)

// umemTailBytes is the part of the UMEM that holds the buffer pool.
const umemTailBytes = 8 << 20

// openAFXDP opens the local queue. Endpoints behind one MAC and IP are one peer: their NIC chooses
// the queue, and the process there forwards what is for another.
func (w *Wiring) openAFXDP(far []cluster.Endpoint) (dataplane.Port, error) {
	f, local := w.config.File, w.config.Local
	if local.Interface == "" {
		return nil, fmt.Errorf("%s: node %d has no interface: give it one (interface = \"eth1\", "+
			"or --interface)", f.Name, local.Nodes[0].ID)
	}
	c := afxdp.Config{
		Interface: local.Interface, Queue: local.Queue, Mode: string(f.Mode),
		Link: string(f.LinkLayer()), EtherType: f.EtherType, VLAN: f.VLAN,
		UDPPort: local.Port, LocalIP: local.IP, Cores: w.config.Cores,
		CellSize: f.Chunk, MTU: f.MTU, Hugepages: string(f.Hugepages), TailBytes: umemTailBytes,
		Sleeps: w.config.Sleeps, Holder: w.holder, BeforeAttach: w.prepareXDP,
		Cancel: w.config.Cancel,
		Tell:   func(line string) { w.config.Warn("%s", line) },
	}
	steering := f.SteeringOf(local)
	c.Steer = steering.Command(local.Interface)
	if receiver := steering.Receiver(); receiver.Key != local.Key {
		c.ReceivedBy = receiver.Name()
	}
	if !w.config.Brief {
		c.BusyPoll.Prefer = f.BusyPoll == cluster.BusyPollPrefer
		c.Retune = w.retune
	}
	if !local.MAC.IsZero() {
		c.LocalMAC = slices.Clone(local.MAC[:])
		if warning := MACWarning(w.config.File, local); warning != "" {
			w.config.Warn("%s", warning)
		}
	}
	for _, e := range far {
		p := afxdp.PeerAddr{}
		if !e.MAC.IsZero() {
			p.MAC = slices.Clone(e.MAC[:])
		}
		if f.LinkLayer() == cluster.LinkUDP4 && e.Listed() {
			p.IP, p.UDPPort = e.IP, e.Port
		}
		w.Ways[e.Key] = transport.Way{Peer: addPeer(&c.Peers, p),
			Multicast: listensToMulticast(f, e)}
	}
	if f.LinkLayer() == cluster.LinkEthernet {
		mac := f.GroupMAC()
		if listensToMulticast(f, local) { // even if f.Multicast is off: peers may have it on
			c.Listen = []net.HardwareAddr{mac}
		}
		if f.Multicast {
			w.Multicast[len(w.Ports)] = addPeer(&c.Peers, afxdp.PeerAddr{MAC: mac})
		}
	}
	return afxdp.Open(c)
}

// holder names the process that has the local queue, or returns "".
func (w *Wiring) holder(index, queues int) string {
	holders, _ := nic.Holders(index, queues) // none if the kernel does not tell
	for _, h := range holders {
		if h.Queue == w.config.Local.Queue {
			return h.Who()
		}
	}
	return ""
}

// retune keeps the settings of `wirepaxos nic tune` true for the port. A process that may not
// change them says nothing here: the port warns of a deferral that does not suit it.
func (w *Wiring) retune(name string, polls bool) {
	options := nic.Options{Dirs: nic.DefaultDirs(), Logf: w.config.Warn}
	err := nic.Retune(options, name, w.config.Local.Queue, polls)
	isForbidden := errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EROFS)
	if err != nil && !isForbidden {
		w.config.Warn("the tuning of %s could not be kept up: %v", name, err)
	}
}

// prepareXDP turns off the offloads that join packets, so that `wirepaxos nic restore` knows them.
func (w *Wiring) prepareXDP(name string) {
	options := nic.Options{Dirs: nic.DefaultDirs(), Logf: w.config.Warn}
	changed, err := nic.PrepareXDP(options, name)
	if changed {
		w.config.Warn("%s: XDP does not work with LRO or hardware GRO. When no node runs, "+
			"`wirepaxos nic restore %[1]s` turns them on again", name)
	} else if err != nil {
		w.config.Warn("%s: the XDP program may turn LRO and hardware GRO off until the next boot, "+
			"since they could not be recorded: %v", name, err)
	}
}

// MACWarning returns a warning if an AF_XDP endpoint is listed with an address that is not its
// NIC's, or "". It asks the kernel, since an operator can correct the NIC at any time.
func MACWarning(f *cluster.File, local cluster.Endpoint) string {
	link, err := netlist.ByName(local.Interface)
	if err != nil { // the port says why
		return ""
	}
	return macWarning(f, local, link)
}

// macWarning has advice for a wrong id, for a slip in the file, and for a copy of a node on another
// machine. The peers cannot tell such a copy from that node.
func macWarning(f *cluster.File, local cluster.Endpoint, link *net.Interface) string {
	hasAddress := link.Flags&net.FlagUp != 0 && len(link.HardwareAddr) > 0
	if !hasAddress || local.MAC.IsZero() || slices.Equal(link.HardwareAddr, local.MAC[:]) {
		return ""
	}
	for _, e := range f.Endpoints() {
		if slices.Equal(link.HardwareAddr, e.MAC[:]) {
			return fmt.Sprintf("node %d runs on %s, whose address %v is that of node %d, so the NIC "+
				"drops what peers send: start this process with --id %[4]d, or on the other machine",
				local.Nodes[0].ID, link.Name, e.MAC, e.Nodes[0].ID)
		}
	}
	return fmt.Sprintf("node %d is listed with the address %v, but %s has %v, so the NIC drops "+
		"what peers send: write mac = \"%[4]v\" into the cluster file of all nodes, and restart "+
		"them. If that node runs on another machine, stop this process now", local.Nodes[0].ID,
		local.MAC, link.Name, link.HardwareAddr)
}

// listensToMulticast reports whether an endpoint receives frames to the group's multicast address:
// acceptors and learners do, unless they share their NIC. If the process that gets a frame for all
// of them had died, the others would miss it.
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
