package paxos

import "wirepaxos/paxos/crc32c"

// A frame's last message may leave its Data where it lies, as the tail of a gathered send. The
// bytes on the wire are those of any other frame.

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

// CloseTail writes the message of AppendTail up to its Data, of n bytes, and returns the place of
// that in the frame. The caller copies the data there, or calls FinishTail.
func (w *FrameWriter) CloseTail(n int) []byte {
	size := w.tail.size
	w.buf, w.tail.size = w.buf[:len(w.buf)+size], 0
	copy(w.buf[w.n:], w.tail.head[:size-n])
	w.n += size
	return w.buf[w.n-n : w.n]
}

// FinishTail is Finish for a frame whose last n bytes lie elsewhere and have the CRC-32C check. It
// returns the length of the frame without them.
func (w *FrameWriter) FinishTail(n int, check uint32) int {
	le.PutUint16(w.buf[offLength:], uint16(w.n-FrameHeaderSize))
	le.PutUint32(w.buf[offCheck:], crc32c.Combine(frameCheck(w.buf[:w.n-n]), check, uint16(n)))
	return w.n - n
}
