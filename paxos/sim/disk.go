package sim

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"testing/iotest"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/transfer"
)

// disk implements cluster.Disk. A crash may lose any part of what was not synced, names of files
// included.
type disk struct {
	names     []name // as a running process sees them
	synced    []name // as they surely are after a crash
	stepsLeft int    // changes until the power fails; forever: it does not
	isFull    bool
	copies    bool   // copy-on-write: when full, overwrites fail too
	isGone    bool   // every operation fails
	latest    *inode // the segment that was written last
	lagNs     int64

	saved [paxos.MaxNodes]paxos.Instance // each learner's durable watermark at its last exit
}

type name struct {
	path string
	file *inode
}

// inode is a file: what was written, and what is surely there after a crash.
type inode struct {
	written, synced []byte
	groups          []int64 // WAL segments only: offset of each write since the first block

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

func (d *disk) repair() { d.isFull, d.copies, d.isGone, d.lagNs = false, false, false, 0 }

// change counts an operation that changes the disk, and returns an error if it fails.
func (d *disk) change() error {
	if d.stepsLeft == 0 {
		return errPower
	}
	if d.isGone {
		return errGone
	}
	if d.stepsLeft != forever {
		d.stepsLeft--
	}
	return nil
}

func find(names []name, path string) int {
	return slices.IndexFunc(names, func(n name) bool { return n.path == path })
}

func (d *disk) Read(path string) ([]byte, error) {
	if d.stepsLeft == 0 {
		return nil, errPower
	}
	if d.isGone {
		return nil, errGone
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
			iotest.ErrReader(unix.EIO))
	}
	return io.NopCloser(r), err
}

func (d *disk) List(string) (names []string, err error) {
	if d.stepsLeft == 0 {
		return nil, errPower
	}
	for _, n := range d.names {
		names = append(names, filepath.Base(n.path))
	}
	return names, nil
}

func (d *disk) Create(path string) (cluster.DiskFile, error) {
	if err := d.change(); err != nil {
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
	return &openFile{d, d.names[i].file}, nil
}

func (d *disk) Rename(from, to string) error {
	if err := d.change(); err != nil {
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
	return nil
}

func (d *disk) Remove(path string) error {
	if err := d.change(); err != nil {
		return err
	}
	d.names = slices.DeleteFunc(d.names, func(n name) bool { return n.path == path })
	return nil
}

func (d *disk) SyncDir(string) error {
	if err := d.change(); err != nil {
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
	d.synced = slices.Clone(d.names)
	d.stepsLeft = forever
}

type openFile struct {
	disk *disk
	file *inode
}

func (f *openFile) Write(b []byte) (int, error) {
	err := f.disk.change()
	if err == nil && f.disk.isFull {
		err = errFull
	}
	if err != nil {
		f.file.written = append(f.file.written, b[:len(b)/2]...)
		return len(b) / 2, err
	}
	f.file.written = append(f.file.written, b...)
	return len(b), nil
}

func (f *openFile) Sync() error {
	if err := f.disk.change(); err != nil {
		return err
	}
	f.file.synced = bytes.Clone(f.file.written)
	return nil
}

func (f *openFile) Close() error { return nil }

// scratchFile implements transfer.Scratch.
type scratchFile struct {
	disk *disk
	data []byte
}

func (d *disk) scratch() (transfer.Scratch, error) { return &scratchFile{disk: d}, d.change() }

func (f *scratchFile) ReadAt(b []byte, at int64) (int, error) {
	if f.disk.isGone || f.disk.stepsLeft == 0 {
		return 0, errGone
	}
	return bytes.NewReader(f.data).ReadAt(b, at)
}

func (f *scratchFile) WriteAt(b []byte, at int64) (int, error) {
	err := f.disk.change()
	if err == nil && f.disk.isFull {
		err = errFull
	}
	if err != nil {
		return 0, err
	}
	if end := int(at) + len(b); end > len(f.data) {
		f.data = append(f.data, make([]byte, end-len(f.data))...)
	}
	return copy(f.data[at:], b), nil
}

func (f *scratchFile) Close() error { return nil }
