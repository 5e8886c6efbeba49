package replica

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/call"
	"wirepaxos/paxos/internal/config"
	"wirepaxos/paxos/internal/found"
	"wirepaxos/paxos/seal"
)

// members keeps a Client's peers at the addresses of the present replicas. The first peers are
// those of its configuration. The others are what a replica names in a bootstrap reply. Client.mu
// guards it.
type members struct {
	client  *Client
	file    *cluster.File
	keyFile string
	keys    seal.Keys
	guard   *seal.Guard
	nonce   uint64 // of the bootstrap queries
	listed  int    // peers of the configuration
	peers   [call.MaxPeers]member
	version uint32        // of the latest roster
	changed chan struct{} // wakes follow
}

// member is a peer's address. The zero value is none.
type member struct {
	mac  cluster.MAC
	host string // a name or an IP address
	port uint16
}

// followPause is the time between two bootstrap queries, and between two lookups of a silent name.
const followPause = time.Second

func (m *members) init(c *Client, f *cluster.File, keyFile string, replicas []cluster.Endpoint) {
	*m = members{client: c, file: f, keyFile: keyFile, nonce: rand.Uint64(), listed: len(replicas),
		changed: make(chan struct{}, 1)}
	for i, e := range replicas {
		m.peers[i] = member{e.MAC, e.Advertised(), e.Port}
		c.caller.SetPeer(i, true)
	}
}

func (m *members) setKeys(keys seal.Keys) error {
	if slices.Equal(keys, m.keys) {
		return nil
	}
	err := m.client.caller.SetKeys(keys)
	if err == nil {
		m.keys, m.guard = keys, seal.New(seal.Config{Keys: keys})
	}
	return err
}

// follow asks for the members, and looks for silent ones, until ctx ends.
func (m *members) follow(ctx context.Context) {
	c := m.client
	for {
		c.mu.Lock()
		peers, silent := m.peers, false
		for i := range peers {
			if !c.caller.Silent(i) {
				peers[i] = member{}
			}
			silent = silent || peers[i] != member{}
		}
		m.ask()
		c.mu.Unlock()
		var lookups sync.WaitGroup
		for i, p := range peers {
			if p != (member{}) {
				lookups.Go(func() { m.locate(ctx, i, p) })
			}
		}
		if silent {
			m.reloadKeys()
		}
		lookups.Wait()
		select {
		case <-ctx.Done():
			return
		case <-m.changed:
		case <-time.After(followPause):
		}
	}
}

// reloadKeys follows a key rotation. After an error the old keys stay.
func (m *members) reloadKeys() {
	if keys, err := seal.Load(m.keyFile); err == nil {
		m.client.mu.Lock()
		defer m.client.mu.Unlock()
		_ = m.setKeys(keys)
	}
}

// ask sends a bootstrap query to the replica in use, or to all if none leads.
func (m *members) ask() {
	c := m.client
	if m.file.Cluster != 0 || c.closed || c.port.MTU() < found.FrameSize {
		return
	}
	query := found.Write(make([]byte, found.FrameSize),
		found.Header{Nonce: m.nonce, Group: paxos.Group(m.file.Group)}, nil, m.guard)
	flags, _ := c.caller.Heard()
	for i := range m.peers {
		if i == c.caller.Via() || flags&call.Leads == 0 && m.peers[i] != (member{}) {
			c.send(i, query)
		}
	}
	c.port.Flush()
}

// receive takes the members from a bootstrap reply. Any other frame is dropped.
func (m *members) receive(frame []byte) {
	if !found.Is(frame) {
		return
	}
	h, text, drop := found.Read(frame, paxos.Group(m.file.Group), m.guard)
	if drop != paxos.DropNone || !h.Answer || h.Nonce != m.nonce || h.Owner != 0 {
		return
	}
	s, err := found.Parse(text)
	if err != nil || s.Phase != found.Begun || !m.client.caller.Accepts(paxos.Cluster(s.Cluster)) {
		return
	}
	if s.Roster.Version < m.version {
		return
	}
	m.version = s.Roster.Version
	var named []member
	for _, server := range s.Current().Servers {
		if n, err := config.ParseAddress(server.Address, 0); err == nil {
			named = append(named, member{n.MAC, n.Advertised(), n.Port})
		}
	}
	m.adopt(named)
}

// adopt makes the named members peers, and drops the other peers that are not configured.
func (m *members) adopt(named []member) {
	c := m.client
	for i := m.listed; i < len(m.peers); i++ {
		if m.peers[i] != (member{}) && !slices.Contains(named, m.peers[i]) {
			m.peers[i] = member{}
			c.port.(dataplane.Roamer).SetPeerAddr(dataplane.Peer(i), dataplane.Addr{})
			c.caller.SetPeer(i, false)
		}
	}
	for _, p := range named {
		free := slices.Index(m.peers[m.listed:], member{})
		if free >= 0 && !slices.Contains(m.peers[:], p) {
			m.peers[m.listed+free] = p
			wait.Wake(m.changed)
		}
	}
}

// locate looks a peer's address up, and gives it to the port unless another peer has it.
func (m *members) locate(ctx context.Context, i int, p member) {
	addresses := []dataplane.Addr{{MAC: p.mac}}
	if m.file.LinkLayer() != cluster.LinkEthernet {
		ctx, cancel := context.WithTimeout(ctx, 5*followPause)
		defer cancel()
		ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", p.host) // the next round tries again
		addresses = nil
		for _, ip := range ips {
			at := netip.AddrPortFrom(ip.Unmap(), cmp.Or(p.port, m.file.UDPPort))
			addresses = append(addresses, dataplane.Addr{IP: at})
		}
		slices.SortFunc(addresses, func(a, b dataplane.Addr) int { return a.IP.Compare(b.IP) })
	}
	c, roamer := m.client, m.client.port.(dataplane.Roamer)
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range addresses {
		for k := range dataplane.Peer(call.MaxPeers) {
			if c.closed || m.peers[i] != p || roamer.PeerAddr(k).String() == a.String() {
				return
			}
		}
		if roamer.SetPeerAddr(dataplane.Peer(i), a) {
			c.caller.SetPeer(i, true)
			c.alert()
			return
		}
	}
}
