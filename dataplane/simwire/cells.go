package simwire

// cellState records who holds a cell.
type cellState uint8

const (
	inPool   cellState = iota
	empty              // with a port's owner, from Alloc
	sending            // in a port, before Flush
	onWire             // in flight
	queued             // in a port, before RxBurst
	received           // with a port's owner, from RxBurst
)

// cell is a buffer for one frame.
type cell struct {
	data     []byte  // MTU bytes
	length   int     // of the payload, from TxBurst on
	from, to Address // before Flush, to is ^i for multicast address i of the port
	port     *Port   // holds the cell, itself or through its caller; nil: pooled or in flight
	forged   bool    // the source address is spoofed
	inbound  bool    // on the wire: it has passed the downlink, or skips it
	state    cellState
}

// cells are all cells of a network. Their number grows to the peak demand, which Config bounds.
type cells struct {
	mtu  int
	all  []cell
	pool []uint32 // a stack: last in, first out
}

// take removes a cell from the pool.
func (c *cells) take(state cellState, port *Port) uint32 {
	if len(c.pool) == 0 {
		c.grow()
	}
	last := len(c.pool) - 1
	i := c.pool[last]
	c.pool = c.pool[:last]
	c.all[i].state, c.all[i].port, c.all[i].forged = state, port, false
	return i
}

// grow adds cells. Frames point to their memory, which stays in place when the table moves.
func (c *cells) grow() {
	const chunk = 64
	stride := (c.mtu + 63) &^ 63
	memory := make([]byte, chunk*stride)
	first := len(c.all)
	for i := range chunk {
		at := i * stride
		c.all = append(c.all, cell{data: memory[at : at+c.mtu : at+c.mtu]})
	}
	for i := chunk - 1; i >= 0; i-- {
		c.pool = append(c.pool, uint32(first+i))
	}
}

// give puts a cell back into the pool.
func (c *cells) give(i uint32) {
	c.all[i].state, c.all[i].port = inPool, nil
	c.pool = append(c.pool, i)
}

// reclaim puts every cell that a port or its owner has back into the pool.
func (c *cells) reclaim(port *Port) {
	for i := range c.all {
		if c.all[i].port == port {
			c.give(uint32(i))
		}
	}
}
