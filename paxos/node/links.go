package node

import (
	"encoding/binary"
	"math"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/link"
)

// The node's side of package link: it writes the frames that a link allows or asks for.

// peer is the link to a process on another host.
type peer struct {
	*link.Peer
	nodes     paxos.NodeSet
	roles     cluster.Roles // of all of them
	builder   *builder      // from the first local node to the peer's first
	fragments bool          // the kernel may cut its datagrams into IP fragments
	roaming
	encrypted bool // the last frame that was taken from it
}

// udpPort is what a port on the kernel's UDP sockets can do beside sending.
type udpPort interface {
	Segmenting() bool
	SetSegmenting(on bool)
	SetFragmenting(peer dataplane.Peer, on bool)
	UnfragmentedMTU() int
}

const (
	minLinkQueue = 1 << 18 // bytes: a few of the largest values
	ringFrames   = 1024    // that a port receives if it does not tell
)

// addPeer makes the link to the nodes of a process, which have these roles together.
func (n *Node) addPeer(c *Config, r *route, nodes paxos.NodeSet, roles cluster.Roles) *peer {
	lc := link.Config{Incarnation: uint64(n.incarnation), MTU: r.lane.mtu, RingFrames: ringFrames,
		Interval: int64(c.File.Timing.LeaderTimeout), Due: &n.linksDue}
	if roles != cluster.Client { // clients get no data
		lc.QueueBytes = max(2*c.Sizes.Queue, minLinkQueue)
	}
	if port, ok := r.lane.port.(interface{ RxCapacity() int }); ok {
		lc.RingFrames = port.RxCapacity() // the peer's is probably alike
	}
	udp := r.lane.udp
	if udp != nil {
		lc.MTU, lc.Groups = min(lc.MTU, max(udp.UnfragmentedMTU(), link.BaseMTU)), udp.Segmenting()
	}
	p := &peer{Peer: link.NewPeer(lc), nodes: nodes, roles: roles, fragments: true}
	n.peers = append(n.peers, p)
	for rest := nodes; rest != 0; rest &= rest - 1 {
		n.links[rest.Least()] = &p.State
	}
	return p
}

// restartLink notes that the sender of a frame has a new incarnation.
func (n *Node) restartLink(h *paxos.FrameHeader) {
	p := n.routes[h.Sender].link
	if p != nil {
		blocked := p.Budget() <= 0
		p.Restart(uint64(h.Incarnation))
		p.setFragmenting(true) // release 0.2.0 needs it on narrow paths
		n.narrow &^= p.nodes
		n.resumeRoles(p, blocked)
	}
}

func (p *peer) setFragmenting(on bool) {
	udp := p.builder.lane.udp
	if udp != nil && on != p.fragments {
		udp.SetFragmenting(p.builder.peer, on)
		p.fragments = on
	}
}

// takeAck takes an acknowledgement.
func (n *Node) takeAck(m *paxos.Message) paxos.Drop {
	p := n.routes[m.From].link
	if p == nil {
		return paxos.DropNone
	}
	first, arrived := !p.Acks(), n.now
	if n.clock != nil { // after a sample that is too short, all others would look like a queue
		arrived = n.clock()
	}
	if !p.OnAck(n.now, arrived, m.Data) {
		return paxos.DropMessage
	}
	udp := p.builder.lane.udp
	if first && udp != nil {
		p.setFragmenting(udp.UnfragmentedMTU() < link.BaseMTU)
	}
	return paxos.DropNone
}

// resumeRoles makes all roles step if a link that had no budget has some now.
func (n *Node) resumeRoles(p *peer, blocked bool) {
	if blocked && p.Budget() > 0 {
		for _, s := range n.localRoles {
			s.due = 0
		}
	}
}

// isData reports whether a message counts for the congestion window.
func isData(m *paxos.Message) bool {
	const kinds = 1<<paxos.KindSubmit | 1<<paxos.KindSubmitPart | 1<<paxos.KindAccept |
		1<<paxos.KindStored | 1<<paxos.KindStatePart | 1<<paxos.KindPiece
	return uint64(kinds)>>m.Kind&1 != 0
}

// isPart reports whether data is a part of something that its role could only repeat as a whole.
func isPart(m *paxos.Message) bool {
	return m.Kind == paxos.KindStatePart || int(m.Total) > len(m.Data)
}

// divert takes a message for a link that is not clear, and reports false if it shall leave at once.
func (n *Node) divert(b *builder, m *paxos.Message) bool {
	p := b.link
	switch {
	case p.Silent && (isData(m) || !p.RequestDue(n.now)):
		p.Request(n.now)
		return true
	case !isData(m) || p.Direct() && !isPart(m):
		return false
	case b.roles == cluster.Client: // pieces of a Reply: a link to clients has no queue
		return false
	}
	n.queue(p.Push(queuedHeader+paxos.EncodedSize(m)), b, m)
	return true
}

// queuedHeader is the length of what precedes a queued message: the nodes that it is for, and the
// seat and index of its sender.
const queuedHeader = 8 + 4 + 1

// queue writes a message into the room that a link's queue gave it; nil: the queue is full.
func (n *Node) queue(room []byte, b *builder, m *paxos.Message) {
	if room == nil {
		return
	}
	binary.LittleEndian.PutUint64(room, uint64(b.nodes))
	binary.LittleEndian.PutUint32(room[8:], uint32(n.seats[b.sender]))
	room[12] = uint8(b.sender)
	paxos.Encode(room[queuedHeader:], m)
}

// dequeue decodes a queued message into m and returns its builder, or nil if it must not leave: its
// sender has another seat now (M4).
func (n *Node) dequeue(queued []byte, m *paxos.Message) *builder {
	nodes, sender := paxos.NodeSet(binary.LittleEndian.Uint64(queued)), int(queued[12])
	_, drop := paxos.Decode(queued[queuedHeader:], m)
	seat := paxos.Epoch(binary.LittleEndian.Uint32(queued[8:]))
	switch {
	case drop != paxos.DropNone || seat != n.seats[sender]:
		return nil
	case nodes.Len() == 1:
		return &n.builders[sender][nodes.Least()]
	}
	return &n.fanoutTo(sender, nodes, 0).ways[0]
}

// drainLinks runs the links' timers, and sends the queued data that may leave. It comes before the
// open frames are closed, so data shares them with votes.
func (n *Node) drainLinks() {
	for _, p := range n.peers {
		blocked := p.Budget() <= 0
		p.Tick(n.now)
		n.drain(p)
		n.resumeRoles(p, blocked)
	}
}

// drain sends what a link's queue lets go. The link takes those messages for the next frame that
// closes, so only one frame at a time may have some.
func (n *Node) drain(p *peer) {
	var filling *builder
	var m paxos.Message
	for queued := p.Next(n.now); queued != nil; queued = p.Next(n.now) {
		b := n.dequeue(queued, &m)
		switch {
		case filling != nil && filling != b && filling.open:
			n.closeFrame(filling)
		case b == nil:
			p.Skip()
		case b.open && b.w.Len()+paxos.EncodedSize(&m) <= p.MTU() && n.write(b, &m):
			n.written(b, &m)
			p.Take()
			filling = b
			if n.oneMessage {
				n.closeFrame(b)
			}
		case b.open && b.w.Messages > 0:
			n.closeFrame(b)
		case paxos.FrameHeaderSize+paxos.EncodedSize(&m) > p.MTU():
			p.Skip()
			n.queuePieces(b, &m)
		case b.open:
			n.closeFrame(b) // empty, and shorter than the path allows now
		case !n.openFrame(b, p.MTU()):
			n.Counters.NoFrame++
			p.Skip()
		}
	}
	if filling != nil && filling.open {
		n.closeFrame(filling)
	}
}

// queuePieces cuts a queued message that is too long for the path.
func (n *Node) queuePieces(b *builder, m *paxos.Message) {
	if m.Kind == paxos.KindPiece || n.room(b, m) != 0 {
		n.Counters.TooLong++
		return
	}
	piece := n.pieces.CutShort(m)
	for more := true; more; more = n.pieces.Next(&piece) {
		n.queue(b.link.PushFirst(queuedHeader+paxos.EncodedSize(&piece)), b, &piece)
	}
}

// What an acknowledgement takes in a frame, and a Path without padding.
const (
	ackLength  = 8 + link.AckSize
	pathLength = 8 + 8
)

// addAck adds an acknowledgement to a frame that is about to leave, if that has room.
func (n *Node) addAck(b *builder) {
	p, length := b.link, b.w.Len()+ackLength+pathLength
	if length > len(b.frame.Data) {
		return
	}
	p.Ack(n.now, &n.ack, length)
	b.w.Append(&paxos.Message{Kind: paxos.KindAck, Data: n.ack[:]})
	if !p.Acks() && p.Doubted() { // release 0.2.0 answers only this
		b.w.Append(&paxos.Message{Kind: paxos.KindPath})
	}
}

// serveLinks sends the acknowledgements that found no frame, and the probes that are due.
func (n *Node) serveLinks() {
	due := paxos.Time(math.MaxInt64)
	for _, p := range n.peers {
		if p.roamed && p.Silent {
			n.returnToListed(p, n.now)
		}
		n.sendProbes(p)
		if p.builder.open && p.MustAck() {
			n.closeFrame(p.builder)
		}
		if p.MustAck() && n.openFrame(p.builder, min(link.BaseMTU, n.mtu)) {
			n.closeFrame(p.builder)
		}
		due = min(due, p.Deadline())
	}
	n.linksDue = due
}

// sendProbes sends a round of probes if one is due, and acts on what the last ones showed.
func (n *Node) sendProbes(p *peer) {
	var lengths [8]int
	singles, group := p.Probes(n.now, lengths[:0])
	l := p.builder.lane
	n.narrow, n.unicast = n.narrow&^p.nodes, n.unicast&^p.nodes
	if p.Narrow() {
		n.narrow |= p.nodes
	}
	if p.Narrow() || p.Repeats { // multicast would bypass the window
		n.unicast |= p.nodes
	}
	if p.Blocked() {
		p.setFragmenting(true)
	}
	if p.GroupsLost() && l.udp.Segmenting() {
		l.udp.SetSegmenting(false)
		n.notice(Notice{Node: n.local[0], Role: n.roles[n.local[0]],
			Event: paxos.Event{Kind: paxos.EventGroupsLost, Node: p.nodes.Least()}})
	}
	if len(singles) == 0 {
		return
	}
	// The port makes groups of the frames of one flush, unless their lengths ascend.
	if p.builder.open {
		n.closeFrame(p.builder)
	}
	n.flushLane(l)
	if group > 0 {
		n.sendProbe(p, group, link.GroupProbe)
		n.sendProbe(p, group, link.GroupProbe)
		n.flushLane(l)
	}
	for _, length := range singles {
		n.sendProbe(p, length, link.Probe)
	}
	n.flushLane(l)
}

func (n *Node) sendProbe(p *peer, length int, content link.Content) {
	b := p.builder
	if n.openFrame(b, length) {
		p.ProbeAck(n.now, (*[link.AckSize]byte)(n.probe))
		b.w.Append(&paxos.Message{Kind: paxos.KindAck,
			Data: n.probe[:length-paxos.FrameHeaderSize-ackLength+link.AckSize]})
		b.content = content
		n.closeFrame(b)
	}
}
