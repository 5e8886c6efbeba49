package wal

import (
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/eintr"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos/internal/shell/paced"
)

// Files is a Store on files of a state directory: base.log-1, base.log-2 and so on. Writes bypass
// the page cache where the file system can do that.
type Files struct {
	dir, base string
	size      int
	flags     int              // to open segments with
	mu        sync.Mutex       // guards open: other goroutines than the writer read segments
	open      map[int]*os.File // segments

	// Linux reports a failed writeback only once for each descriptor. So of two writes at once, the
	// one that failed could report success.
	writing sync.Mutex

	filling, filled int // the segment that is being created, or 0, and how many zeros it has
	zeros           []byte
	unfilled        *os.File // that segment; it stays open, so that a step allocates nothing
	allocated       bool     // it has its space, also where it has no zeros yet
	skipZeros       bool     // new segments are only allocated

	naming sync.Mutex // held while a segment's name or size may not be that of its open file
	end    *os.File   // the end record, once it was read or written
}

// OpenDir opens the segments that are there, which may be none. No other process may use them.
func OpenDir(dir, base string, segmentBytes int) (*Files, error) {
	return openDir(dir, base, segmentBytes, os.O_RDWR|unix.O_DSYNC)
}

func openDir(dir, base string, segmentBytes, flags int) (*Files, error) {
	f := &Files{dir: dir, base: base, size: segmentBytes, flags: flags, open: map[int]*os.File{},
		skipZeros: sys.SkipZeros}
	numbers, err := numbers(dir, base)
	for _, n := range numbers {
		if err == nil {
			err = f.openSegment(n)
		}
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// numbers returns the numbers of the segments in a directory, ascending.
func numbers(dir, base string) (numbers []int, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		digits, found := strings.CutPrefix(e.Name(), base+".log-")
		if n, err := strconv.Atoi(digits); found && err == nil && n > 0 {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, fault("list", dir, err)
}

// Path returns the path of a segment.
func (f *Files) Path(segment int) string {
	return filepath.Join(f.dir, f.base+".log-"+strconv.Itoa(segment))
}

// Close closes the files.
func (f *Files) Close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	var err error
	for _, file := range f.open {
		err = errors.Join(err, file.Close())
	}
	_ = f.end.Close() // it may be nil, and its writes were synced
	clear(f.open)
	f.end = nil
	f.abandon()
	return err
}

// file returns an open segment. If there is none, all methods of the result fail.
func (f *Files) file(segment int) *os.File {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.open[segment]
}

// Segments implements Store.
func (f *Files) Segments() ([]int, error) { return numbers(f.dir, f.base) }

func (f *Files) openSegment(segment int) error {
	file, err := openDirect(f.Path(segment), f.flags)
	if err != nil {
		return fault("open", f.Path(segment), err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if old := f.open[segment]; old != nil {
		_ = old.Close()
	}
	f.open[segment] = file
	return nil
}

// openDirect opens a file with O_DIRECT, or without if the file system does not support that.
func openDirect(path string, flags int) (*os.File, error) {
	flags |= unix.O_NOFOLLOW
	file, err := os.OpenFile(path, flags|unix.O_DIRECT, 0o600)
	if errors.Is(err, unix.EINVAL) {
		return os.OpenFile(path, flags, 0o600)
	}
	return file, err
}

// direct retries a read or write through the page cache if the file system has refused it with
// O_DIRECT. A disk with sectors above BlockSize accepts the flag at the open, and fails only here.
type direct struct{ *os.File }

func (d direct) ReadAt(b []byte, at int64) (int, error) {
	n, err := d.File.ReadAt(b, at)
	if errors.Is(err, unix.EINVAL) && d.useCache() {
		return d.File.ReadAt(b, at)
	}
	return n, err
}

func (d direct) WriteAt(b []byte, at int64) (int, error) {
	n, err := d.File.WriteAt(b, at)
	if errors.Is(err, unix.EINVAL) && d.useCache() {
		return d.File.WriteAt(b, at)
	}
	return n, err
}

func (d direct) useCache() bool {
	flags, err := unix.FcntlInt(d.Fd(), unix.F_GETFL, 0)
	if err == nil {
		_, err = unix.FcntlInt(d.Fd(), unix.F_SETFL, flags&^unix.O_DIRECT)
	}
	return err == nil
}

// Read implements Store. It marks the first block that a short file lacks, and ignores the rest of
// a long one. After Sync no page is dirty, so the cache can be dropped.
func (f *Files) Read(segment int, b []byte) error {
	file, path := f.file(segment), f.Path(segment)
	info, err := file.Stat()
	if err != nil {
		return fault("read", path, err)
	}
	whole := int(min(info.Size(), int64(len(b)))) &^ (BlockSize - 1)
	clear(b[whole:])
	copy(b[whole:], absent)
	_ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED)
	return fault("read", path, readBlocks(direct{file}, b[:whole]))
}

// These stand at the beginning of a block that the disk could not read, or that its file lacks.
var (
	unreadable = []byte("wirepaxos: this block of the disk is unreadable.")
	absent     = []byte("wirepaxos: the file has ended before this block.")
)

// readBlocks fills b in steps, so that a vote waits for one at most. It marks the blocks that the
// disk cannot read, and fails if that holds for all.
func readBlocks(r io.ReaderAt, b []byte) (err error) {
	failed := 0
	for at := 0; at < len(b); at += paced.Step {
		step := b[at:min(at+paced.Step, len(b))]
		if _, err = r.ReadAt(step, int64(at)); err == nil {
			continue
		}
		for k := 0; k < len(step); k += BlockSize {
			block := step[k:min(k+BlockSize, len(step))]
			if _, err = r.ReadAt(block, int64(at+k)); sys.IsBadBlock(err) {
				clear(block[copy(block, unreadable):])
				failed += len(block)
			} else if err != nil {
				return err
			}
		}
	}
	if failed < len(b) {
		return nil
	}
	return err
}

// Create implements Store. The file gets its name when it is whole.
func (f *Files) Create(segment int) error {
	for f.filling != segment || f.filled < f.size {
		if _, err := f.fill(segment, paced.Step); err != nil {
			return err
		}
	}
	defer f.abandon()
	f.naming.Lock()
	defer f.naming.Unlock()
	if err := os.Rename(f.temporary(), f.Path(segment)); err != nil {
		return fault("rename", f.temporary(), err)
	}
	if err := f.openSegment(segment); err != nil {
		return err
	}
	return f.syncDir()
}

// temporary is the path of the segment that is being filled. One left by a crash is overwritten.
func (f *Files) temporary() string { return f.Path(f.filling) + ".new" }

// abandon removes the segment that is being filled, if there is one.
func (f *Files) abandon() {
	if f.filling != 0 {
		_ = f.unfilled.Close() // it may be nil, and a whole one was synced
		_ = os.Remove(f.temporary())
	}
	f.unfilled = nil
	f.filling = 0
	f.filled = 0
	f.zeros = nil
}

// fill writes the next zeros of a new segment, paced.Step at most, and reports whether it is whole
// and synced. Blocks that were written once can later be overwritten without a metadata update. A
// step of 0 leaves out the remaining zeros, if the file system has allocated their space.
func (f *Files) fill(segment, zeros int) (whole bool, err error) {
	defer func() {
		if err != nil {
			f.abandon()
		}
	}()
	if f.filling != segment {
		f.abandon()
		f.filling, f.zeros = segment, alignedBytes(min(paced.Step, f.size))
		f.unfilled, err = openDirect(f.temporary(), os.O_WRONLY|os.O_CREATE|os.O_TRUNC)
		if err != nil {
			return false, fault("create", f.temporary(), err)
		}
	}
	if f.filled == f.size {
		return true, nil
	}
	file, from := f.unfilled, f.filled
	if from == 0 { // if the disk is full, this says so at once
		err = eintr.Fallocate(int(file.Fd()), int64(f.size))
		f.allocated = err == nil
	}
	if f.allocated && (zeros == 0 || f.skipZeros) {
		f.filled = f.size
	} else if err == nil || errors.Is(err, unix.EOPNOTSUPP) {
		f.filled = min(from+zeros, f.size)
		_, err = direct{file}.WriteAt(f.zeros[:f.filled-from], int64(from))
	}
	whole = f.filled == f.size
	if err == nil && (whole || f.filled/paced.Step > from/paced.Step) {
		err = file.Sync()
	}
	return whole, fault("write", file.Name(), err)
}

// Write implements Store. It is safe for concurrent use.
func (f *Files) Write(segment int, offset int64, b []byte) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	if _, err := (direct{f.file(segment)}).WriteAt(b, offset); err != nil {
		return fault("write", f.Path(segment), err)
	}
	return nil
}

// Sync implements Store. It makes names durable too.
func (f *Files) Sync() error {
	for segment, file := range f.open {
		if err := file.Sync(); err != nil {
			return fault("fsync", f.Path(segment), err)
		}
	}
	return f.syncDir()
}

// SetAside implements Store. The segments get the ending ".damaged". They are renamed durably in
// ascending order, so a crash never leaves a rest that passes for an older, intact log.
func (f *Files) SetAside() error {
	for _, segment := range slices.Sorted(maps.Keys(f.open)) {
		path := f.Path(segment)
		if err := os.Rename(path, path+".damaged"); err != nil {
			return fault("rename", path, err)
		}
		f.open[segment].Close()
		delete(f.open, segment)
		if err := f.syncDir(); err != nil {
			return err
		}
	}
	return nil
}

func (f *Files) syncDir() error {
	dir, err := os.Open(f.dir)
	if err != nil {
		return fault("open", f.dir, err)
	}
	defer dir.Close()
	return fault("fsync", f.dir, dir.Sync())
}
