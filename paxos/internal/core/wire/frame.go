package wire

import (
	"encoding/binary"
	"math/bits"

	"wirepaxos/internal/crc32c"
)

// The frame header. All numbers are little-endian. WIRE.md, "Frame".
const (
	offMagic       = 0  // u16
	offVersion     = 2  // u8
	offFrameKind   = 3  // u8
	offCheck       = 4  // u32 checksum and 12 zero bytes, or a 16-byte authentication tag
	offJoinEpoch   = 20 // u32
	offCluster     = 24 // u64
	offIncarnation = 32 // u64
	offNumber      = 40 // u64
	offStream      = 48 // u32
	offSettings    = 52 // u32
	offGroup       = 56 // u16
	offSender      = 58 // u8
	offDestination = 59 // u8
	offAlso        = 60 // u16; bit k: for node destination+1+k as well
	offLength      = 62 // u16, of what follows the header

	// FrameHeaderSize is the number of bytes before the first message of a frame: one cache line.
	FrameHeaderSize = 64

	// DestinationOffset is where a frame names its destination. Switches steer by it.
	DestinationOffset = offDestination

	// MaxMTU is the length of the longest frame: lengths have 16 bits.
	MaxMTU = FrameHeaderSize + 1<<16 - 1

	// MinMTU is the shortest frame length that the protocol runs on.
	MinMTU = 280

	// Magic begins every frame: "WP" on the wire.
	Magic uint16 = 'W' | 'P'<<8

	// Version is that of the wire format. Frames of other versions are dropped.
	Version uint8 = 3

	// FrameMessages is a frame with a header and messages back to back.
	FrameMessages uint8 = 1

	// FrameSealed is an authenticated frame: a tag (MAC) replaces the checksum.
	FrameSealed uint8 = 2

	// FrameEncrypted is an authenticated frame whose messages are encrypted.
	FrameEncrypted uint8 = 3
)

var le = binary.LittleEndian

// FrameHeader has the fields of a frame's header that its sender chooses. FrameWriter adds magic,
// version, kind, length and checksum.
type FrameHeader struct {
	Cluster     Cluster
	Incarnation Incarnation
	Group       Group
	Sender      NodeID
	Destination NodeID
	Also        uint16 // bit k: for node Destination+1+k as well; see SetNodes
	Seat        Epoch  // join epoch of the sender's acceptor; 0: it has no vote
	Settings    Settings
	Stream      uint32 // identifies the frames of one incarnation to one link address
	Number      uint64 // of the frame in its stream, from 0
}

// Settings is a digest of the configuration that all nodes of a cluster must share. Nodes drop
// frames with another one.
type Settings uint32

// SetNodes addresses the frame to the nodes of set, which is not empty. It returns the nodes that
// did not fit: those more than alsoBits above the lowest.
func (h *FrameHeader) SetNodes(set NodeSet) (rest NodeSet) {
	h.Destination = set.Least()
	above := set >> (h.Destination + 1)
	h.Also = uint16(above)
	return above >> alsoBits << alsoBits << (h.Destination + 1)
}

// Nodes returns all nodes that the frame is addressed to.
func (h *FrameHeader) Nodes() NodeSet {
	return (1 | NodeSet(h.Also)<<1) << h.Destination
}

// alsoBits is how many nodes above the lowest a frame can name.
const alsoBits = 16

// Drop says why received bytes were dropped.
type Drop uint8

// The reasons for a drop, in the order in which a frame is checked.
const (
	DropNone        Drop = iota // not dropped
	DropShort                   // shorter than a header, or than the header says
	DropMagic                   // not a frame of ours
	DropVersion                 // another version of the wire format
	DropFrameKind               // unknown kind of frame
	DropCluster                 // another cluster
	DropGroup                   // another group
	DropCheck                   // wrong checksum
	DropSettings                // the sender's cluster file differs
	DropSource                  // the link address is not the sender's
	DropSender                  // the sender is out of range or not in the cluster file
	DropDestination             // the destination is out of range or not here
	DropSeal                    // no accepted key verifies the authentication tag
	DropPlain                   // the required authentication tag is missing
	DropReplay                  // replayed, or from an earlier run of its sender
	DropKind                    // unknown kind of message
	DropMessage                 // a message with an impossible length or field
	DropRole                    // sender or destination lacks the role for the message
	NumDrops
)

var dropNames = [NumDrops]string{
	"none", "short", "magic", "version", "frame-kind", "cluster", "group", "check",
	"settings", "source", "sender", "destination", "seal", "plain", "replay", "kind", "message",
	"role",
}

func (d Drop) String() string {
	if d >= NumDrops {
		return "?"
	}
	return dropNames[d]
}

// ParseFrame checks a received frame, whatever its bytes, against the caller's cluster and group.
// It returns the header and the messages, a view of data. Bytes after the length in the header are
// link-layer padding and ignored.
func ParseFrame(data []byte, cluster Cluster, group Group) (
	h FrameHeader, messages []byte, drop Drop) {
	messages, drop = parseFrame(&h, data, cluster, group, FrameMessages)
	return h, messages, drop
}

// ReadFrame is ParseFrame into h, which saves the loop two copies of each header.
func ReadFrame(h *FrameHeader, data []byte, cluster Cluster, group Group) ([]byte, Drop) {
	return parseFrame(h, data, cluster, group, FrameMessages)
}

// ParseSealed is ParseFrame for an authenticated frame. The caller must verify the tag with package
// seal, which also decrypts encrypted messages.
func ParseSealed(data []byte, cluster Cluster, group Group) (
	h FrameHeader, messages []byte, drop Drop) {
	messages, drop = ReadSealed(&h, data, cluster, group)
	return h, messages, drop
}

// ReadSealed is ParseSealed into h.
func ReadSealed(h *FrameHeader, data []byte, cluster Cluster, group Group) (
	messages []byte, drop Drop) {
	kind := uint8(FrameSealed)
	if len(data) >= FrameHeaderSize && IsEncrypted(data) {
		kind = data[offFrameKind]
	}
	messages, drop = parseFrame(h, data, cluster, group, kind)
	if drop != DropNone || kind != FrameShared {
		return messages, drop
	}
	own, shared, _ := SplitShared(messages)
	if own == nil {
		return nil, DropShort
	}
	return messages[:len(own)+len(shared)], DropNone
}

// ParseAny returns the header of a frame of any cluster and group, and reports whether the frame is
// well-formed. It verifies no authentication tag.
func ParseAny(data []byte) (h FrameHeader, ok bool) {
	if len(data) < FrameHeaderSize {
		return h, false
	}
	if data[offFrameKind] != FrameMessages && !IsSealed(data) {
		return h, false
	}
	_, drop := parseFrame(&h, data, Cluster(le.Uint64(data[offCluster:])),
		Group(le.Uint16(data[offGroup:])), data[offFrameKind])
	return h, drop == DropNone
}

func parseFrame(h *FrameHeader, data []byte, cluster Cluster, group Group, kind uint8) (
	messages []byte, drop Drop) {
	if len(data) < FrameHeaderSize {
		return nil, DropShort
	}
	switch {
	case le.Uint16(data[offMagic:]) != Magic:
		return nil, DropMagic
	case data[offVersion] != Version:
		return nil, DropVersion
	case data[offFrameKind] != kind:
		return nil, DropFrameKind
	case Cluster(le.Uint64(data[offCluster:])) != cluster:
		return nil, DropCluster
	case Group(le.Uint16(data[offGroup:])) != group:
		return nil, DropGroup
	}
	end := FrameHeaderSize + int(le.Uint16(data[offLength:]))
	if end > len(data) {
		return nil, DropShort
	}
	if kind == FrameMessages && (le.Uint32(data[offCheck+4:])|le.Uint32(data[offCheck+8:])|
		le.Uint32(data[offCheck+12:]) != 0 ||
		FrameCheck(data[:end]) != le.Uint32(data[offCheck:])) {
		return nil, DropCheck
	}
	h.Cluster, h.Group = cluster, group
	h.Incarnation = Incarnation(le.Uint64(data[offIncarnation:]))
	h.Sender, h.Destination = NodeID(data[offSender]), NodeID(data[offDestination])
	h.Also, h.Seat = le.Uint16(data[offAlso:]), Epoch(le.Uint32(data[offJoinEpoch:]))
	h.Settings = Settings(le.Uint32(data[offSettings:]))
	h.Stream, h.Number = le.Uint32(data[offStream:]), le.Uint64(data[offNumber:])
	switch {
	case h.Sender == 0 || h.Sender >= MaxNodes:
		return nil, DropSender
	case h.Destination == 0 || h.Destination >= MaxNodes:
		return nil, DropDestination
	case h.Also != 0 && int(h.Destination)+bits.Len16(h.Also) >= MaxNodes:
		return nil, DropDestination
	}
	return data[FrameHeaderSize:end], DropNone
}

// IsSealed reports whether a valid frame has an authentication tag.
func IsSealed(frame []byte) bool { return frame[offFrameKind] == FrameSealed || IsEncrypted(frame) }

// IsEncrypted reports whether a valid frame was sent with encrypted messages.
func IsEncrypted(frame []byte) bool {
	return frame[offFrameKind] == FrameEncrypted || IsShared(frame)
}

// Unpadded returns a valid frame without the padding of the link layer.
func Unpadded(frame []byte) []byte {
	return frame[:FrameHeaderSize+int(le.Uint16(frame[offLength:]))]
}

// SealParts returns the authentication tag, the nonce and the authenticated bytes of a frame. It
// omits link-layer padding. Magic and version are the same in all such frames, and the frame kind
// selects how the tag is computed.
func SealParts(frame []byte) (seal, number, covered []byte) {
	end := FrameHeaderSize + int(le.Uint16(frame[offLength:]))
	return frame[offCheck:offJoinEpoch:offJoinEpoch], frame[offNumber:offSettings],
		frame[offJoinEpoch:end]
}

// Readdress changes the destinations of a frame, which must be valid and have no padding.
func Readdress(frame []byte, nodes NodeSet) {
	var h FrameHeader
	h.SetNodes(nodes)
	frame[offDestination] = uint8(h.Destination)
	le.PutUint16(frame[offAlso:], h.Also)
	le.PutUint32(frame[offCheck:], FrameCheck(frame))
}

// FrameCheck returns the CRC-32C of everything after the checksum, seeded with the four bytes
// before it.
func FrameCheck(frame []byte) uint32 {
	return crc32c.Update(le.Uint32(frame), frame[offJoinEpoch:])
}

// FrameWriter writes one frame in place: Start, then Append until it reports false, then Finish.
// The zero value is ready for Start.
type FrameWriter struct {
	buf      []byte
	n        int
	Messages int // appended since Start
	tail     tailMessage
}

// Start begins a frame in buf, which has at least FrameHeaderSize bytes. Bytes past MaxMTU are not
// used.
func (w *FrameWriter) Start(buf []byte, h FrameHeader) { StartFrame(w, buf, &h) }

// StartFrame is FrameWriter.Start without a copy of the header.
func StartFrame(w *FrameWriter, frame []byte, h *FrameHeader) {
	buf := (*[FrameHeaderSize]byte)(frame)
	le.PutUint16(buf[offMagic:], Magic)
	buf[offVersion] = Version
	buf[offFrameKind] = FrameMessages
	le.PutUint64(buf[offCluster:], uint64(h.Cluster))
	le.PutUint64(buf[offIncarnation:], uint64(h.Incarnation))
	le.PutUint16(buf[offGroup:], uint16(h.Group))
	buf[offSender], buf[offDestination] = uint8(h.Sender), uint8(h.Destination)
	le.PutUint16(buf[offAlso:], h.Also)
	le.PutUint32(buf[offJoinEpoch:], uint32(h.Seat))
	le.PutUint32(buf[offSettings:], uint32(h.Settings))
	le.PutUint32(buf[offStream:], h.Stream)
	le.PutUint64(buf[offNumber:], h.Number)
	clear(buf[offCheck+4 : offJoinEpoch])
	w.buf = frame[:min(len(frame), MaxMTU)]
	w.n = FrameHeaderSize
	w.Messages = 0
	w.tail.size = 0
}

// MoveFrame makes w go on in buf, which holds what it has written and its tail.
func MoveFrame(w *FrameWriter, buf []byte) {
	copy(buf[:w.n], w.buf)
	w.buf = buf[:len(buf)-w.tail.size]
}

// Append adds m to the frame. If there is no room, it writes nothing and reports false.
func (w *FrameWriter) Append(m *Message) bool {
	size := EncodedSize(m)
	if size > len(w.buf)-w.n {
		return false
	}
	Encode(w.buf[w.n:w.n+size], m)
	w.n += size
	w.Messages++
	return true
}

// ExtendVotes adds the Accepted m to a frame by lengthening a range, and reports whether it could.
// The frame must hold nothing but an Accepted whose only range ends where m's only range begins.
// The two must agree in all other fields.
func ExtendVotes(w *FrameWriter, m *Message) bool {
	const ( // offsets in the message
		ballot   = 8
		position = 16
		first    = 24
		count    = 32
		size     = 40
	)
	if m.Kind != KindAccepted || w.n != FrameHeaderSize+size || len(m.Data) != AcceptedEntrySize {
		return false
	}
	old := (*[size]byte)(w.buf[FrameHeaderSize:])
	has := le.Uint32(old[count:])
	more, _ := AcceptedRangeAt(m.Data)
	if le.Uint64(old[:]) != messageHeader(m, size) || Ballot(le.Uint64(old[ballot:])) != m.Ballot ||
		le.Uint64(old[position:]) != m.Sequence ||
		Instance(le.Uint64(old[first:]))+Instance(has) != more.First || has+more.Count < has {
		return false
	}
	le.PutUint32(old[count:], has+more.Count)
	return true
}

// Len returns the length of the frame so far.
func (w *FrameWriter) Len() int { return w.n + w.tail.size }

// SetNumber sets the frame's number in its stream. Frames are numbered as they leave, not as they
// were begun.
func (w *FrameWriter) SetNumber(n uint64) { le.PutUint64(w.header()[offNumber:], n) }

// header returns the header as an array, whose fields need no bounds checks.
func (w *FrameWriter) header() *[FrameHeaderSize]byte { return (*[FrameHeaderSize]byte)(w.buf) }

// Finish completes the header and returns the frame's length.
func (w *FrameWriter) Finish() int {
	h := w.header()
	le.PutUint16(h[offLength:], uint16(w.n-FrameHeaderSize))
	le.PutUint32(h[offCheck:], FrameCheck(w.buf[:w.n]))
	return w.n
}

// FinishSealed is Finish for an authenticated frame. The caller writes the tag: see SealParts.
func (w *FrameWriter) FinishSealed() int {
	w.buf[offFrameKind] = FrameSealed
	le.PutUint16(w.buf[offLength:], uint16(w.n-FrameHeaderSize))
	return w.n
}

// MarkEncrypted follows FinishSealed if the caller encrypts the messages too.
func (w *FrameWriter) MarkEncrypted() { w.buf[offFrameKind] = FrameEncrypted }

// For a scatter-gather send, the Data of a frame's last message (its tail) need not be copied. The
// bytes on the wire are the same.

// tailMessage is the message that will end a frame.
type tailMessage struct {
	size int // with its data; 0: there is none
	head [AcceptOverhead - FrameHeaderSize]byte
}

// AppendTail reserves the end of the frame for m, and reports whether there was room. It does not
// copy m.Data. Append puts further messages before m, until CloseTail. A frame has one tail.
func (w *FrameWriter) AppendTail(m *Message) bool {
	size := EncodedSize(m)
	head := size - len(m.Data)
	if size > len(w.buf)-w.n || head > len(w.tail.head) || w.tail.size != 0 {
		return false
	}
	Encode(w.tail.head[:head], m)
	le.PutUint16(w.tail.head[offSize:], uint16(size))
	w.buf, w.tail.size = w.buf[:len(w.buf)-size], size
	w.Messages++
	return true
}

// CloseTail writes the header of AppendTail's message and returns the space for its n bytes of
// Data. The caller copies the data there, or calls FinishTail.
func (w *FrameWriter) CloseTail(n int) []byte {
	size := w.tail.size
	w.buf, w.tail.size = w.buf[:len(w.buf)+size], 0
	copy(w.buf[w.n:], w.tail.head[:size-n])
	w.n += size
	return w.buf[w.n-n : w.n]
}

// FinishTail is Finish for a frame whose last n bytes are a scatter-gather payload. check is the
// payload's CRC-32C. It returns the length of the frame without the payload.
func (w *FrameWriter) FinishTail(n int, check uint32) int {
	le.PutUint16(w.buf[offLength:], uint16(w.n-FrameHeaderSize))
	le.PutUint32(w.buf[offCheck:], crc32c.Combine(FrameCheck(w.buf[:w.n-n]), check, uint16(n)))
	return w.n - n
}
