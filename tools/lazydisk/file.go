package main

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

const (
	blockSize  = 4096
	sectorSize = 512
	maxSize    = 4 << 30 // bytes of a file
)

// data is the content of a block. nil is a hole: zeros that take no space.
type data [blockSize]byte

func (d *data) value() data {
	if d == nil {
		return data{}
	}
	return *d
}

// block has what programs read and what is on disk. Once it is synced both are the same pointer,
// and the next write makes a copy.
type block struct {
	now, disk *data
	bad       fuse.Status // the error of a read
}

func (b *block) isSynced() bool { return b.now == b.disk }

// writable returns the data that programs read, to be changed.
func (b *block) writable() *data {
	if b.isSynced() {
		own := b.now.value()
		b.now = &own
	}
	return b.now
}

// file is an inode.
type file struct {
	id             uint64 // inode number
	name           string // the last one, for the trace
	lookups        uint64 // FUSE lookup count
	size, diskSize int64
	blocks         []block // cover both sizes
}

// blocksOf returns how many blocks size bytes take.
func blocksOf(size int64) int { return int((size + blockSize - 1) / blockSize) }

// cover makes sure that there is a block, perhaps a hole, for each byte below size.
func (f *file) cover(size int64) {
	if missing := blocksOf(size) - len(f.blocks); missing > 0 {
		f.blocks = append(f.blocks, make([]block, missing)...)
	}
}

// reserve fills the holes in [from, to). On a full disk there must be none.
func (f *file) reserve(from, to int64, full bool) fuse.Status {
	if from < 0 || to < from || to > maxSize {
		return fuse.Status(unix.EFBIG)
	}
	f.cover(to)
	blocks := f.blocks[from/blockSize : blocksOf(to)]
	isHole := func(b block) bool { return b.now == nil }
	if full && slices.ContainsFunc(blocks, isHole) {
		return fuse.Status(unix.ENOSPC)
	}
	for i := range blocks {
		if isHole(blocks[i]) {
			blocks[i].now = new(data)
		}
	}
	return fuse.OK
}

// readable returns the error of the first bad block with a byte in [from, to).
func (f *file) readable(from, to int64) fuse.Status {
	for i := int(from / blockSize); from < to && i < min(blocksOf(to), len(f.blocks)); i++ {
		if !f.blocks[i].bad.Ok() {
			return f.blocks[i].bad
		}
	}
	return fuse.OK
}

// edgesReadable is readable for the blocks of which [from, to) covers only a part. A kernel reads
// these before it writes them.
func (f *file) edgesReadable(from, to int64) fuse.Status {
	return cmp.Or(f.readable(from&^(blockSize-1), from), f.readable(to&^(blockSize-1), to))
}

// write writes to blocks that reserve has filled.
func (f *file) write(offset int64, b []byte) {
	for len(b) > 0 {
		f.blocks[offset/blockSize].bad = fuse.OK
		n := copy(f.blocks[offset/blockSize].writable()[offset%blockSize:], b)
		b, offset = b[n:], offset+int64(n)
	}
	f.size = max(f.size, offset)
}

// read returns how many bytes it read: fewer than len(b) at the end of the file.
func (f *file) read(offset int64, b []byte) int {
	b = b[:max(0, min(int64(len(b)), f.size-offset))]
	for rest := b; len(rest) > 0; {
		content := f.blocks[offset/blockSize].now.value()
		n := copy(rest, content[offset%blockSize:])
		rest, offset = rest[n:], offset+int64(n)
	}
	return len(b)
}

func (f *file) truncate(size int64) fuse.Status {
	if size < 0 || size > maxSize {
		return fuse.Status(unix.EFBIG)
	}
	f.cover(size)
	// Bytes past the end are zeros, also when the file grows again.
	if size < f.size {
		for i := blocksOf(size); i < len(f.blocks); i++ {
			f.blocks[i].now, f.blocks[i].bad = nil, fuse.OK
		}
		if end := size % blockSize; end > 0 && f.blocks[size/blockSize].now != nil {
			clear(f.blocks[size/blockSize].writable()[end:])
		}
	}
	f.size = size
	return fuse.OK
}

// sync syncs blocks [first, end) and a size.
func (f *file) sync(first, end int, size int64) {
	for i := first; i < end; i++ {
		f.blocks[i].disk = f.blocks[i].now
	}
	f.diskSize = size
}

// fail applies a power cut to the file, and returns how many blocks were lost.
func (f *file) fail(random *rand.Rand) (lost int) {
	written := slices.Clone(f.blocks)
	for i := range f.blocks {
		if b := &f.blocks[i]; !b.isSynced() {
			b.now = b.tear(random)
		}
	}
	low, high := min(f.size, f.diskSize), max(f.size, f.diskSize)
	between := low + random.Int64N(high-low+1)
	sizes := [...]int64{f.diskSize, f.size, between}
	f.size = maxSize
	f.truncate(sizes[random.IntN(len(sizes))])
	f.sync(0, len(f.blocks), f.size)
	for i := range f.blocks {
		left, wanted := f.blocks[i].now, written[i].now
		if left != wanted && left.value() != wanted.value() {
			lost++
		}
	}
	return lost
}

// tear returns the old data of a block, the new, or sectors of both.
func (b *block) tear(random *rand.Rand) *data {
	switch random.IntN(3) {
	case 0:
		return b.disk
	case 1:
		return b.now
	}
	torn, written := b.disk.value(), b.now.value()
	for at := 0; at < blockSize; at += sectorSize {
		if random.IntN(2) == 0 {
			copy(torn[at:at+sectorSize], written[at:])
		}
	}
	return &torn
}
