package udp

import (
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
)

// arrived is RxBurst's position in the result of the last recvmmsg.
type arrived struct {
	entry, end int // RX vector entries in [entry, end) still hold frames
	done       int // bytes of the current entry that were handed out or dropped

	// These describe the current entry once done > 0.
	peer    dataplane.Peer
	length  int
	segment int // length of each frame but the last, which may be shorter
}

func (a *arrived) empty() bool { return a.entry == a.end }

// RxBurst receives up to 32 datagrams or GRO batches with one system call, once all frames of the
// last ones are handed out. It drops and counts frames from unknown senders, empty ones and ones
// longer than the MTU.
func (p *Port) RxBurst(frames []dataplane.Frame) int {
	if p.arrived.empty() && !p.receive(len(frames)) {
		return 0
	}
	n := 0
	for n < len(frames) && !p.arrived.empty() {
		got, whole := p.unpack(frames[n:])
		n += got
		if !whole {
			break
		}
		p.arrived.entry++
	}
	if n > 0 {
		p.counters.RxBursts++
		p.counters.RxFrames += uint64(n)
	}
	return n
}

// receive reports whether anything arrived.
func (p *Port) receive(limit int) bool {
	want := min(limit, rxVector, len(p.rxFree))
	if want == 0 {
		return false
	}
	p.prepare(p.arrived.end)
	p.counters.RxSyscalls++
	got, errno := p.rx.receive(p.fd, want)
	if errno == unix.ECONNREFUSED {
		p.counters.TxErrors++ // a peer's host refused a datagram that was sent earlier
	}
	p.arrived.entry, p.arrived.end = 0, got
	return got > 0
}

// unpack hands out frames of the current RX vector entry and reports whether the entry is used up.
// If frames is full or no frame buffer is free, the rest waits for the next call.
func (p *Port) unpack(frames []dataplane.Frame) (n int, whole bool) {
	a := &p.arrived
	if a.done == 0 && !p.inspect(a.entry) {
		return 0, true
	}
	for a.done < a.length {
		size := min(a.segment, a.length-a.done)
		if size > p.mtu {
			p.counters.RxMalformed++
			a.done += size
			continue
		}
		if n == len(frames) {
			return n, false
		}
		cell, ok := p.rxFree.pop()
		if !ok {
			return n, false
		}
		data := p.buffers.at(a.entry)[a.done:][:size]
		if !p.buffers.lend(a.entry, cell) {
			data = append(p.cells[int(cell)*p.stride:][:0], data...)
		}
		a.done += size
		p.owned[cell] = true
		if a.peer == p.peers.unknown {
			p.sources[cell] = p.lastUnknown
		}
		p.counters.RxBytes += uint64(size)
		frames[n] = dataplane.Frame{Data: data[:size:size], Peer: a.peer, Cell: uint64(cell)}
		n++
	}
	a.done = 0
	return n, true
}

// inspect reads what arrived in entry i, and reports whether it may hold frames for the caller.
func (p *Port) inspect(i int) bool {
	a := &p.arrived
	rare, segment := p.rx.notes(i)
	if rare != 0 {
		p.takeNotes(i, rare)
	}
	length, truncated := p.rx.datagram(i)
	if truncated || length == 0 {
		p.counters.RxMalformed++
		return false
	}
	if segment == 0 {
		segment = length
	}
	a.length, a.segment, a.peer = length, segment, p.peers.find(&p.rx.names[i])
	if a.peer == dataplane.NoPeer {
		p.lastUnknown, a.peer = p.rx.names[i].addrPort(), p.peers.unknown
		if a.peer == dataplane.NoPeer {
			p.counters.RxStrangers += uint64((length + segment - 1) / segment)
			return false
		}
	}
	p.neighbours[a.peer] = neighbour{credit: p.share}
	return true
}

func (p *Port) takeNotes(i int, rare rareNotes) {
	if drops := uint32(rare); drops != 0 {
		p.counters.RxDropped += uint64(drops - p.dropsSeen) // the 32 bits may wrap
		p.dropsSeen = drops
	}
	if size := int(rare >> 32); size != 0 {
		p.learnSource(&p.rx.names[i], p.rx.destination(i, size))
	}
}

// prepare makes the first n entries ready for the next system call.
func (p *Port) prepare(n int) {
	for i := range n {
		p.rx.reset(i, p.buffers.writable(i))
	}
}
