package main

import (
	"cmp"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// These methods handle FUSE requests. The kernel caches no data, attributes or names, because a cut
// may change all of them.

func (d *disk) Lookup(_ <-chan struct{}, _ *fuse.InHeader, name string,
	out *fuse.EntryOut) fuse.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	if status := d.admit("lookup", name); !status.Ok() {
		return status
	}
	f := d.now[name]
	if f == nil {
		return fuse.ENOENT
	}
	d.tell(f, out)
	return fuse.OK
}

// tell fills in a lookup reply and registers the file under its node ID.
func (d *disk) tell(f *file, out *fuse.EntryOut) {
	f.lookups++
	d.files[f.id] = f
	out.NodeId = f.id
	f.attributes(&out.Attr)
}

func (d *disk) Forget(id, lookups uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.files[id]
	f.lookups -= lookups
	if f.lookups == 0 {
		delete(d.files, id)
	}
}

func (f *file) attributes(out *fuse.Attr) {
	*out = fuse.Attr{Ino: f.id, Mode: unix.S_IFREG | 0o600, Nlink: 1, Size: uint64(f.size),
		Blksize: blockSize, Blocks: uint64(blocksOf(f.size) * blockSize / 512)}
}

func (d *disk) GetAttr(_ <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	if in.NodeId == fuse.FUSE_ROOT_ID {
		out.Attr = fuse.Attr{Ino: fuse.FUSE_ROOT_ID, Mode: unix.S_IFDIR | 0o700, Nlink: 2}
	} else {
		d.files[in.NodeId].attributes(&out.Attr)
	}
	return fuse.OK
}

// SetAttr changes the size. Times are ignored: the kernel sets them whenever it truncates a file.
func (d *disk) SetAttr(_ <-chan struct{}, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	if status := d.admit("truncate", d.nameOf(in.NodeId)); !status.Ok() {
		return status
	}
	const fixed = fuse.FATTR_MODE | fuse.FATTR_UID | fuse.FATTR_GID
	if in.NodeId == fuse.FUSE_ROOT_ID || in.Valid&fixed != 0 {
		return fuse.EPERM
	}
	f := d.files[in.NodeId]
	if handle, ok := in.GetFh(); ok && handle != d.cuts {
		return fuse.EIO
	}
	if size, ok := in.GetSize(); ok {
		if status := f.truncate(int64(size)); !status.Ok() {
			return status
		}
	}
	f.attributes(&out.Attr)
	return fuse.OK
}

func (d *disk) Create(_ <-chan struct{}, _ *fuse.CreateIn, name string,
	out *fuse.CreateOut) fuse.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	if status := d.admit("create", name); !status.Ok() {
		return status
	}
	d.lastID++
	f := &file{id: d.lastID}
	d.move(f, name)
	d.tell(f, &out.EntryOut)
	d.open(&out.OpenOut)
	return fuse.OK
}

func (d *disk) Open(_ <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	if status := d.admit("open", d.nameOf(in.NodeId)); !status.Ok() {
		return status
	}
	d.open(out)
	return fuse.OK
}

func (d *disk) OpenDir(cancel <-chan struct{}, in *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	return d.Open(cancel, in, out)
}

// open makes a handle. With FOPEN_DIRECT_IO the kernel passes reads and writes on as they are.
// Without, it keeps a write-through cache, which each open empties.
func (d *disk) open(out *fuse.OpenOut) {
	out.Fh = d.cuts
	if !d.cached {
		out.OpenFlags = fuse.FOPEN_DIRECT_IO
	}
}

// isMisaligned reports whether a disk refuses a read or write with these flags.
func isMisaligned(flags uint32, offset uint64, size int) bool {
	return flags&unix.O_DIRECT != 0 && (offset%blockSize != 0 || size%blockSize != 0)
}

func (d *disk) Read(_ <-chan struct{}, in *fuse.ReadIn, b []byte) (fuse.ReadResult, fuse.Status) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if status := d.admit("read", d.nameOf(in.NodeId)); !status.Ok() {
		return nil, status
	}
	if in.Fh != d.cuts {
		return nil, fuse.EIO
	}
	if isMisaligned(in.Flags, in.Offset, len(b)) {
		return nil, fuse.EINVAL
	}
	f, from := d.files[in.NodeId], int64(in.Offset)
	if status := f.readable(from, min(from+int64(len(b)), f.size)); !status.Ok() {
		return nil, status
	}
	n := f.read(from, b)
	return fuse.ReadResultData(b[:n]), fuse.OK
}

func (d *disk) Write(_ <-chan struct{}, in *fuse.WriteIn, b []byte) (uint32, fuse.Status) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if status := d.admit("write", d.nameOf(in.NodeId)); !status.Ok() {
		d.lostBlocks += d.files[in.NodeId].fail(d.random)
		return 0, status
	}
	if in.Fh != d.cuts {
		return 0, fuse.EIO
	}
	if isMisaligned(in.Flags, in.Offset, len(b)) {
		return 0, fuse.EINVAL
	}
	f, from, to := d.files[in.NodeId], int64(in.Offset), int64(in.Offset)+int64(len(b))
	if status := cmp.Or(f.reserve(from, to, d.full), f.edgesReadable(from, to)); !status.Ok() {
		return 0, status
	}
	f.write(from, b)
	d.writes++
	if status := d.reach(f, in.Fh); !status.Ok() {
		return 0, status
	}
	if in.Flags&unix.O_DSYNC != 0 { // O_SYNC has this bit too
		d.syncs++
		if !d.lies {
			f.sync(int(from/blockSize), blocksOf(to), max(f.diskSize, to))
		}
	}
	return uint32(len(b)), fuse.OK
}

func (d *disk) Fsync(_ <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	if status := d.admit("fsync", d.nameOf(in.NodeId)); !status.Ok() {
		d.lostBlocks += d.files[in.NodeId].fail(d.random)
		return status
	}
	d.syncs++
	f := d.files[in.NodeId]
	status := d.reach(f, in.Fh)
	if status.Ok() && !d.lies {
		f.sync(0, len(f.blocks), f.size)
	}
	return status
}

func (d *disk) Fallocate(_ <-chan struct{}, in *fuse.FallocateIn) fuse.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	if status := d.admit("fallocate", d.nameOf(in.NodeId)); !status.Ok() {
		return status
	}
	if in.Fh != d.cuts {
		return fuse.EIO
	}
	if in.Mode&^unix.FALLOC_FL_KEEP_SIZE != 0 {
		return fuse.Status(unix.EOPNOTSUPP)
	}
	f, to := d.files[in.NodeId], int64(in.Offset+in.Length)
	status := f.reserve(int64(in.Offset), to, d.full)
	if status.Ok() && in.Mode == 0 {
		f.size = max(f.size, to)
	}
	return status
}

func (d *disk) Unlink(_ <-chan struct{}, _ *fuse.InHeader, name string) fuse.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	if status := d.admit("unlink", name); !status.Ok() {
		return status
	}
	f := d.now[name]
	if f == nil {
		return fuse.ENOENT
	}
	d.move(f, "")
	return fuse.OK
}

// Rename leaves it to the kernel to check RENAME_NOREPLACE.
func (d *disk) Rename(_ <-chan struct{}, in *fuse.RenameIn, from, to string) fuse.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	if status := d.admit("rename", from); !status.Ok() {
		return status
	}
	if in.Flags&^unix.RENAME_NOREPLACE != 0 {
		return fuse.EINVAL
	}
	f := d.now[from]
	if f == nil {
		return fuse.ENOENT
	}
	d.move(f, to)
	return fuse.OK
}

// ReadDir lists the names from an offset on. An entry's offset is the id of its file, so that it
// stays valid when others go.
func (d *disk) ReadDir(_ <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	if status := d.admit("list", "."); !status.Ok() {
		return status
	}
	for _, name := range d.now.list() {
		id := d.now[name].id
		if id > in.Offset &&
			!out.AddDirEntry(fuse.DirEntry{Name: name, Ino: id, Off: id, Mode: unix.S_IFREG}) {
			break
		}
	}
	return fuse.OK
}

func (d *disk) FsyncDir(_ <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	if status := d.admit("fsync", "."); !status.Ok() {
		return status
	}
	d.syncs++
	status := d.reach(nil, in.Fh)
	if status.Ok() && !d.lies {
		d.syncNames()
	}
	return status
}

func (d *disk) StatFs(_ <-chan struct{}, _ *fuse.InHeader, out *fuse.StatfsOut) fuse.Status {
	d.mu.Lock()
	defer d.mu.Unlock()
	// As on virtiofs, the best size of a transfer is not the unit of the counts.
	*out = fuse.StatfsOut{NameLen: 255, Bsize: 1 << 20, Frsize: blockSize,
		Blocks: maxSize / blockSize}
	if !d.full {
		out.Bfree, out.Bavail = out.Blocks, out.Blocks
	}
	return fuse.OK
}
