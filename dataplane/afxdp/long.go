package afxdp

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// A packet that does not fit one cell (UMEM chunk) spans several ("Multi-Buffer Support"). If
// Config.MTU requires that, the port divides the UMEM into RX cells and jumbo buffers. A jumbo
// buffer ("long cell") is longParts consecutive cells.
//
// TX frames use jumbo buffers, so their payload is contiguous. A received packet that fits one cell
// is returned in place. The fragments of a longer one are copied to a jumbo buffer.

// longParts is the number of cells in a jumbo buffer. The kernel allows 18 fragments per packet,
// and zero-copy drivers fewer.
const longParts = 3

// LongSince is the first kernel release with multi-buffer AF_XDP.
const LongSince = "6.6"

// LongRoom returns the maximum payload of a multi-buffer port.
func LongRoom() int { return Room(longParts * LargeCell) }

// LongMTUBy is LargestMTUBy for a port that carries multi-buffer packets if the MTU allows them.
// segments is the driver's limit on buffers per packet (netdev.XDP). With too few, the port has
// zero-copy only if it needs no multi-buffer packets.
func LongMTUBy(step, segments int) int {
	if segments < longParts {
		return min(LargestMTUBy(LargeCell, step), Room(LargeCell))
	}
	buffer := rxBufferBytes(&Config{CellSize: LargeCell, long: true}, true, step)
	return min(segments*buffer-mtuPadding, LongRoom())
}

// divide turns half of the cells into jumbo buffers, and reserves a quarter of those for each
// direction.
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

// begins returns the first cell of the jumbo buffer that a cell belongs to, or the cell itself.
func (c *cells) begins(cell uint32) uint32 {
	if cell < c.firstLong {
		return cell
	}
	return cell - (cell-c.firstLong)%longParts
}

// mayGather reports whether a jumbo buffer is available for reassembly. All other cells are either
// in the pool or incoming.
func (c *cells) mayGather() bool {
	return len(c.long) > 0 && c.incoming+len(c.pool) < c.maxIncoming
}

// gathered is the reassembly state of a multi-buffer packet.
type gathered struct {
	parts  uint32
	cell   uint32 // jumbo buffer that the fragments are copied to
	length int    // of the packet so far
	lost   bool   // no jumbo buffer was free, or a fragment was skipped
}

// gather copies a fragment to a jumbo buffer and frees its cell. After the last fragment it returns
// the packet's descriptor, otherwise an empty one. It drops and counts the packet if it is too long
// or no jumbo buffer is free.
func (p *Port) gather(d descriptor) (whole descriptor) {
	g := &p.gathered
	if g.parts == 0 {
		p.beginGathering()
	}
	g.parts++
	start := uint64(g.cell)<<p.cells.shift + payloadAt - uint64(p.headerLen) // aligns the payload
	space := LongRoom() + p.headerLen
	if !g.lost && g.length+int(d.Len) <= space {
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
		p.countDrops(1)
	case g.length > space:
		p.counters.RxMalformed++
		p.cells.drop(g.cell)
	default:
		return descriptor{Addr: start, Len: uint32(g.length)}
	}
	return descriptor{}
}

// beginGathering allocates a jumbo buffer if one is free.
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

// skipFragment discards the packet that d belongs to, but leaves the cell of d alone.
func (p *Port) skipFragment(d descriptor) {
	g := &p.gathered
	if g.parts > 0 && !g.lost {
		p.cells.drop(g.cell)
	}
	*g = gathered{}
	if d.Options&unix.XDP_PKT_CONTD != 0 {
		*g = gathered{parts: 1, lost: true}
	}
}

// putParts adds a packet in a jumbo buffer to the TX ring, one descriptor per cell. The kernel
// completes them in order, and the last one frees the buffer.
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

// reapLong is reap for n completed descriptors of jumbo and scatter-gather buffers.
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

// fitMTU chooses the cell size for frames of c.MTU bytes, capped by the interface's MTU. It returns
// a note if that needs multi-buffer support and the kernel has none.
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

// LacksLong reports whether the kernel refuses multi-buffer AF_XDP. One that is older than
// LongSince may have a backport. Without CAP_NET_RAW the kernel does not say, and it reports false.
func LacksLong() bool { return probeSeveral() == unix.EINVAL }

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
