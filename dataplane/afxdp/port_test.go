package afxdp

import (
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
	"wirepaxos/dataplane/porttest"
)

func TestConformance(t *testing.T) {
	for _, c := range []struct {
		name, link string
		cell, mtu  int
	}{{"ethernet", LinkEthernet, SmallCell, 0}, {"udp4", LinkUDP4, SmallCell, 0},
		{"long", LinkEthernet, 0, jumbo}} {
		t.Run(c.name, func(t *testing.T) {
			needAFXDP(t)
			porttest.Run(t, func(t *testing.T) *porttest.Pair {
				return conformancePair(t, c.link, c.cell, c.mtu)
			})
		})
	}
	t.Run("long-udp4", func(t *testing.T) {
		needAFXDP(t)
		porttest.RunLink(t, func(t *testing.T) *porttest.Pair {
			return conformancePair(t, LinkUDP4, 0, jumbo)
		})
	})
}

func TestLongConformanceOfLargeCells(t *testing.T) {
	needAFXDP(t)
	porttest.Run(t, func(t *testing.T) *porttest.Pair {
		return conformancePair(t, LinkEthernet, LargeCell, 0)
	})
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
