package wal

import (
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos/internal/shell/remedy"
)

// This file keeps the log from taking the disk space that its way out needs: only a checkpoint
// frees the learner's segments. FORMAT.md, "A full disk", has the rules.

// spaceStore is a Store on a disk that may fill up.
type spaceStore interface {
	Free() (bytes int64, err error) // of the disk
	Discard(segment int) error      // makes it zeros that take no space, also if it is missing
	Discarded(segment int) bool
}

// FreeSpace returns the free bytes of a store's disk, or false if they are not known.
func FreeSpace(s Store) (bytes int64, ok bool) {
	disk, ok := s.(spaceStore)
	if !ok {
		return 0, false
	}
	bytes, err := disk.Free()
	return bytes, err == nil
}

// checkSpace returns an error of a full disk if a new segment would leave less than reserve free.
func checkSpace(s Store, size, reserve int64) error {
	if reserve <= 0 { // as in all steps but the first
		return nil
	}
	free, ok := FreeSpace(s)
	if !ok || free >= size+reserve {
		return nil
	}
	return &fileError{"the disk of " + nameOf(s, 1) + " has " + strconv.FormatInt(free/1e6, 10) +
		" MB free, a segment takes " + strconv.FormatInt((size+1e6-1)/1e6, 10) + " MB, and " +
		strconv.FormatInt(reserve/1e6, 10) + " MB must stay free for the next checkpoint: " +
		unix.ENOSPC.Error() + ": " + remedy.For("", unix.ENOSPC), unix.ENOSPC}
}

// discard is Discard, or Create on a store without it.
func discard(s Store, segment int) error {
	if disk, ok := s.(spaceStore); ok {
		return disk.Discard(segment)
	}
	return s.Create(segment)
}

// reserve returns how many bytes a new segment must leave free.
func (l *Log) reserve() int64 {
	if l.cfg.Reserve == nil {
		return 0
	}
	return l.cfg.Reserve(l.usage.pinned.Load())
}

// IsShort reports whether the disk has less space than Config.Reserve asks for. Any goroutine may
// call it.
func (l *Log) IsShort(s Store) bool {
	free, ok := FreeSpace(s)
	return ok && free < l.reserve()
}

// FreeSegments returns how many segments wait for reuse, and their size. Any goroutine may call it.
func (l *Log) FreeSegments() (count, size int64) {
	size = int64(l.cfg.Segment)
	return (l.usage.onDisk.Load() - l.usage.pinned.Load()) / size, size
}

// Shrink makes the writer discard the free segments that it does not need next. Any goroutine may
// call it, and must then wake the writer.
func (l *Log) Shrink() { l.asked.shrink.Store(l.discards) }

// shrinks reports whether a segment is to be discarded now.
func (l *Log) shrinks() bool {
	if !l.asked.shrink.Load() || l.isBusy() {
		return false
	}
	if len(l.free) > l.reserved()+1 {
		return true
	}
	l.asked.shrink.Store(false)
	return false
}

// discardOp moves the oldest free segment to the discarded ones, and returns the operation for it.
func (l *Log) discardOp() Op {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.free[0].number
	l.free, l.discarded = slices.Delete(l.free, 0, 1), append(l.discarded, n)
	return Op{segment: n, discard: true, beside: l.beside}
}

// createOp returns the next step towards another free segment. It fills a discarded one, if there
// is one.
func (l *Log) createOp(step int) Op {
	op := Op{segment: l.next.made + 1, beside: l.beside}
	op.partial = !op.beside && l.creation.filled+step < l.cfg.Segment
	if len(l.discarded) > 0 {
		op.segment = l.discarded[0]
	}
	if l.creation.filled == 0 {
		op.size, op.reserve = int64(l.cfg.Segment), l.reserve()
	}
	return op
}

// IsFull reports whether the log takes no records of a learner for lack of space. Any goroutine may
// call it.
func (l *Log) IsFull() bool { return l.usage.refuses.Load() && !l.stopped() }
