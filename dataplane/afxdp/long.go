package afxdp

import (
	"fmt"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/header"
)

// A packet that does not fit a cell takes several ("Multi-Buffer Support"). A port whose Config.MTU
// asks for such packets divides the UMEM in two: cells to receive into, and long cells, which are
// longParts cells in a row.
//
// Frames to send lie in long cells, so their payload is in one piece. A received packet that fits a
// cell is handed out there, as ever. The parts of a longer one are copied to a long cell, unless
// they arrive in one piece (adjacent.go).

// longParts is how many cells a long cell has: enough for the frames that networks call jumbo. The
// kernel takes 18 parts a packet, and drivers in zero-copy mode fewer.
const longParts = 3

// LongSince is the first kernel that lets a packet have several cells.
const LongSince = "6.6"

// LongRoom returns the largest payload of a port that uses several cells for a packet.
func LongRoom() int { return Room(longParts * LargeCell) }

// LongMTUBy is LargestMTUBy for packets of several cells. segments is how many of them the driver
// takes for a packet (netdev.XDP).
func LongMTUBy(step, segments int) int {
	one := LargestMTUBy(LargeCell, step)
	if segments < longParts {
		return one
	}
	return longParts*(one+header.EthernetLen+header.TagLen) - header.EthernetLen - header.TagLen
}

// divide makes long cells of half of the cells. Each direction has a quarter of them that the other
// one cannot take.
func (c *cells) divide() {
	n := len(c.state)
	half := n / 2
	c.firstLong = uint32(n - half/longParts*longParts)
	c.parts = longParts
	c.pool = c.pool[:0]
	for i := n - 1; i >= 0; i-- {
		if c.begins(uint32(i)) == uint32(i) {
			c.push(uint32(i))
		}
	}
	share := len(c.long) - len(c.long)/4
	c.maxIncoming, c.maxOutgoing = len(c.pool)+share, share
}

// begins returns the first cell of the long cell that a cell belongs to, or the cell itself.
func (c *cells) begins(cell uint32) uint32 {
	if cell < c.firstLong {
		return cell
	}
	return cell - (cell-c.firstLong)%longParts
}

// mayGather reports whether there is a long cell for a received packet. All other cells are either
// in the pool or incoming.
func (c *cells) mayGather() bool {
	return len(c.long) > 0 && c.incoming+len(c.pool) < c.maxIncoming
}

// gathered is a long packet of which some parts have arrived.
type gathered struct {
	parts  uint32
	cell   uint32 // where they are copied to
	length int    // of the packet so far
	lost   bool   // there was no long cell

	inPlace bool   // nothing was copied: the parts lie in a row from cell on
	start   uint64 // their address
}

// gather copies a part of a packet to a long cell and returns its cell to the pool. With the last
// part it returns the descriptor of the whole packet, else an empty one. It drops and counts a
// packet that is too long, or for which the caller has left no long cell.
func (p *Port) gather(d descriptor) (whole descriptor) {
	g := &p.gathered
	if g.parts == 0 {
		p.beginGathering()
	}
	g.parts++
	start := uint64(g.cell)<<p.cells.shift + payloadAt - uint64(p.headerLen) // aligns the payload
	room := LongRoom() + p.headerLen
	if !g.lost && g.length+int(d.Len) <= room {
		copy(p.umem[start+uint64(g.length):], p.umem[d.Addr:d.Addr+uint64(d.Len)])
	}
	g.length += int(d.Len)
	p.cells.drop(p.cells.receivedIn(d.Addr))
	if d.Options&unix.XDP_PKT_CONTD != 0 {
		return descriptor{}
	}
	g.parts = 0
	switch {
	case g.lost:
		p.counters.RxDropped++
		p.base.rxDropped++
	case g.length > room:
		p.counters.RxMalformed++
		p.cells.drop(g.cell)
	default:
		return descriptor{Addr: start, Len: uint32(g.length)}
	}
	return descriptor{}
}

// beginGathering takes a long cell if there is one.
func (p *Port) beginGathering() {
	if !p.cells.mayGather() {
		p.reap()
	}
	p.gathered = gathered{lost: !p.cells.mayGather()}
	if !p.gathered.lost {
		p.gathered.cell = p.cells.pop(&p.cells.long, inKernel)
		p.cells.incoming++
	}
}

// putParts adds a packet in a long cell to the TX ring, a descriptor for each cell that it lies in.
// The kernel completes them in order: the last one frees the long cell.
func (p *Port) putParts(start uint64, length int) {
	cell, end := start>>p.cells.shift, start+uint64(length)
	for next := (cell + 1) << p.cells.shift; next < end; next += 1 << p.cells.shift {
		p.cells.state[cell] = sendingPart
		p.tx.putPart(start, int(next-start))
		start = next
		cell++
	}
	p.cells.state[cell] = sending
	p.tx.put(start, int(end-start))
}

// reapLong does the work of reap for n completed descriptors of long cells and tails.
func (p *Port) reapLong(n int) {
	t := &p.tails
	for i := range n {
		cell := uint32(p.comp.at(i) >> p.cells.shift)
		switch {
		case int(cell) >= len(p.cells.state):
			t.ofCell[t.cell].parts--
		case p.cells.state[cell] == sending:
			p.cells.state[cell] = sendingPart
			t.cell = p.cells.begins(cell)
		default:
			continue
		}
		if t.count > 0 {
			if t.ofCell[t.cell].parts > 0 {
				continue
			}
			t.release(uint64(t.cell))
		}
		p.cells.push(t.cell)
		p.cells.outgoing--
	}
	p.comp.release(n)
}

// fitMTU chooses cells for frames of c.MTU bytes, as far as the interface takes them. If the kernel
// does not let a packet have several cells, note says so.
func (c *Config) fitMTU(interfaceMTU int) (note string) {
	longest := min(c.MTU, interfaceMTU)
	if longest > Room(c.CellSize) {
		c.CellSize = LargeCell
	}
	if longest <= Room(c.CellSize) {
		return ""
	}
	if err := probeSeveral(); err != nil {
		return fmt.Sprintf("frames have at most %d bytes: packets of several buffers need Linux %s "+
			"(%v)", Room(c.CellSize), LongSince, err)
	}
	c.long = true
	return ""
}

// probeSeveral returns an error if the kernel refuses XDP_USE_SG. It binds to no interface:
// xsk_bind (net/xdp/xsk.c in the kernel) checks the flags first, and then finds no interface 0.
var probeSeveral = func() error {
	fd, err := unix.Socket(unix.AF_XDP, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if err = unix.Bind(fd, &unix.SockaddrXDP{Flags: unix.XDP_USE_SG}); err == unix.ENODEV {
		return nil
	}
	return err
}
