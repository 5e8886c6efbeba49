package paths

import "wirepaxos/paxos"

const (
	// pieceSize is the bytes of a message in each piece but the last: they fill a short frame.
	pieceSize = ShortMTU - paxos.FrameHeaderSize - 24

	// wholes is how many messages are joined at once: those of several bursts.
	wholes = 128

	_ = uint(64*pieceSize - paxos.MaxMTU) // a bit for each piece
)

// Frames returns in how many pieces a message leaves that fills a frame of mtu bytes.
func Frames(mtu int) int { return (mtu - paxos.FrameHeaderSize + pieceSize - 1) / pieceSize }

// Pieces cuts messages into pieces, and joins those of others. A message of which a piece is lost
// is lost: the oldest incomplete one gives way to the next.
type Pieces struct {
	most    int    // bytes of a message
	cut     []byte // a frame with the message that is being sent
	number  uint64 // of the last one
	wholes  []whole
	bytes   []byte // most for each
	newest  int
	release uint64 // counts the calls of Release
}

// whole is a message whose pieces come.
type whole struct {
	name
	missing uint64 // a bit for each piece
	held    uint64 // it is complete and in use until this many releases
}

// name is what the pieces of a message have in common.
type name struct {
	from        paxos.NodeID
	incarnation paxos.Incarnation
	number      uint64
	total       uint32
}

// NewPieces allocates for messages that fit frames of mtu bytes: nothing if these are short.
func NewPieces(mtu int) Pieces {
	if mtu <= ShortMTU {
		return Pieces{}
	}
	most := mtu - paxos.FrameHeaderSize
	return Pieces{most: most, cut: make([]byte, mtu), wholes: make([]whole, wholes),
		bytes: make([]byte, wholes*most)}
}

// Cut returns the first piece of m, which must fit a frame. Its Data is valid until the next Cut.
func (p *Pieces) Cut(m *paxos.Message) paxos.Message {
	var w paxos.FrameWriter
	w.Start(p.cut, paxos.FrameHeader{})
	w.Append(m)
	p.number++
	total := paxos.EncodedSize(m)
	return paxos.Message{Kind: paxos.KindPiece, Sequence: p.number, Total: uint32(total),
		Data: p.cut[paxos.FrameHeaderSize:][:min(total, pieceSize)]}
}

// Next makes piece the one that follows it, and reports whether there is one.
func (p *Pieces) Next(piece *paxos.Message) bool {
	if piece.Offset += pieceSize; piece.Offset >= piece.Total {
		return false
	}
	end := min(piece.Offset+pieceSize, piece.Total)
	piece.Data = p.cut[paxos.FrameHeaderSize:][piece.Offset:end]
	return true
}

// Join takes a piece. With the last missing one it returns the encoded message, which is valid
// until Release. ok is false if the piece is malformed, or its message too long for this process.
func (p *Pieces) Join(m *paxos.Message) (message []byte, ok bool) {
	if m.Total > uint32(p.most) || m.Offset >= m.Total || m.Offset%pieceSize != 0 ||
		len(m.Data) != int(min(pieceSize, m.Total-m.Offset)) {
		return nil, false
	}
	at := p.find(name{m.From, m.FromIncarnation, m.Sequence, m.Total})
	bit := uint64(1) << (m.Offset / pieceSize)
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
	for range wholes {
		p.newest = (p.newest + 1) % wholes
		if w := &p.wholes[p.newest]; w.held <= p.release {
			*w = whole{name: n, missing: 1<<((n.total+pieceSize-1)/pieceSize) - 1}
			return p.newest
		}
	}
	return -1
}

// Release says that the messages which Join returned are no longer in use.
func (p *Pieces) Release() { p.release++ }
