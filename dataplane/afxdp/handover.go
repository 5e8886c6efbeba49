package afxdp

import (
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// An interface can go away under a port: its driver is unloaded, the device is unplugged or moved
// to another network namespace. The kernel then unbinds the socket permanently, and the XDP program
// is gone.
//
// The watcher (watch.go) notices and passes placeholder rings to the loop. Once the loop has
// switched to them, the watcher releases the old socket. When an interface of that name returns, it
// reopens the queue and passes the new rings. The loop checks for pending rings only when it has
// received nothing or cannot send, which costs one load.
//
// The UMEM stays: the new socket registers the same memory, so the caller's frames remain valid.
// The new socket receives into the cells of the old one, and the loop takes back those that were
// being sent. The descriptor keeps its number, for loops that sleep on it.

// handover passes rings from the watcher to the loop.
type handover struct {
	changes atomic.Uint32        // interface changes seen by the watcher
	pending atomic.Pointer[Port] // new rings; holds the old ones after the swap
	taken   atomic.Uint32        // value of changes that the loop has handled
	seen    uint32               // the loop's private copy of taken
}

// linkChanged reports whether the interface has changed since the loop last looked.
func (p *Port) linkChanged() bool { return p.handover.changes.Load() != p.handover.seen }

// interfaceDown reports whether the last kick failed because the interface was down or gone, and
// nothing has changed since: another kick would fail too.
func (p *Port) interfaceDown() bool {
	return (p.lastKick == unix.ENETDOWN || p.lastKick == unix.ENXIO) && !p.linkChanged()
}

// takeOver switches to the pending rings, if any, and lets the port kick again. Only the owning
// loop calls it.
func (p *Port) takeOver() {
	h := &p.handover
	h.seen = h.changes.Load()
	p.lastKick, p.backoff = 0, kickBackoff{}
	if q := h.pending.Swap(nil); q != nil {
		p.exchange(q)
	}
	h.taken.Store(h.seen)
}

// exchange swaps the rings, and all that belongs to them, with those of q.
//
// UMEM chunks in the old rings are reclaimed only when p gets a new socket. The old socket is
// closed by then, so every chunk is free that neither the caller nor the new socket has.
func (p *Port) exchange(q *Port) {
	p.fill, q.fill = q.fill, p.fill
	p.comp, q.comp = q.comp, p.comp
	p.rx, q.rx = q.rx, p.rx
	p.tx, q.tx = q.tx, p.tx
	p.zeroCopy, q.zeroCopy = q.zeroCopy, p.zeroCopy
	p.steering, q.steering = q.steering, p.steering
	p.credit, q.credit = q.credit, p.credit
	p.listener, q.listener = q.listener, p.listener
	p.busyPoll = q.busyPoll
	p.missesPackets = q.missesPackets
	p.stall.certain = q.stall.certain
	p.txPending, p.gathered = false, gathered{}
	p.stall.end()
	p.stall.reported, p.stall.hasNAPI = false, false
	if p.steering == nil { // the interface is gone
		q.prefill = p.cells.appendFilled(q.prefill)
		return
	}
	q.info.Pages, q.info.Node = p.info.Pages, p.info.Node // the memory has not moved
	p.info = q.info
	p.polling = q.polling
	p.base = driverCounters{rxDropped: p.counters.RxDropped}
	p.cells.reclaim(q.prefill)
	p.reclaimTails()
	p.refill()
}

// parked returns a port with placeholder rings of c's sizes, for use while the interface is gone.
// Its RX ring is always empty and its TX ring always full. The loop leaves the prefill for the next
// socket in it.
func parked(c *Config) *Port {
	size := uint32(c.TxRing)
	return &Port{listener: -1, socket: socket{
		prefill: make([]uint32, 0, c.FillRing),
		fill:    fillRing{ringMemory: ownRing(c.FillRing, 0), mask: uint32(c.FillRing - 1)},
		comp: completionRing{ringMemory: ownRing(c.CompletionRing, 0),
			mask: uint32(c.CompletionRing - 1)},
		rx: rxRing{ringMemory: ownRing(0, c.rxRingSize()), mask: uint32(c.rxRingSize() - 1)},
		tx: txRing{ringMemory: ownRing(0, c.TxRing), next: size, published: size, mask: size - 1},
	}}
}

// ownRing returns a ring in ordinary memory.
func ownRing(addresses, descriptors int) ringMemory {
	return ringMemory{producer: new(atomic.Uint32), consumer: new(atomic.Uint32),
		flags: new(atomic.Uint32), addresses: make([]uint64, addresses),
		descriptors: make([]descriptor, descriptors)}
}

// release releases all of a port but its UMEM and its descriptor.
func (p *Port) release() {
	p.fill.unmap()
	p.comp.unmap()
	p.rx.unmap()
	p.tx.unmap()
	if p.steering != nil {
		p.steering.closeDescriptors()
	}
	if p.listener >= 0 {
		_ = unix.Close(p.listener)
	}
}
