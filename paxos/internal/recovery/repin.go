package recovery

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/config"
	"wirepaxos/paxos/internal/found"
	"wirepaxos/paxos/internal/storage"
)

const repinnedText = `
Next: end what still runs of the old cluster. These directories have pinned the
new one: start their nodes with them, by the same --peers line as before. The
printed file is not needed for that. Empty the state directories of all other
replicas, and start them too. They take the state, and are spares until
"wirepaxos admin members add SOCKET ID" lets each in. When all have the state,
the old files, c%016x-*, may go.
`

// repin replaces the bootstrap state in the directories that have one, and reports whether any
// do. Their nodes become the first membership of f, and all others spares: a replica that returns
// with an empty disk then needs no identity in a file. The old cluster's file is kept as
// founded.old.toml, so that the recovery can be repeated after a start has replaced founded.toml.
func repin(from, f *cluster.File, dirs []string) (repinned bool, err error) {
	var pins []*storage.Pin
	var old []found.Status
	for _, dir := range dirs {
		if names, _ := fs.Glob(os.DirFS(dir), "founded.*"); len(names) == 0 {
			continue
		}
		p, kept, err := storage.OpenPin(dir)
		if errors.Is(err, storage.ErrNoPin) {
			continue
		}
		if err != nil {
			return false, err
		}
		defer p.Close()
		if kept != nil && kept.Phase >= found.Pinned {
			pins, old = append(pins, p), append(old, *kept)
		}
	}
	if len(pins) == 0 {
		return false, nil
	}
	c := recoveredCharter(f, old)
	for i, p := range pins {
		s := old[i]
		s.Phase, s.Charter = found.Begun, c
		err = errors.Join(p.Update("old.toml", from.Encode()), p.Save(s))
		if err != nil {
			for k := range i + 1 {
				err = errors.Join(err, pins[k].Save(old[k]))
			}
			return false, err
		}
	}
	for i := range f.Nodes {
		n := &f.Nodes[i]
		n.Identity = c.Node(n.ID).Identity
		n.Spare = n.Identity == 0 && n.Roles.Has(cluster.Acceptor)
	}
	return true, nil
}

// recoveredCharter returns the bootstrap configuration of f. Its voters are the available nodes
// that were voters last, or all available nodes if none was.
func recoveredCharter(f *cluster.File, available []found.Status) found.Charter {
	voters := slices.DeleteFunc(slices.Clone(available), func(s found.Status) bool {
		n, err := f.Node(s.ID)
		return err != nil || n.Spare
	})
	if len(voters) == 0 {
		voters = available
	}
	// Without a roster ids are never forgotten, so the longest list is the latest.
	latest := slices.MaxFunc(available, func(a, b found.Status) int {
		return cmp.Or(cmp.Compare(a.Roster.Version, b.Roster.Version),
			len(a.Servers)-len(b.Servers))
	})
	c := found.Charter{Cluster: f.Cluster, Settings: config.Settings(f)}
	for _, n := range latest.Current().Including(available).Servers {
		n.Identity = 0
		for _, s := range voters {
			if s.ID == n.ID {
				n.Identity = s.Identity
			}
		}
		c.Servers = append(c.Servers, n)
	}
	return c
}
