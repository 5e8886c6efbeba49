package sim

import (
	"net/netip"
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos/cluster"
)

// addressedPort is a port whose peers have IP addresses, as those of a UDP socket do. It implements
// dataplane.Roamer.
type addressedPort struct {
	*simwire.Port
	far   []cluster.Endpoint
	wire  []dataplane.Addr          // of the simwire port's peers
	peers []dataplane.Addr          // the last is that of AcceptUnknown
	from  map[uint64]dataplane.Addr // of the last burst, by cell
}

// address returns the IP address and port of a machine.
func (m *machine) address() netip.AddrPort {
	if m.published.IsValid() {
		return m.published
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(m.index + 1)}), 7471)
}

// addressOf returns the address at which the machine expects an endpoint, or zero.
func (m *machine) addressOf(e cluster.Endpoint) dataplane.Addr {
	ip := e.IP
	if e.Address != "" && m.resolve != nil {
		ip = m.resolve(e.Address)
	}
	if !ip.IsValid() {
		return dataplane.Addr{}
	}
	return dataplane.Addr{IP: netip.AddrPortFrom(ip, e.Port)}
}

// openAddressed opens a port with a peer for each endpoint.
func (m *machine) openAddressed(far []cluster.Endpoint) *addressedPort {
	p := &addressedPort{far: far, peers: make([]dataplane.Addr, len(far)+1),
		from: map[uint64]dataplane.Addr{}}
	for i, e := range far {
		p.peers[i] = m.addressOf(e)
	}
	var others []simwire.Address
	for _, other := range m.w.machines {
		if other != m {
			others = append(others, simwire.Address(other.index))
			p.wire = append(p.wire, dataplane.Addr{IP: other.address()})
		}
	}
	var err error
	p.Port, err = m.w.net.Open(m.name, others)
	if err != nil {
		panic(err) // the machine is down, so its port must be closed
	}
	return p
}

func (p *addressedPort) known() []dataplane.Addr { return p.peers[:p.AcceptUnknown()] }

// RxBurst gives each frame the peer that has its source address.
func (p *addressedPort) RxBurst(frames []dataplane.Frame) int {
	n := p.Port.RxBurst(frames)
	clear(p.from)
	for i := range frames[:n] {
		f := &frames[i]
		source := p.wire[f.Peer]
		f.Peer, p.from[f.Cell] = p.AcceptUnknown(), source
		if k := slices.Index(p.known(), source); k >= 0 {
			f.Peer = dataplane.Peer(k)
		}
	}
	return n
}

// TxBurst takes all frames. Those for an address that no machine has are lost.
func (p *addressedPort) TxBurst(frames []dataplane.Frame) int {
	for i := range frames {
		one := frames[i : i+1]
		k := slices.Index(p.wire, p.peers[one[0].Peer])
		one[0].Peer = dataplane.Peer(k)
		if k < 0 || p.Port.TxBurst(one) == 0 {
			p.Free(one)
		}
	}
	return len(frames)
}

// AcceptUnknown implements dataplane.Roamer.
func (p *addressedPort) AcceptUnknown() dataplane.Peer { return dataplane.Peer(len(p.peers) - 1) }

// Source implements dataplane.Roamer.
func (p *addressedPort) Source(f *dataplane.Frame) dataplane.Addr { return p.from[f.Cell] }

// PeerAddr implements dataplane.Roamer.
func (p *addressedPort) PeerAddr(peer dataplane.Peer) dataplane.Addr { return p.peers[peer] }

// SetPeerAddr implements dataplane.Roamer.
func (p *addressedPort) SetPeerAddr(peer dataplane.Peer, a dataplane.Addr) bool {
	if k := slices.Index(p.known(), a); k >= 0 && peer != p.AcceptUnknown() {
		p.peers[k] = dataplane.Addr{}
	}
	p.peers[peer] = a
	return true
}
