package afxdp

import (
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
)

// refillBurst is how many cells (UMEM chunks) RxBurst batches before it writes the fill ring's
// producer index, which the kernel reads.
const refillBurst = 64

// idleRefill is refillBurst for a poll that finds nothing; small rings take less. A refill takes
// the cache lines of the fill ring and of the credit from the core that runs the XDP program, which
// delays the next packet.
const idleRefill = 16

// RxBurst takes packets from the RX ring, checks and removes their headers and finds their senders.
// The cells of malformed packets and of unknown senders go back to the pool. While the slow path
// has packets too, the two paths take turns.
func (p *Port) RxBurst(frames []dataplane.Frame) int {
	k := p.rx.ready(len(frames))
	if k == 0 {
		k = p.pollEmpty(len(frames))
	}
	p.slow.served = p.slow.waiting() && (k == 0 || !p.slow.served)
	if p.slow.served {
		return p.receiveSlow(frames)
	}
	if k == 0 {
		return 0
	}
	n := 0
	bytes := uint64(0)
	for i := range k {
		d := p.rx.at(i)
		cell := p.cells.receivedIn(d.Addr)
		if p.cells.state[cell] != inKernel {
			p.skipDuplicate(d)
			continue
		}
		if d.Options|p.gathered.parts != 0 { // a fragment of a multi-buffer packet
			d = p.gather(d)
			cell = p.gathered.cell
			if d.Len == 0 {
				continue
			}
		}
		begin, end, key, fault := p.link.Parse(p.umem[d.Addr : d.Addr+uint64(d.Len)])
		if fault != header.OK {
			p.counters.RxMalformed++
			p.cells.drop(cell)
			continue
		}
		peer := p.peers.Find(key)
		if peer == dataplane.NoPeer {
			peer = p.unknownSender(key, cell)
			if peer == dataplane.NoPeer {
				continue
			}
		}
		last := d.Addr + uint64(end)
		frames[n] = dataplane.Frame{Data: p.umem[d.Addr+uint64(begin) : last : last], Peer: peer,
			Cell: uint64(cell)}
		bytes += uint64(end - begin)
		p.cells.state[cell] = received
		n++
	}
	p.rx.release(k)
	p.cells.filled -= k
	if p.cells.fillTarget-p.cells.filled >= refillBurst {
		p.refill()
	}
	p.wakeDriver()
	if n > 0 {
		p.counters.RxFrames += uint64(n)
		p.counters.RxBytes += bytes
		p.counters.RxBursts++
	}
	return n
}

// skipDuplicate counts a descriptor whose cell the kernel has delivered already, as a driver does
// after a double free. The cell stays with its owner.
func (p *Port) skipDuplicate(d descriptor) {
	p.counters.RxMalformed++
	p.cells.filled++ // RxBurst subtracts every descriptor
	p.skipFragment(d)
}

// unknownSender returns the peer for a packet from an unknown address. If the port accepts none, it
// drops the packet's cell and returns NoPeer.
func (p *Port) unknownSender(key uint64, cell uint32) dataplane.Peer {
	p.lastUnknown = key
	if p.acceptsUnknown {
		return dataplane.Peer(len(p.addrs) - 1)
	}
	p.counters.RxStrangers++
	p.cells.drop(cell)
	return dataplane.NoPeer
}

// pollEmpty runs when RxBurst finds no packet. It switches to new rings if there are any, refills
// the fill ring and busy-polls the driver if enabled. It returns the number of packets then ready.
func (p *Port) pollEmpty(limit int) int {
	if p.linkChanged() {
		p.takeOver()
	}
	missing := p.cells.fillTarget - p.cells.filled
	if missing >= min(idleRefill, p.maxBacklog/idleRefill) || p.credit.ranOut() {
		p.refill()
	}
	if p.busyPoll {
		if !p.stall.hasNAPI {
			p.checkNAPI()
		}
		p.kickReceive()
		return p.rx.ready(limit)
	}
	p.wakeDriver()
	return 0
}

// refill tops up the fill ring until the kernel holds fillTarget cells, and renews the credit.
func (p *Port) refill() {
	n := p.cells.wanted()
	if n < p.cells.fillTarget-p.cells.filled && len(p.cells.pool) == n {
		p.reap()
		n = p.cells.wanted()
	}
	if p.cells.filled < p.cells.fillTarget || p.credit.ranOut() {
		p.grantCredit()
	}
	if n <= 0 {
		return
	}
	shift := p.cells.shift & 63
	for range n {
		p.fill.put(uint64(p.cells.pop(&p.cells.pool, inKernel)) << shift)
	}
	p.cells.filled += n
	p.cells.incoming += n
	p.fill.publish()
}

// wakeDriver kicks a driver that ran out of cells. It sleeps until it is kicked, also when there
// are new cells, so every RxBurst checks the flag (af_xdp.rst, "XDP_USE_NEED_WAKEUP bind flag").
func (p *Port) wakeDriver() {
	if p.fill.needWakeup() {
		p.kickReceive()
	}
}

// kickReceive wakes the driver's receive side: recvfrom(2) without a buffer. It never blocks, so a
// raw system call is safe. Before Linux 5.11 the socket has no recvfrom, and poll(2) wakes it.
func (p *Port) kickReceive() {
	p.counters.RxSyscalls++
	if !p.kicksByPoll {
		p.kicksByPoll = kick(unix.SYS_RECVFROM, p.fd) == unix.EOPNOTSUPP
	}
	if p.kicksByPoll {
		pollOnce(p.fd)
	}
}

// kick calls recvfrom(2) or sendto(2) without a buffer.
func kick(call uintptr, fd int) unix.Errno {
	_, _, errno := unix.RawSyscall6(call, uintptr(fd), 0, 0, unix.MSG_DONTWAIT, 0, 0)
	return errno
}

// Alloc implements dataplane.Port. A frame's payload begins at payloadAt in its cell.
func (p *Port) Alloc(frames []dataplane.Frame) int {
	n := p.cells.spare()
	if n < len(frames) {
		p.reap()
		n = p.cells.spare()
	}
	if n < len(frames) {
		p.countWait()
		p.counters.AllocFailed += uint64(len(frames) - n)
		frames = frames[:n]
	}
	shift, pool := p.cells.shift&63, p.cells.toSend()
	for i := range frames {
		cell := p.cells.pop(pool, empty)
		at := int(cell)<<shift + payloadAt
		frames[i] = dataplane.Frame{Data: p.umem[at : at : at+p.mtu], Peer: dataplane.NoPeer,
			Cell: uint64(cell)}
	}
	p.cells.outgoing += len(frames)
	return len(frames)
}

// TxBurst writes the headers in front of the payloads and puts the packets into the TX ring. Flush
// publishes them.
func (p *Port) TxBurst(frames []dataplane.Frame) int {
	if p.neighbours.fresh.Load() != nil {
		p.takeMACs()
	}
	first, parts := p.tx.next, p.cells.parts
	if p.tails.count > 0 {
		parts = tailParts
	}
	last := p.tx.space(len(frames)*parts) - parts // the last descriptor at which a frame fits
	queued, bytes := 0, uint64(0)
	shift := p.cells.shift & 63
	for i := range frames {
		f := &frames[i]
		payload := f.Cell<<shift + payloadAt
		length := len(f.Data) + len(p.tails.of(f.Cell))
		if length > p.mtu || !p.sendable(f, payload) {
			p.counters.TxErrors++
			if p.cells.owned(f.Cell) {
				p.Free(frames[i : i+1])
			}
			continue
		}
		if int(p.tx.next-first) > last {
			p.counters.TxFull += uint64(len(frames) - i)
			frames = frames[:i]
			break
		}
		if length > len(f.Data) {
			p.putWithTail(f, payload)
		} else {
			p.put(f, payload)
		}
		bytes += uint64(length)
		queued++
	}
	if queued > 0 {
		p.txPending = true
		p.counters.TxFrames += uint64(queued)
		p.counters.TxBytes += bytes
	}
	return len(frames)
}

// sendable reports whether f came from Alloc, still begins at payload, is not empty and has a
// peer with an address.
func (p *Port) sendable(f *dataplane.Frame, payload uint64) bool {
	return f.Cell < uint64(len(p.cells.state)) && p.cells.state[f.Cell] == empty &&
		len(f.Data) > 0 && int(f.Peer) < len(p.templates) &&
		p.templates[f.Peer].Len() != 0 && &f.Data[0] == &p.umem[payload]
}

// put adds f, whose payload begins at payload in the UMEM, to the TX ring. It pads short packets
// with zeros: not every driver does so in zero-copy mode, and the cell holds old data.
func (p *Port) put(f *dataplane.Frame, payload uint64) {
	start := payload - uint64(p.headerLen)
	p.templates[f.Peer].Put(p.umem[start:payload], len(f.Data))
	length := p.headerLen + len(f.Data)
	if length < header.MinPacket {
		clear(p.umem[start+uint64(length) : start+header.MinPacket])
		length = header.MinPacket
	}
	if p.cells.long != nil {
		p.putParts(start, length)
		return
	}
	p.cells.state[f.Cell] = sending
	p.tx.put(start, length)
}

// Flush publishes what TxBurst queued and kicks the driver if it sleeps. A kick may leave packets
// in the ring: older kernels send 32 a call, and a receiver may be full. A later Flush kicks
// again. Flush also releases the scatter-gather buffers of completed packets.
func (p *Port) Flush() {
	if !p.txPending {
		if p.tails.count > 0 {
			p.reap()
		}
		return
	}
	if p.tx.published != p.tx.next {
		p.backoff = kickBackoff{}
	}
	p.tx.publish()
	switch {
	case p.busyPoll:
		// need_wakeup does not count. mlx5 clears it while a send is not completed, and relies on
		// an interrupt, which is deferred (mlx5e_napi_xsk_post in en_txrx.c).
		p.kickSend()
	case !p.tx.needWakeup():
	case !p.zeroCopy || p.backoff.due(dataplane.Now()):
		p.kickSend()
	default:
		p.countWait()
	}
	p.txPending = !p.tx.drained()
	p.reap()
}

// kickBackoff spaces the kicks for packets that have had one. In zero-copy mode without busy
// polling a kick sends nothing itself. It schedules the driver, which then drains the ring
// (igb_xsk_wakeup, ice_xsk_wakeup, mlx5e_xsk_wakeup). need_wakeup stays set meanwhile. Further
// kicks only make up for a lost one.
type kickBackoff struct{ next, pauseNs int64 }

const minKickPauseNs, maxKickPauseNs = 1_000_000, 64_000_000

// due reports whether to kick now. If so, it doubles the pause.
func (b *kickBackoff) due(now int64) bool {
	if now < b.next {
		return false
	}
	b.pauseNs = min(max(2*b.pauseNs, minKickPauseNs), maxKickPauseNs)
	b.next = now + b.pauseNs
	return true
}

// kickSend makes the driver send what is in the TX ring: sendto(2) without a buffer. It never
// blocks, so a raw system call is safe.
//
//   - EBUSY in copy mode: a packet was dropped because the receiver is full, and the rest is still
//     in the ring.
//   - EBUSY in zero-copy mode: the driver was not woken, as idpf is not during any request of
//     ethtool (idpf_xsk_wakeup). Nothing is lost, and the next Flush kicks again.
//   - EAGAIN, ENOBUFS: try again later.
//   - ENETDOWN, ENXIO: the interface is down or gone. The packets stay in the ring, and no further
//     kick is made until the interface changes.
func (p *Port) kickSend() {
	if p.interfaceDown() {
		return
	}
	p.counters.TxSyscalls++
	p.lastKick = kick(unix.SYS_SENDTO, p.fd)
	if p.lastKick == unix.EBUSY {
		p.kickRefused()
	}
	p.countWait()
}

// kickRefused handles a kick that has failed with EBUSY.
func (p *Port) kickRefused() {
	if p.zeroCopy {
		p.backoff = kickBackoff{}
	} else {
		p.counters.TxErrors++
	}
}

// reap returns the cells of completed packets to the pool.
func (p *Port) reap() {
	n := p.comp.ready()
	if n == 0 {
		return
	}
	p.stall.end()
	if p.cells.long != nil {
		p.reapLong(n)
		return
	}
	shift := p.cells.shift & 63
	for i := range n {
		p.cells.push(uint32(p.comp.at(i) >> shift))
	}
	p.comp.release(n)
	p.cells.outgoing -= n
}

// Free returns cells to the pool. It panics on a frame that the caller does not own.
func (p *Port) Free(frames []dataplane.Frame) {
	for i := range frames {
		p.cells.giveBack(frames[i].Cell)
		if p.tails.count > 0 {
			p.tails.release(frames[i].Cell)
		}
	}
}

// Arm prepares for a sleep: it sends what is queued, takes back completed cells, fills the fill
// ring and wakes the driver if it sleeps. It returns false if packets are waiting to be received,
// or need the loop to be sent over an interface that is up.
func (p *Port) Arm() bool {
	p.Flush()
	p.reap()
	p.refill()
	p.wakeDriver()
	if p.txPending && !p.driverSends() && !p.cannotSend() {
		return false
	}
	return p.rx.ready(1) == 0 && !p.slow.waiting()
}

// driverSends reports whether the driver will drain the TX ring without the loop. After a kick in
// zero-copy mode it does so at its next interrupt, which may be coalesced for 100 µs or more. If
// nothing has been completed for long, the loop stays awake, and so finds a stall soon. So it does
// for a driver that may miss the packets: Flush kicks it as soon as it asks for that.
func (p *Port) driverSends() bool {
	kicked := p.lastKick == 0 && p.stall.waits < waitsPerCheck
	fits := p.outstanding() <= p.comp.mask // a driver stops at a full completion ring
	return p.zeroCopy && !p.busyPoll && !p.missesPackets && kicked && fits
}

// cannotSend reports whether the interface is down, gone or without carrier. A kick does not report
// a lost carrier: the kernel's ixgbe_xmit_zc and igc_xdp_xmit_zc just leave packets in the TX ring.
func (p *Port) cannotSend() bool {
	return p.lastKick == unix.ENETDOWN || p.lastKick == unix.ENXIO ||
		p.watch != nil && p.watch.noCarrier.Load()
}
