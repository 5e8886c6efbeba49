package wal

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"

	"wirepaxos/internal/crc32c"
	"wirepaxos/internal/sys"
)

// This file decides whether a log really ends where it seems to. A bad last group commit may be a
// torn write, or an acknowledged one that the disk has damaged since. The end record narrows that
// doubt, and keeps the rest of it across restarts. FORMAT.md, "The end of the log", has the rules.

// endStore is a Store with a place for the end record.
type endStore interface {
	ReadEnd() ([]byte, error) // empty: there is none
	WriteEnd(b []byte) error  // a whole block, in place; durable when it returns nil
}

// Offsets in the end record.
const (
	offEndCheck    = 4
	offEndLog      = 8
	offEndSequence = 16
	offEndSegment  = 24
	offEndDoubt    = 28
	endSize        = 32

	endMagic = 0x4e455057 // "WPEN"
)

// endRecord says how far a log of version 2 reaches at least. The zero value says nothing.
type endRecord struct {
	log      uint64
	sequence uint64 // this group commit was on disk
	segment  uint32 // in which the log went on
	doubt    doubt
}

// doubt says which acknowledged votes a log may lack.
type doubt uint8

const (
	noDoubt    doubt = iota
	lastWrite        // a start has cut a group commit that may have been acknowledged
	rolledBack       // see Log.MarkRolledBack
)

func (e *endRecord) put(b []byte) {
	clear(b)
	le.PutUint32(b, endMagic)
	le.PutUint64(b[offEndLog:], e.log)
	le.PutUint64(b[offEndSequence:], e.sequence)
	le.PutUint32(b[offEndSegment:], e.segment)
	b[offEndDoubt] = byte(e.doubt)
	le.PutUint32(b[offEndCheck:], crc32c.Update(endMagic, b[offEndLog:endSize]))
}

// decodeEnd reads an end record, and ignores any bytes behind it. A damaged one may have recorded a
// doubt, so it counts as one.
func decodeEnd(b []byte, log uint64) endRecord {
	if len(b) == 0 {
		return endRecord{}
	}
	if len(b) < endSize || le.Uint32(b) != endMagic ||
		le.Uint32(b[offEndCheck:]) != crc32c.Update(endMagic, b[offEndLog:endSize]) {
		return endRecord{doubt: lastWrite}
	}
	if le.Uint64(b[offEndLog:]) != log {
		return endRecord{}
	}
	return endRecord{log, le.Uint64(b[offEndSequence:]), le.Uint32(b[offEndSegment:]),
		doubt(b[offEndDoubt])}
}

func (r *Recovery) readEnd(log uint64) error {
	s, ok := r.store.(endStore)
	if !ok {
		return nil
	}
	b, err := s.ReadEnd()
	r.end, r.note = decodeEnd(b, log), decodeNote(b, log)
	if sys.IsBadBlock(err) {
		r.end, err = endRecord{doubt: lastWrite}, nil
	}
	return err
}

func writeEnd(s Store, b []byte) error {
	if s, ok := s.(endStore); ok {
		return s.WriteEnd(b)
	}
	return nil
}

// remnant is what a damaged header says about its group commit.
type remnant struct {
	log, sequence uint64
	previousCheck uint32
}

// readRemnant reads a block without a valid header. It reports whether that may have been the first
// one of a group commit with records. One flipped bit cannot spoil both the magic and the place.
func readRemnant(block []byte, at place) (remnant, bool) {
	here := place{le.Uint32(block[offSegment:]), le.Uint32(block[offBlock:])}
	return remnant{le.Uint64(block[offLog:]), le.Uint64(block[offSequence:]),
			le.Uint32(block[offPreviousCheck:])},
		(le.Uint32(block) == magic || here == at) &&
			(le.Uint32(block[offLength:]) != 0 || !isZero(block[headerSize2:]))
}

func isZero(b []byte) bool { return bytes.Count(b, []byte{0}) == len(b) }

// reached returns the latest group commit that the end record or the note names.
func (r *Recovery) reached() uint64 { return max(r.end.sequence, r.note.sequence) }

// checkEnd returns a DamageError if group commits behind the newest one may have been confirmed,
// and nothing bounds them. Otherwise it sets r.doubt if one of them may have been acknowledged.
func (r *Recovery) checkEnd(all []*groupCommit) error {
	newest := r.newest()
	next := newest.end()
	switch {
	case newest.sequence < r.reached() && r.end.segment != next.segment:
		return r.damage(place{segment: r.end.segment}, r.reached())
	case newest.sequence < r.reached(), r.unusable[next], r.tornIsUnread(next):
		return r.damage(next, newest.sequence+1)
	}
	if r.isTruncated(next) {
		return r.damage(next, newest.sequence+1)
	}
	if r.end.segment != next.segment { // so any segment may have been the last one
		if n := r.unseenSegment(all); n != 0 {
			return r.damage(place{segment: n}, 0)
		}
	}
	rest, remains := r.remnants[next]
	isLater := rest.log == newest.log && rest.sequence > newest.sequence
	remains = remains && (rest.previousCheck == newest.check || isLater)
	tornVotes := r.torn != nil && (r.torn.length > 0 || r.torn.previousSequence != newest.sequence)
	if r.RolledBack() {
		r.doubt = ErrRolledBack
	} else if remains || tornVotes {
		r.doubt = fmt.Errorf("the last write to %s, at offset %d, is torn or damaged",
			nameOf(r.store, int(next.segment)), next.offset())
	} else if r.end.doubt != noDoubt {
		r.doubt = errors.New("an earlier start has cut a torn or damaged write from the log, or " +
			"the log's end record is damaged")
	}
	return nil
}

// isTruncated reports whether a short file ends where the log does. next follows the newest group
// commit.
func (r *Recovery) isTruncated(next place) bool {
	if r.torn != nil && r.torn.at.segment == next.segment {
		next = r.torn.end()
	}
	length, isShort := r.lengths[next.segment]
	return isShort && length <= next.block
}

// tornIsUnread reports whether a block of the cut group commits, which begin at next, cannot be
// read.
func (r *Recovery) tornIsUnread(next place) bool {
	for at := range r.unusable {
		if r.torn != nil && at.segment == next.segment && at.segment == r.torn.at.segment &&
			at.block >= next.block && at.block < r.torn.end().block {
			return true
		}
	}
	return false
}

// unseenSegment returns a segment whose beginning is missing or cannot be read, and which shows no
// group commit. It returns 0 if there is none.
func (r *Recovery) unseenSegment(all []*groupCommit) uint32 {
	for n := uint32(1); n <= r.lastSegment(); n++ {
		length, isShort := r.lengths[n]
		isEmpty := isShort && length == 0
		unseen := !slices.Contains(r.made, int(n)) || isEmpty
		if (unseen || r.unusable[place{n, 0}]) &&
			!slices.ContainsFunc(all, func(g *groupCommit) bool { return g.at.segment == n }) {
			return n
		}
	}
	return 0
}

// Doubt says why the acceptor may have lost its last votes, or returns nil. One disk cannot tell a
// write that was torn from one that was acknowledged and then damaged. The doubt lasts across
// restarts, until Log.EndDoubt.
func (r *Recovery) Doubt() error { return r.doubt }

// ErrRolledBack is the doubt of a log for which MarkRolledBack was called.
var ErrRolledBack = errors.New("its log is older than another node has recorded, as after a " +
	"restore from a backup")

// RolledBack reports whether the doubt is ErrRolledBack.
func (r *Recovery) RolledBack() bool { return r.end.doubt == rolledBack }

// MarkRolledBack begins a doubt about any number of votes. It is on disk before the records that
// are appended from now on.
func (l *Log) MarkRolledBack() {
	l.input.trusted.Store(0)
	l.asked.doubt.Store(true)
}

// Skip leaves out n sequences, at most MaxSkip, and returns that of the next group commit. Call it
// before the writer runs. A log of version 1 skips nothing, nor does one that has used up half of
// all sequences.
func (l *Log) Skip(n uint64) (next uint64) {
	if l.next.version == version2 && l.next.sequence < math.MaxInt64-MaxSkip {
		l.next.sequence += n
	}
	return l.next.sequence
}

// MaxSkip is the limit of Log.Skip.
const MaxSkip = 1 << 45

// EndDoubt says that the votes which Recovery.Doubt is about no longer matter. The doubt ends on
// disk after its reason has: the records and the low watermark that were appended so far.
func (l *Log) EndDoubt() { l.input.trusted.Store(l.head + 1) }

// Close tells the writer that nothing is appended any more. Once it has written the rest, it
// records the exact end of the log.
func (l *Log) Close() { l.asked.close.Store(true) }

// endState is the writer's side of the end record.
type endState struct {
	kept    bool // the store has a place for it
	want    endRecord
	written endRecord // on disk
	trusted uint64    // Log.trusted when the next header was loaded
	retryAt int64     // after a write to a full disk; 0: none has failed

	// The record is padded to a block. To write less the kernel would first read the block, which
	// fails if its sector is bad. A write of all of it makes the disk replace that sector.
	buf [BlockSize]byte
}

// nextEnd returns the end record that should be on disk.
func (l *Log) nextEnd() endRecord {
	e := l.end.want
	if l.asked.close.Load() && l.input.appended.Load() == l.progress.written.Load() {
		e.sequence = max(e.sequence, l.progress.newest.Load())
	}
	return e
}

// endIsDue reports whether the end record has to be written. No group commit is written until then:
// it might go to a segment that the record does not name, or overwrite the only trace of a doubt.
func (l *Log) endIsDue() bool {
	lastNote := l.note.dueAt != 0 && l.asked.close.Load()
	return l.keepsEnd() && (l.nextEnd() != l.end.written || lastNote)
}

// keepsEnd reports whether the log has an end record.
func (l *Log) keepsEnd() bool { return l.end.kept && l.end.want.log != 0 && l.Shared() }

// endOp returns the operation that writes it.
func (l *Log) endOp() Op {
	l.putEnd(l.nextEnd())
	return Op{end: l.end.buf[:]}
}

// putEnd composes the block of an end record and the note.
func (l *Log) putEnd(e endRecord) {
	e.put(l.end.buf[:])
	l.note.want.put(l.end.buf[endSize:], l.id)
	l.note.dueAt = 0
}

// settles reports whether a next group commit that has the records below a position ends a doubt.
func (l *Log) settles(position uint64) bool {
	return l.end.want.doubt != noDoubt && l.end.trusted != 0 && position+1 >= l.end.trusted
}

// finishEnd notes the outcome of a write of the end record.
func (l *Log) finishEnd(now int64, err error) {
	if err == nil {
		l.end.written, l.end.retryAt = decodeEnd(l.end.buf[:], l.id), 0
	} else {
		l.end.retryAt = now + writeAgainNs
		l.note.dueAt = l.end.retryAt
	}
}
