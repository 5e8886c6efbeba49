package simwire

import (
	"wirepaxos/dataplane"
	"wirepaxos/internal/portcap"
)

// Port is a port of the network. It implements dataplane.Port.
type Port struct {
	net         *Net
	self        Address
	peers       []Address
	multicasts  [][]Address      // Peer len(peers)+i is multicasts[i]
	peerOf      []dataplane.Peer // by address; later addresses are unknown senders
	queue       queue
	sending     []uint32 // frame buffers (cells) queued for Flush
	empty       int      // cells that the owner has from Alloc
	received    int      // cells that the owner has from RxBurst
	counters    dataplane.Counters
	lastUnknown Address // the last unknown sender; valid if RxStrangers > 0
	info        dataplane.Info
	closed      bool
}

var (
	_ dataplane.Port = (*Port)(nil)
	_ portcap.Sized  = (*Port)(nil)
)

// Address returns the port's address.
func (p *Port) Address() Address { return p.self }

// queue is a port's receive queue.
type queue struct {
	slots       []uint32 // cells
	head, count int
}

func (q *queue) full() bool { return q.count == len(q.slots) }

// push must not be called on a full queue.
func (q *queue) push(cell uint32) {
	at := q.head + q.count
	if at >= len(q.slots) {
		at -= len(q.slots)
	}
	q.slots[at] = cell
	q.count++
}

// pop must not be called on an empty queue.
func (q *queue) pop() uint32 {
	cell := q.slots[q.head]
	q.count--
	q.head++
	if q.head == len(q.slots) {
		q.head = 0
	}
	return cell
}

// RxBurst returns no frames while the owner holds Config.Cells received ones.
func (p *Port) RxBurst(frames []dataplane.Frame) int {
	n, bytes := 0, 0
	for n < len(frames) && p.queue.count > 0 && p.received < p.net.config.Cells {
		i := p.queue.pop()
		c := &p.net.cells.all[i]
		if int(c.from) >= len(p.peerOf) || p.peerOf[c.from] == dataplane.NoPeer {
			p.counters.RxStrangers++
			p.lastUnknown = c.from
			p.net.cells.give(i)
			continue
		}
		c.state = received
		p.received++
		frames[n] = dataplane.Frame{Data: c.data[:c.length], Peer: p.peerOf[c.from],
			Cell: uint64(i)}
		n++
		bytes += c.length
	}
	if n > 0 {
		p.counters.RxBursts++
		p.counters.RxFrames += uint64(n)
		p.counters.RxBytes += uint64(bytes)
	}
	return n
}

// Alloc returns no frames while the owner holds or has queued Config.Cells of them.
func (p *Port) Alloc(frames []dataplane.Frame) int {
	n := 0
	if !p.closed {
		n = min(len(frames), p.net.config.Cells-p.empty-len(p.sending))
	}
	for i := range frames[:n] {
		cell := p.net.cells.take(empty, p)
		frames[i] = dataplane.Frame{Data: p.net.cells.all[cell].data[:0], Peer: dataplane.NoPeer,
			Cell: uint64(cell)}
	}
	p.empty += n
	p.counters.AllocFailed += uint64(len(frames) - n)
	return n
}

// TxBurst takes all frames.
func (p *Port) TxBurst(frames []dataplane.Frame) int {
	if p.closed {
		return 0
	}
	for i := range frames {
		f := &frames[i]
		if !p.sendable(f) {
			p.counters.TxErrors++
			if p.owns(f.Cell) {
				p.release(f.Cell)
			}
			continue
		}
		c := &p.net.cells.all[f.Cell]
		c.state, c.length, c.from = sending, len(f.Data), p.self
		if g := int(f.Peer) - len(p.peers); g < 0 {
			c.to = p.peers[f.Peer]
		} else {
			c.to = ^Address(g)
		}
		p.empty--
		p.sending = append(p.sending, uint32(f.Cell)) // never grows: see Alloc
		p.counters.TxFrames++
		p.counters.TxBytes += uint64(len(f.Data))
	}
	return len(frames)
}

// sendable reports whether f is a frame that TxBurst may queue: see dataplane.Port.
func (p *Port) sendable(f *dataplane.Frame) bool {
	return p.owns(f.Cell) && p.net.cells.all[f.Cell].state == empty &&
		len(f.Data) > 0 && len(f.Data) <= p.net.config.MTU &&
		int(f.Peer) < len(p.peers)+len(p.multicasts) &&
		&f.Data[0] == &p.net.cells.all[f.Cell].data[0]
}

// owns reports whether the port's caller has the cell.
func (p *Port) owns(i uint64) bool {
	if i >= uint64(len(p.net.cells.all)) {
		return false
	}
	c := &p.net.cells.all[i]
	return c.port == p && (c.state == empty || c.state == received)
}

// Flush sends all queued frames.
func (p *Port) Flush() {
	for _, i := range p.sending {
		c := &p.net.cells.all[i]
		at, ok := p.net.nodes[p.self].up.carry(p.net.now, c.length)
		if !ok {
			at = lost
		}
		if c.to < 0 {
			p.net.sendToAll(i, p.multicasts[^c.to], at)
		} else {
			p.net.send(i, at)
		}
	}
	p.sending = p.sending[:0]
}

// Free does nothing after Close, which has taken all frames back.
func (p *Port) Free(frames []dataplane.Frame) {
	if p.closed {
		return
	}
	for i := range frames {
		p.release(frames[i].Cell)
	}
}

func (p *Port) release(i uint64) {
	if !p.owns(i) {
		panic("simwire: a frame was freed that the caller does not own: twice, or another port's")
	}
	if p.net.cells.all[i].state == empty {
		p.empty--
	} else {
		p.received--
	}
	p.net.cells.give(uint32(i))
}

// MTU returns Config.MTU.
func (p *Port) MTU() int { return p.net.config.MTU }

// RxCapacity returns Config.Queue: how many frames can wait unread.
func (p *Port) RxCapacity() int { return p.net.config.Queue }

// Info describes the port. Interface is its name.
func (p *Port) Info() dataplane.Info {
	info := p.info
	if p.counters.RxStrangers > 0 {
		info.Stranger = p.net.nodes[p.lastUnknown].name
	}
	return info
}

// Counters returns the port's counts. RxDropped counts frames that found the receive queue full. A
// frame to a multicast address counts once.
func (p *Port) Counters() *dataplane.Counters { return &p.counters }

// FD returns -1: nothing sleeps in virtual time.
func (p *Port) FD() int { return -1 }

// Arm reports whether there is nothing to receive or to flush.
func (p *Port) Arm() bool { return p.queue.count == 0 && len(p.sending) == 0 }

// Close takes the port off the network. It drops what the port has queued in either direction, but
// not what is on the wire.
func (p *Port) Close() error {
	if p.closed {
		return nil
	}
	p.closed = true
	p.net.cells.reclaim(p)
	p.net.nodes[p.self].port = nil
	p.sending, p.queue.count, p.empty, p.received = p.sending[:0], 0, 0, 0
	return nil
}
