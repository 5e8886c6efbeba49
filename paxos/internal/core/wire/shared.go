package wire

// An encrypted frame may end with a shared part: bytes that were encrypted once for several
// receivers. A trailer follows them. WIRE.md, "Shared frames".

// FrameShared is an encrypted frame with a shared part.
const FrameShared uint8 = 11

// The trailer of a shared frame.
const (
	OffSharedNumber = 16 // u64; the tag of the shared part precedes it
	offSharedLength = 24 // u16

	// TrailerSize is the number of bytes behind the messages of a shared frame.
	TrailerSize = 26
)

// IsShared reports whether a valid frame has a shared part.
func IsShared(frame []byte) bool { return frame[offFrameKind] == FrameShared }

// AppendTrailer completes the trailer of a shared part, which sealed holds together with its tag.
func AppendTrailer(sealed []byte, number uint64) []byte {
	length := len(sealed) - OffSharedNumber
	return le.AppendUint16(le.AppendUint64(sealed, number), uint16(length))
}

// FinishShared is FinishSealed for a frame whose tail becomes a shared part of n bytes, the trailer
// included. It returns the length of the frame without that part, which the caller appends.
func FinishShared(w *FrameWriter, n int) int {
	w.CloseTail(n - TrailerSize)
	w.n += TrailerSize
	w.FinishSealed()
	w.buf[offFrameKind] = FrameShared
	return w.n - n
}

// SplitShared divides what follows the header of a shared frame. The frame's own part is nil if the
// lengths are impossible.
func SplitShared(body []byte) (own, shared, trailer []byte) {
	end := len(body) - TrailerSize
	if end <= 0 {
		return nil, nil, nil
	}
	at := end - int(le.Uint16(body[end+offSharedLength:]))
	if at <= 0 {
		return nil, nil, nil
	}
	return body[:at], body[at:end], body[end:]
}
