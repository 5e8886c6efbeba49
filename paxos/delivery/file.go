package delivery

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/eintr"
	"wirepaxos/internal/sys"
)

// DefaultDir is the default directory for logs. It is in memory.
const DefaultDir = "/dev/shm"

var validName = regexp.MustCompile(`^[A-Za-z0-9_-][A-Za-z0-9._-]{0,99}$`)

func pathOf(dir, name string) (string, error) {
	if !validName.MatchString(name) {
		return "", fmt.Errorf("ring %q: a name has 1 to 100 letters, digits, dots, dashes and "+
			"underscores, and no dot in front", name)
	}
	dir = cmp.Or(dir, DefaultDir)
	return filepath.Join(dir, "wirepaxos-log-"+name), nil
}

// file is an open log. Its locks are those of the open file description (fcntl(2)), so the kernel
// releases them when the process is dead. The learner locks byte 0. A submitter locks byte i+1 to
// own tray i, an array of submission slots.
type file struct {
	path   string
	fd     int
	layout layout
}

func (f *file) errorf(format string, args ...any) error {
	return fmt.Errorf("ring %s: %w", f.path, fmt.Errorf(format, args...))
}

func openFile(path string, flags int) (*file, error) {
	fd, err := eintr.Open(path, flags|unix.O_RDWR|unix.O_CLOEXEC|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}
	return &file{path: path, fd: fd}, nil
}

// checkOwner refuses a file that another user may have planted: anybody can write in /dev/shm.
func (f *file) checkOwner(trusts func(owner, user int) bool) error {
	var st unix.Stat_t
	if err := unix.Fstat(f.fd, &st); err != nil {
		return f.errorf("%w", err)
	}
	if user := os.Geteuid(); !trusts(int(st.Uid), user) {
		return f.errorf("it belongs to user %d, and this is user %d: run as that user, remove "+
			"the file, or choose another name", st.Uid, user)
	}
	return nil
}

func trustedByLearner(owner, user int) bool { return owner == user }

// trustedByReader lets root read the log of any learner, and anybody that of root.
func trustedByReader(owner, user int) bool { return owner == user || owner == 0 || user == 0 }

// lock tries to lock a byte, and reports whether it succeeded.
func (f *file) lock(at int) bool {
	return unix.FcntlFlock(uintptr(f.fd), unix.F_OFD_SETLK,
		&unix.Flock_t{Type: unix.F_WRLCK, Start: int64(at), Len: 1}) == nil
}

// isLocked reports whether another open file holds the lock on a byte.
func (f *file) isLocked(at int) bool { return sys.IsLocked(f.fd, int64(at)) }

// isBeingMade reports whether a file without a layout may yet get one. A learner creates the file
// before it can lock it.
func (f *file) isBeingMade() bool {
	var st unix.Stat_t
	isEmpty := unix.Fstat(f.fd, &st) == nil && st.Size == 0
	return isEmpty || f.isLocked(0)
}

// mapPart maps a part of the file. All of its pages exist.
func (f *file) mapPart(from, to, protection int) (memory, error) {
	m, err := unix.Mmap(f.fd, int64(from), to-from, protection, unix.MAP_SHARED)
	if err != nil {
		return nil, f.errorf("map %d bytes: %w", to-from, err)
	}
	return m, nil
}

// read reads the layout of an existing log.
func (f *file) read() error {
	var st unix.Stat_t
	if err := unix.Fstat(f.fd, &st); err != nil {
		return f.errorf("%w", err)
	}
	if st.Mode&unix.S_IFMT != unix.S_IFREG || st.Size < headerBytes {
		return f.errorf("%w", errNoLog)
	}
	header, err := f.mapPart(0, headerBytes, unix.PROT_READ)
	if err != nil {
		return err
	}
	defer unix.Munmap(header)
	layout, err := readLayout(header, st.Size)
	if err != nil {
		return f.errorf("%w", err)
	}
	f.layout = layout
	return nil
}

// hasEnded reports whether the log is over. Its learner was killed before it could remove the file.
func (f *file) hasEnded() bool {
	var b [4]byte
	_, err := unix.Pread(f.fd, b[:], atEnded)
	return err != nil || b != [4]byte{}
}

// holdFile opens the log's file for the learner and locks it. A log of the same layout that a
// killed learner has left is used again. Any other is replaced, and its readers are told.
func holdFile(path string, want layout) (f *file, err error) {
	for range 100 { // the file may be removed between open and lock, again and again
		f, err = openFile(path, unix.O_CREAT)
		if err != nil {
			return nil, fmt.Errorf("ring %s: %w: choose another name", path, err)
		}
		if err := f.checkOwner(trustedByLearner); err != nil {
			unix.Close(f.fd)
			return nil, err
		}
		if !f.lock(0) {
			unix.Close(f.fd)
			return nil, f.errorf("another learner writes it: choose another name")
		}
		var st unix.Stat_t
		if unix.Fstat(f.fd, &st) == nil && sys.IsAt(f.fd, path) {
			if st.Size == 0 {
				return f, f.make(want)
			}
			if err = f.read(); err == nil && f.layout == want && !f.hasEnded() {
				return f, nil
			}
			if errors.Is(err, errNoLog) && st.Size != int64(want.size()) {
				unix.Close(f.fd) // it is not ours to remove
				return nil, err
			}
			f.end()
		}
		unix.Close(f.fd)
	}
	return nil, fmt.Errorf("ring %s: the file is removed again and again: is another "+
		"program cleaning up the directory?", path)
}

// make allocates all pages of a new file, so that a full file system is an error here and not a
// signal later. Nobody can open the log until its layout is written.
func (f *file) make(want layout) error {
	f.layout = want
	err := eintr.Fallocate(f.fd, int64(want.size()))
	if err == nil {
		return nil
	}
	err = f.errorf("allocate %d bytes: %w: free some space, or use a smaller ring", want.size(),
		err)
	_ = os.Remove(f.path) // keep the original error
	unix.Close(f.fd)
	return err
}

// end tells all readers and submitters that the log is over, and removes the file.
func (f *file) end() {
	if f.layout.bytes != 0 {
		if m, err := f.mapPart(0, f.layout.size(), unix.PROT_READ|unix.PROT_WRITE); err == nil {
			m.word32(atEnded).Swap(1)
			shared := m[f.layout.shared():]
			shared.bell(atArrived).wake()
			for i := range f.layout.trays {
				shared.tray(&f.layout, i).answered.wake()
			}
			_ = unix.Munmap(m)
		}
	}
	if sys.IsAt(f.fd, f.path) {
		_ = os.Remove(f.path)
	}
}
