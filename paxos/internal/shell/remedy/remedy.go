// Package remedy says what to do about a failed file operation. No advice costs data: the file may
// be intact.
package remedy

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	_ "wirepaxos/internal/linuxonly"
)

// For returns advice for an error of an operation on path.
func For(path string, err error) string {
	var errno unix.Errno
	errors.As(err, &errno)
	switch errno {
	case unix.ENOSPC, unix.EDQUOT:
		return "free some space on that disk"
	case unix.EROFS:
		return "mount it for writing"
	case unix.EACCES, unix.EPERM:
		return access(path)
	case unix.EMFILE:
		return "close connections, or raise this process's limit of open files (ulimit -n)"
	case unix.ENFILE:
		return "raise the machine's limit of open files (sysctl fs.file-max)"
	case unix.EFBIG:
		return "raise this process's limit of the file size (ulimit -f)"
	case unix.ENOMEM:
		return "free some memory"
	case unix.ELOOP, unix.EISDIR:
		return "put the file itself in that place"
	}
	return "look for the disk's errors in the kernel's log"
}

// access names the owner and the mode of path. If it cannot see that file, it names those of the
// nearest directory above.
func access(path string) string {
	name := "it"
	info, err := os.Stat(path)
	for err != nil && path != filepath.Dir(path) {
		path = filepath.Dir(path)
		name = path
		info, err = os.Stat(path)
	}
	if err != nil {
		return "let this user read and write there"
	}
	owner, me := int(info.Sys().(*syscall.Stat_t).Uid), os.Geteuid()
	if owner == me {
		return name + " has mode " + info.Mode().String() + ": let this user read and write it"
	}
	return name + " is owned by " + user(owner) + ", and this process runs as " + user(me) +
		": let this user read and write it (chown)"
}

func user(id int) string {
	if id == 0 {
		return "root"
	}
	return "user " + strconv.Itoa(id)
}
