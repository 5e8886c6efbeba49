package recovery

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/backup"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statefile"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/wal"
)

// A backup is a base without a journal. Its new cluster has nodes of its own, and empty
// directories.

// Restore makes a new cluster of the backup in a file, and makes f its file. f lists the new nodes:
// it is one of cluster.FromPeers, or has identities. Each directory gets the state of the learner
// whose identity it has, or else of the first one that is left.
func (d *StateDirs) Restore(path string, f *cluster.File, id uint64, output io.Writer) (err error) {
	r := &restoration{dirs: d, path: path, output: output}
	stop := (&groupRecovery{output: output}).showProgress("reading %s", path)
	file, m, err := backup.Open(path)
	stop()
	if err != nil {
		return err
	}
	defer file.Close()
	r.file, r.manifest = file, m
	defer r.close()
	if err = r.plan(f, id); err != nil {
		return fmt.Errorf("%w; nothing was changed", err)
	}
	fmt.Fprintf(output, "%s: %v\n", path, m)
	err = r.write()
	if err != nil {
		r.discard()
		return err
	}
	r.report()
	*f = *r.next
	return nil
}

// restoration is the work of Restore.
type restoration struct {
	dirs     *StateDirs
	path     string
	file     io.ReaderAt
	manifest *backup.Manifest
	output   io.Writer

	next     *cluster.File
	hasPeers bool     // its nodes run with --peers
	nodes    []uint16 // of the directories
	pins     pins     // likewise, if hasPeers
	groups   []*groupRecovery
}

// plan makes the new cluster's file, and checks the directories.
func (r *restoration) plan(given *cluster.File, id uint64) (err error) {
	r.hasPeers = given.Cluster == 0
	r.next, err = restoredFile(given, r.manifest, id)
	if err != nil {
		return err
	}
	if err := r.assignNodes(); err != nil {
		return err
	}
	for i, dir := range r.dirs.Names {
		isSame := func(other string) bool { return filepath.Clean(other) == filepath.Clean(dir) }
		if slices.ContainsFunc(r.dirs.Names[:i], isSame) {
			return fmt.Errorf("--state %s is named twice: each replica needs its own", dir)
		}
		if err := r.claim(dir, r.nodes[i]); err != nil {
			return err
		}
	}
	return nil
}

// restoredFile returns a file with the nodes of given, and what the state depends on.
func restoredFile(given *cluster.File, m *backup.Manifest, id uint64) (*cluster.File, error) {
	f := *given
	f.Nodes = slices.Clone(given.Nodes)
	var groups []uint16
	var firsts []int64
	for _, g := range m.Groups {
		groups = append(groups, g.Group)
		firsts = append(firsts, int64(g.Instance))
	}
	if err := config.ReadSettings(&f, m.Settings); err != nil {
		return nil, err
	}
	f.Group, f.Groups = given.Group, given.Groups
	if !slices.Equal(f.AllGroups(), groups) {
		f.SetGroups(groups...)
	}
	f.Storage = cluster.StorageWAL
	f.First, f.Firsts = 0, nil
	f.Retired = nil
	if err := f.Validate(); err != nil {
		return nil, fmt.Errorf("the nodes do not fit the backup, which has the groups %v: %w",
			groups, err)
	}
	f.Cluster = id
	f.First, f.Firsts = firsts[0], firsts
	if len(firsts) == 1 {
		f.Firsts = nil
	}
	return &f, nil
}

func (r *restoration) assignNodes() error {
	left := r.next.Learners()
	if len(r.dirs.Names) > len(left) {
		return fmt.Errorf("there are %d directories, and %s lists %d replicas: name at most one "+
			"directory for each", len(r.dirs.Names), r.next.Name, len(left))
	}
	r.nodes = make([]uint16, len(r.dirs.Names))
	for i, dir := range r.dirs.Names {
		at := slices.IndexFunc(left, func(n cluster.Node) bool { return hasIdentity(dir, &n) })
		if at >= 0 {
			r.nodes[i] = left[at].ID
			left = slices.Delete(slices.Clone(left), at, at+1)
		}
	}
	for i := range r.nodes {
		if r.nodes[i] == 0 {
			r.nodes[i], left = left[0].ID, left[1:]
		}
	}
	return nil
}

// claim makes sure that a directory has no cluster, and locks its pin.
func (r *restoration) claim(dir string, id uint16) error {
	if err := statefile.MakeDir(dir); err != nil {
		return err
	}
	errUsed := fmt.Errorf("%s has the state of a cluster: name an empty directory", dir)
	logs, err := r.dirs.Logs(dir)
	switch {
	case err != nil:
		return err
	case len(logs) > 0:
		return errUsed
	case !r.hasPeers:
		return nil
	}
	file, kept, err := storage.OpenPin(dir)
	if err != nil {
		return err
	}
	own := bootstrap.Status{ID: id, Identity: r.dirs.Draw()}
	own.Servers = config.Servers(r.next)
	r.pins = append(r.pins, pin{file: file, Status: own})
	if kept != nil && kept.Phase >= bootstrap.Pinned {
		return errUsed
	}
	return nil
}

// write gives each directory the state, and then the cluster.
func (r *restoration) write() error {
	var charter bootstrap.Charter
	if r.hasPeers {
		charter = r.charter()
		next, err := relisted(r.next, charter)
		if err != nil {
			return err
		}
		r.next = next
	} else if err := r.giveIdentities(); err != nil {
		return err
	}
	for i, view := range r.next.Split() {
		if err := r.writeGroup(i, view); err != nil {
			return err
		}
	}
	if !r.hasPeers {
		return keepRecovered(r.groups, r.next)
	}
	for _, p := range r.pins {
		if err := p.file.Save(p.in(charter)); err != nil {
			return fmt.Errorf("%w: empty the directories, and run this again", err)
		}
	}
	return nil
}

// giveIdentities lets the acceptors of the directories vote, in a cluster with a file.
func (r *restoration) giveIdentities() error {
	for i := range r.next.Nodes {
		n := &r.next.Nodes[i]
		at := slices.Index(r.nodes, n.ID)
		if at < 0 || !n.Roles.Has(cluster.Acceptor) || hasIdentity(r.dirs.Names[at], n) {
			continue
		}
		n.Identity = r.dirs.Draw()
		err := statefile.KeepIdentity(statefile.HostDisk{}, r.dirs.Names[at], n.Identity)
		if err != nil {
			return err
		}
	}
	return nil
}

func hasIdentity(dir string, n *cluster.Node) bool {
	has, _ := statefile.HasIdentity(statefile.HostDisk{}, dir, n.Identity) // dir may be new
	return n.Identity != 0 && has
}

// charter returns that of the new cluster. The nodes of the directories vote, and the others are
// spares.
func (r *restoration) charter() bootstrap.Charter {
	roster := wire.Roster{Version: 1}
	for _, n := range config.Servers(r.next) {
		roster = roster.With(wire.Replica{Node: paxos.NodeID(n.ID), Since: 1, Address: n.Address})
	}
	c := bootstrap.Status{}.Adopt(roster).Charter
	c.Cluster = r.next.Cluster
	c.Settings = config.Settings(r.next)
	old, _ := bootstrap.Parse([]byte(r.manifest.Charter)) // a cluster with a file has none
	c.Origin = old.OriginOfRecovery(r.manifest.Cluster, r.dirs.now)
	for i := range c.Servers {
		at := slices.Index(r.nodes, c.Servers[i].ID)
		if at >= 0 {
			c.Servers[i].Identity = r.pins[at].Identity
		}
	}
	return c
}

func (r *restoration) writeGroup(i int, view *cluster.File) error {
	old := *view
	old.Cluster = r.manifest.Cluster
	g := &groupRecovery{dirs: r.dirs, old: &old, next: view, output: r.output}
	r.groups = append(r.groups, g)
	section := r.manifest.Checkpoint(r.file, i)
	state, _, err := wal.ReadCheckpoint(section)
	if err != nil {
		return fmt.Errorf("%s: %w", r.path, err)
	}
	saved := &file{disk: backupSection{section}, path: r.path, size: section.Size()}
	base := &survivor{saved: saved,
		learner: paxos.NewLearner(config.Learner(view, r.nodes[0], config.MTU(view)), 0)}
	if err := base.restore(&state); err != nil {
		return err
	}
	g.history = &timeline{History: History{First: state.Instance}, base: base}
	for k, dir := range r.dirs.Names {
		stop := g.showProgress("writing %s", dir)
		err := g.write(&survivor{dir: dir, id: r.nodes[k]})
		stop()
		if err != nil {
			return fmt.Errorf("%s: %w", dir, err)
		}
	}
	return nil
}

// backupSection is a checkpoint in a backup. It implements opener.
type backupSection struct{ *io.SectionReader }

func (s backupSection) Open(string) (io.ReadCloser, error) {
	return io.NopCloser(io.NewSectionReader(s, 0, s.Size())), nil
}

func (r *restoration) discard() {
	for _, g := range r.groups {
		g.discard()
	}
}

func (r *restoration) close() {
	for _, g := range r.groups {
		g.close()
	}
	r.pins.close()
}

const restoredText = `
Next: stop what still runs of the old cluster, unless this is only a test on
other addresses. Do not repeat this command for another node: each run makes a
cluster of its own. Move each directory to its node's machine. A service with a
database needs an empty one.
`

const restoredPeersText = `Start the nodes with this list as --peers.
`

const restoredSparesText = "" +
	`Start the other listed nodes with empty directories. They fetch the state, and
are spares. Once "admin status" shows one as ok, "admin members add ID" gives it
a vote.
`

const restoredIdentitiesText = "" +
	`On the machine of each other acceptor, run "wirepaxos acceptor init", and write
the identity into the new file. Without that it does not vote.
`

const restoredFileText = `Copy the new file to all machines, and start the nodes.
`

func (r *restoration) report() {
	for i, dir := range r.dirs.Names {
		n, _ := r.next.Node(r.nodes[i]) // the file has it
		fmt.Fprintf(r.output, "%s has the state, for node %d at %s\n", dir, n.ID,
			config.AddressOf(r.next, n))
	}
	if slices.Contains(r.manifest.Settings, `storage="memory"`) {
		fmt.Fprintln(r.output, `the old cluster ran in memory, and the new one has storage "wal"`)
	}
	hasOthers := slices.ContainsFunc(r.next.Acceptors(),
		func(n cluster.Node) bool { return !slices.Contains(r.nodes, n.ID) })
	text := restoredFileText
	switch {
	case r.hasPeers && hasOthers:
		text = restoredPeersText + restoredSparesText
	case r.hasPeers:
		text = restoredPeersText
	case hasOthers:
		text = restoredIdentitiesText + restoredFileText
	}
	fmt.Fprint(r.output, restoredText, text)
}
