package statedir

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/statefile"
)

// The pin is the bootstrap state of a directory's node. It is written to founded.pin, since the
// cluster id in the name of a record follows from it. The record of the node's first group then
// takes it over. So founded.pin is the newer pin of its cluster while it exists. pins.go chooses
// among the pins of several clusters.

const foundedBase = "founded"

// unpinnedEnding is the extension of an empty file that voids the pin in a record. It keeps a node
// from returning to the cluster that a disaster recovery has ended.
const unpinnedEnding = "unpinned"

// OpenFounded locks the files in which node.Found keeps its bootstrap state, and creates dir if it
// is missing. Their names begin with "founded.", so a directory has them for one node only.
func OpenFounded(dir string) (s *State, err error) {
	err = statefile.MakeDir(dir)
	if err != nil {
		return nil, err
	}
	s = &State{disk: statefile.HostDisk{}, dir: dir, base: foundedBase}
	err = s.claim()
	if errors.As(err, new(unix.Errno)) {
		return nil, fmt.Errorf("state directory %s: %w", dir, err)
	}
	if err != nil {
		return nil, fmt.Errorf("state directory %s: %w; each node needs its own", dir, err)
	}
	return s, nil
}

// Founded returns the files that OpenFounded would for this directory, without a lock. It is for
// the node that runs there.
func (s *State) Founded() *State { return s.sibling(foundedBase) }

// KeepIdentity calls statefile.KeepIdentity for this directory.
func (s *State) KeepIdentity(identity uint64) error {
	return statefile.KeepIdentity(s.disk, s.dir, identity)
}

// readPin returns the pin as founded.pin has it. The error is fs.ErrNotExist if there is none.
func (s *State) readPin() ([]byte, error) {
	data, fileErr := s.readFile(keyPin)
	if fileErr != nil && !errors.Is(fileErr, fs.ErrNotExist) {
		return nil, fileErr
	}
	all, err := s.allRecords()
	if err != nil {
		return nil, err
	}
	pin, err := s.choosePin(data, all)
	if pin != nil || err != nil {
		return pin, err
	}
	if s.Lost() {
		return nil, fs.ErrNotExist
	}
	return data, fileErr
}

// allRecords reads the records in the directory, and notes for Lost whether one is lost.
func (s *State) allRecords() (map[string]*record, error) {
	all, err := records(s.disk, s.dir)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.loaded, s.anyLost = true, anyLost(all)
	return all, nil
}

func (s *State) writePin(pin []byte) error {
	if err := s.replaceFile(keyPin, statefile.Writes(pin)); err != nil {
		return err
	}
	if status, _ := parsePin(pin); status.Phase < bootstrap.Pinned {
		return nil // a node that only waits ends no cluster
	}
	return s.unpinOthers(pin)
}

// unpinOthers voids the pins in records whose first line differs from that of pin. The line names
// the cluster.
func (s *State) unpinOthers(pin []byte) error {
	head, _, _ := strings.Cut(string(pin), "\n")
	all, err := records(s.disk, s.dir)
	for base, r := range all {
		if other := r.values[keyPin]; other != "" && !strings.HasPrefix(other, head) {
			err = cmp.Or(err, s.sibling(base).ensureEmpty(unpinnedEnding))
		}
	}
	return err
}

// takesPin reports whether the record is to hold f.Charter. It is not while founded.pin has
// another pin.
func (s *State) takesPin(f *cluster.File) (bool, error) {
	if f.Charter == nil || f.IsLaterGroup() {
		return false, nil
	}
	pin, err := s.sibling(foundedBase).readPin()
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return bytes.Equal(pin, withSum(f.Charter)), err
}

// KeepPin replaces the pin in the state record by f.Charter, after Upgrade. It does nothing for a
// group other than the first.
func (s *State) KeepPin(f *cluster.File) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.intact(); err != nil || s.record == nil || f.IsLaterGroup() {
		return err
	}
	return s.saveValue(keyPin, string(f.Charter))
}

// releasePinFile removes founded.pin once the record holds it.
func (s *State) releasePinFile(f *cluster.File) error {
	err := cmp.Or(s.unpinOthers(f.Charter), s.remove(s.path(unpinnedEnding)))
	if err != nil {
		return err
	}
	return s.remove(s.sibling(foundedBase).path(keyPin))
}

// sibling names the files in the same directory that begin with another base.
func (s *State) sibling(base string) *State { return &State{disk: s.disk, dir: s.dir, base: base} }
