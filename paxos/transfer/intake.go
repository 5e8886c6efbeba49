package transfer

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/link"
	"wirepaxos/paxos/internal/wire"
)

// intake is one file of an offer on its way here. It asks for the bytes of a sliding window. The
// window grows by what arrives, and halves after a silence.
type intake struct {
	flag  uint8    // paxos.FlagTail: it is the tail
	have  uint64   // everything below has come
	ahead []extent // what has come beyond, ascending and apart
	end   uint64   // everything below was asked for
	edge  uint64   // where the file ends or ended, if that is above have
	last  bool     // the giver has nothing behind have, or had nothing

	window   uint64
	arrived  uint64 // bytes in this period
	periodAt paxos.Time

	file    Scratch // that of another goroutine while that writes
	stored  uint64  // everything below is in the file
	waiting pieces  // for the file
	writing pieces
}

type extent struct{ from, to uint64 }

// pieces are bytes and their places in a file.
type pieces struct {
	extents []extent
	data    []byte
	below   uint64 // everything below has come, these included
}

const (
	// Without a congestion window on the link, the intake's is all that restrains the giver.
	minWindow, maxWindow             = 1 << 13, burstBytes
	minLinkedWindow, maxLinkedWindow = 1 << 16, 1 << 23

	mostGaps  = 1 << 10 // a network that mixes up a burst leaves hundreds for a moment
	mostAsked = 1 << 6  // gaps in one question
)

// begin begins a file at an offset. The giver names what lies before it.
func (t *intake) begin(flag uint8, from uint64) {
	t.flag, t.have, t.end, t.stored, t.last = flag, from, from, from, false
	t.window, t.edge, t.file, t.ahead = minWindow, 0, nil, t.ahead[:0]
	t.waiting.clear()
	t.writing.clear()
}

func (p *pieces) clear() { p.extents, p.data = p.extents[:0], p.data[:0] }

// add keeps a part, and reports whether it is new.
func (t *intake) add(m *paxos.Message) (news bool) {
	from, w := wire.SnapshotOffset(m), &t.waiting
	to := from + uint64(len(m.Data))
	if to > t.have && len(m.Data) > 0 {
		if len(w.data)+len(m.Data) > 2*maxLinkedWindow || to > t.have+2*maxLinkedWindow ||
			!t.note(from, to) {
			return false
		}
		if n := len(w.extents); n > 0 && w.extents[n-1].to == from {
			w.extents[n-1].to = to
		} else {
			w.extents = append(w.extents, extent{from, to})
		}
		w.data = append(w.data, m.Data...)
		news = true
	}
	isLast := m.Flags&paxos.FlagLast != 0
	if isLast && to == t.have || news && t.edge == t.have && t.edge > 0 {
		t.last, t.end, t.edge = true, t.have, 0
		return true
	}
	if isLast && t.edge <= t.have && to > t.have {
		t.edge = to
	}
	return news
}

// grow widens the window by n bytes that arrived. Where the link restrains the giver, the window is
// twice what arrives in a round trip and some slack. More would only wait there, ahead of the
// questions of other learners.
func (t *intake) grow(now paxos.Time, n uint64, l *link.State, slack paxos.Time) {
	t.window += n
	if l.Window == 0 {
		t.window = min(t.window, maxWindow)
		return
	}
	t.arrived += n
	if now-t.periodAt >= l.RTT+slack {
		t.window, t.arrived, t.periodAt = min(t.window, 2*t.arrived), 0, now
	}
	t.window = min(max(t.window, minLinkedWindow), maxLinkedWindow)
}

// slid reports whether an eighth of the window is not asked for, and the disk keeps up.
func (t *intake) slid() bool {
	return t.have < t.end && t.end+t.window/8 <= t.have+t.window &&
		len(t.waiting.data) <= burstBytes
}

// note notes that bytes have come. It reports false for bytes that had come before, and if there
// would be too many gaps.
func (t *intake) note(from, to uint64) bool {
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
	if i == k && len(t.ahead) == mostGaps {
		return false
	}
	t.ahead = slices.Replace(t.ahead, i, k, extent{from, to})
	return true
}

// missing calls ask with the first gaps from an offset up to end, in pieces that a giver takes.
func (t *intake) missing(from uint64, ask func(from, to uint64)) {
	ahead := t.ahead
	for asked := 0; from < t.end && asked < mostAsked; {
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

// write writes what has come to the file. It runs on another goroutine.
func (t *intake) write(scratch func() (Scratch, error)) (err error) {
	if t.file == nil {
		if t.file, err = scratch(); err != nil {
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

// prepare gives write what has come since.
func (t *intake) prepare() {
	t.waiting.below = t.have
	t.waiting, t.writing = t.writing, t.waiting
}

// wrote notes that write has succeeded.
func (t *intake) wrote() {
	t.stored = t.writing.below
	t.writing.clear()
}
