package replica

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/call"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/seal"
)

// members keeps a Client's peers at the addresses of the present replicas. It has their names from
// the configuration and from the roster. Each address of a name is a peer. Only the driver and
// Client.do use it.
type members struct {
	client  *Client
	file    *cluster.File
	keyFile string
	keys    seal.Keys
	guard   *seal.Guard // for bootstrap frames; nil: none was sent under these keys
	nonce   uint64      // of the bootstrap queries

	listed, named []*member                     // by the configuration, and by the roster
	peers         [call.MaxPeers]dataplane.Addr // zero: the peer is free
	version       uint32                        // of the latest roster
	changed       chan struct{}                 // wakes follow
}

// member is a replica's name or address.
type member struct {
	host      string // "": there is nothing to look up
	port      uint16
	addresses []dataplane.Addr
}

// followPause is the time between two rounds of follow.
const followPause = time.Second

// lookupIP resolves a name. Tests replace it.
var lookupIP = net.DefaultResolver.LookupNetIP

func (m *members) init(c *Client, f *cluster.File, keyFile string, replicas []cluster.Endpoint) {
	*m = members{client: c, file: f, keyFile: keyFile, nonce: rand.Uint64(),
		changed: make(chan struct{}, 1)}
	for _, e := range replicas {
		m.listed = append(m.listed, m.memberAt(e.MAC, e.IP, e.Address, e.Port))
	}
	m.assign()
}

// memberAt returns the member with an address. A name that is known keeps its addresses.
func (m *members) memberAt(mac cluster.MAC, ip netip.Addr, host string, port uint16) *member {
	port = cmp.Or(port, m.file.UDPPort)
	switch {
	case m.file.LinkLayer() == cluster.LinkEthernet:
		return &member{addresses: []dataplane.Addr{{MAC: mac}}}
	case ip.IsValid():
		return &member{addresses: []dataplane.Addr{{IP: netip.AddrPortFrom(ip.Unmap(), port)}}}
	}
	for _, known := range slices.Concat(m.listed, m.named) {
		if known.host == host && known.port == port {
			return known
		}
	}
	return &member{host: host, port: port}
}

func (m *members) setKeys(keys seal.Keys) error {
	if slices.Equal(keys, m.keys) {
		return nil
	}
	err := m.client.caller.SetKeys(keys)
	if err == nil {
		m.keys, m.guard = keys, nil
	}
	return err
}

// follow looks for silent members, and for a new key, until ctx ends.
func (m *members) follow(ctx context.Context) {
	c := m.client
	for {
		var silent []*member
		c.do(ctx, func() {
			silent = m.appendSilent(m.appendSilent(nil, m.listed), m.named)
			m.ask()
		})
		var lookups sync.WaitGroup
		for _, n := range silent {
			lookups.Go(func() { m.locate(ctx, n) })
		}
		m.reloadKeys(ctx)
		lookups.Wait()
		select {
		case <-ctx.Done():
			return
		case <-m.changed:
		case <-time.After(followPause):
		}
	}
}

// appendSilent appends the members of a list whose names need a lookup.
func (m *members) appendSilent(silent, list []*member) []*member {
	for _, n := range list {
		if n.host != "" && !m.answers(n) {
			silent = append(silent, n)
		}
	}
	return silent
}

// answers reports whether a replica answers at each address of a member.
func (m *members) answers(n *member) bool {
	return len(n.addresses) > 0 && !slices.ContainsFunc(n.addresses, func(a dataplane.Addr) bool {
		i := slices.Index(m.peers[:], a)
		return i < 0 || m.client.caller.Silent(i)
	})
}

// reloadKeys follows a key rotation. After an error the old keys stay.
func (m *members) reloadKeys(ctx context.Context) {
	if keys, err := seal.Load(m.keyFile); err == nil {
		m.client.do(ctx, func() { _ = m.setKeys(keys) })
	}
}

// ask learns the members from replicas that are too old to name them in their probes. It sends a
// bootstrap query to the replica in use, or to all if none leads. That needs the cluster's key.
func (m *members) ask() {
	c := m.client
	flags, answers := c.caller.Heard()
	if !answers || flags&call.Lists != 0 || m.keys.OnlyCalls() || m.file.Cluster != 0 || c.closed ||
		c.port.MTU() < bootstrap.FrameSize {
		return
	}
	if m.guard == nil {
		m.guard = seal.New(seal.Config{Keys: m.keys})
	}
	query := bootstrap.Write(make([]byte, bootstrap.FrameSize),
		bootstrap.Header{Nonce: m.nonce, Group: paxos.Group(m.file.Group)}, nil, m.guard)
	for i := range m.peers {
		mayKnowLeader := flags&call.Leads == 0 && m.peers[i] != (dataplane.Addr{})
		if i == c.caller.Via() || mayKnowLeader {
			c.send(i, query)
		}
	}
	c.port.Flush()
}

// receive takes the members from a bootstrap reply. Any other frame is dropped.
func (m *members) receive(frame []byte) {
	if m.guard == nil || !bootstrap.Is(frame) {
		return
	}
	h, text, drop := bootstrap.Read(frame, paxos.Group(m.file.Group), m.guard)
	if drop != paxos.DropNone || !h.Answer || h.Nonce != m.nonce || h.Owner != 0 {
		return
	}
	s, err := bootstrap.Parse(text)
	if err != nil || s.Phase != bootstrap.Begun ||
		!m.client.caller.Accepts(paxos.Cluster(s.Cluster)) {
		return
	}
	var addresses []string
	for _, server := range s.Current().Servers {
		addresses = append(addresses, server.Address)
	}
	m.adopt(s.Roster.Version, strings.Join(addresses, " "))
}

// adopt takes the members of a roster, unless it knows a later one.
func (m *members) adopt(version uint32, addresses string) {
	if m.named != nil && version <= m.version {
		return
	}
	var named []*member
	for address := range strings.FieldsSeq(addresses) {
		if n, err := config.ParseAddress(address, 0); err == nil {
			named = append(named, m.memberAt(n.MAC, n.IP, n.Address, n.Port))
		}
	}
	m.version, m.named = version, named
	m.assign()
	if slices.ContainsFunc(named, func(n *member) bool { return n.addresses == nil }) {
		wait.Wake(m.changed)
	}
}

// locate looks a name up. After an error it keeps its addresses, and the next round tries again.
func (m *members) locate(ctx context.Context, n *member) {
	limited, cancel := context.WithTimeout(ctx, 5*followPause)
	defer cancel()
	ips, err := lookupIP(limited, "ip", n.host)
	if err != nil {
		return
	}
	slices.SortFunc(ips, netip.Addr.Compare)
	var addresses []dataplane.Addr
	for _, ip := range ips {
		at := netip.AddrPortFrom(ip.Unmap(), n.port)
		addresses = append(addresses, dataplane.Addr{IP: at})
	}
	m.client.do(ctx, func() {
		n.addresses = addresses
		m.assign()
	})
}

// assign gives each address of a member a peer, and frees the other peers. The configuration leaves
// enough of them for the roster's voters.
func (m *members) assign() {
	wanted := addressesOf(m.listed)
	wanted = append(wanted[:min(len(wanted), maxListed)], addressesOf(m.named)...)
	for i, a := range m.peers {
		if a != (dataplane.Addr{}) && !slices.Contains(wanted, a) {
			m.setPeer(i, dataplane.Addr{})
		}
	}
	for _, a := range wanted {
		free := slices.Index(m.peers[:], dataplane.Addr{})
		if free >= 0 && !slices.Contains(m.peers[:], a) {
			m.setPeer(free, a)
		}
	}
}

// maxListed bounds the addresses of a Client's configuration.
const maxListed = call.MaxPeers - paxos.MaxAcceptors

func addressesOf(list []*member) (all []dataplane.Addr) {
	for _, n := range list {
		all = append(all, n.addresses...)
	}
	return all
}

// setPeer does nothing if the port cannot reach the address.
func (m *members) setPeer(i int, a dataplane.Addr) {
	if m.client.port.(dataplane.Roamer).SetPeerAddr(dataplane.Peer(i), a) {
		m.peers[i] = a
		m.client.caller.SetPeer(i, a != dataplane.Addr{})
	}
}
