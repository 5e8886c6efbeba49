package transport

import (
	"encoding/binary"
	"math"

	"wirepaxos/dataplane"
	"wirepaxos/internal/portcap"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/health"
)

// This file sends the frames that package link schedules: congestion-controlled data,
// acknowledgements, and the probes of path MTU discovery.

// linkSet holds the links to all processes on other hosts.
type linkSet struct {
	peers   []*peer
	spare   []Way         // for replicas that are added: see Config.Ways
	table   *link.Table   // Config.Links
	due     paxos.Time    // the earliest deadline of a link
	unicast paxos.NodeSet // nodes that get no multicast: small MTU, long RTT or congestion
	ack     [link.AckSize]byte
	probe   []byte       // an acknowledgement, then padding
	clock   func() int64 // see SetClock; may be nil
	resume  func()       // Config.Resume

	response paxos.Message      // to a challenge; a field, so that it does not escape to the heap
	standing [standingSize]byte // its data
	descent  [proofSize]byte    // the data of a question or a proof
	notice   [noticeSize]byte
}

// peer is the link to a process on another host.
type peer struct {
	*link.Peer
	key       string // of its endpoint
	nodes     paxos.NodeSet
	roles     cluster.Roles // the union of the nodes' roles
	builder   *builder      // from the first local node to the peer's first
	fragments bool          // the kernel may cut its datagrams into IP fragments
	long      []byte        // buffer for a long frame; nil: the peer gets none
	longUser  *builder      // whose open frame is in long; nil: it is free
	roaming
	recent    [recentTags]seenFrame // by number
	encrypted bool                  // its last accepted frame was encrypted
	foreign   foreignRun
	emptyAt   paxos.Time // when it last asked as a node without state; 0: never
	badKeyAt  paxos.Time // when a frame from its address last failed authentication; 0: never
}

const (
	minLinkQueue = 1 << 18 // bytes: a few of the largest values
	ringFrames   = 1024    // assumed RX capacity of a port that reports none
)

// addPeer creates the link to a process. roles is the union of its nodes' roles.
func (t *Transport) addPeer(r *route, nodes paxos.NodeSet, roles cluster.Roles) *peer {
	lc := link.Config{Incarnation: uint64(t.id.incarnation), MTU: r.port.mtu,
		RingFrames: ringFrames, Interval: t.leaderTimeout, Due: &t.links.due,
		Memory: t.config.Memory, Joins: t.long.joiner != nil, TakesBatch: t.config.LongBatch,
		SendsBatch: t.sentBatch(),
		Multicast:  t.config.File.Multicast || t.config.File.Casting == cluster.CastingAuto}
	var long []byte
	if roles != cluster.Client { // clients get no data
		lc.QueueBytes = max(t.config.QueueBytes, minLinkQueue)
		long = pool.Memory(t.config.Memory).Bytes(longframe.BufferSize)
	}
	if device, ok := r.port.device.(portcap.Sized); ok {
		lc.RingFrames = device.RxCapacity() // the peer's is probably alike
	}
	udp := r.port.udp
	if udp != nil {
		lc.MTU, lc.GSO = min(lc.MTU, max(udp.UnfragmentedMTU(), link.BaseMTU)), udp.Segmenting()
	}
	p := &peer{Peer: link.NewPeer(lc), nodes: nodes, roles: roles, fragments: true, long: long}
	t.links.peers = append(t.links.peers, p)
	for rest := nodes; rest != 0; rest &= rest - 1 {
		t.links.table[rest.Least()] = &p.State
	}
	return p
}

// restartLink resets the link to a sender that has restarted.
func (t *Transport) restartLink(h *paxos.FrameHeader) {
	p := t.routes[h.Sender].link
	if p != nil {
		blocked := p.Budget() <= 0
		p.Restart(uint64(h.Incarnation))
		p.yielded = false
		p.refused = false
		p.setFragmenting(true) // until its first acknowledgement, frames may exceed the path MTU
		t.links.resumeIfFree(p, blocked)
	}
}

func (p *peer) setFragmenting(on bool) {
	udp := p.builder.port.udp
	if udp != nil && on != p.fragments {
		udp.SetFragmenting(p.builder.peer, on)
		p.fragments = on
	}
}

// handleAck passes an acknowledgement to its sender's link.
func (t *Transport) handleAck(m *paxos.Message) paxos.Drop {
	p := t.routes[m.From].link
	if p == nil {
		return paxos.DropNone
	}
	first := !p.Acks()
	// An RTT sample that is too short would make all others look like queueing.
	if !p.OnAck(t.now, t.readClock(), m.Data) {
		return wire.DropMessage
	}
	t.checkResumption(p)
	udp := p.builder.port.udp
	if first && udp != nil {
		p.setFragmenting(udp.UnfragmentedMTU() < link.BaseMTU)
	}
	return paxos.DropNone
}

// readClock returns the present time, which is later than t.now in a long cycle.
func (t *Transport) readClock() paxos.Time {
	if t.links.clock == nil {
		return t.now
	}
	return t.links.clock()
}

// dropped tells the link of a builder about a message that was not sent. No gap in the frame
// numbers shows that loss.
func (t *Transport) dropped(b *builder) {
	if b.link != nil {
		b.link.Dropped(t.readClock())
	}
}

// Ask makes the links to some nodes find out whether their last frames were lost.
func (t *Transport) Ask(nodes paxos.NodeSet) {
	for ; nodes != 0; nodes &= nodes - 1 {
		if p := t.routes[nodes.Least()].link; p != nil && p.Tracked && !p.Silent {
			p.Ask(t.now)
		}
	}
}

// resumeIfFree calls Config.Resume if a link was blocked and can send again.
func (s *linkSet) resumeIfFree(p *peer, blocked bool) {
	if blocked && p.Budget() > 0 {
		s.resume()
	}
}

// isData reports whether a message counts for the congestion window.
func isData(m *paxos.Message) bool {
	const kinds = 1<<wire.KindSubmit | 1<<wire.KindSubmitPart | 1<<wire.KindAccept |
		1<<wire.KindStored | 1<<wire.KindStatePart | 1<<wire.KindPiece
	return uint64(kinds)>>m.Kind&1 != 0
}

// isPart reports whether m is a fragment of something that its role can only retransmit in full.
func isPart(m *paxos.Message) bool {
	return m.Kind == wire.KindStatePart || int(m.Total) > len(m.Data)
}

// divert queues or drops a message for a link that is off its fast path. It reports false if the
// caller should send the message at once.
func (t *Transport) divert(b *builder, m *paxos.Message) bool {
	p := b.link
	switch {
	case health.IsReport(m): // a silent peer may still hear, and must learn that it is not heard
		return false
	case p.Silent && (isData(m) || !p.RequestDue(t.now)):
		p.Request(t.now)
		t.dropped(b)
		return true
	case !isData(m):
		return false
	case p.Direct() && !isPart(m):
		return false
	case b.roles == cluster.Client: // fragments of a Reply: a link to clients has no queue
		return false
	}
	t.queue(p.Push(queuedHeader+paxos.EncodedSize(m)), b, m)
	return true
}

// queuedHeader is the length of a queued message's header: its destinations, and the join epoch and
// index of its sender.
const queuedHeader = 8 + 4 + 1

// queue encodes a message into buf, a slot of a link's queue. buf is nil if the queue is full.
func (t *Transport) queue(buf []byte, b *builder, m *paxos.Message) {
	if buf == nil {
		t.dropped(b)
		return
	}
	binary.LittleEndian.PutUint64(buf, uint64(b.nodes))
	binary.LittleEndian.PutUint32(buf[8:], uint32(t.joinEpochs[b.sender]))
	buf[12] = uint8(b.sender)
	paxos.Encode(buf[queuedHeader:], m)
}

// dequeue decodes a queued message into m and returns its builder. It returns nil if the message
// must be dropped because its sender's join epoch has changed (M4).
func (t *Transport) dequeue(queued []byte, m *paxos.Message) *builder {
	nodes, sender := paxos.NodeSet(binary.LittleEndian.Uint64(queued)), int(queued[12])
	_, drop := paxos.Decode(queued[queuedHeader:], m)
	joinEpoch := paxos.Epoch(binary.LittleEndian.Uint32(queued[8:]))
	switch {
	case drop != paxos.DropNone || joinEpoch != t.joinEpochs[sender]:
		return nil
	case nodes.Len() == 1:
		return &t.tx.builders[sender][nodes.Least()]
	}
	return &t.fanoutTo(sender, nodes, 0).ways[0]
}

// drainLinks runs the links' timers, and sends queued data within their windows. It runs before the
// open frames are closed, so data shares them with votes.
func (t *Transport) drainLinks() {
	for _, p := range t.links.peers {
		blocked := p.Budget() <= 0
		p.Tick(t.now)
		t.drain(p)
		t.links.resumeIfFree(p, blocked)
	}
}

// drain sends the queued messages that window and pacer allow. The link attributes them to the next
// frame that closes, so only one open frame at a time may hold any. Closing a frame may make the
// link forget its queue, so Next follows each.
func (t *Transport) drain(p *peer) {
	var filling *builder
	var m paxos.Message
	for queued := p.Next(t.now); queued != nil; queued = p.Next(t.now) {
		b := t.dequeue(queued, &m)
		switch {
		case filling != nil && filling != b && filling.open:
			t.closeFrame(filling)
		case b == nil:
			p.Skip()
		case b.open && t.writeQueued(b, &m):
			t.written(b, &m)
			p.Take()
			filling = b
			if t.limits.oneMessage {
				t.closeFrame(b)
			}
		case b.open && b.w.Messages > 0:
			t.closeFrame(b)
		case paxos.FrameHeaderSize+paxos.EncodedSize(&m) > p.MTU() && !b.goesLong(&m):
			p.Skip()
			t.queueFragments(b, &m)
		case b.open && p.longUser != nil:
			t.closeFrame(p.longUser) // m may need its buffer
		case b.open:
			t.closeFrame(b) // it is empty, and was opened with a smaller path MTU
		case !t.openFrame(b, p.MTU()):
			t.counters.NoFrame++
			t.dropped(b)
			p.Skip()
		}
	}
	if filling != nil && filling.open {
		t.closeFrame(filling)
	}
}

// writeQueued is write for a queued message. The path MTU may have shrunk since the frame began.
func (t *Transport) writeQueued(b *builder, m *paxos.Message) bool {
	fits := b.packet != nil || b.w.Len()+paxos.EncodedSize(m) <= b.link.MTU()
	if fits && t.write(b, m) {
		return true
	}
	return t.writeLong(b, m)
}

// queueFragments splits a queued message that exceeds the path MTU.
func (t *Transport) queueFragments(b *builder, m *paxos.Message) {
	if m.Kind == wire.KindPiece || t.frameLimit(b, m) != 0 {
		t.counters.TooLong++
		return
	}
	piece := t.pieces.CutShort(m)
	for more := true; more; more = t.pieces.Next(&piece) {
		t.queue(b.link.PushFirst(queuedHeader+paxos.EncodedSize(&piece)), b, &piece)
	}
}

// ackLength is the encoded length of an Ack.
const ackLength = 8 + link.AckSize

// addAck piggybacks an acknowledgement on an outgoing frame, if it fits.
func (t *Transport) addAck(b *builder) {
	p, length := b.link, b.w.Len()+ackLength
	if length > len(b.frame.Data) {
		return
	}
	p.Ack(t.now, &t.links.ack, length)
	b.w.Append(&paxos.Message{Kind: wire.KindAck, Data: t.links.ack[:]})
}

// serveLinks sends the standalone acknowledgements and the probes that are due.
func (t *Transport) serveLinks() {
	due := paxos.Time(math.MaxInt64)
	for _, p := range t.links.peers {
		if p.roamed && p.Silent {
			t.returnToListed(p, t.now)
		}
		t.sendProbes(p)
		if p.builder.open && p.MustAck() {
			t.closeFrame(p.builder)
		}
		if p.MustAck() && t.openFrame(p.builder, min(link.BaseMTU, t.limits.mtu)) {
			t.closeFrame(p.builder)
		}
		due = min(due, p.Deadline())
	}
	t.links.due = due
}

// sendProbes sends the path MTU and GSO probes that are due, and applies earlier results.
func (t *Transport) sendProbes(p *peer) {
	var lengths [8]int
	singles, gso := p.Probes(t.now, lengths[:0])
	pt := p.builder.port
	t.links.unicast &^= p.nodes
	if p.Narrow() || p.Repeats { // multicast would bypass the window
		t.links.unicast |= p.nodes
	}
	if pt.udp != nil { // padding trades bandwidth for CPU time
		pt.udp.SetPadding(p.builder.peer, p.Acks() && !p.Repeats)
	}
	if p.Blocked() {
		p.setFragmenting(true)
	}
	if p.GSOLost() && pt.udp.Segmenting() {
		pt.udp.SetSegmenting(false)
		t.config.Notice(paxos.Event{Kind: paxos.EventGroupsLost, Node: p.nodes.Least()})
	}
	if len(singles) == 0 {
		return
	}
	// The port may pad the frames of one flush, and batch them with GSO.
	if p.builder.open {
		t.closeFrame(p.builder)
	}
	t.flushPort(pt)
	if gso > 0 {
		t.sendProbe(p, gso, link.GSOProbe)
		t.sendProbe(p, gso, link.GSOProbe)
		t.flushPort(pt)
	}
	for _, length := range singles {
		t.sendProbe(p, length, link.Probe)
		t.flushPort(pt)
	}
}

func (t *Transport) sendProbe(p *peer, length int, content link.Content) {
	b := p.builder
	if t.openFrame(b, length) {
		p.ProbeAck(t.now, (*[link.AckSize]byte)(t.links.probe))
		b.w.Append(&paxos.Message{Kind: wire.KindAck,
			Data: t.links.probe[:length-paxos.FrameHeaderSize-ackLength+link.AckSize]})
		b.content = content
		t.closeFrame(b)
	}
}

// peerAt returns a process other than except that is reached through a port's peer, or nil.
func (s *linkSet) peerAt(pt *port, at dataplane.Peer, except *peer) *peer {
	for _, p := range s.peers {
		if p.builder.port == pt && p.builder.peer == at && p != except {
			return p
		}
	}
	return nil
}
