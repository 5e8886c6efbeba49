package cluster

import "fmt"

// OpenFounded locks the files in which node.Found keeps its bootstrap state, and creates dir if it
// is missing. Their names begin with "founded.", so a directory has them for one node only.
func OpenFounded(dir string) (s *State, err error) {
	err = makeDir(dir)
	if err != nil {
		return nil, err
	}
	s = &State{disk: hostDisk{}, dir: dir, base: "founded"}
	s.lock, err = lockFile(s.path("lock"))
	if err != nil {
		return nil, fmt.Errorf("state directory %s: %w; each node needs its own", dir, err)
	}
	return s, nil
}

// KeepIdentity calls the function KeepIdentity for this directory.
func (s *State) KeepIdentity(identity uint64) error { return KeepIdentity(s.disk, s.dir, identity) }
