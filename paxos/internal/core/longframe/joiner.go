package longframe

import (
	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/wire"
)

const (
	// perSender is how many incomplete frames a sender may have. A further one evicts its oldest,
	// so no sender takes memory from another.
	perSender = 4

	// BufferSize leaves space for an authentication tag behind the longest frame. It is no power of
	// two, so that buffers do not compete for the same cache sets.
	BufferSize = MaxLength + 5*64
)

// Joiner joins packets into frames, in any order and in fixed memory.
type Joiner struct {
	partial [wire.MaxNodes][perSender]partial
	free    [][]byte // a stack, so that few buffers are used and stay in the cache
	joined  [][]byte // the buffers of the frames that Add has returned since the last Release
	begun   uint64   // counts frames
}

// partial is a frame that lacks packets.
type partial struct {
	Header
	missing uint64 // a bit for each packet
	begun   uint64 // 0: the place is free
	buf     []byte
}

// NewJoiner allocates for so many senders, and so many packets between two calls of Release.
func NewJoiner(senders, burst int, memory pool.Memory) *Joiner {
	n := senders*perSender + burst/2
	j := &Joiner{free: make([][]byte, n), joined: make([][]byte, 0, n)}
	all := memory.Bytes(n * BufferSize)
	for i := range j.free {
		j.free[i] = all[i*BufferSize:][:BufferSize:BufferSize]
	}
	return j
}

// Add takes a packet. With the last missing one it returns the frame, which is valid until Release.
func (j *Joiner) Add(p *Packet) (frame []byte) {
	f := j.find(&p.Header)
	if f == nil || f.missing>>p.Index&1 == 0 {
		return nil
	}
	copy(f.buf[p.Offset:], p.Data)
	f.missing &^= 1 << p.Index
	if f.missing != 0 {
		return nil
	}
	frame = f.buf[:f.Length]
	j.joined = append(j.joined, f.buf)
	*f = partial{}
	return frame
}

// find returns the place of a frame, or a new one; nil if there is no buffer.
func (j *Joiner) find(h *Header) *partial {
	places := &j.partial[h.Sender]
	oldest := &places[0]
	for i := range places {
		f := &places[i]
		if f.Header == *h {
			return f
		}
		if f.begun < oldest.begun {
			oldest = f
		}
	}
	if oldest.buf == nil {
		last := len(j.free) - 1
		if last < 0 {
			return nil
		}
		oldest.buf, j.free = j.free[last], j.free[:last]
	}
	j.begun++
	oldest.Header, oldest.missing, oldest.begun = *h, 1<<h.Count-1, j.begun
	return oldest
}

// Release says that the frames which Add has returned are no longer in use.
func (j *Joiner) Release() {
	j.free, j.joined = append(j.free, j.joined...), j.joined[:0]
}

// Forget drops the incomplete frames of a sender.
func (j *Joiner) Forget(sender wire.NodeID) {
	for i := range j.partial[sender] {
		if f := &j.partial[sender][i]; f.buf != nil {
			j.free = append(j.free, f.buf)
			*f = partial{}
		}
	}
}
