package dataplane

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/eintr"
)

const (
	zfsMagic = 0x2fc12fc1 // of OpenZFS, which is not in the kernel's linux/magic.h
	noCopy   = 0x00800000 // FS_NOCOW_FL in linux/fs.h
)

// CopiesOnWrite returns the name of dir's file system and advice for the operator if it is
// copy-on-write, so that even an overwrite needs free space. Otherwise it returns "". If dir does
// not exist, it checks the nearest existing parent.
func CopiesOnWrite(dir string) (fileSystem, remedy string) {
	const keep = "keep some space free there, or use ext4 or XFS"
	var st unix.Statfs_t
	err := eintr.Statfs(dir, &st)
	for errors.Is(err, unix.ENOENT) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		err = eintr.Statfs(dir, &st)
	}
	switch {
	case err != nil:
	case uint32(st.Type) == unix.BTRFS_SUPER_MAGIC && !overwrites(dir):
		return "btrfs", keep + ", or run `chattr +C` on the directory before it has files"
	case uint32(st.Type) == zfsMagic:
		return "ZFS", keep
	case uint32(st.Type) == unix.NILFS_SUPER_MAGIC:
		return "NILFS2", keep
	}
	return "", ""
}

// overwrites reports whether new files of a directory are overwritten in place (chattr +C).
func overwrites(dir string) bool {
	d, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer d.Close()
	flags, err := unix.IoctlGetUint32(int(d.Fd()), unix.FS_IOC_GETFLAGS)
	return err == nil && flags&noCopy != 0
}
