// Package pool is the buffer pool that holds each value once for all roles and ports of a loop.
//
// The life of a value:
//
//  1. Alloc, Place or Prepend gives it space in a block. Each byte there is written once.
//  2. A role or a port that needs it beyond this cycle calls Hold, and later Release. Blocks count
//     their references.
//  3. Recycle, between two cycles, frees the blocks without references. The block that was freed
//     last is used next, so the memory stays in the processor's caches.
//
// The pool is a cache. When it is full, or a value is Stale, holders use memory of their own. A
// nil *Pool takes no value. A pool is not safe for concurrent use.
package pool

import (
	"fmt"
	"math/bits"
)

const (
	// MaxBytes is the most memory that a pool uses.
	MaxBytes = 1 << offsetBits

	offsetBits = 24
	line       = 64 // allocations begin at a cache line, and have one before them for Prepend
	maxBlocks  = 64
	minBlocks  = 4
)

// Memory allocates the large buffers of a loop, which stay valid while it is reachable. A nil
// Memory uses the heap.
type Memory func(n int) []byte

// Bytes returns n zero bytes.
func (m Memory) Bytes(n int) []byte {
	if m == nil {
		return make([]byte, n)
	}
	return m(n)
}

// Ref is a counted reference to bytes in the pool: their offset, and the generation of their block.
// The zero Ref refers to nothing.
type Ref uint32

func (r Ref) offset() int { return int(r % MaxBytes) }

// Pool is a buffer pool.
type Pool struct {
	// OnFree, if set, gets each block that is freed. The simulator overwrites it.
	OnFree func(block []byte)

	memory    []byte
	minValue  int
	blockSize uint32
	blocks    []block
	free      []uint8 // a stack
	idle      uint64  // bit k: block k lost its last reference in this cycle
	opened    uint64  // blocks that were ever taken from free
	current   Ref     // holds the block that Alloc fills
	next, end int     // the unused range of that block
	headroom  []bool  // by cache line: an allocation begins here, and Prepend may extend it
	joining   [maxSenders]joining
}

type block struct {
	refs       int
	generation uint8  // changes when the block is freed
	opened     uint64 // Pool.opened when it was taken
}

// New makes a pool in memory for values of minValue to maxValue bytes; shorter ones are cheaper to
// copy than to reference-count. It returns nil if memory is too small for a few of the largest.
func New(memory []byte, minValue, maxValue int) *Pool {
	memory = memory[:min(len(memory), MaxBytes)]
	size := max(2*footprint(maxValue), footprint(len(memory)/maxBlocks))
	n := len(memory) / size
	if n < minBlocks {
		return nil
	}
	p := &Pool{memory: memory[:n*size], minValue: minValue, blockSize: uint32(size),
		blocks: make([]block, n), headroom: make([]bool, n*size/line)}
	for k := range n {
		p.free = append(p.free, uint8(n-1-k))
	}
	return p
}

func footprint(n int) int { return line + (n+line-1)&^(line-1) }

// Takes reports whether a value of n bytes is long enough for the pool.
func (p *Pool) Takes(n int) bool { return p != nil && n >= p.minValue }

// HasSpare reports whether there is spare capacity for holders that never evict stale values.
func (p *Pool) HasSpare() bool { return 8*len(p.free) > 3*len(p.blocks) }

// Alloc returns n bytes that are valid until the next Recycle, or nil if the pool is full.
func (p *Pool) Alloc(n int) []byte {
	size := footprint(n)
	if size > p.end-p.next && (size > int(p.blockSize) || !p.openBlock()) {
		return nil
	}
	at := p.next + line
	p.next += size
	p.headroom[at/line] = true
	return p.memory[at : at+n : at+n]
}

func (p *Pool) openBlock() bool {
	p.dropStaleJoins()
	if len(p.free) == 0 {
		return false
	}
	if p.current != 0 {
		p.Release(p.current)
	}
	k := int(p.free[len(p.free)-1])
	p.free = p.free[:len(p.free)-1]
	p.opened++
	p.blocks[k].opened = p.opened
	p.next, p.end = k*int(p.blockSize), (k+1)*int(p.blockSize)
	clear(p.headroom[p.next/line : p.end/line])
	p.current = p.hold(p.next + line)
	return true
}

// Prepend returns a pool buffer with n bytes (at most 64) for the caller to fill, then value. It
// copies value unless it is in the pool with free headroom. It returns nil if the pool is full.
func (p *Pool) Prepend(n int, value []byte) []byte {
	at, here := p.offsetOf(value)
	switch {
	case here && n == 0:
		return value
	case here && at%line == 0 && p.headroom[at/line]:
		p.headroom[at/line] = false
		return p.memory[at-n : at+len(value) : at+len(value)]
	}
	b := p.Alloc(n + len(value))
	if b != nil {
		copy(b[n:], value)
	}
	return b
}

// Contains reports whether b lies in the pool.
func (p *Pool) Contains(b []byte) bool {
	_, here := p.offsetOf(b)
	return here
}

// Hold keeps b valid until Release. It returns 0 if b does not lie in the pool.
func (p *Pool) Hold(b []byte) Ref {
	at, here := p.offsetOf(b)
	if !here {
		return 0
	}
	return p.hold(at)
}

func (p *Pool) hold(at int) Ref {
	p.blocks[uint32(at)/p.blockSize].refs++
	return p.refAt(at)
}

func (p *Pool) refAt(at int) Ref {
	return Ref(at) | Ref(p.blocks[uint32(at)/p.blockSize].generation)<<offsetBits
}

// held returns the block of a reference. It panics if the block was already released.
func (p *Pool) held(r Ref) uint32 {
	k := uint32(r.offset()) / p.blockSize
	if p.blocks[k].refs <= 0 || p.blocks[k].generation != uint8(r>>offsetBits) {
		panic(fmt.Sprintf("pool: block %d was released while a role or a port still uses it", k))
	}
	return k
}

// View returns n held bytes.
func (p *Pool) View(r Ref, n int) []byte {
	p.held(r)
	return p.memory[r.offset():][:n:n]
}

// Stale reports whether most of the pool's capacity was allocated after r. The holder should then
// copy the bytes and release r, so that old values leave space for new ones.
func (p *Pool) Stale(r Ref) bool {
	return 4*(p.opened-p.blocks[p.held(r)].opened) >= 3*uint64(len(p.blocks))
}

// Release ends a Hold. Views stay valid until the next Recycle.
func (p *Pool) Release(r Ref) {
	k := p.held(r)
	p.blocks[k].refs--
	if p.blocks[k].refs == 0 {
		p.idle |= 1 << k
	}
}

// ReleaseBytes is Release for a holder that has kept the bytes and not their Ref.
func (p *Pool) ReleaseBytes(b []byte) {
	at, _ := p.offsetOf(b)
	p.Release(p.refAt(at))
}

// CanRecycle reports whether Recycle has work.
func (p *Pool) CanRecycle() bool { return p != nil && p.idle != 0 }

// Recycle frees the blocks that nobody holds. No message may point into the pool.
func (p *Pool) Recycle() {
	for ; p.idle != 0; p.idle &= p.idle - 1 {
		k := bits.TrailingZeros64(p.idle)
		if p.blocks[k].refs > 0 { // it was held again, through a view
			continue
		}
		p.blocks[k].generation++
		p.free = append(p.free, uint8(k))
		if p.OnFree != nil {
			p.OnFree(p.memory[k*int(p.blockSize):][:p.blockSize])
		}
	}
}

// Preceding returns b, which lies in the pool, with the n bytes before it; nil if there are fewer.
// They may belong to other values.
func (p *Pool) Preceding(n int, b []byte) []byte {
	at, _ := p.offsetOf(b)
	if at < n {
		return nil
	}
	return p.memory[at-n : at+len(b)]
}
