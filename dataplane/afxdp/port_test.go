//go:build system || long

package afxdp

import (
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
	"wirepaxos/dataplane/porttest"
	"wirepaxos/internal/tier"
)

// pairKind is a kind of link between two ports.
type pairKind struct {
	name, link string
	cell, mtu  int
	slow       bool // the ports are on different queues, so frames take the slow path
}

var (
	ethernetPair = pairKind{"ethernet", LinkEthernet, SmallCell, 0, false}
	udpPair      = pairKind{"udp4", LinkUDP4, SmallCell, 0, false}
	longPair     = pairKind{"long", LinkEthernet, 0, jumbo, false}
	longUDPPair  = pairKind{"long-udp4", LinkUDP4, 0, jumbo, false}
	largePair    = pairKind{"large-cells", LinkEthernet, LargeCell, 0, false}
	slowPair     = pairKind{"slow", LinkEthernet, SmallCell, 0, true}
	slowLongPair = pairKind{"slow-long-udp4", LinkUDP4, 0, jumbo, true}
)

func TestConformance(t *testing.T) {
	conform(t, porttest.Run, ethernetPair)
	conform(t, porttest.RunLink, udpPair, longUDPPair)
}

func TestLongConformance(t *testing.T) {
	tier.Long(t)
	conform(t, porttest.Run, udpPair, longPair, largePair, slowPair, slowLongPair)
}

func conform(t *testing.T, suite func(*testing.T, func(*testing.T) *porttest.Pair),
	kinds ...pairKind) {
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			needAFXDP(t)
			suite(t, func(t *testing.T) *porttest.Pair {
				return conformancePair(t, k)
			})
		})
	}
}

func conformancePair(t testing.TB, k pairKind) *porttest.Pair {
	link, cell, mtu, queues := k.link, k.cell, k.mtu, 1
	if k.slow {
		queues = 2
	}
	newNet(t, queues)
	if mtu != 0 {
		needLong(t)
	}
	ca, cb := ends(link)
	ca.CellSize, cb.CellSize, ca.MTU, cb.MTU = cell, cell, mtu, mtu
	ca.TailBytes, cb.Queue = porttest.TailBytes, queues-1
	open := func(c Config) *Port {
		p, err := Open(c)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	a, b := open(ca), open(cb)
	send := rawSocket(t, nameA)
	pair := &porttest.Pair{A: a, B: b, Lossy: true, Tails: mtu == jumbo && mayLockAll()}
	if link == LinkEthernet {
		pair.Pad = header.MinPacket - header.EthernetLen
	}
	unknown := header.Addr{MAC: header.MAC{2, 0, 0, 0, 0, 0xEE}, IP: ipA.Next().Next(), Port: 7000}
	pair.Stranger = func(payload []byte) error { return send(packetTo(t, b, unknown, payload)) }
	pair.Malformed = func() error {
		packet := packetTo(t, b, header.Addr{MAC: macA, IP: ipA, Port: 7000}, make([]byte, 64))
		if link == LinkEthernet {
			packet[5] ^= 0x55 // to another MAC
		} else {
			packet[header.EthernetLen+10] ^= 1 // checksum
		}
		return send(packet)
	}
	pair.KillB = func() { must(t, b.Close()) }
	pair.ReopenB = func() dataplane.Port { b = open(cb); return b }
	return pair
}
