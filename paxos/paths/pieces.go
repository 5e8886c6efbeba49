package paths

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/link"
	"wirepaxos/paxos/internal/wire"
)

const (
	// pieceSize is the bytes of a message in each piece but the last: they fill a short frame.
	pieceSize = ShortMTU - paxos.FrameHeaderSize - 24

	// basePieceSize is the same for pieces with FlagLast, which fill a frame of link.BaseMTU.
	basePieceSize = link.BaseMTU - paxos.FrameHeaderSize - 24

	// widestEthernet is the longest frame of a peer whose interface has the common MTU or a little
	// more, while this one is narrower.
	widestEthernet = 1728

	// wholes is how many messages are joined at once: those of several bursts.
	wholes = 128

	_ = uint(64*basePieceSize - paxos.MaxMTU) // a bit for each piece
)

// Frames returns in how many pieces a message leaves that fills a frame of mtu bytes.
func Frames(mtu int) int { return (mtu - paxos.FrameHeaderSize + pieceSize - 1) / pieceSize }

// Pieces cuts messages into pieces, and joins those of others. A message of which a piece is lost
// is lost: the oldest incomplete one gives way to the next.
type Pieces struct {
	most    int    // bytes of a message
	cut     []byte // the message that is being sent
	number  uint64 // of the last one
	wholes  []whole
	bytes   []byte // most for each
	newest  int
	begun   uint64 // counts the messages of others
	release uint64 // counts the calls of Release
}

// whole is a message whose pieces come.
type whole struct {
	name
	begun   uint64
	missing uint64 // a bit for each piece
	held    uint64 // it is complete and in use until this many releases
}

// name is what the pieces of a message have in common.
type name struct {
	from        paxos.NodeID
	incarnation paxos.Incarnation
	number      uint64
	total, size uint32
}

// NewPieces allocates for messages that fit frames of mtu bytes: nothing if every path takes these.
func NewPieces(mtu int) Pieces {
	if mtu <= link.BaseMTU {
		return Pieces{}
	}
	mtu = max(mtu, widestEthernet)
	most := mtu - paxos.FrameHeaderSize
	return Pieces{most: most, cut: make([]byte, most), wholes: make([]whole, wholes),
		bytes: make([]byte, wholes*most)}
}

// Cut returns the first piece of m, which must fit a frame. Its Data is valid until the next Cut.
func (p *Pieces) Cut(m *paxos.Message) paxos.Message { return p.first(m, 0) }

// CutShort is Cut for a path that takes only frames of 1,200 bytes. Release 0.2.0 cannot join
// these pieces.
func (p *Pieces) CutShort(m *paxos.Message) paxos.Message { return p.first(m, paxos.FlagLast) }

func (p *Pieces) first(m *paxos.Message, flags uint8) paxos.Message {
	total := paxos.EncodedSize(m)
	paxos.Encode(p.cut[:total], m)
	p.number++
	piece := paxos.Message{Kind: paxos.KindPiece, Flags: flags, Sequence: p.number,
		Total: uint32(total)}
	piece.Data = p.cut[:min(piece.Total, sizeOf(&piece))]
	return piece
}

// sizeOf returns the bytes in each piece of a message but the last.
func sizeOf(piece *paxos.Message) uint32 {
	if piece.Flags&paxos.FlagLast != 0 {
		return basePieceSize
	}
	return pieceSize
}

// Next makes piece the one that follows it, and reports whether there is one.
func (p *Pieces) Next(piece *paxos.Message) bool {
	size := sizeOf(piece)
	piece.Offset += size
	if piece.Offset >= piece.Total {
		return false
	}
	piece.Data = p.cut[piece.Offset:min(piece.Offset+size, piece.Total)]
	return true
}

// Join takes a piece. With the last missing one it returns the encoded message, which is valid
// until Release. ok is false if the piece is malformed, or its message too long for this process.
func (p *Pieces) Join(m *paxos.Message) (message []byte, ok bool) {
	size := sizeOf(m)
	if m.Total > uint32(p.most) || m.Offset >= m.Total || m.Offset%size != 0 ||
		len(m.Data) != int(min(size, m.Total-m.Offset)) {
		return nil, false
	}
	at := p.find(name{m.From, m.FromIncarnation, wire.PieceOf(m), m.Total, size})
	bit := uint64(1) << (m.Offset / size)
	if at < 0 || p.wholes[at].missing&bit == 0 {
		return nil, true
	}
	w, cell := &p.wholes[at], p.bytes[at*p.most:][:m.Total:m.Total]
	copy(cell[m.Offset:], m.Data)
	if w.missing &^= bit; w.missing != 0 {
		return nil, true
	}
	w.held = p.release + 1
	return cell, true
}

// find returns the place of a message, or a new one for it; -1 if all are in use.
func (p *Pieces) find(n name) int {
	for k := range wholes {
		if at := (p.newest + wholes - k) % wholes; p.wholes[at].name == n {
			return at
		}
	}
	// An incomplete message may wait a round trip for a piece, so complete ones give way first.
	place := -1
	for k := 1; k <= wholes; k++ {
		at := (p.newest + k) % wholes
		w := &p.wholes[at]
		if w.held > p.release {
			continue
		}
		if w.missing == 0 {
			place = at
			break
		}
		if place < 0 || w.begun < p.wholes[place].begun {
			place = at
		}
	}
	if place >= 0 {
		p.newest = place
		p.begun++
		pieces := (n.total + n.size - 1) / n.size
		p.wholes[place] = whole{name: n, begun: p.begun, missing: 1<<pieces - 1}
	}
	return place
}

// Release says that the messages which Join returned are no longer in use.
func (p *Pieces) Release() { p.release++ }
