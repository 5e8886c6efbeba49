package delivery

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/statefile"
)

// Directory is a node's part of its state directory, where a log keeps its archive.
type Directory struct {
	State *statedir.State       // nil: there is no archive
	Free  func() (int64, error) // bytes of its disk
}

// DirectoryOf returns the Directory of a node. With storage "memory" it has no State.
func DirectoryOf(dir string, f *cluster.File, node uint16) Directory {
	if !isDurable(f) {
		return Directory{}
	}
	return Directory{State: statedir.NewState(statefile.HostDisk{}, dir, f.Cluster, f.Group, node),
		Free: func() (int64, error) { return sys.FreeBytes(dir) }}
}

// archive keeps the values of a log in files, for a start that finds no log in shared memory. Each
// checkpoint first saves the new ones, and the replay after it repeats the rest. So a log that goes
// round between two checkpoints is written once. The methods of a nil archive do nothing.
type archive struct {
	Directory
	writer *Writer

	mu        sync.Mutex // is held during a save
	files     []span     // in the order of their positions
	stale     []span     // may have values that the log has dropped; the next save removes them
	givingWay bool       // the last checkpoint has found the disk full

	cutAt   atomic.Pointer[uint64] // the lowest cut that files does not reflect yet; nil: none
	failure atomic.Pointer[string] // why the last save has failed
}

// span is the positions of a file.
type span struct{ from, until uint64 }

const (
	spanFormat = "ring-%d-%d"

	// A save rewrites the last files with the new values, while together they are less than this
	// share of the log.
	mergeShare = 8
	// minFree is the disk space that an archive leaves, besides as much again as its log holds.
	minFree = 64 << 20
)

func (s span) ending() string { return fmt.Sprintf(spanFormat, s.from, s.until) }

// openArchive loads the values that the log lacks. A file that cannot be read leaves a gap.
func (w *Writer) openArchive(d Directory) {
	if d.State == nil {
		return
	}
	a := &archive{Directory: d, writer: w}
	names, _ := d.State.Disk().List(d.State.Dir()) // the node reports a directory that fails
	for _, name := range names {
		var s span
		_, err := fmt.Sscanf(name, d.State.Base()+"."+spanFormat, &s.from, &s.until)
		if err == nil && name == d.State.Base()+"."+s.ending() {
			a.files = append(a.files, s)
		}
	}
	slices.SortFunc(a.files, func(a, b span) int { return cmp.Compare(a.until, b.until) })
	a.files = slices.DeleteFunc(a.files, func(s span) bool {
		err := a.load(s)
		if err != nil {
			w.warn(fmt.Sprintf("%s cannot be read, so the ring lacks the positions below %d: %v",
				a.path(s), s.until, err))
			a.stale = append(a.stale, s)
		}
		return err != nil
	})
	w.archive = a
}

func (a *archive) path(s span) string {
	return filepath.Join(a.State.Dir(), a.State.Base()+"."+s.ending())
}

func (a *archive) load(s span) error {
	if s.until <= a.writer.next {
		return nil
	}
	file, err := a.State.Open(s.ending())
	if err != nil {
		return err
	}
	defer file.Close()
	return a.writer.load(bufio.NewReader(file))
}

// cut says that the values from a position on are about to change. It runs on the loop, so it
// leaves the files to the next save, or to the one that runs.
func (a *archive) cut(position uint64) {
	if a == nil {
		return
	}
	for done := false; !done; {
		before := a.cutAt.Load()
		done = (before != nil && *before <= position) || a.cutAt.CompareAndSwap(before, &position)
	}
}

// errCut ends a save that may have copied values from before and after a cut.
var errCut = errors.New("the log was cut")

func (a *archive) retire(isStale func(span) bool) {
	a.files = slices.DeleteFunc(a.files, func(s span) bool {
		if isStale(s) {
			a.stale = append(a.stale, s)
		}
		return isStale(s)
	})
}

// before returns a function that saves the log, and then writes a checkpoint. If the disk is too
// full for that checkpoint, the archive gives way to the next.
func (a *archive) before(checkpoint func(io.Writer) error) func(io.Writer) error {
	if a == nil {
		return checkpoint
	}
	return func(w io.Writer) error {
		a.save()
		err := checkpoint(w)
		a.mu.Lock()
		defer a.mu.Unlock()
		a.givingWay = errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT)
		if a.givingWay {
			a.giveUp(err)
		}
		return err
	}
}

// save writes the new values and syncs them. If it cannot, it removes the archive: the state
// matters more, and a gap is no silent loss.
func (a *archive) save() {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for a.trySave() == errCut {
	}
}

// trySave is one attempt of save. The caller holds mu.
func (a *archive) trySave() error {
	if position := a.cutAt.Swap(nil); position != nil {
		a.retire(func(s span) bool { return s.until > *position })
	}
	var next span
	var oldest uint64
	var held int64
	plan := func(l *view) {
		oldest, next.until = l.bounds()
		next.from = a.firstToWrite(l, oldest, next.until)
		held = l.bytesBetween(oldest, next.until)
	}
	if a.givingWay || a.writer.look(plan) != nil {
		return nil
	}
	err := a.checkSpace(held)
	if err == nil && next.from < next.until {
		err = a.write(next)
	}
	if errors.Is(err, errCut) {
		return errCut
	}
	if err != nil {
		a.giveUp(err)
		return err
	}
	a.failure.Store(nil)
	a.retire(func(s span) bool { return s.until <= oldest })
	a.removeStale()
	return nil
}

// firstToWrite returns where the next file begins. It takes in the last files while they are not
// much longer, so that frequent saves leave few files, and rewrite each value only a few times.
func (a *archive) firstToWrite(l *view, oldest, until uint64) uint64 {
	from := oldest
	if len(a.files) > 0 {
		from = max(from, a.files[len(a.files)-1].until)
	}
	for _, s := range slices.Backward(a.files) {
		if s.from < oldest || s.until-s.from > 2*(until-from) {
			break
		}
		isSmall := until-s.from <= uint64(len(l.entries)/mergeShare) &&
			l.bytesBetween(s.from, until) <= int64(8*len(l.words)/mergeShare)
		if !isSmall {
			break
		}
		from = s.from
	}
	return from
}

func (a *archive) checkSpace(held int64) error {
	free, err := a.Free()
	if needed := 2*held + minFree; err == nil && free < needed {
		return fmt.Errorf("%s has %d MB free, and they need %d MB", a.State.Dir(), free/1e6,
			needed/1e6)
	}
	return nil
}

func (a *archive) write(next span) error {
	err := a.State.Replace(next.ending(), func(w io.Writer) error {
		err := a.writer.export(w, next.from, next.until)
		if a.cutAt.Load() != nil {
			return errCut
		}
		return err
	})
	if err != nil {
		return err
	}
	a.retire(func(s span) bool { return s.from >= next.from })
	a.stale = slices.DeleteFunc(a.stale, func(s span) bool { return s == next })
	a.files = append(a.files, next)
	return nil
}

func (a *archive) giveUp(why error) {
	if a.writer.look(func(*view) {}) != nil {
		return // the log was closed during a save
	}
	warning := "the ring's values are not kept on disk, so a reboot loses them: " + why.Error()
	if a.failure.Swap(&warning) == nil {
		a.writer.warn(warning)
	}
	a.retire(func(span) bool { return true })
	a.removeStale()
}

func (a *archive) trouble() string {
	if a == nil {
		return ""
	}
	return *cmp.Or(a.failure.Load(), new(string))
}

func (a *archive) removeStale() {
	for _, s := range a.stale {
		_ = a.State.Disk().Remove(a.path(s)) // a later start finds a file that stays
	}
	a.stale = nil
}

// bytesBetween estimates the length of a range of values.
func (l *view) bytesBetween(from, until uint64) int64 {
	if from >= until {
		return 0
	}
	first, _ := l.locate(from)
	last, length := l.locate(until - 1)
	return int64(min(last-first+uint64(length), uint64(8*len(l.words))))
}
