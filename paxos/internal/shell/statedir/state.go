package statedir

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/internal/forksafe"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statefile"
)

// MaxRound is above every round that ReserveRounds returns: a ballot has 48 bits for the round.
const MaxRound = 1 << 48

// State is one node's part of a state directory. Its roles may use it at the same time.
//
// Files are named after cluster, group and node, so that nodes and clusters can share a directory:
//
//	c9f3c…-g1-n3.lock     locked while the process lives; has its pid
//	c9f3c…-g1-n3.state-1  the state record: rounds, marker, start count and so on (record.go)
//	c9f3c…-g1-n3.state-2  its second copy
//	c9f3c…-g1-n3.format-2 empty; shows that the node has had a record
//	c9f3c…-g1-n3.log-7    a segment of a log (package wal)
//	c9f3c…-g1-n3.ring-A-B the values of a published log from A to B (package delivery)
//	c9f3c…-g1-n3.claimed  the cluster is a second one, and the node serves nothing (package node)
//	c9f3c…-g1-n3.recovered the file of a cluster that a disaster recovery has made (recovered.go)
//	c9f3c…-g1-n3.ends-ID  empty; that recovery has ended the cluster ID
//	c9f3c…-g1-n3.yielded  the directory is a copy, and the node serves nothing (package node)
//	82ab0….identity       a right to vote that no record has taken yet (identity.go)
//	founded.*             the bootstrap state of node.Found (founded.go)
//
// Until Upgrade a node has a file for each value of the record instead (format1.go).
type State struct {
	disk   statefile.Disk
	dir    string
	base   string // file name without extension
	id     string // cluster, group and node, as the files of format 1 spell them
	node   uint16
	limit  uint64 // rounds below are reserved; 0: not read yet
	closed error  // what all calls return after Close

	lock     *os.File
	lockPath string      // absolute
	locked   fs.FileInfo // of lock; nil: there is no lock

	mu      sync.Mutex // guards the rest, and is held while the record is written
	loaded  bool
	record  *record // nil: the node has format 1
	unsaved bool    // the record has values from format 1 that its copies may lack
	anyLost bool    // only for OpenFounded: a record in the directory is lost
}

// OpenState locks the files of one node in dir, which it makes if it is missing. If another process
// runs the node, the error names its pid.
func OpenState(dir string, cluster uint64, group, node uint16) (*State, error) {
	if cluster == 0 || group == 0 || node == 0 {
		return nil, fmt.Errorf("state directory %s: cluster, group and node must not be 0", dir)
	}
	if err := statefile.MakeDir(dir); err != nil {
		return nil, err
	}
	s := NewState(statefile.HostDisk{}, dir, cluster, group, node)
	if err := s.claim(); err != nil {
		return nil, fmt.Errorf("state directory %s: node %d: %w", dir, node, err)
	}
	return s, nil
}

// NewState is OpenState without the lock, for a disk that nobody else uses.
func NewState(d statefile.Disk, dir string, cluster uint64, group, node uint16) *State {
	return &State{
		disk: d,
		dir:  dir,
		node: node,
		base: fmt.Sprintf("c%016x-g%d-n%d", cluster, group, node),
		id:   fmt.Sprintf("cluster=0x%016x group=%d node=%d", cluster, group, node),
	}
}

// Close releases the lock. The files stay. A second Close does nothing.
func (s *State) Close() error {
	if s.lock == nil {
		return nil
	}
	err := forksafe.CloseLocked(s.lock)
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
func (s *State) Disk() statefile.Disk { return s.disk }

// Base returns the common prefix of the node's file names. A dot and an extension follow.
func (s *State) Base() string { return s.base }

// Volatile reports whether the directory is in memory. After a reboot a proposer would use its
// rounds again.
func (s *State) Volatile() bool { return sys.Volatile(s.dir) }

// ReserveRounds reserves n rounds for this proposer, [first, limit), none below atLeast or 1. They
// are on disk before it returns, and no later call returns any of them, not even after a crash. A
// damaged file is an error, not a start from round 1. After an error it may be called again.
func (s *State) ReserveRounds(atLeast, n uint64) (first, limit uint64, err error) {
	if s.closed != nil {
		return 0, 0, s.closed
	}
	if s.limit == 0 {
		s.limit, err = s.number(keyRounds, "this proposer must not lead", "give it a new node id")
		if err != nil {
			return 0, 0, err
		}
		s.limit = max(1, s.limit)
	}
	first = max(s.limit, atLeast)
	if n == 0 || n > MaxRound || first > MaxRound-n {
		return 0, 0, fmt.Errorf(
			"state directory %s: no %d rounds are left from %d on, they end at %d: other "+
				"proposers may still lead; only if none can, begin a new cluster",
			s.dir, n, first, uint64(MaxRound))
	}
	if err := s.replace(keyRounds, first+n); err != nil {
		return 0, 0, err
	}
	s.limit = first + n
	return first, s.limit, nil
}

// Marked reports whether Mark was called, in this start or an earlier one. A damaged marker file is
// an error.
func (s *State) Marked() (bool, error) {
	mark, err := s.number(keyMarker, "this acceptor must not vote", "give it a new node id")
	return mark != 0, err
}

// SameSessions reports whether f has the settings under which the learner's state was built, as
// recorded by the last MarkSessions or MarkBeginning. If the record is lost it trusts f, so that
// disaster recovery can read what is left.
func (s *State) SameSessions(f *cluster.File) (bool, error) {
	if s.Lost() {
		return true, nil
	}
	value, err := s.madeBy()
	return value == settingsHash(f, f.AcceptorsDigest()) || value == settingsHash(f, 0), err
}

// madeBy returns the recorded hash of the learner's settings, or 0.
func (s *State) madeBy() (uint64, error) {
	return s.number(keySessions, "this learner must not go on with its state", "remove it, and the "+
		"state with it")
}

// mark records a hash of the settings. It skips an unchanged one, so that a learner can restart on
// a full disk.
func (s *State) mark(history uint64) error {
	if value, err := s.madeBy(); err != nil || value == history {
		return err
	}
	return s.replace(keySessions, history)
}

// MarkSessions durably records the settings under which a learner delivers.
func (s *State) MarkSessions(f *cluster.File) error {
	return s.mark(settingsHash(f, f.AcceptorsDigest()))
}

// MarkBeginning is MarkSessions for a learner whose whole state comes from disaster recovery. The
// initial membership of the new cluster may still change.
func (s *State) MarkBeginning(f *cluster.File) error { return s.mark(settingsHash(f, 0)) }

// settingsHash hashes the settings that affect how learners apply the log: the session settings,
// the initial membership and the distance. It is never 0.
func settingsHash(f *cluster.File, acceptors uint64) uint64 {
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
	return s.replace(keyMarker, 1)
}

func (s *State) path(ending string) string { return filepath.Join(s.dir, s.base+"."+ending) }

// Open opens a file of this node to read it. The error is fs.ErrNotExist if there is none. For Open
// and Replace, "verify" and "pin" are files, also when the state record holds them.
func (s *State) Open(ending string) (io.ReadCloser, error) {
	var data []byte
	var err error
	switch {
	case ending == keyVerify, ending == keyPin && s.base != foundedBase:
		data, err = s.text(ending)
	case ending == keyPin && s.base == foundedBase:
		data, err = s.readPin()
	default:
		return s.disk.Open(s.path(ending))
	}
	if err != nil {
		return nil, err
	}
	return io.NopCloser(bytes.NewReader(data)), nil
}

// Replace replaces a file atomically and durably with the output of write. After an error the file
// has the old or the new content.
func (s *State) Replace(ending string, write func(io.Writer) error) error {
	if ending != keyVerify && (ending != keyPin || s.base != foundedBase) {
		return s.replaceFile(ending, write)
	}
	var text bytes.Buffer
	if err := write(&text); err != nil {
		return err
	}
	if ending == keyPin {
		return s.writePin(text.Bytes())
	}
	return s.store(ending, text.String(), text.Bytes())
}

// replaceFile is Replace for a real file. It puts none into a directory that was replaced.
func (s *State) replaceFile(ending string, write func(io.Writer) error) error {
	if err := s.CheckLock(); err != nil {
		return err
	}
	return statefile.Replace(s.disk, s.dir, s.base+"."+ending, write)
}
