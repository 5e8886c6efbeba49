package link

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// AckSize is the length of an encoded acknowledgement.
const AckSize = 32

const (
	flagRequest = 1 << iota // acknowledge this frame at once
	flagRepeats             // the sender retransmits lost data, so acknowledge all data at once
	flagJoins               // the sender takes long frames
	flagShares              // the sender takes shared frames
	flagRenews              // the sender takes frames with a renewed key
	flagResumed             // the receiver has used one number for two frames

	takesShift = 16 // the upper half of the flags is Config.TakesBatch
)

// A delayed acknowledgement is piggybacked on an outgoing frame, once this much has arrived or this
// much time has passed.
const (
	ackBytes     = 4096
	ackDataDelay = millisecond / 4
	ackDelay     = 10 * millisecond
)

var le = binary.LittleEndian

// bitmapFrames is the number of frames that an acknowledgement names one by one.
const bitmapFrames = 64

// arrivals says which frames of a stream have arrived.
type arrivals struct {
	next   uint64 // highest number received plus one; 0: none
	bitmap uint64 // bit k: frame next-1-k arrived
	run    uint32 // consecutive frames received below the bitmap
}

// has reports whether a frame below next is known to have arrived.
func (a *arrivals) has(number uint64) bool {
	k := a.next - 1 - number
	if k < bitmapFrames {
		return a.bitmap>>k&1 != 0
	}
	return k-bitmapFrames < uint64(a.run)
}

// add notes a frame, and reports whether it is the highest so far.
func (a *arrivals) add(number uint64) bool {
	if number < a.next {
		a.bitmap |= 1 << (a.next - 1 - number)
		return false
	}
	shift := number + 1 - a.next
	if shift > bitmapFrames {
		a.run = 0
	} else {
		arrived := uint64(bits.TrailingZeros64(^(a.bitmap >> (bitmapFrames - shift))))
		if arrived == shift {
			arrived += uint64(a.run)
		}
		a.run = uint32(min(arrived, math.MaxUint32))
	}
	a.next, a.bitmap = number+1, a.bitmap<<shift|1
	return true
}

// inbound is the receive state to acknowledge to the peer.
type inbound struct {
	arrivals
	incarnation uint32 // of the peer, the lower half
	arrivedAt   int64  // arrival time of the highest frame
	ackedAt     int64
	due         int64 // of the next acknowledgement
	data        int   // bytes of data frames since the last acknowledgement
	urgent      bool  // the peer waits for the acknowledgement
	toldRepeats bool  // the last acknowledgement had flagRepeats
}

// Received notes a frame of the peer's stream to this process, after its messages were read. data
// is its length if it carries data, else 0.
func (p *Peer) Received(now int64, number uint64, data int) {
	in := &p.inbound
	if number > in.next {
		p.LossAt = now
	}
	if number == in.next && in.bitmap == math.MaxUint64 && in.run < math.MaxUint32 {
		in.next++ // as add, while nothing is lost
		in.run++
		in.arrivedAt = now
	} else if in.add(number) {
		in.arrivedAt = now
	}
	if !p.acks {
		return
	}
	in.data += data
	switch {
	case in.data >= ackBytes:
		in.due = now
	case in.data > 0:
		in.due = in.ackedAt + ackDataDelay
	default:
		in.due = in.ackedAt + ackDelay
	}
	lost := in.bitmap>>minReorder&1 == 0 && in.next > minReorder
	awaited := data > 0 && p.PeerRepeats
	if lost || awaited {
		p.acknowledgeNow(now)
	}
}

// MustAck reports whether an acknowledgement has to leave in this cycle, alone if need be.
func (p *Peer) MustAck() bool { return p.inbound.urgent || p.request }

// AckDue reports whether to piggyback an acknowledgement on an outgoing frame.
func (p *Peer) AckDue(now int64) bool {
	isQuiet := p.acks && now-p.heardAt >= quietAfter
	return p.MustAck() || now >= p.inbound.due || p.inbound.toldRepeats != p.Repeats || isQuiet
}

// Ack writes the acknowledgement for a frame that will have length bytes.
func (p *Peer) Ack(now int64, b *[AckSize]byte, length int) {
	in := &p.inbound
	flags := uint32(0)
	if p.request && length <= BaseMTU { // a longer frame may exceed the path MTU
		flags = flagRequest
		p.request = false
		p.flight.requested = p.InFlight
	}
	p.encodeAck(now, b, flags)
	in.ackedAt = now
	in.due = never
	in.data = 0
	in.urgent = false
	in.toldRepeats = p.Repeats
}

func (p *Peer) encodeAck(now int64, b *[AckSize]byte, flags uint32) {
	if p.Repeats {
		flags |= flagRepeats
	}
	if p.resumption.ofPeer {
		flags |= flagResumed
	}
	flags |= p.abilities
	in := &p.inbound
	le.PutUint64(b[0:], in.next)
	le.PutUint64(b[8:], in.bitmap)
	le.PutUint32(b[16:], in.run)
	le.PutUint32(b[20:], uint32(min(max(now-in.arrivedAt, 0), math.MaxUint32)))
	le.PutUint32(b[24:], in.incarnation)
	le.PutUint32(b[28:], flags)
}

// OnAck handles an acknowledgement, which may be any bytes. It returns false if b is too short.
// arrived is its receive time, which is later than now if the cycle was delayed.
func (p *Peer) OnAck(now, arrived int64, b []byte) bool {
	if len(b) < AckSize {
		return false
	}
	if !p.acks {
		p.acks = true
		p.Tracked = !p.cfg.Multicast
		p.trackedAt = now
		p.startWindow()
		p.searchMTU(now)
	}
	flags := le.Uint32(b[28:])
	p.requests, p.PeerRepeats = 0, flags&flagRepeats != 0
	p.lengths.joins, p.Takes = flags&flagJoins != 0, int(flags>>takesShift)
	p.lengths.shares = flags&flagShares != 0
	p.renews = flags&flagRenews != 0
	if flags&flagRequest != 0 {
		p.acknowledgeNow(now)
	}
	a := arrivals{next: le.Uint64(b), bitmap: le.Uint64(b[8:]), run: le.Uint32(b[16:])}
	switch {
	case le.Uint32(b[24:]) != uint32(p.cfg.Incarnation):
	case a.next > p.flight.next || flags&flagResumed != 0:
		p.resumption.proven = true
	default:
		p.acknowledged(now, arrived, a, int64(le.Uint32(b[20:])))
	}
	p.sampleHealth(now)
	p.wake(p.Deadline())
	return true
}
