package mem

import (
	"wirepaxos/dataplane"
	"wirepaxos/internal/portcap"
)

// cellState records the owner of one of this side's cells (packet buffers). The peer cannot write
// it, and returned cells are checked against it.
type cellState uint8

const (
	cellFree   cellState = iota // on the stack
	cellCaller                  // with the caller, from Alloc
	cellSent                    // with the peer, or on its way there or back
)

// Port is one end of a link. It implements dataplane.Port.
type Port struct {
	_ [lineBytes]byte // keeps ports of two loops on different cache lines

	me, peer  sideView
	sent      outRing     // descriptors of my cells
	returned  outRing     // the peer's cells, on their way back
	arrived   inRing      // descriptors of the peer's cells
	reclaimed inRing      // my cells, on their way back
	free      []uint32    // a stack of my cells
	state     []cellState // of my cells
	held      []bool      // the peer's cells that my caller owns
	bell      bell
	connected bool   // both sides have prepared for session
	armed     bool   // me.asleep may be set
	session   uint32 // the session that this side has prepared for; 0: none
	mtu       int
	stride    int
	frames    uint64 // cells per direction; a Frame.Cell below this is a cell of the peer
	counters  dataplane.Counters

	side Side
	info dataplane.Info
	file *sharedFile // nil within one process

	_ [lineBytes]byte
}

var (
	_ dataplane.Port = (*Port)(nil)
	_ portcap.Sized  = (*Port)(nil)
)

// RxBurst returns what the peer has flushed.
func (p *Port) RxBurst(frames []dataplane.Frame) int {
	if p.armed {
		p.armed = false
		p.me.asleep.Store(0)
	}
	if !p.connected && !p.connect() {
		return 0
	}
	available, fault := p.arrived.available()
	if fault != ringOK {
		p.handleFault(fault)
		return 0
	}
	n, bytes := 0, 0
	for ; available > 0 && n < len(frames); available-- {
		descriptor := p.arrived.pop()
		cell, length := uint64(uint32(descriptor)), int(descriptor>>32)
		if cell >= p.frames || p.held[cell] {
			p.counters.RxMalformed++
			continue
		}
		if length < 1 || length > p.mtu {
			p.counters.RxMalformed++
			p.returned.push(cell)
			p.returned.publish()
			continue
		}
		p.held[cell] = true
		at := int(cell) * p.stride
		f := &frames[n] // field by field: a literal would be built elsewhere and copied
		f.Data, f.Peer, f.Cell = p.peer.cells[at:at+length:at+p.mtu], 0, cell
		n++
		bytes += length
	}
	if n > 0 {
		p.counters.RxBursts++
		p.counters.RxFrames += uint64(n)
		p.counters.RxBytes += uint64(bytes)
	}
	return n
}

// Alloc returns no cells while the peer holds them all, or while there is no peer. The cell
// returned last goes out first, so that under a light load few cells are in use and stay in the
// caches.
func (p *Port) Alloc(frames []dataplane.Frame) int {
	p.reclaim()
	n := 0
	if p.connected {
		n = min(len(frames), len(p.free))
	}
	for i := range frames[:n] {
		last := len(p.free) - 1
		cell := p.free[last]
		p.free = p.free[:last]
		p.state[cell] = cellCaller
		at := int(cell) * p.stride
		f := &frames[i]
		f.Data, f.Peer, f.Cell = p.me.cells[at:at:at+p.mtu], dataplane.NoPeer, p.frames+uint64(cell)
	}
	p.counters.AllocFailed += uint64(len(frames) - n)
	return n
}

// reclaim takes back the cells that the peer has returned.
func (p *Port) reclaim() {
	if !p.connected && !p.connect() {
		return
	}
	available, fault := p.reclaimed.available()
	if fault != ringOK {
		p.handleFault(fault)
		return
	}
	for ; available > 0; available-- {
		cell := p.reclaimed.pop()
		if cell >= p.frames || p.state[cell] != cellSent {
			p.counters.RxMalformed++ // not a sent cell: Alloc must not hand it out twice
			continue
		}
		p.state[cell] = cellFree
		p.free = append(p.free, uint32(cell)) // never grows: each cell is on it at most once
	}
}

// TxBurst takes all frames while there is a peer, and none otherwise.
func (p *Port) TxBurst(frames []dataplane.Frame) int {
	if !p.connected && !p.connect() {
		p.counters.TxFull += uint64(len(frames))
		return 0
	}
	for i := range frames {
		f := &frames[i]
		cell := f.Cell - p.frames
		if cell >= p.frames || p.state[cell] != cellCaller {
			p.counters.TxErrors++ // not from Alloc, or sent before
			if f.Cell < p.frames {
				p.release(f.Cell)
				p.returned.publish()
			}
			continue
		}
		length := len(f.Data)
		if f.Peer != 0 || length == 0 || length > p.mtu ||
			&f.Data[0] != &p.me.cells[int(cell)*p.stride] {
			p.counters.TxErrors++
			p.release(f.Cell)
			continue
		}
		p.state[cell] = cellSent
		p.sent.push(uint64(length)<<32 | cell)
		p.counters.TxFrames++
		p.counters.TxBytes += uint64(length)
	}
	return len(frames)
}

// Flush publishes the queued frames to the peer and rings its doorbell if it sleeps. That is the
// port's only system call for sending; between loops that spin there is none.
//
// No wake-up is lost. Flush stores the index and then loads the flag asleep; Arm stores the flag
// and then loads the index. All four are sequentially consistent, so at least one side sees what
// the other stored.
func (p *Port) Flush() {
	if !p.sent.publish() {
		return
	}
	// The swap limits wake-ups to one per sleep.
	if p.peer.asleep.Load() != 0 && p.peer.asleep.Swap(0) != 0 {
		p.counters.TxSyscalls++
		p.bell.ring()
	}
}

// Free returns received frames to the peer and unused ones to Alloc.
func (p *Port) Free(frames []dataplane.Frame) {
	for i := range frames {
		p.release(frames[i].Cell)
	}
	p.returned.publish()
}

func (p *Port) release(cell uint64) {
	switch own := cell - p.frames; {
	case cell < p.frames && p.held[cell]:
		p.held[cell] = false
		p.returned.push(cell)
	case own < p.frames && p.state[own] == cellCaller:
		p.state[own] = cellFree
		p.free = append(p.free, uint32(own)) // never grows: each cell is on it at most once
	default:
		panic("mem: a frame was freed that the caller does not own: twice, or another port's")
	}
}

// Arm sets the asleep flag, which asks the peer for a wake-up, and then looks for frames once more.
func (p *Port) Arm() bool {
	if p.sent.next != p.sent.published {
		return false // frames wait for Flush
	}
	p.counters.RxSyscalls++
	p.bell.clear() // before the flag: every later wake-up is for this sleep
	p.armed = true
	p.me.asleep.Swap(1) // precedes the atomic loads below: see outRing.publish
	if !p.connected && !p.connect() {
		return true // the peer rings the doorbell when it connects
	}
	available, fault := p.arrived.available()
	return available == 0 && fault == ringOK
}

// MTU returns Config.MTU.
func (p *Port) MTU() int { return p.mtu }

// RxCapacity returns how many frames can wait for RxBurst: Config.Frames.
func (p *Port) RxCapacity() int { return int(p.frames) }

// Info describes the port. Interface is the name of the ring.
func (p *Port) Info() dataplane.Info { return p.info }

// Counters returns the port's counts. RxMalformed counts invalid ring entries and indices.
func (p *Port) Counters() *dataplane.Counters { return &p.counters }

// FD returns this side's doorbell, or -1 once the port is closed.
func (p *Port) FD() int { return p.bell.mine }

// Close leaves the link. The peer can still receive what was flushed before. If the other side is
// not open either, a shared ring's files are removed.
func (p *Port) Close() error {
	if p.bell.mine < 0 {
		return nil
	}
	var err error
	if p.file != nil {
		err = p.leave()
	}
	p.bell.close()
	p.connected, p.armed, p.session = false, false, 0
	return err
}
