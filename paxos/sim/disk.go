package sim

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"testing/iotest"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/statefile"
	"wirepaxos/paxos/transfer"
)

// disk implements statefile.Disk. A crash may lose any part of what was not synced, names of files
// included.
type disk struct {
	names     []name // as a running process sees them
	synced    []name // as they surely are after a crash
	stepsLeft int    // changes until the power fails; forever: it does not
	crashes   int
	isFull    bool
	copies    bool   // copy-on-write: when full, overwrites fail too
	isGone    bool   // every operation fails
	latest    *inode // the segment that was written last
	lagNs     int64
	hangs     bool // no operation of a running process ends
	space
	database database

	failing diskError
	observe func(verb verbs, path string) // sees each operation before it fails; may be nil
	random  random                        // for what a failed operation leaves
	errnos  uint64                        // calls of badBlock

	blockSeed uint64 // chooses the blocks that errBlocks makes unreadable

	saved [paxos.MaxNodes]paxos.Instance // each learner's durable watermark at its last exit
}

type name struct {
	path string
	file *inode
}

// inode is a file: what was written, and what is surely there after a crash.
type inode struct {
	written, synced []byte
	groupCommits    []int64 // WAL segments only: offset of each write since the first block
	sparse          int64   // WAL segments only: bytes that take no space

	earlier    []byte // what a lost write would have left; of a segment only in the profile "rot"
	unreadable int    // 1 + the offset at which reading fails; 0: none
}

const forever = 1 << 30

var (
	errPower = errors.New("the power failed")
	errFull  = error(unix.ENOSPC)
	errGone  = errors.New("input/output error")
)

func newDisk() *disk { return &disk{stepsLeft: forever} }

func (d *disk) works() bool { return !d.isFull && !d.isGone }

// isImpaired reports whether a process may be unable to use the disk.
func (d *disk) isImpaired() bool { return !d.works() || d.hangs || d.failing.verbs != 0 }

func (d *disk) repair() {
	d.hangs = false
	d.isFull, d.copies, d.isGone, d.lagNs = false, false, false, 0
	d.failing, d.foreign = diskError{}, 0
}

// change counts an operation that changes the disk, and returns an error if it fails.
func (d *disk) change(verb verbs, path string) error {
	err := d.access(verb, path)
	if d.stepsLeft != forever && err == nil {
		d.stepsLeft--
	}
	return err
}

// access returns an error if an operation fails.
func (d *disk) access(verb verbs, path string) error {
	if d.stepsLeft == 0 {
		return errPower
	}
	if d.isGone {
		return errGone
	}
	return d.attempt(verb, path)
}

func find(names []name, path string) int {
	return slices.IndexFunc(names, func(n name) bool { return n.path == path })
}

func (d *disk) Read(path string) ([]byte, error) {
	if err := d.access(opOpen, path); err != nil {
		return nil, err
	}
	if i := find(d.names, path); i >= 0 {
		return bytes.Clone(d.names[i].file.written), nil
	}
	return nil, fs.ErrNotExist
}

func (d *disk) Open(path string) (io.ReadCloser, error) {
	data, err := d.Read(path)
	var r io.Reader = bytes.NewReader(data)
	if i := find(d.names, path); err == nil && d.names[i].file.unreadable > 0 {
		r = io.MultiReader(io.LimitReader(r, int64(d.names[i].file.unreadable-1)),
			iotest.ErrReader(d.badBlock()))
	}
	return &fileReader{d, path, r}, err
}

// fileReader reads a file. A read that fails may return a part of the data.
type fileReader struct {
	disk *disk
	path string
	data io.Reader
}

func (f *fileReader) Read(b []byte) (int, error) {
	injected := f.disk.attempt(opRead, f.path)
	n, err := f.data.Read(b)
	if injected != nil {
		return int(f.disk.random.below(int64(n))), injected
	}
	return n, err
}

func (d *disk) List(dir string) (names []string, err error) {
	if d.stepsLeft == 0 {
		return nil, errPower
	}
	if err := d.attempt(opList, dir); err != nil {
		return nil, err
	}
	for _, n := range d.names {
		names = append(names, filepath.Base(n.path))
	}
	return names, nil
}

func (d *disk) Create(path string) (statefile.DiskFile, error) {
	if err := d.change(opCreate, path); err != nil {
		return nil, err
	}
	if d.isFull {
		return nil, errFull
	}
	i := find(d.names, path)
	if i < 0 {
		d.names = append(d.names, name{path, &inode{}})
		i = len(d.names) - 1
	}
	d.names[i].file.written = nil
	return &openFile{d, path, d.names[i].file}, nil
}

func (d *disk) Rename(from, to string) error {
	err := d.change(opRename, to)
	if !d.takesEffect(err) {
		return err
	}
	i := find(d.names, from)
	if i < 0 {
		return fs.ErrNotExist
	}
	file := d.names[i].file
	if k := find(d.names, to); k >= 0 {
		file.earlier = d.names[k].file.synced
	}
	d.names = slices.DeleteFunc(d.names,
		func(n name) bool { return n.path == from || n.path == to })
	d.names = append(d.names, name{to, file})
	return err
}

func (d *disk) Remove(path string) error {
	err := d.change(opRemove, path)
	if d.takesEffect(err) {
		d.names = slices.DeleteFunc(d.names, func(n name) bool { return n.path == path })
	}
	return err
}

func (d *disk) SyncDir(dir string) error {
	if err := d.change(opSyncDir, dir); err != nil {
		return err
	}
	d.synced = slices.Clone(d.names)
	return nil
}

// crash turns the disk into what the next start finds: names as they were or as they were synced,
// and of each file's unsynced bytes all, none or a part.
func (d *disk) crash(r *random) {
	if r.percent(50) {
		d.names = slices.Clone(d.synced)
	}
	for _, n := range d.names {
		if bytes.Equal(n.file.written, n.file.synced) {
			continue
		}
		switch r.below(3) {
		case 0:
			n.file.written = n.file.synced
		case 1:
			n.file.written = n.file.written[:r.below(int64(len(n.file.written))+1)]
		}
		n.file.synced = bytes.Clone(n.file.written)
	}
	d.database.crash(r)
	d.synced = slices.Clone(d.names)
	d.stepsLeft, d.scratches = forever, nil
	d.crashes++
}

type openFile struct {
	disk *disk
	path string
	file *inode
}

func (f *openFile) Write(b []byte) (int, error) {
	d, size := f.disk, len(f.file.written)
	err := cmp.Or(d.change(opWrite, f.path), d.grow(size, size+len(b)))
	b = d.written(b, err)
	f.file.written = append(f.file.written, b...)
	return len(b), err
}

func (f *openFile) Sync() error {
	if err := f.disk.change(opSync, f.path); err != nil {
		return err
	}
	f.file.synced = bytes.Clone(f.file.written)
	return nil
}

func (f *openFile) Close() error { return f.disk.attempt(opClose, f.path) }

// scratchFile implements transfer.Scratch.
type scratchFile struct {
	disk *disk
	data []byte
}

func (d *disk) scratch() (transfer.Scratch, error) {
	if err := d.change(opCreate, scratchPath); err != nil {
		return nil, err
	}
	f := &scratchFile{disk: d}
	d.scratches = append(d.scratches, f)
	return f, nil
}

func (f *scratchFile) ReadAt(b []byte, at int64) (int, error) {
	if err := f.disk.access(opRead, scratchPath); err != nil {
		return 0, err
	}
	return bytes.NewReader(f.data).ReadAt(b, at)
}

func (f *scratchFile) WriteAt(b []byte, at int64) (int, error) {
	d := f.disk
	err := cmp.Or(d.change(opWrite, scratchPath), d.grow(len(f.data), int(at)+len(b)))
	b = d.written(b, err)
	if end := int(at) + len(b); end > len(f.data) {
		f.data = append(f.data, make([]byte, end-len(f.data))...)
	}
	return copy(f.data[at:], b), err
}

func (f *scratchFile) Close() error {
	d := f.disk
	d.scratches = slices.DeleteFunc(d.scratches, func(o *scratchFile) bool { return o == f })
	return nil
}
