package bench

import (
	"encoding/binary"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
)

// The floor is the baseline for comparisons. It fans out a load's bytes with no consensus protocol:
//
//  1. The client queries every replica, which then knows the run and the client's address.
//  2. It sends its values to the first replica, the leader, as a byte stream in full frames.
//  3. The leader sends as many bytes to each follower.
//  4. Each follower acknowledges to the client. A value is done when all of them have.
//  5. A last query collects the bytes received and the CPU time.
//
// The answers to both queries have the replica's loopsurvey.Survey, as JSON. If it exceeds a frame,
// its first parts precede the answer.
//
// Without batching, each value and each acknowledgement has a frame of its own, as in a cluster
// with batch = "off". The client's queries tell the replicas.
//
// Nobody writes, reads or stores a value. Lost bytes are counted, and not sent again.
//
// In a durable floor (floor_disk.go) each replica writes as many bytes to its disk before it
// acknowledges them. The leader does too, and a value is done when a majority has.

// Kinds of frames.
const (
	floorData uint32 = 0xF100F100 + iota // without a payload it is a probe, which elicits an ack
	floorAck
	floorQuery
	floorAnswer
	floorLastQuery
	floorLastAnswer
	floorSurveyPart
)

const (
	floorHeaderLen = 28
	floorBurst     = 64
	floorRetryNs   = 50e6 // between two queries or probes
	floorUnbatched = 1    // the extra of a query
)

// floorHeader begins every frame.
type floorHeader struct {
	kind, run uint32
	length    int64 // of the payload
	offset    int64 // data, ack: the stream's end so far; answer: bytes received; part: its start
	extra     int64 // data: bytes of a value; answer: CPU time in ns
}

// readFloorHeader returns a header of no kind for a frame that is too short.
func readFloorHeader(b []byte) floorHeader {
	le := binary.LittleEndian
	if len(b) < floorHeaderLen || int64(le.Uint32(b[8:])) > int64(len(b)-floorHeaderLen) {
		return floorHeader{}
	}
	return floorHeader{kind: le.Uint32(b), run: le.Uint32(b[4:]), length: int64(le.Uint32(b[8:])),
		offset: int64(le.Uint64(b[12:])), extra: int64(le.Uint64(b[20:]))}
}

// floorPort sends the frames of one run.
type floorPort struct {
	dataplane.Port
	unbatched bool
	run       uint32
	rx        [floorBurst]dataplane.Frame
	tx        [1]dataplane.Frame
}

func (p *floorPort) maxPayload() int64 { return int64(min(p.MTU(), paxos.MaxMTU) - floorHeaderLen) }

// send reports whether the port took the frame. text, if any, is the payload.
func (p *floorPort) send(to dataplane.Peer, h floorHeader, text ...byte) bool {
	if p.Alloc(p.tx[:]) == 0 {
		return false
	}
	f, le := &p.tx[0], binary.LittleEndian
	f.Data, f.Peer = f.Data[:floorHeaderLen+h.length], to
	le.PutUint32(f.Data, h.kind)
	le.PutUint32(f.Data[4:], p.run)
	le.PutUint32(f.Data[8:], uint32(h.length))
	le.PutUint64(f.Data[12:], uint64(h.offset))
	le.PutUint64(f.Data[20:], uint64(h.extra))
	copy(f.Data[floorHeaderLen:], text)
	if p.TxBurst(p.tx[:]) == 0 {
		p.Free(p.tx[:])
		return false
	}
	return true
}

// floorStream is the backlog for one receiver.
type floorStream struct {
	peer   dataplane.Peer
	unsent int64 // bytes
	probe  bool
}

// push sends one burst of the backlog. end is the stream's current end offset, size the value size.
func (p *floorPort) push(s *floorStream, end, size int64) (frames int) {
	for ; frames < floorBurst && (s.unsent > 0 || s.probe); frames++ {
		n := min(s.unsent, p.maxPayload())
		if p.unbatched {
			n = min(n, size-(end-s.unsent)%size) // up to the end of a value
		}
		h := floorHeader{kind: floorData, length: n, offset: end - s.unsent + n, extra: size}
		if !p.send(s.peer, h) {
			break
		}
		s.unsent, s.probe = s.unsent-n, s.probe && n > 0
	}
	return frames
}
