package cluster

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sys/unix"

	"wirepaxos/internal/eintr"
)

// MaxRound is above every round that ReserveRounds returns: a ballot has 48 bits for the round.
const MaxRound = 1 << 48

// State is one node's part of a state directory. Its roles may use it at the same time, each for
// its own files.
//
// Files are named after cluster, group and node, so that nodes and clusters can share a directory:
//
//	c9f3c…-g1-n3.lock     locked while the process lives; has its pid
//	c9f3c…-g1-n3.rounds   all rounds that may have been used are below this number
//	c9f3c…-g1-n3.marker   exists once an acceptor may have promised something
//	c9f3c…-g1-n3.log-7    a segment of an acceptor's log (package wal)
//	c9f3c…-g1-n5.sessions the session settings of a durable learner
//	c9f3c…-g1-n3.starts   how often a node with a key has started
//	c9f3c…-g1-n3.ticks    the same number with a fraction (starts.go)
//	82ab0….identity       an acceptor's right to vote, in any cluster (identity.go)
//	founded.*             the bootstrap state of node.Found (founded.go)
//
// All but the lock, the log and the last are one line of text with a CRC-32C, and are replaced
// atomically. A node whose .rounds or .marker file alone was deleted has forgotten its promises,
// and does not know it: delete its identity too.
type State struct {
	disk   Disk
	dir    string
	base   string // file name without extension
	id     string // cluster, group and node, as the files spell them
	lock   *os.File
	limit  uint64 // rounds below are reserved; 0: not read yet
	closed error  // what all calls return after Close
}

// OpenState locks the files of one node in dir, which it makes if it is missing. If another process
// runs the node, the error names its pid.
func OpenState(dir string, cluster uint64, group, node uint16) (*State, error) {
	if cluster == 0 || group == 0 || node == 0 {
		return nil, fmt.Errorf("state directory %s: cluster, group and node must not be 0", dir)
	}
	if err := makeDir(dir); err != nil {
		return nil, err
	}
	s := NewState(hostDisk{}, dir, cluster, group, node)
	var err error
	s.lock, err = lockFile(s.path("lock"))
	if err != nil {
		return nil, fmt.Errorf("state directory %s: node %d: %w", dir, node, err)
	}
	return s, nil
}

// makeDir makes a state directory if it is missing. That gives no acceptor a right to vote
// (identity.go): if the disk is not mounted, the directory has no identity.
func makeDir(dir string) error {
	if dir == "" {
		return errors.New("state directory is missing: name one on a disk that survives a reboot")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("state directory %s: %w: name one that this user can write with --state-dir",
			dir, reason(err))
	}
	return nil
}

// NewState is OpenState without the lock, for a disk that nobody else uses.
func NewState(d Disk, dir string, cluster uint64, group, node uint16) *State {
	return &State{
		disk: d,
		dir:  dir,
		base: fmt.Sprintf("c%016x-g%d-n%d", cluster, group, node),
		id:   fmt.Sprintf("cluster=0x%016x group=%d node=%d", cluster, group, node),
	}
}

// Close releases the lock. The files stay. A second Close does nothing.
func (s *State) Close() error {
	if s.lock == nil {
		return nil
	}
	err := s.lock.Close()
	s.lock = nil
	s.closed = fmt.Errorf("state directory %s is closed", s.dir)
	return err
}

// Discard removes the files of this node, for a node that never ran.
func (s *State) Discard() {
	names, _ := s.disk.List(s.dir) // leftover files only waste space
	for _, name := range names {
		if strings.HasPrefix(name, s.base+".") {
			_ = s.disk.Remove(filepath.Join(s.dir, name))
		}
	}
}

// Dir returns the directory.
func (s *State) Dir() string { return s.dir }

// Disk returns the file system that has the directory.
func (s *State) Disk() Disk { return s.disk }

// Base returns the common prefix of the node's file names. A dot and an extension follow.
func (s *State) Base() string { return s.base }

// Volatile reports whether the directory is in memory. After a reboot a proposer would use its
// rounds again.
func (s *State) Volatile() bool { return Volatile(s.dir) }

// Volatile reports whether a directory is in memory (tmpfs, ramfs).
func Volatile(dir string) bool {
	var st unix.Statfs_t
	if err := eintr.Statfs(dir, &st); err != nil {
		return false
	}
	return st.Type == unix.TMPFS_MAGIC || st.Type == unix.RAMFS_MAGIC
}

// ReserveRounds reserves n rounds for this proposer, [first, limit), none below atLeast or 1. They
// are on disk before it returns, and no later call returns any of them, not even after a crash. A
// damaged file is an error, not a start from round 1. After an error it may be called again.
func (s *State) ReserveRounds(atLeast, n uint64) (first, limit uint64, err error) {
	if s.closed != nil {
		return 0, 0, s.closed
	}
	if s.limit == 0 {
		s.limit, err = s.readLimit()
		if err != nil {
			return 0, 0, err
		}
	}
	first = max(s.limit, atLeast)
	if n == 0 || n > MaxRound || first > MaxRound-n {
		return 0, 0, fmt.Errorf(
			"state directory %s: no %d rounds are left from %d on, they end at %d: other "+
				"proposers may still lead; only if none can, begin a new cluster",
			s.dir, n, first, uint64(MaxRound))
	}
	if err := s.replace("rounds", first+n); err != nil {
		return 0, 0, err
	}
	s.limit = first + n
	return first, s.limit, nil
}

// readLimit returns the lowest round that was never reserved.
func (s *State) readLimit() (uint64, error) {
	data, err := read(s.disk, s.path("rounds"))
	if errors.Is(err, fs.ErrNotExist) {
		return 1, nil
	}
	if err != nil {
		return 0,
			fmt.Errorf("%s cannot be read: %w: until it can, this proposer must not lead",
				s.path("rounds"), reason(err))
	}
	limit, ok := s.decode("rounds", data)
	if !ok || limit < 1 || limit > MaxRound {
		return 0,
			fmt.Errorf(
				"%s is damaged or of another node, so this proposer must not lead: "+
					"give it a new node id", s.path("rounds"))
	}
	return limit, nil
}

// Marked reports whether Mark was called, in this start or an earlier one. A damaged marker file is
// an error.
func (s *State) Marked() (bool, error) {
	mark, err := s.number("marker", "this acceptor must not vote", "give it a new node id")
	return mark != 0, err
}

// number returns the number in a file of this node, or 0 if there is none.
func (s *State) number(ending, until, remedy string) (uint64, error) {
	data, err := read(s.disk, s.path(ending))
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("%s cannot be read: %w: until it can, %s", s.path(ending), reason(err),
			until)
	}
	value, ok := s.decode(ending, data)
	if !ok {
		return 0, fmt.Errorf("%s is damaged or of another node, so %s: %s", s.path(ending), until,
			remedy)
	}
	return value, nil
}

// SameSessions reports whether f has the settings under which the learner's state was built, as
// recorded by the last MarkSessions or MarkBeginning.
func (s *State) SameSessions(f *File) (bool, error) {
	value, err := s.madeBy()
	return value == f.history(f.AcceptorsDigest()) || value == f.history(0), err
}

// madeBy returns the recorded hash of the learner's settings, or 0.
func (s *State) madeBy() (uint64, error) {
	return s.number("sessions", "this learner must not go on with its state", "remove it, and the "+
		"state with it")
}

// mark records a hash of the settings. It skips an unchanged one, so that a learner can restart on
// a full disk.
func (s *State) mark(history uint64) error {
	if value, err := s.madeBy(); err != nil || value == history {
		return err
	}
	return s.replace("sessions", history)
}

// MarkSessions durably records the settings under which a learner delivers.
func (s *State) MarkSessions(f *File) error { return s.mark(f.history(f.AcceptorsDigest())) }

// MarkBeginning is MarkSessions for a learner whose whole state comes from disaster recovery. The
// initial membership of the new cluster may still change.
func (s *State) MarkBeginning(f *File) error { return s.mark(f.history(0)) }

// history hashes the settings that affect how learners apply the log: the session settings, the
// initial membership and the distance. It is never 0.
func (f *File) history(acceptors uint64) uint64 {
	b := binary.LittleEndian.AppendUint64(nil, uint64(f.Sessions))
	b = binary.LittleEndian.AppendUint64(b, uint64(f.SessionIdle))
	return xxhash.Sum64(binary.LittleEndian.AppendUint64(b, acceptors)) | 1
}

// Mark durably records that this acceptor promises and votes from now on. After a restart it may
// then vote only if it finds its promises in its WAL. Call it before the first promise, but after
// everything else that can fail. After an error the acceptor must not vote; Mark may be called
// again.
func (s *State) Mark() error {
	if s.closed != nil {
		return s.closed
	}
	return s.replace("marker", 1)
}

// stateVersion is the version of the files' content.
const stateVersion = 1

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (s *State) path(ending string) string { return filepath.Join(s.dir, s.base+"."+ending) }

// encode returns the content of a file.
func (s *State) encode(ending string, value uint64) []byte {
	line := fmt.Appendf(nil, "wirepaxos %s version=%d %s value=%d", ending,
		stateVersion, s.id, value)
	return fmt.Appendf(line, " crc32c=0x%08x\n", crc32.Checksum(line, castagnoli))
}

// decode returns the value of a file that is exactly what encode returns for it.
func (s *State) decode(ending string, data []byte) (value uint64, ok bool) {
	_, rest, _ := bytes.Cut(data, []byte(" value="))
	digits, _, _ := bytes.Cut(rest, []byte(" "))
	value, err := strconv.ParseUint(string(digits), 10, 64)
	return value, err == nil && bytes.Equal(data, s.encode(ending, value))
}

func (s *State) replace(ending string, value uint64) error {
	return s.Replace(ending, func(w io.Writer) error {
		_, err := w.Write(s.encode(ending, value))
		return err
	})
}

// Open opens a file of this node to read it. The error is fs.ErrNotExist if there is none.
func (s *State) Open(ending string) (io.ReadCloser, error) { return s.disk.Open(s.path(ending)) }

// Replace replaces a file atomically and durably with the output of write. After an error the file
// has the old or the new content.
//
// After a failed fsync the kernel may have dropped data, and a second fsync would not report it. So
// each attempt rewrites the whole file.
func (s *State) Replace(ending string, write func(io.Writer) error) error {
	path := s.path(ending)
	temporary := path + ".new" // the lock keeps others away; one left by a crash is overwritten
	step, err := s.write(temporary, write)
	if err == nil {
		step, err = "rename", s.disk.Rename(temporary, path)
	}
	if err != nil {
		_ = s.disk.Remove(temporary)
	} else {
		step, err = "fsync", s.disk.SyncDir(s.dir)
	}
	if err == nil {
		return nil
	}
	return fmt.Errorf("state directory %s: %s of %s.%s: %w: %s", s.dir, step, s.base, ending,
		reason(err), remedy(err))
}

// write writes and syncs a file. It returns the name of the step that failed.
func (s *State) write(path string, write func(io.Writer) error) (step string, err error) {
	file, err := s.disk.Create(path)
	if err != nil {
		return "create", err
	}
	if err := write(file); err != nil {
		file.Close()
		return "write", err
	}
	if err := file.Sync(); err != nil {
		file.Close()
		return "fsync", err
	}
	return "close", file.Close()
}
