package afxdp

import (
	"fmt"
	"math/bits"
)

// States of a cell (UMEM chunk).
const (
	inPool      = iota
	inKernel    // in the fill ring, the driver or the RX ring; or being copied into
	received    // with the caller, from RxBurst
	empty       // with the caller, from Alloc
	sending     // in the TX ring, the driver or the completion ring
	sendingPart // the same, and the packet goes on in the next cell
)

// cells tracks the owner of every cell (UMEM chunk).
type cells struct {
	pool  []uint32 // free cells, a stack
	state []uint8
	shift uint // log2 of the cell size; masking it with &63 saves the compiler a branch

	long      []uint32 // stack of free jumbo buffers; nil if unused (long.go)
	firstLong uint32   // first cell of the jumbo buffers
	parts     int      // maximum descriptors per packet

	filled   int // cells inKernel
	incoming int // cells inKernel or received
	outgoing int // cells empty or sending

	fillTarget  int // target for filled
	maxIncoming int // limit on incoming; the remaining cells are reserved for TX
	maxOutgoing int // limit on outgoing; the remaining cells are reserved for RX
}

// newCells divides n cells of size bytes, a power of two. The kernel gets at most half of them to
// receive into; a quarter is reserved for sending.
//
// fillTarget is at most the size of the fill ring, so the ring cannot overflow and its consumer
// index need not be read.
func newCells(n, size, fillRing int) cells {
	c := cells{pool: make([]uint32, n), state: make([]uint8, n),
		shift: uint(bits.TrailingZeros(uint(size))), firstLong: uint32(n), parts: 1}
	for i := range c.pool {
		c.pool[i] = uint32(n - 1 - i)
	}
	c.fillTarget = min(fillRing, n/2)
	c.maxIncoming = n - n/4
	c.maxOutgoing = n - c.fillTarget
	return c
}

// newCells returns the cells of a new UMEM.
func (c *Config) newCells() cells {
	all := newCells(c.Cells, c.CellSize, c.FillRing)
	if c.long {
		all.divide()
	}
	return all
}

// pop takes a cell from pool, which is c.pool or c.long and must not be empty.
func (c *cells) pop(pool *[]uint32, state uint8) uint32 {
	last := len(*pool) - 1
	cell := (*pool)[last]
	*pool = (*pool)[:last]
	c.state[cell] = state
	return cell
}

func (c *cells) push(cell uint32) {
	c.state[cell] = inPool
	if cell >= c.firstLong {
		c.long = append(c.long, cell)
		return
	}
	c.pool = append(c.pool, cell) // never allocates: the capacity covers all cells
}

// drop returns the cell of a received packet to the pool.
func (c *cells) drop(cell uint32) {
	c.incoming--
	c.push(cell)
}

// receivedIn returns the cell of an RX address.
func (c *cells) receivedIn(addr uint64) uint32 { return uint32(addr >> (c.shift & 63)) }

// bytes returns the size of all cells.
func (c *cells) bytes() int { return len(c.state) << (c.shift & 63) }

// toSend returns the pool of cells for packets to send.
func (c *cells) toSend() *[]uint32 {
	if c.long != nil {
		return &c.long
	}
	return &c.pool
}

// wanted returns how many cells may go to the fill ring.
func (c *cells) wanted() int {
	return min(c.fillTarget-c.filled, c.maxIncoming-c.incoming, len(c.pool))
}

// spare returns how many cells Alloc may take.
func (c *cells) spare() int { return min(c.maxOutgoing-c.outgoing, len(*c.toSend())) }

// giveBack returns a cell of the caller's to the pool. It panics if the caller does not own it: two
// owners would overwrite each other's packets.
func (c *cells) giveBack(cell uint64) {
	if cell < uint64(len(c.state)) {
		switch c.state[cell] {
		case received:
			c.drop(uint32(cell))
			return
		case empty:
			c.outgoing--
			c.push(uint32(cell))
			return
		}
	}
	panic(fmt.Sprintf("afxdp: cell %d was freed by a caller who does not own it", cell))
}

// owned reports whether the caller owns the cell.
func (c *cells) owned(cell uint64) bool {
	return cell < uint64(len(c.state)) && (c.state[cell] == empty || c.state[cell] == received)
}

// reclaim starts over with a new socket, whose fill ring has the cells of prefill. It returns all
// other cells to the pool that the caller does not own.
func (c *cells) reclaim(prefill []uint32) {
	for i := range c.state {
		if !c.owned(uint64(i)) {
			c.state[i] = inPool
		}
	}
	for _, cell := range prefill {
		c.state[cell] = inKernel
	}
	c.pool, c.long = c.pool[:0], c.long[:0]
	c.filled = len(prefill)
	c.incoming = len(prefill)
	c.outgoing = 0
	for i := len(c.state) - 1; i >= 0; i-- {
		switch {
		case c.state[i] == received:
			c.incoming++
		case c.state[i] == empty:
			c.outgoing++
		case c.state[i] == inPool && c.begins(uint32(i)) == uint32(i):
			c.push(uint32(i))
		}
	}
}
