package transfer

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

// download receives one file of a snapshot. It requests the bytes of a sliding window, which grows
// by the bytes received and halves after a timeout.
type download struct {
	flag  uint8    // wire.FlagTail: the log tail; 0: the checkpoint
	have  uint64   // everything below was received
	ahead []extent // received ranges above have, sorted and disjoint
	end   uint64   // everything below was asked for
	edge  uint64   // where the file ends or ended, if that is above have
	last  bool     // have was the end of the sender's file

	window   uint64
	arrived  uint64 // bytes in this period
	periodAt paxos.Time

	// The tail stays in memory: a learner that wrote it twice would be slower than the others.
	tail []byte // its bytes from base on
	base uint64
	used uint64 // everything below is delivered

	// The checkpoint goes to a file.
	file    Scratch // owned by another goroutine during a write
	stored  uint64  // everything below is in the file
	waiting ranges  // for the file
	writing ranges
}

type extent struct{ from, to uint64 }

// ranges holds byte ranges of a file and their data.
type ranges struct {
	extents []extent
	data    []byte
	below   uint64 // everything below was received, these included
}

const (
	// On a link without congestion control, only this window limits the sender.
	minWindow, maxWindow             = 1 << 13, burstBytes
	minLinkedWindow, maxLinkedWindow = 1 << 16, 1 << 23

	maxBacklog = 4 * burstBytes // of the tail: received and not delivered

	maxGaps  = 1 << 10 // a network that reorders a burst leaves hundreds for a moment
	maxAsked = 1 << 6  // gaps requested at once
)

// begin starts receiving a file at an offset.
func (t *download) begin(flag uint8, from uint64) {
	t.flag = flag
	t.have = from
	t.end = from
	t.stored = from
	t.last = false
	t.window = minWindow
	t.edge = 0
	t.file = nil
	t.ahead = t.ahead[:0]
	t.tail = t.tail[:0]
	t.base = from
	t.used = from
	t.waiting.clear()
	t.writing.clear()
}

func (p *ranges) clear() { p.extents, p.data = p.extents[:0], p.data[:0] }

// add keeps a part, and reports whether it is new.
func (t *download) add(m *paxos.Message) (news bool) {
	from := wire.SnapshotOffset(m)
	to := from + uint64(len(m.Data))
	if to > t.have && len(m.Data) > 0 {
		if t.backlog()+len(m.Data) > 2*maxLinkedWindow || to > t.have+2*maxLinkedWindow ||
			from < t.base || !t.note(from, to) {
			return false
		}
		t.keep(from, m.Data)
		news = true
	}
	isLast := m.Flags&wire.FlagLast != 0
	endsHere := isLast && to == t.have
	reachedEdge := news && t.edge == t.have && t.edge > 0
	if endsHere || reachedEdge {
		t.last = true
		t.end = t.have
		t.edge = 0
		return true
	}
	if isLast && t.edge <= t.have && to > t.have {
		t.edge = to
	}
	return news
}

// keep stores received bytes.
func (t *download) keep(from uint64, data []byte) {
	to, w := from+uint64(len(data)), &t.waiting
	if t.flag != 0 {
		if more := int(to-t.base) - len(t.tail); more > 0 {
			t.tail = slices.Grow(t.tail, more)[:to-t.base]
		}
		copy(t.tail[from-t.base:], data)
		return
	}
	if n := len(w.extents); n > 0 && w.extents[n-1].to == from {
		w.extents[n-1].to = to
	} else {
		w.extents = append(w.extents, extent{from, to})
	}
	w.data = append(w.data, data...)
}

// unused returns the bytes of the tail that are next. They are valid until the next call. It drops
// the delivered ones when they are the larger part.
func (t *download) unused() []byte {
	if n := int(t.used - t.base); n >= len(t.tail)-n {
		t.tail, t.base = t.tail[:copy(t.tail, t.tail[n:])], t.used
	}
	return t.tail[t.used-t.base : t.have-t.base]
}

// backlog returns how many received bytes wait for the disk or for delivery.
func (t *download) backlog() int {
	if t.flag != 0 {
		return int(t.have - t.used)
	}
	return len(t.waiting.data)
}

// backlogged reports whether to ask for no more bytes for now.
func (t *download) backlogged() bool {
	return t.backlog() > maxBacklog || len(t.waiting.data) > burstBytes
}

// grow widens the window by n received bytes. On a congestion-controlled link, it caps the window
// at twice the bytes received per RTT plus slack. Further requests would only queue at the sender,
// ahead of those of other learners.
func (t *download) grow(now paxos.Time, n uint64, l *link.State, slack paxos.Time) {
	t.window += n
	if l.Window == 0 {
		t.window = min(t.window, maxWindow)
		return
	}
	t.arrived += n
	if now-t.periodAt >= l.RTT+slack {
		t.window = min(t.window, 2*t.arrived)
		t.arrived = 0
		t.periodAt = now
	}
	t.window = min(max(t.window, minLinkedWindow), maxLinkedWindow)
}

// slid reports whether an eighth of the window is not asked for, and the learner keeps up.
func (t *download) slid() bool {
	return t.have < t.end && t.end+t.window/8 <= t.have+t.window && !t.backlogged()
}

// note records a received range. It returns false for a duplicate, or if there would be too many
// gaps.
func (t *download) note(from, to uint64) bool {
	i := 0
	for i < len(t.ahead) && t.ahead[i].to < from {
		i++
	}
	k := i
	for k < len(t.ahead) && t.ahead[k].from <= to {
		if t.ahead[k].from <= from && t.ahead[k].to >= to {
			return false
		}
		from, to = min(from, t.ahead[k].from), max(to, t.ahead[k].to)
		k++
	}
	if from <= t.have {
		t.have, t.ahead = to, slices.Delete(t.ahead, i, k)
		return true
	}
	if i == k && len(t.ahead) == maxGaps {
		return false
	}
	t.ahead = slices.Replace(t.ahead, i, k, extent{from, to})
	return true
}

// missing calls ask with the first gaps from an offset up to end, at most burstBytes at a time.
func (t *download) missing(from uint64, ask func(from, to uint64)) {
	ahead := t.ahead
	for asked := 0; from < t.end && asked < maxAsked; {
		to := min(t.end, from+burstBytes)
		if len(ahead) > 0 && ahead[0].from <= from {
			from, ahead = max(from, ahead[0].to), ahead[1:]
			continue
		}
		if len(ahead) > 0 {
			to = min(to, ahead[0].from)
		}
		ask(from, to)
		from, asked = to, asked+1
	}
}

// write writes the received bytes to the file. It runs on another goroutine.
func (t *download) write(scratch func() (Scratch, error)) (err error) {
	if t.file == nil {
		t.file, err = scratch()
		if err != nil {
			return err
		}
	}
	data := t.writing.data
	for _, s := range t.writing.extents {
		n := s.to - s.from
		if _, err := t.file.WriteAt(data[:n], int64(s.from)); err != nil {
			return err
		}
		data = data[n:]
	}
	return nil
}

// prepare hands the newly received bytes to write, and reports whether that has work.
func (t *download) prepare() bool {
	if len(t.writing.data) == 0 { // else a write has failed, and is tried again
		t.waiting.below = t.have
		t.waiting, t.writing = t.writing, t.waiting
	}
	return len(t.writing.data) > 0
}

// wrote notes that write has succeeded.
func (t *download) wrote() {
	t.stored = t.writing.below
	t.writing.clear()
}
