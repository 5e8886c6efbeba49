package mem

import "sync/atomic"

// How two processes connect.
//
// Each time a side is opened, it is a new incarnation. It takes the next generation, a number that
// no incarnation of either side had before in this file, and publishes it. Two incarnations form a
// session. Its number is the larger of their generations. That is unique: a side has only one older
// peer, because each further incarnation of the peer is newer than the side. No frame flows until
// both sides have prepared for the same session:
//
//  1. prepare: a side sees a peer's generation that makes a new session. It ignores what is in the
//     rings, notes in a shared bitmap which of the peer's cells its caller still owns, sets its two
//     indices to (session, 0), and then publishes the session in its ready field.
//  2. adopt: once the peer's ready field shows the same session, all of the side's own cells are
//     free, except those that its own caller owns and those in the peer's bitmap. The latter come
//     back through the ring of returns. Now the side may send.
//
// Frames in flight when a side dies are lost. Everything else is safe:
//
//   - A side writes only its own fields, rings, bitmap and cells, and clears the peer's asleep
//     flag. At most one incarnation of a side lives at a time: the kernel releases a dead process's
//     lock (sharedFile) only when none of its threads can write any more.
//   - A side overwrites a cell, a descriptor or a return slot only after adopt. By then the peer
//     has prepared for this session and never reads an entry of an older one again. Until then a
//     survivor may go on reading the whole frames that the dead side had published.
//   - A cell that the survivor's caller still owns is in the bitmap, so the new incarnation does
//     not hand it out before it comes back. No cell has two owners.
//   - An index carries its session, so the load that reads an index also shows whether it is stale.
//
// All shared words are read and written with sequentially consistent atomics.

// connectForever connects a port within one process, whose peer is always the same.
func (p *Port) connectForever() {
	p.prepare(1)
	p.adopt(nil)
	p.connected = true
}

// connect takes the next step towards a session with the peer's present incarnation, and reports
// whether p is in it.
func (p *Port) connect() bool {
	if p.file == nil || p.bell.mine < 0 {
		return p.connected // within one process, or closed
	}
	generation := uint32(p.peer.generation.Load())
	if generation == 0 {
		p.connected = false // the peer is gone, or about to begin
		return false
	}
	session := max(p.file.generation, generation)
	if session == p.session && p.connected {
		return true
	}
	if session != p.session {
		p.prepare(session)
		p.bell.ring() // the peer may be asleep waiting for a connection
	}
	if uint32(p.peer.ready.Load()) != session {
		return false
	}
	p.adopt(p.peer.held)
	// Look again: if the peer was replaced meanwhile, the bitmap may be that of its successor,
	// which clears ready first.
	p.connected = uint32(p.peer.ready.Load()) == session
	return p.connected
}

// handleFault reconnects after a stale index, and counts an index that the present peer must not
// have written.
func (p *Port) handleFault(fault ringFault) {
	if fault == ringStale && p.file != nil {
		if was := p.session; !p.connect() || p.session != was {
			return // there is a new incarnation
		}
	}
	p.counters.RxMalformed++
}

// prepare is step 1.
func (p *Port) prepare(session uint32) {
	p.connected, p.session = false, session
	for i := range p.me.held {
		bits := uint64(0)
		for j := range 64 {
			if p.held[i*64+j] {
				bits |= 1 << j
			}
		}
		atomic.StoreUint64(&p.me.held[i], bits)
	}
	p.sent.begin(session)
	p.returned.begin(session)
	p.arrived.begin(session)
	p.reclaimed.begin(session)
	p.me.ready.Store(uint64(session))
}

// adopt is step 2. held is the peer's bitmap; nil: the peer owns none of this side's cells.
func (p *Port) adopt(held []uint64) {
	p.free = p.free[:0]
	bits := uint64(0)
	for cell := range p.state {
		if held != nil && cell%64 == 0 {
			bits = atomic.LoadUint64(&held[cell/64])
		}
		switch {
		case p.state[cell] == cellCaller: // whatever the peer says
		case bits>>(cell%64)&1 != 0:
			p.state[cell] = cellSent
		default:
			p.state[cell] = cellFree
			p.free = append(p.free, uint32(cell))
		}
	}
}
