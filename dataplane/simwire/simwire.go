// Package simwire simulates a network in virtual time. Its links delay, reorder, lose, duplicate
// and corrupt frames and can be cut, all determined by one seed. The simulator runs a whole cluster
// on it in one goroutine, with the same code above the ports as on a NIC. The package serves only
// this project's simulator and tests.
//
// The life of a frame. A Net has one pool of frame buffers (cells), and a cell is always in one of
// these places:
//
//	pool ── Alloc ──▶ sender ── TxBurst ──▶ port ── Flush ──▶ wire ── AdvanceTo ──▶ receive queue ── RxBurst ──▶ receiver ── Free ──▶ pool
//
// Flush sends a frame and decides its fate: whether it arrives, when, and how damaged. Later only
// the downlink, a closed port or a full receive queue can lose it. Nothing arrives by itself: the
// driver asks Next for the time of the next arrival and calls AdvanceTo, which moves the clock and
// fills the receive queues. Frames arrive in the order of their times, and at one time in the order
// in which they were sent. A frame without delay arrives with the next AdvanceTo, even if that does
// not move the clock.
//
// On the wire a frame passes the sender's uplink, the link of the two addresses (Faults), and the
// receiver's downlink. Uplinks and downlinks have no limits until SetLines gives them a rate, a
// queue, an MTU or a delay.
//
// A peer may be a multicast address on a switch. Each member gets a copy with a fate
// of its own, and sees the sender as with any other frame.
//
// The life of a port. Open gives a name a port. Close drops what the port has queued and takes back
// the frames that its owner holds. A restarted node opens the same name again, and receives the
// frames that were in flight meanwhile. A frame that arrives while no port is open is lost.
//
// The fate of a frame depends only on the seed, the link (two names, one way) and the frame's
// number on that link; each kind of fault has its own random number. So traffic on one link does
// not change the fates on another, except in the queue of a line that they share. The same calls
// always give the same network, byte for byte. The package reads no clock and no random source, and
// never walks a map.
//
// Limits: Alloc returns no frames while the owner holds Config.Cells of them, and RxBurst none
// while it holds as many received ones. A full receive queue drops what arrives, a full wire what
// is sent. Frames queued on an uplink or downlink count as on the wire. Each takes a cell: 300 ms
// of full frames at 1 Gbit/s take 24,400 cells.
//
// One goroutine owns the Net and all its ports. Cells and tables grow to the peak demand, and
// nothing is allocated after that.
package simwire

import (
	"fmt"
	"slices"

	"wirepaxos/dataplane"
)

const (
	DefaultMTU   = 1472    // that of the udp port
	DefaultQueue = 1024    // frames in a port's receive queue
	DefaultCells = 1024    // frames that a port's owner may hold
	DefaultWire  = 1 << 16 // frames in flight

	MaxMTU = 1 << 17 // bytes
)

// Config says what network to make. A field that is 0 has its default.
type Config struct {
	Seed  uint64 // determines all faults
	MTU   int    // largest payload in bytes, at most MaxMTU
	Queue int    // frames that a port's receive queue holds
	Cells int    // frames to send that a port's owner may hold or have queued, and received ones
	Wire  int    // frames in flight at once, on all links
}

func (c *Config) setDefaults() {
	for _, f := range []struct {
		name             string
		value            *int
		byDefault, limit int
	}{
		{"MTU", &c.MTU, DefaultMTU, MaxMTU},
		{"Queue", &c.Queue, DefaultQueue, 1 << 20},
		{"Cells", &c.Cells, DefaultCells, 1 << 20},
		{"Wire", &c.Wire, DefaultWire, 1 << 24},
	} {
		if *f.value == 0 {
			*f.value = f.byDefault
		}
		if *f.value < 1 || *f.value > f.limit {
			panic(fmt.Sprintf("simwire: %s is %d: give 1 to %d, or 0 for %d", f.name, *f.value,
				f.limit, f.byDefault))
		}
	}
}

// Address stands for a name in the network. Addresses count from 0, in the order in which the names
// were first used.
type Address int

// node is what the network knows of an address.
type node struct {
	name  string
	port  *Port   // nil while none is open
	links []*link // by receiver; nil where there is no link
	woken uint64  // the last AdvanceTo that returned this address

	up, down shaper
}

// Net is a network. Make it with New.
type Net struct {
	config  Config
	now     int64
	flights Timeline[uint32] // cells of the frames in flight
	cells   cells

	byName map[string]Address // for lookups only: its order would not be deterministic
	nodes  []*node
	faults Faults // of links that are made from now on

	arrived  []Address
	advances uint64

	taps   []func(TapEvent)
	counts Counts
}

// New returns a network without ports, at time 0. It panics if a limit of the configuration is out
// of range.
func New(c Config) *Net {
	c.setDefaults()
	return &Net{config: c, byName: make(map[string]Address), cells: cells{mtu: c.MTU}}
}

// Address returns the address of a name, always the same one. No port need be open there.
func (n *Net) Address(name string) Address {
	if a, ok := n.byName[name]; ok {
		return a
	}
	a := Address(len(n.nodes))
	n.byName[name] = a
	n.nodes = append(n.nodes, &node{name: name})
	return a
}

// Name returns the name of an address.
func (n *Net) Name(a Address) string { return n.nodes[a].name }

// Open opens the port of a name. Peer i is peers[i]. The next peers are the multicast addresses,
// whose members need not be peers themselves.
//
// Open fails if the port is open, if a multicast address has no member, or if a list names an
// address twice, an unknown one, or the port's own: a switch does not send a frame back to where it
// came from.
func (n *Net) Open(name string, peers []Address, multicasts ...[]Address) (*Port, error) {
	self := n.Address(name)
	if n.nodes[self].port != nil {
		return nil, fmt.Errorf("simwire: port %s is open: close it before it is opened again", name)
	}
	if len(peers)+len(multicasts) >= int(dataplane.NoPeer) {
		return nil, fmt.Errorf("simwire: port %s: %d peers: at most %d", name,
			len(peers)+len(multicasts), dataplane.NoPeer-1)
	}
	p := &Port{
		net: n, self: self, peers: slices.Clone(peers),
		peerOf:  slices.Repeat([]dataplane.Peer{dataplane.NoPeer}, len(n.nodes)),
		queue:   queue{slots: make([]uint32, n.config.Queue)},
		sending: make([]uint32, 0, n.config.Cells),
		info:    dataplane.Info{Transport: "simwire", Interface: name},
	}
	if err := n.linkAll(self, "peer", peers); err != nil {
		return nil, fmt.Errorf("simwire: port %s: %w", name, err)
	}
	for i, a := range peers {
		p.peerOf[a] = dataplane.Peer(i)
	}
	for i, members := range multicasts {
		if len(members) == 0 {
			return nil, fmt.Errorf("simwire: port %s: group %d is empty: leave it out", name, i)
		}
		if err := n.linkAll(self, "member", members); err != nil {
			return nil, fmt.Errorf("simwire: port %s: group %d: %w", name, i, err)
		}
		p.multicasts = append(p.multicasts, slices.Clone(members))
	}
	n.nodes[self].port = p
	return p, nil
}

// linkAll validates a list of addresses and creates the links from self to them. what names the
// addresses in error messages.
func (n *Net) linkAll(self Address, what string, list []Address) error {
	for i, a := range list {
		switch first := slices.Index(list, a); {
		case a < 0 || int(a) >= len(n.nodes):
			return fmt.Errorf("%s %d: there is no address %d: ask Address for it", what, i, a)
		case a == self:
			return fmt.Errorf("%s %d is the port itself: leave it out", what, i)
		case first < i:
			return fmt.Errorf("%ss %d and %d are both %s: leave one out", what, first, i, n.Name(a))
		}
		n.link(self, a)
	}
	return nil
}
