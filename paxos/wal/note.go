package wal

import (
	"bytes"
	"math"
	"sync/atomic"

	"wirepaxos/internal/crc32c"
)

// The note follows the end record in its block. It says how far this log, and those of the other
// acceptors, had reached a moment ago. No vote waits for it, and a damaged one is ignored.
// FORMAT.md, "The note".

// Offsets in the note.
const (
	offNoteCheck    = 0
	offNoteLength   = 4
	offNoteLog      = 8
	offNoteSequence = 16
	offNotePlace    = 24
	noteHeaderSize  = 32
)

const (
	// MaxPositionBytes is the limit of Log.NotePositions.
	MaxPositionBytes = BlockSize - endSize - noteHeaderSize

	// NoteDelayNs is how long a change waits for further ones before the note is written.
	NoteDelayNs = 500e6
)

// note is the content of the note. The zero value says nothing.
type note struct {
	sequence  uint64 // this group commit had records of the acceptor, and was on disk
	place     uint64 // see Log.NotePlace
	positions []byte // see Log.NotePositions
}

func (n *note) put(b []byte, log uint64) {
	le.PutUint32(b[offNoteLength:], uint32(len(n.positions)))
	le.PutUint64(b[offNoteLog:], log)
	le.PutUint64(b[offNoteSequence:], n.sequence)
	le.PutUint64(b[offNotePlace:], n.place)
	end := noteHeaderSize + copy(b[noteHeaderSize:], n.positions)
	le.PutUint32(b[offNoteCheck:], crc32c.Update(endMagic, b[offNoteLength:end]))
}

// decodeNote reads the note from the block of the end record.
func decodeNote(block []byte, log uint64) note {
	if len(block) < endSize+noteHeaderSize {
		return note{}
	}
	b := block[endSize:]
	end := noteHeaderSize + int64(le.Uint32(b[offNoteLength:]))
	if end > int64(len(b)) || le.Uint64(b[offNoteLog:]) != log ||
		le.Uint32(b[offNoteCheck:]) != crc32c.Update(endMagic, b[offNoteLength:end]) {
		return note{}
	}
	return note{le.Uint64(b[offNoteSequence:]), le.Uint64(b[offNotePlace:]), b[noteHeaderSize:end]}
}

// Positions returns the last bytes of Log.NotePositions that have reached the disk.
func (r *Recovery) Positions() []byte { return r.note.positions }

// NotePositions replaces the acknowledged WAL positions of other acceptors that the log keeps. It
// copies at most MaxPositionBytes, and does not wait. Once the writer is woken, they reach the disk
// within NoteDelayNs and a write, or at Close.
func (l *Log) NotePositions(b []byte) { l.positions.put(b) }

// Place returns the last value of Log.NotePlace that has reached the disk, or 0.
func (r *Recovery) Place() uint64 { return r.note.place }

// NotePlace records where the log is open, in terms that the caller defines. It reaches the disk as
// positions do.
func (l *Log) NotePlace(place uint64) { l.input.place.Store(place) }

// CanProbe reports whether the store has a place for the note, which Probe needs.
func (l *Log) CanProbe() bool { return l.end.kept }

// Probe makes the writer write the note at once, so that WroteAt advances if the disk works. That
// needs neither free space nor a file descriptor.
func (l *Log) Probe() { l.asked.probe.Store(true) }

// WroteAt returns when the latest write began that has ended well, or 0. A write that was refused
// for lack of space counts too: a full disk is still there.
func (l *Log) WroteAt() int64 { return l.progress.wroteAt.Load() }

// noteWrite advances WroteAt. The caller holds the lock.
func (l *Log) noteWrite(began int64, err error) {
	if err == nil || isFull(err) {
		l.progress.wroteAt.Store(max(began, l.WroteAt()))
	}
}

// mailbox is a triple buffer: the loop passes its latest bytes to the writer, and neither waits.
type mailbox struct {
	loop, writer *letter
	shared       atomic.Pointer[letter]
	letters      [3]letter
}

type letter struct {
	unread atomic.Bool
	length int
	data   [MaxPositionBytes]byte
}

func (m *mailbox) init() {
	m.loop, m.writer = &m.letters[0], &m.letters[1]
	m.shared.Store(&m.letters[2])
}

func (m *mailbox) put(b []byte) {
	m.loop.length = copy(m.loop.data[:], b)
	m.loop.unread.Store(true)
	m.loop = m.shared.Swap(m.loop)
}

// take returns the bytes of the last put, once. They are valid until the next call.
func (m *mailbox) take() (b []byte, ok bool) {
	if !m.shared.Load().unread.Load() {
		return nil, false
	}
	m.writer = m.shared.Swap(m.writer)
	m.writer.unread.Store(false)
	return m.writer.data[:m.writer.length], true
}

// noteState is the writer's side of the note.
type noteState struct {
	want    note
	dueAt   int64       // when want has to be written; 0: it is on disk, or under way
	began   int64       // of its last write
	writing atomic.Bool // a write is under way beside the group commits; changes under the lock
}

// loadNote brings the note up to date, and schedules its write if it has changed.
func (l *Log) loadNote(now int64) {
	n, changed := &l.note, false
	if b, ok := l.positions.take(); ok && !bytes.Equal(b, n.want.positions) {
		n.want.positions = append(n.want.positions[:0], b...)
		changed = true
	}
	if newest := l.Newest(); newest > n.want.sequence {
		n.want.sequence = newest
		changed = true
	}
	if place := l.input.place.Load(); place != n.want.place {
		n.want.place = place
		changed = true
	}
	if changed && n.dueAt == 0 {
		n.dueAt = now + NoteDelayNs
	}
	if l.asked.probe.Load() {
		l.asked.probe.Store(false)
		n.dueAt = now
	}
}

// noteAt returns when the note is written beside the group commits, or the maximum time.
func (l *Log) noteAt() int64 {
	if l.note.dueAt == 0 || l.note.writing.Load() || !l.keepsEnd() {
		return math.MaxInt64
	}
	return l.note.dueAt
}

// noteOp returns the operation that writes the note. The end record before it stays as it is on
// disk, so a torn write cannot damage that.
func (l *Log) noteOp() Op {
	l.putEnd(l.end.written)
	return Op{end: l.end.buf[:], note: true, beside: l.beside}
}

// finishNote notes the outcome of that operation. Group commits do not wait for a full disk to take
// it. The caller holds the lock.
func (l *Log) finishNote(now int64, err error) {
	l.note.writing.Store(false)
	l.noteWrite(l.note.began, err)
	if err == nil {
		return
	}
	l.note.dueAt = now + NoteDelayNs
	if !isFull(err) {
		l.meter.stats.Failed = err.Error()
	}
}
