package afxdp

import (
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
)

// Scatter-gather tails lie after the cells in the UMEM. A frame with a tail is a packet of several
// descriptors: those of its jumbo buffer, then those of the tail. The kernel completes the
// descriptors of a packet consecutively, so the address of a tail belongs to the cell that was
// completed before it.

var _ dataplane.Gatherer = (*Port)(nil)

const (
	// minTail is the shortest tail that would need a second descriptor even if it were copied. In
	// copy mode a descriptor costs more than copying a shorter tail (BenchmarkTails).
	minTail = LargeCell - payloadAt

	// tailParts is the maximum number of descriptors for a packet with a tail. Splitting the packet
	// into head and tail adds one descriptor, and a tail that begins mid-chunk adds another.
	tailParts = longParts + 2
)

// tails tracks the scatter-gather buffers attached to frames.
type tails struct {
	ofCell []tail // nil: scatter-gather is off
	count  int
	cell   uint32 // of the packet whose completions are being read
	done   func(tail []byte)
}

type tail struct {
	bytes []byte
	parts int // descriptors that are not completed
}

// of returns nil if the cell has no tail or does not exist.
func (t *tails) of(cell uint64) []byte {
	if t.count == 0 || cell >= uint64(len(t.ofCell)) {
		return nil
	}
	return t.ofCell[cell].bytes
}

// release gives the cell's tail back, if it has one.
func (t *tails) release(cell uint64) {
	if bytes := t.of(cell); bytes != nil {
		t.ofCell[cell] = tail{}
		t.count--
		t.done(bytes)
	}
}

// Gather implements dataplane.Gatherer: see Config.TailBytes. The memory keeps its address and
// content while the interface is down or gone. Tails that were queued then are released once it is
// back.
func (p *Port) Gather(done func(tail []byte)) ([]byte, int) {
	memory := p.umem[p.cells.bytes():len(p.umem):len(p.umem)]
	if len(memory) == 0 {
		return nil, 0
	}
	p.tails = tails{ofCell: make([]tail, len(p.cells.state)), done: done}
	return memory, minTail
}

// Attach implements dataplane.Gatherer. It panics on a frame that cannot take a tail, and on a tail
// outside the memory: the kernel would never complete it.
func (p *Port) Attach(f *dataplane.Frame, bytes []byte) {
	t := &p.tails
	if f.Cell >= uint64(len(t.ofCell)) || p.cells.state[f.Cell] != empty || t.of(f.Cell) != nil {
		panic("afxdp: Attach needs a frame from Alloc that the caller owns and that has no tail")
	}
	memory := p.umem[p.cells.bytes():]
	if len(bytes) == 0 || offsetIn(memory, bytes) >= uint64(len(memory)) {
		panic("afxdp: Attach needs a tail in the memory that Gather returned")
	}
	t.ofCell[f.Cell].bytes = bytes
	t.count++
}

// putWithTail is put for a frame with a tail.
func (p *Port) putWithTail(f *dataplane.Frame, payload uint64) {
	t := &p.tails.ofCell[f.Cell]
	length := len(f.Data) + len(t.bytes)
	if p.headerLen+length < header.MinPacket { // it needs padding
		whole := *f
		whole.Data = p.umem[payload:][:length]
		copy(whole.Data[len(f.Data):], t.bytes)
		p.put(&whole, payload)
		return
	}
	start := payload - uint64(p.headerLen)
	p.templates[f.Peer].Put(p.umem[start:payload], length)
	p.putParts(start, p.headerLen+len(f.Data))
	at := offsetIn(p.umem, t.bytes)
	for left := len(t.bytes); left > 0; t.parts++ {
		n := min(left, LargeCell-int(at%LargeCell)) // a descriptor cannot cross a chunk
		p.tx.descriptors[(p.tx.next-1)&p.tx.mask].Options = unix.XDP_PKT_CONTD
		p.tx.put(at, n)
		at, left = at+uint64(n), left-n
	}
}

// reclaimTails releases the scatter-gather buffers that were queued on a closed socket.
func (p *Port) reclaimTails() {
	for cell := range uint64(len(p.tails.ofCell)) {
		if !p.cells.owned(cell) {
			p.tails.release(cell)
		}
	}
}
