package sys

import (
	"errors"
	"io"
	"io/fs"
	"testing"

	"golang.org/x/sys/unix"
)

func TestIsBadBlock(t *testing.T) {
	for want, all := range map[bool][]error{
		true: {unix.EIO, unix.ENODATA, unix.EILSEQ, unix.EREMOTEIO, unix.EBADMSG, unix.EUCLEAN},
		false: {nil, io.EOF, unix.ENOSPC, unix.EACCES, unix.EINVAL, unix.EMFILE, unix.ENOMEM,
			unix.ENODEV, unix.ENOLINK, unix.ETIMEDOUT, unix.EBADE},
	} {
		for _, err := range all {
			if IsBadBlock(err) != want || IsBadBlock(&fs.PathError{Err: err}) != want {
				t.Errorf("%v: want %t", err, want)
			}
		}
	}
}

func TestFreeBytes(t *testing.T) {
	disk := unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 100, Bfree: 20, Bavail: 10}
	if free, err := freeBytes(&disk); free != 10*4096 || err != nil {
		t.Errorf("%d bytes, %v", free, err)
	}
	if _, err := FreeBytes("/proc"); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("a file system without a size: %v", err)
	}
	if _, err := FreeBytes(t.TempDir() + "/none"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing directory: %v", err)
	}
}
