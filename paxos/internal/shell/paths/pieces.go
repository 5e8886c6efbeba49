package paths

import (
	"math/bits"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

const (
	// fragmentSize is the payload of each fragment but the last. It fills a frame of ShortMTU.
	fragmentSize = ShortMTU - paxos.FrameHeaderSize - 24

	// baseFragmentSize is the same for fragments with FlagLast, which fill a frame of link.BaseMTU.
	baseFragmentSize = link.BaseMTU - paxos.FrameHeaderSize - 24

	// widestEthernet is the longest frame of a peer whose interface has the common MTU or a little
	// more, while this one is narrower.
	widestEthernet = 1728

	// slots is the number of concurrent reassemblies: enough for several bursts.
	slots = 128

	_ = uint(64*baseFragmentSize - paxos.MaxMTU) // a bit for each fragment
)

// Frames returns the number of fragments for a message that fills a frame of mtu bytes.
func Frames(mtu int) int { return (mtu - paxos.FrameHeaderSize + fragmentSize - 1) / fragmentSize }

// Pieces splits messages into path-MTU fragments, and reassembles received ones. A lost fragment
// loses its message: a new message evicts the oldest incomplete one.
type Pieces struct {
	maxBytes int    // maximum size of a message
	cut      []byte // the message that is being sent
	number   uint64 // of the last one
	slots    []reassembly
	bytes    []byte // maxBytes for each reassembly
	newest   int
	begun    uint64 // counts the reassemblies started
	release  uint64 // counts the calls of Release
}

// reassembly is a message being reassembled.
type reassembly struct {
	name
	begun   uint64
	missing uint64 // a bit for each fragment
	held    uint64 // it is complete and in use until this many releases
}

// name is the reassembly key.
type name struct {
	from        paxos.NodeID
	incarnation paxos.Incarnation
	number      uint64
	total, size uint32
}

// NewPieces allocates buffers for frames of mtu bytes, or none if mtu is at most link.BaseMTU. They
// grow when a peer with a larger mtu sends a longer message.
func NewPieces(mtu int) (p Pieces) {
	if mtu > link.BaseMTU {
		p.cut = make([]byte, max(mtu, widestEthernet)-paxos.FrameHeaderSize)
		p.resize(len(p.cut))
	}
	return p
}

// resize begins anew with space for messages of maxBytes. Complete ones stay valid.
func (p *Pieces) resize(maxBytes int) {
	p.maxBytes, p.slots, p.bytes = maxBytes, make([]reassembly, slots), make([]byte, slots*maxBytes)
}

// Cut returns the first fragment of m, which must fit a frame. Its Data is valid until the next
// Cut.
func (p *Pieces) Cut(m *paxos.Message) paxos.Message { return p.first(m, 0) }

// CutShort is Cut for a path that takes only frames of 1,200 bytes.
func (p *Pieces) CutShort(m *paxos.Message) paxos.Message { return p.first(m, wire.FlagLast) }

func (p *Pieces) first(m *paxos.Message, flags uint8) paxos.Message {
	total := paxos.EncodedSize(m)
	paxos.Encode(p.cut[:total], m)
	p.number++
	piece := paxos.Message{Kind: wire.KindPiece, Flags: flags, Sequence: p.number,
		Total: uint32(total)}
	piece.Data = p.cut[:min(piece.Total, sizeOf(&piece))]
	return piece
}

// sizeOf returns the bytes in each fragment of a message but the last.
func sizeOf(piece *paxos.Message) uint32 {
	if piece.Flags&wire.FlagLast != 0 {
		return baseFragmentSize
	}
	return fragmentSize
}

// Next advances piece to the next fragment, and reports whether there is one.
func (p *Pieces) Next(piece *paxos.Message) bool {
	size := sizeOf(piece)
	piece.Offset += size
	if piece.Offset >= piece.Total {
		return false
	}
	piece.Data = p.cut[piece.Offset:min(piece.Offset+size, piece.Total)]
	return true
}

// Join adds a fragment. With the last missing one it returns the encoded message, which is valid
// until Release. ok is false if the fragment is malformed.
func (p *Pieces) Join(m *paxos.Message) (message []byte, ok bool) {
	size := sizeOf(m)
	if m.Total > paxos.MaxMTU-paxos.FrameHeaderSize || m.Offset >= m.Total || m.Offset%size != 0 ||
		len(m.Data) != int(min(size, m.Total-m.Offset)) {
		return nil, false
	}
	if m.Total > uint32(p.maxBytes) {
		p.resize(1 << bits.Len32(m.Total))
	}
	at := p.find(name{m.From, m.FromIncarnation, wire.PieceOf(m), m.Total, size})
	bit := uint64(1) << (m.Offset / size)
	if at < 0 || p.slots[at].missing&bit == 0 {
		return nil, true
	}
	w, cell := &p.slots[at], p.bytes[at*p.maxBytes:][:m.Total:m.Total]
	copy(cell[m.Offset:], m.Data)
	w.missing &^= bit
	if w.missing != 0 {
		return nil, true
	}
	w.held = p.release + 1
	return cell, true
}

// find returns the slot of a message, or a new one for it; -1 if all are in use.
func (p *Pieces) find(n name) int {
	for k := range slots {
		if at := (p.newest + slots - k) % slots; p.slots[at].name == n {
			return at
		}
	}
	// An incomplete message may wait a round trip for a fragment, so complete ones are evicted
	// first.
	place := -1
	for k := 1; k <= slots; k++ {
		at := (p.newest + k) % slots
		w := &p.slots[at]
		if w.held > p.release {
			continue
		}
		if w.missing == 0 {
			place = at
			break
		}
		if place < 0 || w.begun < p.slots[place].begun {
			place = at
		}
	}
	if place >= 0 {
		p.newest = place
		p.begun++
		pieces := (n.total + n.size - 1) / n.size
		p.slots[place] = reassembly{name: n, begun: p.begun, missing: 1<<pieces - 1}
	}
	return place
}

// Release says that the messages which Join returned are no longer in use.
func (p *Pieces) Release() { p.release++ }
