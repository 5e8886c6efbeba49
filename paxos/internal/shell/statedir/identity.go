package statedir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/statefile"
)

// The right to vote.
//
// An acceptor that forgot its promises must not vote. An empty state directory does not show
// whether it did: the directory is empty at the first start, but also if its disk is not mounted.
// So an operator grants the right to vote, once:
//
//  1. cluster.DrawIdentity generates 64 random bits and stores them in the state directory. The
//     cluster file names them (Node.Identity). Upgrade moves them into the node's state record.
//  2. Objection lets an acceptor vote if its directory has that identity, and the node has no
//     marker of this cluster.
//  3. Mark writes the marker before the first promise. From then on the acceptor votes only where
//     its promises are: in its log, or in the process if storage is "memory".
//
// An acceptor without that right has no vote until the other acceptors readmit it: see package
// paxos, Membership.

// logEnding is the extension of an acceptor's WAL segment, without the segment number.
const logEnding = "log-"

// Barred returns why the acceptor must neither vote nor be readmitted with this file, or "".
func (s *State) Barred(f *cluster.File) (string, error) {
	names, err := s.list()
	if err != nil || f.Storage != cluster.StorageMemory || !slices.ContainsFunc(names, s.isLog) {
		return "", err
	}
	return fmt.Sprintf("its promises are in a log (%s*), and %s says storage = \"memory\": "+
		"write \"wal\" there on all machines", s.path(logEnding), f.Name), nil
}

func (s *State) list() ([]string, error) {
	names, err := s.disk.List(s.dir)
	if err != nil {
		return nil, fmt.Errorf("state directory %s cannot be read: %w", s.dir,
			statefile.WithRemedy(s.dir, err))
	}
	return names, nil
}

// Objection returns why acceptor n may not vote as an initial member, with advice, or "" if it may.
// With storage "wal" an existing log overrides the result. After an error the acceptor must not
// vote either.
func (s *State) Objection(f *cluster.File, n cluster.Node) (string, error) {
	marked, err := s.Marked()
	if err != nil {
		return "", err
	}
	held, err := identities(s.disk, s.dir)
	holdsListed := n.Identity != 0 && held[n.Identity]
	holdsUnlisted := !f.NamesIdentities() && len(held) > 0
	holdsOwn := holdsListed || holdsUnlisted
	if err != nil && !holdsOwn && !n.Spare && !marked { // else the files of others do not matter
		return "", err
	}
	const back = "it rejoins automatically once a majority of the acceptors votes. If they run, " +
		"no action is needed. Otherwise start those that are down (if a majority is lost for " +
		`good, see RUNBOOK.md, "A lost quorum")`
	initialise := fmt.Sprintf("run `wirepaxos acceptor init --state-dir %s` on this machine", s.dir)
	switch {
	case n.Spare && listedSince(f, n.ID) > 1:
		return bootstrap.NewMember, nil
	case n.Spare && listedSince(f, n.ID) == 1: // as after a disaster recovery
		return fmt.Sprintf("it is a spare: run `wirepaxos admin members add %d` to give it a "+
			"vote. If that was done before, it rejoins automatically", n.ID), nil
	case n.Spare && f.Bootstraps():
		return fmt.Sprintf("it is new: it votes once it is added and has caught up. Add it with "+
			"`wirepaxos admin members add %d`, or start it with --join", n.ID), nil
	case n.Spare:
		return fmt.Sprintf("%s calls it a spare: `wirepaxos admin members add %d` lets it "+
			"in; if it voted before this restart, it rejoins automatically", f.Name, n.ID), nil
	case marked:
		return fmt.Sprintf("it has run before (%s), and its promises were in memory, or their "+
			"log is lost: %s", s.markerPath(), back), nil
	case holdsOwn:
		return "", nil
	case f.Bootstraps():
		return fmt.Sprintf("%s is not the state directory with which node %d bootstrapped the "+
			"cluster: if that is lost, %s", s.dir, n.ID, back), nil
	case !f.NamesIdentities():
		return fmt.Sprintf("%s has no identity: mount its disk; or, if this cluster has "+
			"never run, %s", s.dir, initialise), nil
	case n.Identity == 0:
		return fmt.Sprintf("%s names no identity for node %d: %s, write the line that it prints "+
			"under that [[node]], and start all machines with the new file", f.Name, n.ID,
			initialise), nil
	}
	if dir := cluster.LocalState(f.Name); holds(s.disk, dir, n.Identity) {
		return fmt.Sprintf("%s does not hold its identity, and %s does: start it with "+
			"--state-dir %s", s.dir, dir, dir), nil
	}
	return fmt.Sprintf("%s does not hold identity 0x%016x, which %s names for node %d: "+
		"mount the disk that does, or name its directory with --state-dir. "+
		"If it is lost, so are the acceptor's promises: %s. "+
		"If this cluster has never run, %s and write the line that it prints into the file",
		s.dir, n.Identity, f.Name, n.ID, back, initialise), nil
}

// markerPath returns the file that has the marker.
func (s *State) markerPath() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.record == nil {
		return s.path(keyMarker)
	}
	return s.path(copyEndings[0])
}

// MissingIdentity returns what to do if acceptor n has never run in a state directory, and needs an
// identity that is not there; else "". It changes nothing.
func MissingIdentity(f *cluster.File, dir string, n cluster.Node) string {
	bootstraps, oneProgram := f.Cluster == 0, f.Transport == cluster.TransportMem && n.Identity == 0
	if !n.Roles.Has(cluster.Acceptor) || n.Spare || bootstraps || oneProgram {
		return ""
	}
	s := NewState(statefile.HostDisk{}, dir, f.Cluster, f.Group, n.ID)
	names, err := s.disk.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Sprintf("mount the disk, or name the directory with --state-dir; if this "+
			"cluster has never run, run `wirepaxos acceptor init --state-dir %s`, and write the "+
			"line that it prints into %s", dir, f.Name)
	}
	marked, _ := s.Marked() // Objection returns the error
	if marked || s.Lost() || slices.ContainsFunc(names, s.isLog) {
		return "" // it may have been readmitted under another identity
	}
	objection, err := s.Objection(f, n)
	if err != nil {
		return err.Error()
	}
	return objection
}

// NeverRan returns the file's cluster.LocalState if it holds identities of acceptors, and none of
// them has ever run there; else "".
func NeverRan(f *cluster.File) string {
	dir := cluster.LocalState(f.Name)
	for _, n := range f.Acceptors() {
		s := NewState(statefile.HostDisk{}, dir, f.Cluster, f.Group, n.ID)
		if marked, err := s.Marked(); marked || err != nil || !holds(s.disk, dir, n.Identity) {
			return ""
		}
	}
	return dir
}

// holds reports whether a directory can be read and holds an identity.
func holds(d statefile.Disk, dir string, identity uint64) bool {
	held, _ := identities(d, dir)
	return held[identity]
}

// isLog reports whether a file of that name is a segment of the acceptor's log.
func (s *State) isLog(name string) bool { return logOf(name) == s.base }

// logOf returns the State.Base in the name of an acceptor's WAL segment, or "" for other files.
func logOf(name string) string {
	base, number, _ := strings.Cut(name, "."+logEnding)
	if _, err := strconv.ParseUint(number, 10, 32); err != nil {
		return ""
	}
	return base
}

// Logs returns State.Base of each acceptor that has a log in a state directory.
func Logs(dir string) (bases []string, err error) { return LogsOn(statefile.HostDisk{}, dir) }

// LogsOn is Logs for a directory of another disk.
func LogsOn(d statefile.Disk, dir string) (bases []string, err error) {
	names, err := (&State{disk: d, dir: dir}).list()
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if base := logOf(name); base != "" {
			bases = append(bases, base)
		}
	}
	slices.Sort(bases)
	return slices.Compact(bases), nil
}

// identities returns the identities in a directory, without damaged ones. It reads the records
// last, since another node may be moving an identity from its file into one. If some files cannot
// be read, it returns the identities in the others, and an error.
func identities(d statefile.Disk, dir string) (held map[uint64]bool, err error) {
	names, err := (&State{disk: d, dir: dir}).list()
	if err != nil {
		return nil, err
	}
	held = map[uint64]bool{}
	for _, name := range names {
		digits, found := strings.CutSuffix(name, "."+keyIdentity)
		identity, ok := statefile.ParseBits("0x" + digits)
		if !found || !ok {
			continue
		}
		intact, failed := statefile.HasIdentity(d, dir, identity)
		err = cmp.Or(failed, err)
		if intact {
			held[identity] = true
		}
	}
	all, failed := records(d, dir)
	for _, r := range all {
		for digits := range strings.FieldsSeq(r.values[keyIdentity]) {
			identity, _ := statefile.ParseBits("0x" + digits)
			held[identity] = true
		}
	}
	return held, cmp.Or(err, failed)
}

// listedSince returns the version of the roster that made a node a member, or 0 if it is none. The
// first roster only lists the nodes that are there, and gets none of them a vote.
func listedSince(f *cluster.File, id uint16) uint32 {
	status, err := bootstrap.Parse(f.Charter)
	if err != nil {
		return 0
	}
	return status.Roster.Of(paxos.NodeID(id)).Since
}
