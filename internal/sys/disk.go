package sys

import (
	"errors"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/eintr"
)

// IsBadBlock reports whether a file operation may have failed on a block that the disk cannot read.
// The rest of the disk may work. Other errors say nothing about one block: they concern the process
// (EMFILE, ENOMEM), or the whole device and the path to it (ENODEV, ENOLINK, ETIMEDOUT, EBADE).
//
// The page cache reports EIO for every failure of the device. A direct read reports the errno of
// the block layer: see blk_errors in the kernel's block/blk-core.c.
func IsBadBlock(err error) bool {
	var errno unix.Errno
	errors.As(err, &errno)
	switch errno {
	case unix.EIO, // no cause is known, or a checksum of btrfs is wrong
		unix.ENODATA,   // medium error
		unix.EILSEQ,    // the sector's integrity tag is wrong
		unix.EREMOTEIO, // the device has failed the command, and another path would not help
		unix.EBADMSG,   // ext4 and XFS: the checksum of the metadata is wrong
		unix.EUCLEAN:   // the metadata is corrupt
		return true
	}
	return false
}

// FreeBytes returns the space that an unprivileged user may still take on the file system of path.
// The error is errors.ErrUnsupported if that has no size, like ramfs and some FUSE file systems.
func FreeBytes(path string) (int64, error) {
	var disk unix.Statfs_t
	if err := eintr.Statfs(path, &disk); err != nil {
		return 0, err
	}
	return freeBytes(&disk)
}

// freeBytes counts in Frsize. Bsize is only the best size of a transfer, and may be far larger.
func freeBytes(disk *unix.Statfs_t) (int64, error) {
	if disk.Blocks == 0 {
		return 0, errors.ErrUnsupported
	}
	return int64(disk.Bavail) * int64(disk.Frsize), nil
}

// Volatile reports whether a directory is in memory: on tmpfs or ramfs, or on an overlay that
// writes to one of them.
func Volatile(dir string) bool {
	var st unix.Statfs_t
	if err := eintr.Statfs(dir, &st); err != nil {
		return false
	}
	if st.Type == unix.OVERLAYFS_SUPER_MAGIC { // it hides the type of its layers
		return ReadMounts().RiskOf(dir).InMemory
	}
	return st.Type == unix.TMPFS_MAGIC || st.Type == unix.RAMFS_MAGIC
}
