package statedir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos/cluster"
)

// lostPrefix begins the names of the files of a node that has lost its record. Their extension
// changes too, so that nobody takes them for a log or a record.
const lostPrefix = "lost-"

// Repair prepares the state record of a node of f for a start, and passes what it finds to warn. It
// rewrites a copy that is damaged, missing or older. If both are lost, it sets all files of the
// node aside, and begins a record without a right to vote. In format 1 it only removes
// temporary files.
func (s *State) Repair(f *cluster.File, warn func(format string, args ...any)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removeTemporaries()
	if err := s.load(); err != nil || s.record == nil {
		return err
	}
	faults := s.record.faults
	if s.record.values == nil {
		if err := s.setAside(); err != nil {
			return err
		}
		// The directory may still hold the identity, so the marker must forbid its use.
		if err := s.save(map[string]string{keyMarker: "1"}); err != nil {
			return err
		}
		warn("both copies of its state record are lost: %s %s, and the other %s. It rejoins as an "+
			"empty node; a majority must stay up until then. Its old files are kept as %s",
			s.path(copyEndings[0]), faults[0], faults[1], filepath.Join(s.dir, lostPrefix+"*"))
		faults = [2]string{}
	}
	// One intact copy is enough to start, for instance on a full disk.
	outcome := "repaired from the other copy; no action is needed"
	err := s.upgrade(f)
	if err != nil {
		warn("its state record is not complete on disk: %v", err)
		outcome = "the node uses the other copy"
	}
	for i, fault := range faults {
		if fault != "" {
			warn("%s %s: %s", s.path(copyEndings[i]), fault, outcome)
		}
	}
	return nil
}

// setAside renames the node's files, and keeps the first and the latest version of each. The record
// stays lost meanwhile, so a start that crashes here repeats it.
func (s *State) setAside() error {
	names, err := s.list()
	if err != nil {
		return err
	}
	for _, name := range names {
		ending, own := strings.CutPrefix(name, s.base+".")
		if !own || slices.Contains([]string{"lock", formatEnding, keyMarker, keyRounds}, ending) {
			continue
		}
		if err == nil {
			err = s.ensureEmpty(formatEnding) // the copies may be all that shows the loss
		}
		aside := lostPrefix + name + ".first"
		if slices.Contains(names, aside) {
			aside = lostPrefix + name + ".latest"
		}
		if err == nil {
			err = s.disk.Rename(filepath.Join(s.dir, name), filepath.Join(s.dir, aside))
		}
	}
	if err = cmp.Or(err, s.disk.SyncDir(s.dir)); err != nil {
		return fmt.Errorf("both copies of %s are lost, and the node's files cannot be set aside: %w",
			s.path("state-*"), err)
	}
	return nil
}

// Lost reports whether both copies of the node's state record are lost, until Repair. For the
// result of OpenFounded it reports whether that holds for any node in the directory, as of the last
// Open of the pin.
func (s *State) Lost() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.base == foundedBase {
		if s.loaded { // a second look could fail, and must not pass for a first start
			return s.anyLost
		}
		all, _ := records(s.disk, s.dir) // Open reports the error
		return anyLost(all)
	}
	return s.load() == nil && s.intact() != nil
}

func anyLost(all map[string]*record) bool {
	for _, r := range all {
		if r.values == nil {
			return true
		}
	}
	return false
}

// CheckLock returns an error if the node's lock file, or the directory, was deleted or replaced.
// The node must then stop: what it writes is lost, and a second process could run it.
func (s *State) CheckLock() error {
	if s.locked == nil {
		return nil
	}
	info, err := os.Stat(s.lockPath)
	what := "replaced"
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, unix.ENOTDIR), errors.Is(err, unix.ESTALE):
		what = "deleted"
	case err != nil || os.SameFile(info, s.locked):
		return nil // the writes report a failing disk
	}
	return fmt.Errorf("state directory %s, or %s in it, was %s while the node ran: restart the "+
		"node, and it rejoins", s.dir, filepath.Base(s.lockPath), what)
}
