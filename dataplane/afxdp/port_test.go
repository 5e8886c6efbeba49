package afxdp

import (
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
	"wirepaxos/dataplane/porttest"
)

// pairKind is a kind of link between two ports.
type pairKind struct {
	name, link string
	cell, mtu  int
}

var (
	ethernetPair = pairKind{"ethernet", LinkEthernet, SmallCell, 0}
	udpPair      = pairKind{"udp4", LinkUDP4, SmallCell, 0}
	longPair     = pairKind{"long", LinkEthernet, 0, jumbo}
	longUDPPair  = pairKind{"long-udp4", LinkUDP4, 0, jumbo}
	largePair    = pairKind{"large-cells", LinkEthernet, LargeCell, 0}
)

func TestConformance(t *testing.T) {
	conform(t, porttest.Run, ethernetPair)
	conform(t, porttest.RunLink, udpPair, longUDPPair)
}

func TestLongConformance(t *testing.T) { conform(t, porttest.Run, udpPair, longPair, largePair) }

func conform(t *testing.T, suite func(*testing.T, func(*testing.T) *porttest.Pair),
	kinds ...pairKind) {
	for _, k := range kinds {
		t.Run(k.name, func(t *testing.T) {
			needAFXDP(t)
			suite(t, func(t *testing.T) *porttest.Pair {
				return conformancePair(t, k.link, k.cell, k.mtu)
			})
		})
	}
}

func conformancePair(t testing.TB, link string, cell, mtu int) *porttest.Pair {
	newNet(t, 1)
	if mtu != 0 {
		needLong(t)
	}
	ca, cb := ends(link)
	ca.CellSize, cb.CellSize, ca.MTU, cb.MTU = cell, cell, mtu, mtu
	ca.TailBytes = porttest.TailBytes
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
