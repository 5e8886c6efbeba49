package wal

import (
	"cmp"
	"slices"

	"wirepaxos/paxos"
)

// segments are the files of a log. A segment is live, then kept, then free. Its records stay
// readable until it is live again, so the free ones are reused oldest first.
type segments struct {
	live []segment // the acceptor needs them, oldest first; the last gets the next group commit
	kept []segment // only the learner needs them, until its next checkpoint
	free []segment

	discarded []uint32 // sparse, short or missing files, which must be created again before use

	released paxos.Instance // no segment is kept for instances below
}

type segment struct {
	contents
	number uint32
	blocks uint32 // that its group commits take
	first  uint64 // while it is live: its group commits have the sequences first to last
	last   uint64
	end    uint64 // position behind the acceptor's last record; 0: of an earlier process
	hole   uint32 // 1 + the first block that a recovery found damaged; 0: none
}

func emptySegment(number uint32) segment { return segment{contents: noContents, number: number} }

func byAge(a, b segment) int { return cmp.Compare(a.last, b.last) }

// reservedSegments is the number of free segments with which an acceptor goes on voting while the
// disk is full. The learner appends nothing then, so it does not keep them.
const reservedSegments = 2

func (l *Log) reserved() int {
	if l.input.committed.Load() > 0 {
		return reservedSegments
	}
	return 0
}

// rest returns how many bytes of the current segment are left.
func (l *Log) rest() int { return l.cfg.Segment - int(l.next.at.offset()) }

// space returns how many bytes of the current segment the next group commit may use. While no
// segment is free, the last block is reserved (see Next).
func (l *Log) space() int {
	if len(l.free) == 0 {
		return l.rest() - BlockSize
	}
	return l.rest()
}

// starved reports whether the current segment is half full, and none is free.
func (l *Log) starved() bool { return len(l.free) == 0 && l.rest() < l.cfg.Segment/2 }

// needsSegment reports whether it is time to make a segment. The next one is due when the current
// one is half full, and stays due after a failed attempt. Beside the group commits it begins a
// quarter earlier if none is free, so that they need not wait: see awaitsSpace.
func (l *Log) needsSegment() bool {
	wanted := l.reserved()
	halfFull := l.rest() < l.cfg.Segment/2
	early := l.beside && len(l.free) == 0 && l.rest() < l.cfg.Segment/4*3
	if halfFull || early || l.creation.retryAt != 0 || l.asked.rotate.Load() {
		wanted++
	}
	return len(l.free) < wanted
}

// reach reports whether a group commit with n bytes of records fits, switching to a free segment if
// necessary.
func (l *Log) reach(n int) bool {
	n += l.next.bytes()
	if n > l.space() && len(l.free) > 0 {
		l.switchSegment()
	}
	return n <= l.space()
}

// switchSegment makes the oldest free segment the current one.
func (l *Log) switchSegment() {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := emptySegment(l.free[0].number)
	s.first = l.next.sequence
	s.last = l.next.sequence
	l.next.at = place{segment: s.number}
	l.live, l.free = append(l.live, s), slices.Delete(l.free, 0, 1)
}

// needed returns the first sequence that the acceptor needs once the next group commit is on disk,
// and whether that frees a segment. It needs a segment until the low watermark is above all its
// votes, or a rewrite has superseded them.
func (l *Log) needed(superseded uint64) (first uint64, frees bool) {
	last := len(l.live) - 1
	for _, s := range l.live[:last] {
		if s.above > l.next.state.Low && s.end >= superseded {
			return s.first, frees
		}
		s.commit(paxos.Instance(l.input.committed.Load()))
		frees = frees || s.until <= l.released
	}
	return l.live[last].first, frees
}

// retire takes the segments before sequence first from the acceptor. It holds none of their votes
// any more, so no later commit record refers to them. The caller holds the lock.
func (l *Log) retire(first uint64) {
	for len(l.live) > 0 && l.live[0].first < first {
		s := l.live[0]
		l.live = slices.Delete(l.live, 0, 1)
		s.commit(paxos.Instance(l.input.committed.Load()))
		l.shelve(s)
	}
}

// shelve adds a segment that the acceptor does not need.
func (s *segments) shelve(one segment) {
	if one.until > s.released {
		s.kept = append(s.kept, one)
	} else {
		s.free = append(s.free, one)
	}
}

// release frees the segments that the learner's checkpoint covers.
func (l *Log) release() {
	covered := paxos.Instance(l.input.covered.Load())
	if covered == l.released {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	kept := l.kept
	l.kept, l.released = kept[:0], covered
	for _, s := range kept {
		l.shelve(s)
	}
	l.publish()
}

// created adds a new segment, which is the first to be used.
func (l *Log) created(number uint32) {
	l.creation = creation{}
	l.next.made = max(l.next.made, number)
	l.free = slices.Insert(l.free, 0, emptySegment(number))
	l.discarded = slices.DeleteFunc(l.discarded, func(n uint32) bool { return n == number })
}
