//go:build system || long

package afxdp

import (
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/header"
	"wirepaxos/dataplane/internal/peertable"
)

// kernel plays the other side of the rings in plain memory. So tests can do what only some drivers
// do: need no kicks, or run out of cells and sleep.
type kernel struct {
	p    *Port
	fill uint32 // its consumer index of the fill ring
	tx   uint32
	sent [][]byte // packets taken from the TX ring
	part []byte   // of the next one
}

const fakeRing = 64

// newFake returns a port with one peer, 128 cells and rings of 64 entries, and its kernel.
func newFake(t testing.TB) (*Port, *kernel) {
	t.Helper()
	return newFakeOf(t, newCells(2*fakeRing, SmallCell, fakeRing), 1500)
}

func newFakeOf(t testing.TB, c cells, mtu int) (*Port, *kernel) {
	t.Helper()
	p := &Port{cells: c, mtu: mtu}
	p.link = header.Link{EtherType: header.TypeOwn, MAC: macA}
	p.headerLen = p.link.Len()
	tmpl, err := p.link.Template(header.Addr{MAC: macB})
	must(t, err)
	p.templates = []header.Template{tmpl}
	p.peers = peertable.New(1)
	p.peers.Add(macB.Key(), 0)
	memory := func() ringMemory {
		return ringMemory{producer: new(atomic.Uint32), consumer: new(atomic.Uint32),
			flags:     new(atomic.Uint32),
			addresses: make([]uint64, fakeRing), descriptors: make([]descriptor, fakeRing)}
	}
	// Kicks fail with EBADF and are counted.
	p.socket = socket{bound: bound{fd: -1, umem: make([]byte, len(c.state)<<c.shift)},
		fill: fillRing{ringMemory: memory(), mask: fakeRing - 1},
		comp: completionRing{ringMemory: memory(), mask: fakeRing - 1},
		rx:   rxRing{ringMemory: memory(), mask: fakeRing - 1}, tx: txRing{ringMemory: memory(),
			mask: fakeRing - 1}}
	p.refill()
	return p, &kernel{p: p}
}

// deliver puts a packet into the next cells of the fill ring and into the RX ring. It returns false
// if the fill ring has too few.
func (k *kernel) deliver(packet []byte) bool {
	p := k.p
	space := 1<<p.cells.shift - rxHeadroom
	parts := uint32(max(len(packet)-1, 0)/space + 1)
	if p.fill.producer.Load()-k.fill < parts {
		return false
	}
	for ; parts > 0; parts-- {
		addr := p.fill.addresses[k.fill%fakeRing] + rxHeadroom
		k.fill++
		p.fill.consumer.Store(k.fill)
		n := copy(p.umem[addr:addr+uint64(space)], packet)
		d := descriptor{Addr: addr, Len: uint32(n)}
		packet = packet[n:]
		if parts > 1 {
			d.Options = unix.XDP_PKT_CONTD
		}
		at := p.rx.producer.Load()
		p.rx.descriptors[at%fakeRing] = d
		p.rx.producer.Store(at + 1)
	}
	return true
}

// transmit takes up to n entries from the TX ring and completes them.
func (k *kernel) transmit(n int) {
	p := k.p
	for ; n > 0 && k.tx != p.tx.producer.Load(); n-- {
		d := p.tx.descriptors[k.tx%fakeRing]
		k.part = append(k.part, p.umem[d.Addr:d.Addr+uint64(d.Len)]...)
		if d.Options&unix.XDP_PKT_CONTD == 0 {
			k.sent, k.part = append(k.sent, k.part), nil
		}
		k.tx++
		p.tx.consumer.Store(k.tx)
		at := p.comp.producer.Load()
		p.comp.addresses[at%fakeRing] = d.Addr
		p.comp.producer.Store(at + 1)
	}
}

// packet returns a packet from the peer.
func packet(t testing.TB, payload []byte) []byte {
	t.Helper()
	l := header.Link{EtherType: header.TypeOwn, MAC: macB}
	tmpl, err := l.Template(header.Addr{MAC: macA})
	must(t, err)
	b := make([]byte, tmpl.Len()+len(payload))
	copy(b[tmpl.Len():], payload)
	tmpl.Put(b, len(payload))
	return b
}
