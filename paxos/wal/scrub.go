package wal

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/paced"
)

// Scrub returns the first damage of each segment. It reads those that a start would need. The free
// ones must exist in full length. It may run while the log is written. It calls pause with the
// bytes of each read, and ends if that fails.
func (l *Log) Scrub(s Store, pause func(read int) error) (found []*DamageError, err error) {
	buf := alignedBytes(l.cfg.Segment)
	l.mu.Lock()
	all := slices.Concat(l.free, l.kept, l.live)
	for _, n := range l.discarded {
		all = append(all, emptySegment(n))
	}
	l.mu.Unlock()
	files, onFiles := s.(*Files)
	for _, one := range all {
		n := int(one.number)
		offset := int64(0)
		ok := true
		isRead := true
		if onFiles {
			offset, ok = files.isWhole(n)
		}
		if ok && l.uses(&one) {
			var at place
			isRead = s.Read(n, buf) == nil
			if isRead {
				at, ok = one.walk(buf, l.id)
				isRead = !bytes.HasPrefix(buf[at.offset():], unreadable)
			}
			intact := ok && isRead
			offset = at.offset()
			ok = intact || !l.uses(&one)
			if err := pause(len(buf)); err != nil {
				return nil, err
			}
		}
		if !ok && !l.asked.end.Load() {
			found = append(found, &DamageError{File: nameOf(s, n), Segment: n, Offset: offset,
				Missing: isMissing(nameOf(s, n)), Unreadable: !isRead})
		}
	}
	return found, nil
}

// isWhole reports whether the open file of a segment still has its name and its size. offset is
// where a truncated one ends.
func (f *Files) isWhole(segment int) (offset int64, ok bool) {
	f.naming.Lock()
	defer f.naming.Unlock()
	open, err := f.file(segment).Stat()
	named, lost := os.Lstat(f.Path(segment))
	if err != nil || lost != nil || !os.SameFile(open, named) {
		return 0, false
	}
	return min(open.Size(), int64(f.size)), open.Size() == int64(f.size)
}

// uses reports whether a start would still need the records that a segment had.
func (l *Log) uses(one *segment) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	same := func(s segment) bool { return s.number == one.number && s.first == one.first }
	return slices.ContainsFunc(l.live, same) || slices.ContainsFunc(l.kept, same)
}

// walk follows the group commits of a segment, and returns the place of the first damaged one.
func (s *segment) walk(b []byte, log uint64) (at place, ok bool) {
	var last header
	for at.segment = s.number; at.block < s.blocks; at = last.end() {
		h, ok := readHeader(b[at.offset():], at)
		if ok = ok && h.log == log && (at.block == 0 || h.previousCheck == last.check); ok {
			_, ok = h.records(b[at.offset():])
		}
		if !ok {
			return at, false
		}
		last = h
	}
	return last.at, s.blocks == 0 || last.sequence == s.last
}

// Renew replaces damaged segments with empty files, each as soon as no start needs it. It keeps the
// version of the format. Between its steps it calls wait, and ends if that fails. live asks for a
// rewrite, and kept for a checkpoint: see segments.
func (w *Writer) Renew(damaged []int, wait func(live, kept bool) error) error {
	r := renewal{Log: w.log, left: slices.Clone(damaged)}
	for {
		w.alone.Lock()
		live, kept, err := r.step(w.store)
		w.alone.Unlock()
		w.Wake()
		if err == nil && len(r.left) > 0 {
			err = wait(live, kept)
		}
		if err != nil || len(r.left) == 0 {
			return err
		}
	}
}

// renewal is a Renew in progress. It acts in the writer's place, between two of its operations.
type renewal struct {
	*Log
	left  []int // the damaged segments
	zeros int   // bytes of the next replacement so far
}

func (r *renewal) isLeft(s segment) bool { return slices.Contains(r.left, int(s.number)) }

func (r *renewal) step(s Store) (live, kept bool, err error) {
	discarded := slices.IndexFunc(r.discarded,
		func(n uint32) bool { return slices.Contains(r.left, int(n)) })
	free, leave := slices.IndexFunc(r.free, r.isLeft), r.isLeft(r.live[len(r.live)-1])
	switch {
	case r.stopped():
		return false, false, errors.New("the log is not written any more")
	case r.write.againAt != 0, r.endIsDue(), r.isBusy(): // not now
	case r.creation.filled > 0 && r.needsSegment(): // likewise
	case discarded >= 0:
		err = r.do(s, Op{segment: r.discarded[discarded], discard: true})
	case free >= 0:
		err = r.replace(s, free)
	case leave && len(r.free) == 0:
		r.creation.retryAt = max(r.creation.retryAt, 1) // the writer makes a segment
	case leave:
		r.switchSegment()
		r.tail.unclosed = true
	}
	if r.isLeft(r.live[len(r.live)-1]) { // a rewrite would go to the damaged segment
		return false, false, err
	}
	if first, _ := r.needed(r.input.superseded.Load()); first > r.live[0].first {
		r.tail.unclosed = true // only a group commit retires segments, and an idle log has none
	}
	live = slices.ContainsFunc(r.live, r.isLeft)
	return live, !live && slices.ContainsFunc(r.kept, r.isLeft), err
}

// replace writes the next paced.Step bytes of the file that replaces free[i].
func (r *renewal) replace(s Store, i int) error {
	n := r.free[i].number
	r.zeros, r.creation.filled = r.zeros+paced.Step, 0 // a store fills one file at a time
	err := r.do(s, Op{segment: n, partial: r.zeros < r.cfg.Segment})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.free[i] = emptySegment(n)
	// The writer reuses the damaged ones last.
	sound := slices.DeleteFunc(slices.Clone(r.free), r.isLeft)
	damaged := slices.DeleteFunc(r.free, func(o segment) bool { return !r.isLeft(o) })
	r.free = append(sound, damaged...)
	return err
}

// do carries an operation out. Unless that is partial, its segment is sound afterwards.
func (r *renewal) do(s Store, op Op) error {
	r.op = op
	if !r.begin(0) { // End waits for this operation too
		return nil
	}
	err := op.Do(s)
	if err == nil && !op.partial {
		r.left = slices.DeleteFunc(r.left, func(k int) bool { return k == int(op.segment) })
		r.zeros = 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.progress.running.Store(false)
	return err
}

// ScrubCheckpoint reads a checkpoint file past the page cache, and returns the instance below which
// it has everything. It returns a DamageError if the file is missing or damaged, or the disk cannot
// read it. The instance is then 0, unless parity makes up for the damage. It returns 0 without an
// error if the file is replaced meanwhile. pause is as in Log.Scrub.
func ScrubCheckpoint(path string, pause func(read int) error) (paxos.Instance, error) {
	file := &stepReader{path: path, pause: pause, buf: alignedBytes(paced.Step)}
	v, err := VerifyCheckpoint(file, io.Discard)
	switch {
	case err == nil && !v.Repaired:
		return v.Instance, nil
	case file.replaced || file.ended != nil:
		return 0, file.ended
	case err == nil:
		return v.Instance, &DamageError{File: path, Offset: v.Offset}
	case errors.Is(err, ErrCheckpoint), sys.IsBadBlock(err), isMissing(path):
		return 0, &DamageError{File: path, Offset: v.Offset, Missing: isMissing(path),
			Unreadable: sys.IsBadBlock(err)}
	}
	return 0, fault("read", path, err)
}

// stepReader reads a file in steps, and has it open only during a step. A replaced file that is
// still open could not be freed in steps: see paced.Unlink.
type stepReader struct {
	path      string
	pause     func(read int) error
	first     os.FileInfo
	buf, rest []byte
	offset    int64 // of rest
	replaced  bool
	ended     error // of pause
}

func (r *stepReader) Read(b []byte) (int, error) {
	if len(r.rest) == 0 {
		n, err := r.ReadAt(r.buf, r.offset)
		if n == 0 {
			return 0, err
		}
		r.rest = r.buf[:n]
	}
	n := copy(b, r.rest)
	r.rest, r.offset = r.rest[n:], r.offset+int64(n)
	return n, nil
}

// ReadAt takes one step, and pauses.
func (r *stepReader) ReadAt(b []byte, at int64) (int, error) {
	n, err := r.step(b, at)
	if n > 0 {
		r.ended = r.pause(n)
	}
	if r.ended != nil {
		return 0, r.ended
	}
	return n, err
}

func (r *stepReader) step(b []byte, at int64) (int, error) {
	file, err := openDirect(r.path, os.O_RDONLY|unix.O_NONBLOCK)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return 0, err
	}
	if r.first == nil {
		r.first = info
		_ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED) // in case O_DIRECT is off
	}
	r.replaced = !os.SameFile(info, r.first) || !info.ModTime().Equal(r.first.ModTime())
	if r.replaced || at >= info.Size() { // O_DIRECT may refuse an unaligned offset
		return 0, io.EOF
	}
	return direct{file}.ReadAt(b, at)
}
