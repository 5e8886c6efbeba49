package cluster

import (
	"fmt"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos/internal/shell/statefile"
)

// DrawIdentity generates a random identity and stores it in dir, which it creates if necessary.
// Existing identities stay.
func DrawIdentity(dir string) (uint64, error) {
	if err := statefile.MakeDir(dir); err != nil {
		return 0, err
	}
	identity := sys.Random()
	return identity, statefile.KeepIdentity(statefile.HostDisk{}, dir, identity)
}

// KeepIdentities generates an identity for each acceptor without one, and stores those of all
// acceptors in dir. It is for a new cluster whose acceptors all run on this machine.
func (f *File) KeepIdentities(dir string) error {
	if err := statefile.MakeDir(dir); err != nil {
		return err
	}
	for i := range f.Nodes {
		n := &f.Nodes[i]
		if !n.Roles.Has(Acceptor) {
			continue
		}
		if n.Identity == 0 {
			n.Identity = sys.Random()
		}
		if err := statefile.KeepIdentity(statefile.HostDisk{}, dir, n.Identity); err != nil {
			return err
		}
	}
	return nil
}

// parseID parses a cluster id or an identity.
func parseID(s string) (uint64, error) {
	if id, ok := statefile.ParseBits(s); ok {
		return id, nil
	}
	return 0, fmt.Errorf(`%q is not an id: write "0x" and all 16 digits that wirepaxos printed`,
		s)
}

// NamesIdentities reports whether the file can name identities. A paxos.conf cannot.
func (f *File) NamesIdentities() bool { return f.names == nil }
