package host

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"

	"wirepaxos/internal/netlist"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/storage"
)

// lookupTimeout limits the lookup of one name.
const lookupTimeout = 5 * time.Second

// Locate returns the id of this machine's node in a file of cluster.FromPeers. With AF_XDP it also
// sets that node's interface. id and iface are the user's choices, or 0 and "".
//
// The node is the one with a MAC or an IP address of this machine, or of iface. Otherwise it is the
// one with this machine's host name: "kv-0" is "kv-0.kv.example", even if that does not resolve
// yet. Otherwise it is the one whose name resolves to an address of this machine.
func Locate(ctx context.Context, f *cluster.File, id uint16, iface string) (uint16, error) {
	m, err := thisMachine(iface)
	if err == nil && id == 0 {
		id, err = m.find(ctx, f)
	}
	if err != nil {
		return 0, err
	}
	for i := range f.Nodes {
		n := &f.Nodes[i]
		if n.ID == id && n.Interface == "" && f.Transport == cluster.TransportAFXDP {
			n.Interface = iface
			if iface == "" {
				n.Interface = m.interfaceOf(*n)
			}
		}
	}
	return id, nil
}

// locateWith is Locate for a replica with a state directory. A replica that has run before
// needs no entry in the list: locateWith adds its last address to f, if the list has no address of
// this machine for it.
func locateWith(ctx context.Context, f *cluster.File, id uint16, iface,
	stateDir string) (uint16, error) {
	located, err := Locate(ctx, f, id, iface)
	last, known := lastNode(stateDir)
	m, unlisted := thisMachine(iface)
	if !known || unlisted != nil {
		return located, err
	}
	n, missing := f.Find(cluster.Replica, located)
	address := config.AddressOf(f, last)
	last.ID = bootstrap.Charter{Servers: config.Servers(f)}.At(address).ID
	if err == nil && missing == nil && !m.staysAt(ctx, last, n, id != 0) {
		return located, nil
	}
	if last.ID == 0 {
		for last.ID = 1; slices.ContainsFunc(f.Nodes,
			func(n cluster.Node) bool { return n.ID == last.ID }); {
			last.ID++
		}
		if _, err := f.AddNode(last); err != nil {
			return 0, err
		}
	}
	return Locate(ctx, f, last.ID, iface)
}

// staysAt reports whether a replica keeps its last address, in place of that of the located node.
// last has the id that the list gives that address, or 0. isChosen says that the user has named the
// located node.
func (m *machine) staysAt(ctx context.Context, last, located cluster.Node, isChosen bool) bool {
	if isChosen {
		return !m.has(ctx, located) && m.has(ctx, last)
	}
	return last.ID != 0 && m.has(ctx, last)
}

// lastNode returns the node of a state directory at its last address, if it has a cluster.
func lastNode(stateDir string) (n cluster.Node, known bool) {
	if _, err := os.Stat(stateDir); err != nil {
		return n, false
	}
	pin, kept, err := storage.OpenPin(stateDir)
	if err != nil { // node.Found reports it
		return n, false
	}
	pin.Close()
	if kept == nil || kept.Phase < bootstrap.Pinned {
		return n, false
	}
	n, err = config.ParseAddress(kept.Node(kept.ID).Address, 0)
	return n, err == nil
}

// machine has the names and addresses by which a node finds itself.
type machine struct {
	name       string
	interfaces map[string]string // by MAC and by IP address
	lookup     func(ctx context.Context, network, name string) ([]netip.Addr, error)
}

// thisMachine returns this machine with all its interfaces, or with the named one.
func thisMachine(only string) (*machine, error) {
	all, err := netlist.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("list the interfaces of this machine: %w", err)
	}
	m := &machine{interfaces: map[string]string{}, lookup: net.DefaultResolver.LookupNetIP}
	m.name, _ = os.Hostname() // without it, addresses decide
	if only != "" {
		if link, err := netlink.LinkByName(only); err == nil {
			only = link.Attrs().Name // the list has no alternative names
		}
	}
	// A VLAN has the MAC of its NIC, and comes later in the list.
	for _, i := range slices.Backward(all) {
		if only != "" && i.Name != only {
			continue
		}
		m.interfaces[i.HardwareAddr.String()] = i.Name
		for _, prefix := range i.Prefixes {
			m.interfaces[prefix.Addr().String()] = i.Name
		}
	}
	if only != "" && len(m.interfaces) == 0 {
		return nil, fmt.Errorf("--interface %s does not exist: see `wirepaxos nic list`", only)
	}
	return m, nil
}

// interfaceOf returns the interface with the MAC or the IP address of a node, or "".
func (m *machine) interfaceOf(n cluster.Node) string {
	if !n.MAC.IsZero() && m.interfaces[n.MAC.String()] != "" {
		return m.interfaces[n.MAC.String()]
	}
	return m.interfaces[n.IP.String()]
}

// has reports whether the address of a node is one of this machine. So is every loopback address,
// although the interface lists only one.
func (m *machine) has(ctx context.Context, n cluster.Node) bool {
	isLocal := m.interfaceOf(n) != "" || n.IP.IsLoopback()
	return isLocal || (n.Address != "" && m.resolvesHere(ctx, n.Address))
}

// find returns the only node of this machine.
func (m *machine) find(ctx context.Context, f *cluster.File) (uint16, error) {
	named := func(n cluster.Node) bool {
		a, b := n.Address+".", strings.ToLower(m.name)+"."
		return n.Address != "" && m.name != "" &&
			(strings.HasPrefix(a, b) || strings.HasPrefix(b, a))
	}
	var several []uint16
	for _, isHere := range []func(cluster.Node) bool{
		func(n cluster.Node) bool { return m.interfaceOf(n) != "" }, named,
		func(n cluster.Node) bool { return n.Address != "" && m.resolvesHere(ctx, n.Address) },
	} {
		var ids []uint16
		for _, n := range f.Nodes {
			if n.Roles != cluster.Client && isHere(n) {
				ids = append(ids, n.ID)
			}
		}
		if len(ids) == 1 {
			return ids[0], nil
		}
		if len(ids) > 1 {
			several = ids
		}
	}
	if several != nil {
		return 0, fmt.Errorf("%s: nodes %v are all on this machine: choose one with --id", f.Name,
			several)
	}
	if f.LinkLayer() == cluster.LinkEthernet {
		return 0, fmt.Errorf("%s: no MAC is that of this machine or its --interface: list the one "+
			"that `wirepaxos nic list` shows", f.Name)
	}
	return 0, fmt.Errorf("%s: no peer has an address of this machine or its name %q: give its "+
		"place in the list with --id", f.Name, m.name)
}

func (m *machine) resolvesHere(ctx context.Context, name string) bool {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ips, _ := m.lookup(ctx, "ip", name) // a name that does not resolve is another machine's
	return slices.ContainsFunc(ips,
		func(ip netip.Addr) bool { return m.interfaces[ip.Unmap().String()] != "" })
}
