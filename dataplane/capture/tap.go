package capture

import (
	"fmt"

	"wirepaxos/dataplane"
	"wirepaxos/internal/portcap"
)

// Tap is a port whose packets are recorded. It belongs to the loop that owns the port.
type Tap struct {
	dataplane.Port
	ring    *Ring
	number  uint16
	headers portcap.Headed[dataplane.Frame] // nil: its packets have no link headers
	count   Count
}

// Count holds a port's capture statistics.
type Count struct {
	Packets uint64 `json:"packets"` // that it received and sent
	Kept    uint64 `json:"kept"`
	Dropped uint64 `json:"dropped"` // the ring was full
}

func (c Count) String() string {
	text := fmt.Sprintf("%d of %d packets", c.Kept, c.Packets)
	if c.Dropped > 0 {
		text += fmt.Sprintf("; %d overflowed the ring: keep fewer (--every) or less of each (--snap)",
			c.Dropped)
	}
	return text
}

// Tap wraps a port of the ring's loop. number names it in the records.
func (r *Ring) Tap(port dataplane.Port, number int) *Tap {
	t := &Tap{Port: port, ring: r, number: uint16(number)}
	t.headers, _ = port.(portcap.Headed[dataplane.Frame])
	return t
}

// Count returns the counts of the tap. Only the loop may call it.
func (t *Tap) Count() Count { return t.count }

// RxBurst calls the port's RxBurst and records the frames.
func (t *Tap) RxBurst(frames []dataplane.Frame) int {
	n := t.Port.RxBurst(frames)
	if n > 0 {
		t.record(frames[:n], false)
	}
	return n
}

// TxBurst calls the port's TxBurst and records the frames that it took. The port owns them, but
// leaves them unchanged until Flush.
func (t *Tap) TxBurst(frames []dataplane.Frame) int {
	n := t.Port.TxBurst(frames)
	if n > 0 {
		t.record(frames[:n], true)
	}
	return n
}

// record copies frames into the ring. All frames of a burst share a timestamp.
func (t *Tap) record(frames []dataplane.Frame, sent bool) {
	r, now := t.ring, uint64(dataplane.Now())
	t.count.Packets += uint64(len(frames))
	head, end := r.head.Load(), r.tail.Load()+r.cells
	for i := range frames {
		r.wait--
		if r.wait > 0 {
			continue
		}
		r.wait = r.every
		if head == end {
			t.count.Dropped++
			continue
		}
		t.put(r.cell(head), &frames[i], now, sent)
		head++
		t.count.Kept++
	}
	r.head.Store(head)
}

func (t *Tap) put(cell []byte, f *dataplane.Frame, now uint64, sent bool) {
	var headers []byte
	if t.headers != nil {
		headers = t.headers.Headers(f, sent)
	}
	kept := cell[recordSize : recordSize+t.ring.snap]
	n := copy(kept, headers)
	n += copy(kept[n:], f.Data)
	le.PutUint64(cell[offTime:], now)
	le.PutUint32(cell[offLength:], uint32(len(headers)+len(f.Data)))
	le.PutUint16(cell[offKept:], uint16(n))
	from := 2 * t.number
	if sent {
		from++
	}
	le.PutUint16(cell[offPort:], from)
}
