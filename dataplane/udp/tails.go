package udp

import "wirepaxos/dataplane"

var _ dataplane.Gatherer = (*Port)(nil)

// minTail is the length from which a second iovec costs no more than a copy (BenchmarkTails).
const minTail = 768

// Gather implements dataplane.Gatherer. Tails may lie anywhere: the kernel reads them in Flush.
func (p *Port) Gather(done func(tail []byte)) ([]byte, int) {
	p.tailDone = done
	return nil, minTail
}

// Attach implements dataplane.Gatherer. It panics on a frame that cannot take a tail.
func (p *Port) Attach(f *dataplane.Frame, tail []byte) {
	if f.Cell-p.frames >= p.frames || !p.owned[f.Cell] || p.tailOf(f.Cell) != nil {
		panic("udp: Attach needs a frame from Alloc that the caller owns and that has no tail")
	}
	p.tails[f.Cell-p.frames] = tail
}

// tailOf returns a TX cell's scatter-gather buffer, or nil if it has none or is not a TX cell.
func (p *Port) tailOf(cell uint64) []byte {
	if i := cell - p.frames; i < uint64(len(p.tails)) {
		return p.tails[i]
	}
	return nil
}

// freeTx frees a TX cell and releases its scatter-gather buffer.
func (p *Port) freeTx(cell uint64) {
	p.txFree.push(uint32(cell))
	if tail := p.tailOf(cell); tail != nil {
		p.tails[cell-p.frames] = nil
		p.tailDone(tail)
	}
}
