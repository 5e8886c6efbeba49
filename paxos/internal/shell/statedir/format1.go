package statedir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statefile"
)

// In format 1 each value of the state record is a file, with its key as extension. A number is one
// line of text with a CRC-32C. A node whose .rounds or .marker file alone was deleted has forgotten
// its promises, and does not know it: delete its identity too.

// counters are the numbers that never decrease.
var counters = []string{keyRounds, keyMarker, keyStarts, keyTicks}

// encode returns the content of a file.
func (s *State) encode(ending string, value uint64) []byte {
	return statefile.EncodeNumber(ending, s.id, value)
}

// decode returns the value of a file that is exactly what encode returns for it.
func (s *State) decode(ending string, data []byte) (value uint64, ok bool) {
	value, ok = statefile.DecodeNumber(ending, s.id, data)
	inRange := ending != keyRounds || value >= 1 && value <= MaxRound
	return value, ok && inRange
}

// readNumberFile returns the number in a file of this node, or 0 if there is none.
func (s *State) readNumberFile(ending, until, remedy string) (uint64, error) {
	data, err := statefile.Read(s.disk, s.path(ending))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, statefile.Unreadable(s.path(ending), until, err)
	}
	value, ok := s.decode(ending, data)
	if !ok {
		return 0, fmt.Errorf("%s is damaged or of another node, so %s: %s", s.path(ending), until,
			remedy)
	}
	return value, nil
}

// readFormat1 returns the values in the node's files.
func (s *State) readFormat1() (map[string]string, error) {
	values := map[string]string{}
	for _, key := range append([]string{keySessions}, counters...) {
		value, err := s.readNumberFile(key, "this node keeps the old format",
			"if a majority of the others runs, stop the node and empty its directory: it then "+
				"rejoins")
		if err != nil {
			return nil, err
		}
		if value != 0 {
			values[key] = strconv.FormatUint(value, 10)
		}
	}
	text, err := s.readFile(keyVerify)
	if errors.Is(err, fs.ErrNotExist) {
		return values, nil
	}
	values[keyVerify] = string(text)
	return values, err
}

// mergeFormat1 raises the counters of a record to those in intact files beside it. An older program
// may have run after a crash during Upgrade.
func (s *State) mergeFormat1(values map[string]string) error {
	for _, key := range counters {
		data, err := s.readFile(key)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		old, intact := s.decode(key, data)
		if value, _ := strconv.ParseUint(values[key], 10, 64); intact && old > value {
			values[key] = strconv.FormatUint(old, 10)
			s.unsaved = true
		}
	}
	return nil
}

// Upgrade moves the small files of a node of f into its state record, which older programs cannot
// read. It writes nothing if that is done. After an error it may be called again.
func (s *State) Upgrade(f *cluster.File) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := cmp.Or(s.closed, s.intact()); err != nil {
		return err
	}
	if s.record == nil {
		values, err := s.readFormat1()
		if err != nil {
			return err
		}
		// Even a failed write may leave a copy, so all changes go to the record from here on.
		s.record, s.unsaved = &record{values: values}, true
	}
	return s.upgrade(f)
}

// upgrade brings both copies up to date, and only then removes the files that they replace.
func (s *State) upgrade(f *cluster.File) error {
	n, _ := f.Node(s.node) // a node that the file lacks has no identity
	values := maps.Clone(s.record.values)
	identities, err := s.ownIdentities(f, n)
	if err != nil {
		return err
	}
	if len(identities) > 0 {
		values[keyIdentity] = strings.Join(identities, " ")
	}
	pins, err := s.takesPin(f)
	if err != nil {
		return err
	}
	if pins {
		values[keyPin] = string(f.Charter)
	}
	if s.unsaved || s.record.faults != [2]string{} || !maps.Equal(values, s.record.values) {
		if err := s.save(values); err != nil {
			return err
		}
		s.unsaved = false
	}
	if err := s.ensureEmpty(formatEnding); err != nil {
		return err
	}
	old := []string{s.path(keySessions), s.path(keyVerify)}
	for _, key := range counters {
		old = append(old, s.path(key))
	}
	for _, digits := range identities {
		old = append(old, filepath.Join(s.dir, digits+"."+keyIdentity))
	}
	err = s.remove(old...)
	if err == nil && pins {
		err = s.releasePinFile(f)
	}
	return err
}

// ownIdentities returns the digits of the identities that belong into the record of n. A directory
// that bootstraps has one node, so all of its identities do.
func (s *State) ownIdentities(f *cluster.File, n cluster.Node) ([]string, error) {
	held, err := identities(s.disk, s.dir)
	own := strings.Fields(s.record.values[keyIdentity])
	for identity := range held {
		if identity == n.Identity || f.Charter != nil {
			own = append(own, fmt.Sprintf("%016x", identity))
		}
	}
	if f.Charter == nil {
		err = nil // the files may be another user's; an own one stays for the next start
	}
	slices.Sort(own)
	return slices.Compact(own), err
}

// ensureEmpty makes a file of this node an empty one, unless it is.
func (s *State) ensureEmpty(ending string) error {
	if data, err := statefile.Read(s.disk, s.path(ending)); err == nil && len(data) == 0 {
		return nil
	}
	return s.replaceFile(ending, statefile.Writes(nil))
}

// remove durably removes those of the files that exist.
func (s *State) remove(paths ...string) error {
	names, err := s.list()
	removed := false
	for _, path := range paths {
		if err == nil && slices.Contains(names, filepath.Base(path)) {
			err, removed = s.disk.Remove(path), true
		}
		if errors.Is(err, fs.ErrNotExist) { // another group has removed the identity
			err = nil
		}
	}
	if err == nil && removed {
		err = s.disk.SyncDir(s.dir)
	}
	return err
}
