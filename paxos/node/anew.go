package node

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/wal"
)

// A cluster that has lost its quorum begins anew as another cluster, with what is left on disks:
//
//  1. It compares the histories in the state directories (fork.go). If they fork, one goes on, and
//     the files of the others are left out (keep.go).
//  2. It begins with the state of one learner: normally the one that has delivered most.
//  3. It goes on with what other learners have delivered and acceptors have accepted, whose logs
//     are there, as a new leader would (history.go).
//  4. All learners that are there get that one state in the new cluster, which begins behind it
//     (cluster.File.First). The other learners take it from them.
//
// The files of the old cluster stay as they are. Only where Found has pinned it, the new cluster is
// pinned in its place (found_anew.go).

// BeginAnew makes f the file of a new cluster. Without directories that begins with nothing.
// Otherwise it begins with what the old cluster has left in these state directories, and writes to
// people what is there, what may be missing, and what to do next. After an error f and the
// directories are as before.
func BeginAnew(f *cluster.File, id uint64, dirs []string, people io.Writer) error {
	if len(dirs) == 0 {
		f.Cluster, f.First, f.Firsts = id, 0, nil
		return nil
	}
	_, err := HostDirs(dirs).BeginAnew(f, id, people)
	return err
}

// StateDirs are the state directories that an ended cluster has left. The simulator has its own.
type StateDirs struct {
	Names   []string
	Sizes   Sizes         // of the logs in them
	Largest int           // bytes of a batch in these logs, at most
	Draw    func() uint64 // draws 64 random bits, never 0

	Logs  func(dir string) (bases []string, err error)
	State func(dir string, cluster uint64, group, node uint16) (*cluster.State, error)
	Store func(s *cluster.State, role cluster.Roles) (wal.Store, error) // may be an io.Closer

	// Keep is the learner whose history and state go on. With 0, BeginAnew refuses a fork if two
	// sides may have values of clients since.
	Keep uint16
	// Before is the instance from which on the log is dropped; 0: none is.
	Before paxos.Instance
	// Housekeeping reports whether replicas submitted a value for themselves, so that no client was
	// answered for it. It may be nil.
	Housekeeping func(value []byte) bool

	onHostDisk bool // the directories are not simulated
}

// HostDirs returns directories of the machine's file system.
func HostDirs(names []string) *StateDirs { return hostDirs(names, UsualSizes()) }

func hostDirs(names []string, sizes Sizes) *StateDirs {
	return &StateDirs{Names: names, Sizes: sizes, Draw: draw, onHostDisk: true,
		Largest: paxos.LargestBatch(paxos.MaxMTU, paxos.MaxValueBytes),
		Logs:    cluster.Logs, State: cluster.OpenState,
		Store: func(s *cluster.State, role cluster.Roles) (wal.Store, error) {
			files, err := wal.OpenDir(s.Dir(), LogBase(s, role), sizes.LogSegment)
			if err != nil {
				return nil, err // not a nil *wal.Files in a non-nil interface
			}
			return files, nil
		}}
}

// BeginAnew is the function of that name for these directories. It returns the history of each
// group.
func (d *StateDirs) BeginAnew(f *cluster.File, id uint64, people io.Writer) (histories []History,
	err error) {
	if f.Storage != cluster.StorageWAL {
		return nil, fmt.Errorf("%s says storage = %q, so its learners have nothing on disk: leave out "+
			"--state to begin without what they delivered", f.Name, f.Storage)
	}
	if d.Before != 0 && len(f.Split()) > 1 {
		return nil, fmt.Errorf("%s has several groups, and --before names an instance of one: it "+
			"takes a file with one group", f.Name)
	}
	anew := *f
	anew.Cluster, anew.First, anew.Firsts = id, 0, nil
	views, voters := anew.Split(), map[uint16]bool{}
	for i, old := range f.Split() {
		b := &beginning{dirs: d, old: old, anew: views[i], people: people}
		defer func() { b.end(err) }()
		if err = b.run(); err != nil {
			return nil, err
		}
		histories = append(histories, b.history.History)
		anew.Firsts = append(anew.Firsts, int64(b.history.First))
		members := b.history.learner.Members()
		for _, v := range members.Voters() {
			voters[uint16(v.Node)] = voters[uint16(v.Node)] || v.Now
		}
	}
	if anew.First = anew.Firsts[0]; len(anew.Firsts) == 1 {
		anew.Firsts = nil
	}
	anew.Nodes = slices.Clone(f.Nodes)
	for i := range anew.Nodes { // who voted last in any group votes first
		n := &anew.Nodes[i]
		n.Spare = n.Roles.Has(cluster.Acceptor) && !voters[n.ID]
	}
	text := anewText
	if d.onHostDisk {
		repinned, err := repin(&anew, d.Names)
		if err != nil {
			return nil, err
		}
		if repinned {
			text = repinnedText
		}
	}
	fmt.Fprintf(people, text, f.Cluster)
	*f = anew
	return histories, nil
}

const anewText = `
Next: end what still runs of the old cluster. Copy the new file to all machines.
Where an acceptor has no identity in it, or its state directory is lost, run
"wirepaxos acceptor init" and write the identity into the file. Start the nodes
with the directories that they had. When all learners have the state, the old
files, c%016x-*, may go, unless you want to inspect what was dropped.
`

// beginning is the work of BeginAnew for one group.
type beginning struct {
	dirs      *StateDirs
	old, anew *cluster.File
	people    io.Writer
	telling   sync.Mutex
	left      []*remains
	history   *timeline        // that goes on
	losses    []string         // what was delivered and is not in it, for people
	made      []*cluster.State // of learners in the new cluster
}

func (b *beginning) tell(format string, args ...any) {
	b.telling.Lock()
	defer b.telling.Unlock()
	fmt.Fprintf(b.people, format+"\n", args...)
}

// end closes all files. After an error it removes the new ones.
func (b *beginning) end(err error) {
	for _, r := range b.left {
		r.close()
	}
	for _, s := range b.made {
		if err != nil {
			s.Discard()
		}
		s.Close()
	}
}

func (b *beginning) run() (err error) {
	for _, dir := range b.dirs.Names {
		if err := b.open(dir); err != nil {
			return err
		}
	}
	s, err := b.chooseSide()
	if err != nil {
		return err
	}
	h, err := s.best(noLimit)
	if err == nil && h == nil {
		err = fmt.Errorf("no checkpoint of %s has the state of the application: name the directory "+
			"of a replica of that history with --state", names("learner", s.learners))
	}
	if err == nil && b.dirs.Before != 0 {
		h, err = s.cut(h)
	}
	if err != nil {
		return err
	}
	h.Whole, h.Uncompared = h.Whole && len(b.losses) == 0, len(s.uncompared) > 0
	b.history = h
	for _, r := range b.left {
		if r.learner == nil {
			continue
		}
		stop := b.during("writing the state of learner %d", r.id)
		err := b.write(r)
		if stop(); err != nil {
			return fmt.Errorf("learner %d: %w", r.id, err)
		}
	}
	b.tell("group %d begins at instance %d with %d values: all learners get the state of learner %d",
		b.old.Group, h.First, h.values(), h.base.id)
	s.report(h)
	return nil
}

// write gives a learner the state of the new cluster: the base's checkpoint, and a journal of all
// that follows it.
func (b *beginning) write(r *remains) error {
	h := b.history
	s, err := b.dirs.State(r.dir, b.anew.Cluster, b.anew.Group, r.id)
	if err != nil {
		return err
	}
	b.made = append(b.made, s)
	if h.base.checkpoint != nil {
		if err := s.Replace(checkpointFile, h.base.copyCheckpoint); err != nil {
			return err
		}
	}
	store, err := b.dirs.Store(s, cluster.Learner)
	if err != nil {
		return err
	}
	defer closeStore(store)
	log, err := wal.NewSink(store, b.logConfig(b.anew, r.id))
	if err != nil {
		return err
	}
	next := h.base.begin
	add := func(record *paxos.Record) error {
		if record.Instance != next || next == h.First {
			return nil
		}
		next++
		if record.Instance == paxos.Instance(b.old.First) {
			record.Incarnation = paxos.Incarnation(b.old.Cluster) // it began here, and its clock
		}
		return log.Add(record)
	}
	err = h.base.replay(add)
	for i := 0; i < len(h.more) && err == nil; i++ {
		err = add(&h.more[i])
	}
	if err == nil {
		err = log.Close()
	}
	return errors.Join(err, s.MarkBeginning(b.anew))
}

// during tells people each second what takes so long, until stop is called.
func (b *beginning) during(format string, args ...any) (stop func()) {
	if b.people == io.Discard {
		return func() {}
	}
	begun, tick, done := time.Now(), time.NewTicker(time.Second), make(chan struct{})
	go func() {
		for {
			select {
			case <-tick.C:
				b.tell("%s: %v so far", fmt.Sprintf(format, args...),
					time.Since(begun).Round(time.Second))
			case <-done:
				return
			}
		}
	}()
	return func() {
		done <- struct{}{}
		tick.Stop()
	}
}
