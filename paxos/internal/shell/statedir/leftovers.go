package statedir

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/atomicfile"
	"wirepaxos/internal/forksafe"
)

// A crash leaves temporary files. A half-written checkpoint may fill the disk, and a start needs
// space for the state record. So a start removes them first.

// inTurn runs do while no other start in the directory does. So none takes another's look at its
// lock for a running node.
func (s *State) inTurn(do func()) {
	if dir, err := os.Open(s.dir); err == nil {
		defer forksafe.CloseLocked(dir)
		_ = unix.Flock(int(dir.Fd()), unix.LOCK_EX) // without it a start may have to be repeated
	}
	do()
}

// claim locks the files of s.
func (s *State) claim() (err error) {
	s.inTurn(func() { s.lock, err = lockFile(s.path("lock")) })
	if err == nil {
		s.lockPath, err = filepath.Abs(s.path("lock"))
	}
	if err == nil {
		s.locked, err = s.lock.Stat()
	}
	if err != nil {
		s.Close()
	}
	return err
}

// nodeBase matches the State.Base of any node.
var nodeBase = regexp.MustCompile(`^c[0-9a-f]{16}-g\d+-n\d+$`)

// removeAbandoned removes the temporary files of the nodes whose lock is free. It leaves those of
// an application, and the small ones of the bootstrap, which a running node writes without a lock.
func (s *State) removeAbandoned() {
	for _, name := range s.temporaries() {
		base, _, _ := strings.Cut(name, ".")
		if !nodeBase.MatchString(base) {
			continue
		}
		lock, err := os.OpenFile(s.sibling(base).path("lock"), os.O_RDWR|unix.O_NOFOLLOW, 0)
		if err != nil {
			continue
		}
		if unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil {
			_ = os.RemoveAll(filepath.Join(s.dir, name)) // a later write reports the disk
		}
		forksafe.CloseLocked(lock)
	}
}

// removeTemporaries removes this node's temporary files, and those of the nodes in the directory
// that do not run: the files of one group could keep another from starting.
func (s *State) removeTemporaries() {
	if s.lock != nil {
		s.inTurn(s.removeAbandoned)
	}
	for _, name := range s.temporaries() {
		if strings.HasPrefix(name, s.base+".") {
			_ = s.disk.Remove(filepath.Join(s.dir, name)) // a later write reports the disk
		}
	}
}

// temporaries returns the names of the temporary files in the directory, as far as it can be read.
func (s *State) temporaries() (names []string) {
	all, _ := s.disk.List(s.dir)
	for _, name := range all {
		if strings.HasSuffix(name, atomicfile.Suffix) {
			names = append(names, name)
		}
	}
	return names
}
