package statedir

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/crc32c"
	"wirepaxos/paxos/internal/shell/statefile"
)

// The state record holds all the small state of a node, in two copies. paxos/wal/FORMAT.md, "The
// state record", has the format and the rules.

// The keys of the record. All but the last two are also the extensions of the files of format 1.
const (
	keyRounds   = "rounds"   // all rounds that may have been used are below this number
	keyMarker   = "marker"   // 1 once an acceptor may have promised something
	keySessions = "sessions" // hash of the settings of a durable learner
	keyStarts   = "starts"   // how often a node with a key has started
	keyTicks    = "ticks"    // the same number with a fraction (starts.go)
	keyVerify   = "verify"   // the result of a replica's last consistency check

	keyIdentity = statefile.IdentityEnding // rights to vote, in any cluster (identity.go)
	keyPin      = "pin"                    // the bootstrap state of node.Found (founded.go)
)

// copyEndings are the extensions of the copies, in the order in which they are written.
var copyEndings = [2]string{"state-1", "state-2"}

// formatEnding is the extension of an empty file that shows that the node has had a record.
const formatEnding = "format-2"

const (
	recordVersion = "wirepaxos state version=2 "
	recordHead    = recordVersion + "node=%s sequence=%d"
	sumFormat     = "crc32c=0x%08x\n"
)

// record is what a node knows of its state record.
type record struct {
	sequence uint64            // of the last attempt to write it
	values   map[string]string // nil: both copies are lost
	faults   [2]string         // why a copy does not hold sequence and values; "": it does
}

// readRecord reads the record of the node whose files begin with base. It returns nil if the node
// has format 1. A copy that cannot be read may be intact, so it never makes the record lost.
func readRecord(d statefile.Disk, dir, base string) (*record, error) {
	s, r := &State{disk: d, dir: dir, base: base}, &record{}
	var sequences [2]uint64
	var failed error
	missing := 0
	for i, ending := range copyEndings {
		data, err := statefile.Read(d, s.path(ending))
		sequence, values, later := decodeRecord(base, data)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			r.faults[i] = "is missing"
			missing++
		case err != nil:
			r.faults[i] = fmt.Sprintf("cannot be read (%v)", statefile.Reason(err))
			failed = s.unreadable(ending, err)
		case later:
			return nil, fmt.Errorf("%s is of a later release: install that one", s.path(ending))
		case values == nil:
			r.faults[i] = "is damaged"
		case sequence > r.sequence:
			r.sequence, r.values = sequence, values
		}
		sequences[i] = sequence
	}
	for i, sequence := range sequences {
		if r.faults[i] == "" && sequence < r.sequence {
			r.faults[i] = "is older than the other copy"
		}
	}
	if r.values == nil && failed != nil {
		return nil, failed
	}
	if missing == len(copyEndings) {
		if _, err := s.readFile(formatEnding); errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		} else if err != nil {
			return nil, err
		}
	}
	return r, nil
}

func (s *State) unreadable(ending string, err error) error {
	return statefile.Unreadable(s.path(ending), "this node must not run", err)
}

// readFile reads a small file of this node. The error is fs.ErrNotExist if there is none.
func (s *State) readFile(ending string) ([]byte, error) {
	data, err := statefile.Read(s.disk, s.path(ending))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, s.unreadable(ending, err)
	}
	return data, err
}

// records reads the records of all nodes in a directory, by State.Base. If some cannot be read, it
// returns the others and an error.
func records(d statefile.Disk, dir string) (map[string]*record, error) {
	names, err := (&State{disk: d, dir: dir}).list()
	all := map[string]*record{}
	for _, name := range names {
		base, ending, _ := strings.Cut(name, ".")
		if all[base] != nil || ending != formatEnding && !slices.Contains(copyEndings[:], ending) {
			continue
		}
		r, failed := readRecord(d, dir, base)
		if r != nil {
			all[base] = r
		}
		err = cmp.Or(err, failed)
	}
	return all, err
}

func encodeRecord(base string, sequence uint64, values map[string]string) []byte {
	text := fmt.Appendf(nil, recordHead+"\n", base, sequence)
	for _, key := range slices.Sorted(maps.Keys(values)) {
		text = fmt.Appendf(text, "%s=%q\n", key, values[key])
	}
	return withSum(text)
}

// withSum appends a line with the checksum of text.
func withSum(text []byte) []byte {
	return fmt.Appendf(slices.Clip(text), sumFormat, crc32c.Update(0, text))
}

// decodeRecord is the inverse of encodeRecord. values is nil for any other data. later says that
// the data is an intact record of another version.
func decodeRecord(base string, data []byte) (sequence uint64, values map[string]string,
	later bool) {
	text := data[:max(0, bytes.LastIndex(data, []byte("crc32c=")))]
	if !bytes.Equal(data, withSum(text)) || !bytes.HasPrefix(text, []byte("wirepaxos state ")) {
		return 0, nil, false
	}
	// Scan errors are caught below, where the result is encoded again and compared.
	head, rest, _ := strings.Cut(string(text), "\n")
	_, _ = fmt.Sscanf(head, recordHead, new(string), &sequence)
	values = map[string]string{}
	for line := range strings.Lines(rest) {
		key, quoted, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "=")
		values[key], _ = strconv.Unquote(quoted)
	}
	if sequence == 0 || !bytes.Equal(data, encodeRecord(base, sequence, values)) {
		return 0, nil, !strings.HasPrefix(head, recordVersion)
	}
	return sequence, values, false
}

// load reads the record at its first use. The caller holds s.mu.
func (s *State) load() (err error) {
	if s.loaded {
		return nil
	}
	s.record, err = readRecord(s.disk, s.dir, s.base)
	if s.record != nil && s.record.values != nil {
		err = s.mergeFormat1(s.record.values)
	}
	s.loaded = err == nil
	return err
}

// intact is load, and fails if both copies are lost.
func (s *State) intact() error {
	err := s.load()
	if err == nil && s.record != nil && s.record.values == nil {
		err = fmt.Errorf("both copies of %s are lost: start the node, and it rejoins",
			s.path("state-*"))
	}
	return err
}

// save makes values the content of the record. After an error each copy has the old or the new
// content. The caller holds s.mu.
func (s *State) save(values map[string]string) error {
	r := s.record
	r.sequence++ // also after a failure: a copy may have that attempt
	data := encodeRecord(s.base, r.sequence, values)
	r.faults = [2]string{"is not written", "is not written"}
	for _, ending := range copyEndings {
		err := s.replaceFile(ending, statefile.Writes(data))
		// A copy needs one free block, and then frees one. The pid in the lock file gives way.
		if errors.Is(err, unix.ENOSPC) && s.lock.Truncate(0) == nil && s.lock.Sync() == nil {
			err = s.replaceFile(ending, statefile.Writes(data))
		}
		if err != nil {
			return err
		}
	}
	r.values, r.faults = values, [2]string{}
	return nil
}

// saveValue is save for one changed value.
func (s *State) saveValue(key, value string) error {
	values := maps.Clone(s.record.values)
	values[key] = value
	return s.save(values)
}

// number returns a number of the node's small state, or 0 if it has none. until and remedy are for
// the error about a file of format 1.
func (s *State) number(key, until, remedy string) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.intact(); err != nil {
		return 0, err
	}
	if s.record == nil {
		return s.readNumberFile(key, until, remedy)
	}
	return strconv.ParseUint(cmp.Or(s.record.values[key], "0"), 10, 64)
}

// replace durably changes a number of the node's small state.
func (s *State) replace(key string, value uint64) error {
	return s.store(key, strconv.FormatUint(value, 10), s.encode(key, value))
}

// store durably changes a value of the record. In format 1 it writes file instead.
func (s *State) store(key, value string, file []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.intact(); err != nil {
		return err
	}
	if s.record == nil {
		return s.replaceFile(key, statefile.Writes(file))
	}
	return s.saveValue(key, value)
}

// text returns a value of the record, or the file of format 1. The error is fs.ErrNotExist if there
// is none. The value of a lost record is empty, like a damaged file.
func (s *State) text(key string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.load(); err != nil {
		return nil, err
	}
	if s.record == nil {
		return s.readFile(key)
	}
	value, ok := s.record.values[key]
	if !ok && s.record.values != nil {
		return nil, fs.ErrNotExist
	}
	return []byte(value), nil
}
