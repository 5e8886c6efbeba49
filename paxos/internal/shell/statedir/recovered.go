package statedir

import (
	"bytes"
	"fmt"
	"strings"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statefile"
)

// recoveredEnding is the extension of a copy of the cluster file. A node has it if a disaster
// recovery has made its cluster, and no pin says so. It lets a later recovery of the old cluster
// find the writes that it would drop (PROTOCOL.md, N8).
const recoveredEnding = "recovered"

// KeepRecovered writes that copy, if f is one group of such a cluster. It skips an unchanged one.
func (s *State) KeepRecovered(f *cluster.File) error {
	if f.First == 0 || f.Bootstraps() {
		return nil
	}
	text := f.Encode()
	old, err := s.readFile(recoveredEnding)
	if err == nil && bytes.Equal(old, text) {
		return nil
	}
	return s.replaceFile(recoveredEnding, statefile.Writes(text))
}

// endsEnding is the extension of an empty file of a recovered cluster that has no pin. It names the
// old cluster, whose file may come back, as by configuration management (PROTOCOL.md, N8).
const endsEnding = "ends-%016x"

// MarkEnded durably records that a disaster recovery has made the cluster of s of an old one.
func (s *State) MarkEnded(old uint64) error {
	return s.ensureEmpty(fmt.Sprintf(endsEnding, old))
}

// CheckNotEnded returns an error if a disaster recovery in the directory has ended f's cluster.
func (s *State) CheckNotEnded(f *cluster.File) error {
	names, _ := s.list() // the roles report a directory that cannot be read
	suffix := "." + fmt.Sprintf(endsEnding, f.Cluster)
	for _, name := range names {
		base, isEnded := strings.CutSuffix(name, suffix)
		if !isEnded {
			continue
		}
		successor, _, _ := strings.Cut(base, "-")
		return fmt.Errorf("%s names cluster 0x%016x, which a disaster recovery has ended: start "+
			"with the new file, of which %s is a copy. To give up all writes since the recovery "+
			"instead, move the files %s-* out of the directory on every node", f.Name, f.Cluster,
			s.sibling(base).path(recoveredEnding), successor)
	}
	return nil
}

// RecoveredCopy is a copy that KeepRecovered has written.
type RecoveredCopy struct {
	Cluster uint64
	Path    string
	File    *cluster.File // nil after an error
	Err     error
}

// Recovered returns the copies for a group in the directory of s, of any cluster and node.
func (s *State) Recovered(group uint16) (copies []RecoveredCopy, err error) {
	names, err := s.list()
	for _, name := range names {
		var c RecoveredCopy
		var itsGroup, node uint16
		_, _ = fmt.Sscanf(name, "c%16x-g%d-n%d", &c.Cluster, &itsGroup, &node) // compared below
		owner := NewState(s.disk, s.dir, c.Cluster, group, node)
		if name != owner.base+"."+recoveredEnding {
			continue
		}
		c.Path = owner.path(recoveredEnding)
		var text []byte
		text, c.Err = owner.readFile(recoveredEnding)
		if c.Err == nil {
			c.File, c.Err = cluster.ParseTOML(c.Path, text)
		}
		copies = append(copies, c)
	}
	return copies, err
}
