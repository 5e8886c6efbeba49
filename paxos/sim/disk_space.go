package sim

import (
	"fmt"
	"strings"

	"wirepaxos/paxos/wal"
)

// space is the capacity of a disk, and what uses it besides the files with a name.
type space struct {
	capacity  int64 // bytes; 0: unlimited
	foreign   int64 // bytes of another program's file
	scratches []*scratchFile
}

// unlimited is the free space of a disk without a capacity.
const unlimited = 1 << 40

func inBlocks(bytes int) int64 { return int64(bytes+wal.BlockSize-1) &^ (wal.BlockSize - 1) }

// free returns how many more bytes fit on the disk.
func (d *disk) free() int64 {
	if d.isFull {
		return 0
	}
	if d.capacity == 0 {
		return unlimited
	}
	free := d.capacity - d.foreign
	for _, n := range d.names {
		free -= inBlocks(len(n.file.written)) - n.file.sparse
	}
	for _, f := range d.scratches {
		free -= inBlocks(len(f.data))
	}
	return max(0, free)
}

// String says what takes the space of a disk.
func (d *disk) String() string {
	if d.capacity == 0 {
		return "unlimited"
	}
	var segments, others, scratches int64
	for _, n := range d.names {
		if strings.Contains(n.path, ".log-") {
			segments += inBlocks(len(n.file.written)) - n.file.sparse
		} else {
			others += inBlocks(len(n.file.written))
		}
	}
	for _, f := range d.scratches {
		scratches += inBlocks(len(f.data))
	}
	return fmt.Sprintf("%d bytes, %d in segments, %d in other files, %d in %d scratch files",
		d.capacity, segments, others, scratches, len(d.scratches))
}

// grow returns errFull unless a file may grow from one size to another.
func (d *disk) grow(from, to int) error {
	if d.isFull || inBlocks(to)-inBlocks(from) > d.free() {
		return errFull
	}
	return nil
}
