package transport

import (
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/internal/core/wire"
)

// Long frames. Every frame begins in a buffer of the port. If a message does not fit and the link
// allows more, the frame moves to a long buffer, and is cut into packets when it closes. So a frame
// that fits a packet pays nothing for this file.

// closingRoom is what closeFrame may still append.
const closingRoom = ackLength

// reassembly joins the packets of long frames.
type reassembly struct {
	joiner *longframe.Joiner // nil: this process takes no long frames
	joined []joinedFrame     // in this cycle
}

// joinedFrame is a received packet whose place in the burst has the frame that it completed.
type joinedFrame struct {
	in     *dataplane.Frame
	packet []byte
}

// addJoiner makes the transport take long frames, unless it shares the queues of a NIC with another
// process. A frame that arrives on the wrong one has to fit the ring that forwards it.
func (t *Transport) addJoiner() {
	senders := 0
	for _, way := range t.config.Ways {
		if way.Forward && t.ports[0].udp == nil {
			return
		}
		if !way.Ring {
			senders++
		}
	}
	if senders > 0 {
		packets := max(gsoBurst, len(t.ports[0].rx))
		t.long.joiner = longframe.NewJoiner(senders, packets, t.config.Memory)
		t.long.joined = make([]joinedFrame, 0, len(t.ports)*packets)
	}
}

// sentBatch returns the longest batch that the local roles may send in one message. Multicast has
// no link, and so no long frames.
func (t *Transport) sentBatch() int {
	if t.config.File.Multicast || t.limits.oneMessage {
		return 0
	}
	return t.config.LongBatch
}

// goesLong reports whether a long frame may begin with m. If not, a message that exceeds the path
// MTU leaves in pieces, which the link can retransmit one by one.
func (b *builder) goesLong(m *paxos.Message) bool {
	return b.link != nil && b.link.long != nil &&
		paxos.FrameHeaderSize+paxos.EncodedSize(m) <= b.link.FrameLimit()-closingRoom
}

// lengthen makes the open frame a long one with space for m, and reports whether it did.
func (t *Transport) lengthen(b *builder, m *paxos.Message) bool {
	p := b.link
	if p == nil || p.long == nil || p.longUser != nil {
		return false
	}
	limit := p.FrameLimit() - closingRoom
	if b.w.Len()+paxos.EncodedSize(m) > limit {
		return false
	}
	if b.tail.data != nil {
		t.copyTail(b)
	}
	b.packet = b.frame.Data
	b.frame.Data = p.long[:limit]
	p.longUser = b
	wire.MoveFrame(&b.w, b.frame.Data)
	return true
}

// closeLong is the end of closeFrame for a long frame. It sends what finish has returned.
func (t *Transport) closeLong(b *builder, number uint64, frame, rest []byte) {
	p := b.link
	if p.longUser != b {
		panic("transport: two frames were written into the long buffer of one link")
	}
	h := longframe.Header{Start: longframe.StartOf(t.id.incarnation), Number: uint32(number),
		Sender: t.id.process, Length: uint16(b.w.Len()), Count: longframe.Count(b.w.Len(), p.MTU())}
	p.SentLong(t.now, int(h.Count), longframe.HeaderSize+h.Share(), b.content)
	t.counters.Cut++
	b.frame.Data = b.packet
	b.packet = nil
	p.longUser = nil
	t.cut(b, &h, frame, rest)
}

// cut sends the packets of a frame. The first takes the buffer in which the frame began.
func (t *Transport) cut(b *builder, h *longframe.Header, frame, rest []byte) {
	buf, cell := b.frame.Data, b.frame.Cell
	for i := range int(h.Count) {
		if i > 0 {
			f := t.allocFrame(b.port)
			if f == nil {
				t.counters.NoFrame++
				return
			}
			buf, cell = f.Data, f.Cell
		}
		buf = h.AppendSplit(buf[:0], frame, rest, i)
		t.addToBurst(b.port, &dataplane.Frame{Data: buf, Peer: b.peer, Cell: cell})
		t.counters.CutPackets++
	}
}

// join takes a packet of a long frame. If that completes the frame, f has the frame until the end
// of the cycle, and join reports true.
func (t *Transport) join(pt *port, f *dataplane.Frame) bool {
	var packet longframe.Packet
	drop := wire.DropShort
	if packet.Parse(f.Data) {
		drop = t.admitPacket(pt, f, packet.Sender)
	}
	switch {
	case drop == paxos.DropNone:
	case f.Peer == pt.unknown:
		pt.countStranger(f)
		return false
	default:
		t.drop(pt, f.Peer, drop)
		return false
	}
	t.counters.JoinedPackets++
	frame := t.long.joiner.Add(&packet)
	if frame != nil {
		t.counters.Joined++
		t.long.joined = append(t.long.joined, joinedFrame{f, f.Data})
		f.Data = frame
	}
	return frame != nil
}

// admitPacket returns the reason to drop a packet of a long frame, or DropNone. It must come from
// an address that its sender has shown to have: a peer that moves does so with short frames.
func (t *Transport) admitPacket(pt *port, f *dataplane.Frame, sender paxos.NodeID) paxos.Drop {
	switch r := &t.routes[sender]; {
	case r.link == nil || r.process != sender:
		return wire.DropSender
	case r.port != pt:
	case r.peer == f.Peer, pt.roamer != nil && pt.roamer.Source(f) == r.link.source:
		return paxos.DropNone
	}
	return wire.DropSource
}

// isJoined reports whether the current frame is a long one, and so lies in a buffer of the joiner.
func (t *Transport) isJoined(f *dataplane.Frame) bool {
	return len(t.long.joined) > 0 && t.long.joined[len(t.long.joined)-1].in == f
}

// sourceOf returns the source address of the current frame. A port knows only its own packets.
func (t *Transport) sourceOf(pt *port, f *dataplane.Frame) dataplane.Addr {
	if !t.isJoined(f) {
		return pt.roamer.Source(f)
	}
	frame := f.Data
	f.Data = t.long.joined[len(t.long.joined)-1].packet
	from := pt.roamer.Source(f)
	f.Data = frame
	return from
}

// releaseJoined gives the packets of this cycle their own data back, for the ports to free.
func (t *Transport) releaseJoined() {
	for _, j := range t.long.joined {
		j.in.Data = j.packet
	}
	t.long.joined = t.long.joined[:0]
	t.long.joiner.Release()
}
