package node

import (
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/crc32c"
	"wirepaxos/paxos/internal/pool"
)

// A long value is copied once, into the loop's buffer pool. Roles refer to it there, and frames
// have it as their tail: the port sends it from there, or the cipher reads it from there.

// minPooled is the length of the shortest value that the pool takes, unless frames are short.
const minPooled = 512

// maxSpliced is the most bytes of messages before the tail of an encrypted frame.
const maxSpliced = 256

// tail is bytes in the pool that end a frame.
type tail struct {
	data  []byte // nil: there is none
	check uint32 // their CRC-32C, if frames have no seal
}

// addPool makes the buffer pool, in the memory of a port if one sends only from its own.
func (n *Node) addPool(c *Config) {
	if c.Sizes.Pool == 0 {
		return
	}
	var memory []byte
	for _, l := range n.ports {
		g, ok := l.port.(dataplane.Gatherer)
		if !ok || n.guard != nil { // a seal is made over one piece
			continue
		}
		own, minTail := g.Gather(func(sent []byte) { n.pool.ReleaseBytes(sent) })
		if minTail == 0 || own != nil && memory != nil {
			continue
		}
		l.gatherer, l.minTail = g, minTail
		if own != nil {
			memory = own[:min(len(own), c.Sizes.Pool)]
		}
	}
	if memory == nil {
		memory = make([]byte, c.Sizes.Pool)
	}
	largest := paxos.LargestValue(n.mtu, maxValue(c.File, n.mtu)) + paxos.AcceptOverhead
	n.pool = pool.New(memory, min(minPooled, n.mtu/4), max(n.mtu, largest))
	if n.pool != nil {
		n.pool.OnFree = c.BlockFreed
	}
}

// place moves the value or fragment in a message for local roles into the pool.
func (n *Node) place(m *paxos.Message) {
	if m.Kind == paxos.KindAccept || m.Kind == paxos.KindSubmitPart {
		m.Data = n.pool.Place(int(m.From), m.Data, int(m.Offset), int(m.Total))
	}
}

// recycle frees blocks of the pool at the end of a cycle, unless a message may point into them.
func (n *Node) recycle() {
	for _, s := range n.localRoles {
		if len(s.inbox) > 0 {
			return
		}
	}
	n.lastTail = tail{}
	n.pool.Recycle()
}

// write appends m to the open frame, and reports whether there was room.
func (n *Node) write(b *builder, m *paxos.Message) bool {
	if b.tail.data == nil && !n.pool.Takes(len(m.Data)) || !isData(m) {
		return b.w.Append(m)
	}
	if b.w.Len()+paxos.EncodedSize(m) > len(b.frame.Data) {
		return false
	}
	if b.tail.data != nil {
		n.copyTail(b) // values stay in order
	}
	if !n.wantsTail(b, m.Data) || !b.w.AppendTail(m) {
		return b.w.Append(m)
	}
	n.pool.Hold(m.Data)
	last := &n.lastTail // the same bytes go to several nodes in a row
	if len(last.data) != len(m.Data) || &last.data[0] != &m.Data[0] {
		last.data = m.Data
		if n.guard == nil {
			last.check = crc32c.Update(0, m.Data)
		}
	}
	b.tail = *last
	return true
}

func (n *Node) wantsTail(b *builder, data []byte) bool {
	if n.guard != nil {
		return !b.ring && n.guard.Encrypts() && n.pool.Contains(data)
	}
	return b.lane.gatherer != nil && len(data) >= b.lane.minTail && n.pool.Contains(data)
}

// copyTail copies the tail into its frame after all.
func (n *Node) copyTail(b *builder) {
	copy(b.w.CloseTail(len(b.tail.data)), b.tail.data)
	n.pool.ReleaseBytes(b.tail.data)
	b.tail.data = nil
}

// finishTail completes a frame with a tail. If it reports false, it has copied the tail instead.
func (n *Node) finishTail(b *builder) bool {
	data := b.tail.data
	switch {
	case n.guard == nil && !b.lane.tapped:
		b.w.CloseTail(len(data))
		b.frame.Data = b.frame.Data[:b.w.FinishTail(len(data), b.tail.check)]
		b.lane.gatherer.Attach(&b.frame, data) // the port releases it
	case n.guard != nil && n.encryptTail(b):
		n.pool.ReleaseBytes(data)
	default:
		n.copyTail(b)
		return false
	}
	b.tail.data = nil
	return true
}

// encryptTail encrypts a frame's messages from the pool into the frame, and reports whether it did.
// The cipher reads one piece, so the messages before the tail borrow the bytes before it. Nothing
// reads those meanwhile: with keys no port sends from the pool.
func (n *Node) encryptTail(b *builder) bool {
	head := b.w.Len() - paxos.FrameHeaderSize - len(b.tail.data)
	messages := n.pool.Preceding(head, b.tail.data)
	if messages == nil || head > maxSpliced || !n.guard.Encrypts() {
		return false
	}
	b.w.CloseTail(len(b.tail.data))
	var saved [maxSpliced]byte
	copy(saved[:], messages[:head])
	copy(messages[:head], b.frame.Data[paxos.FrameHeaderSize:])
	length := n.guard.Encrypt(&b.w, b.frame.Data, messages, n.local[b.sender], b.nodes)
	copy(messages, saved[:head])
	b.frame.Data = b.frame.Data[:length]
	return true
}
