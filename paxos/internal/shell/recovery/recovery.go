// Package recovery is disaster recovery: it forces a new cluster from the state directories of one
// that has lost its quorum.
//
//  1. It reads the directories (survivor.go) with all that was set aside (aside.go), and compares
//     their histories (fork.go). If they fork, it keeps one branch and ignores the files of the
//     others (choose.go).
//  2. It starts from the state of one learner (the base), normally the one that has delivered most.
//     Databases need the earliest one instead (database.go).
//  3. It extends that state from the other learners' logs (journals) and the acceptors' WALs, as a
//     new leader would in phase 1 (history.go).
//  4. It writes the result for every surviving learner. The new cluster starts at the next instance
//     (cluster.File.First). The other learners catch up by snapshot transfer.
//
// The old cluster's files are not modified, except that the bootstrap state is replaced (repin.go).
// That may end another cluster (others.go).
//
// A backup takes the place of steps 1 to 3 (backup.go).
package recovery

import (
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/wal"
)

// StateDirs are the state directories of a stopped cluster, and the options of its recovery. The
// simulator supplies its own file access.
type StateDirs struct {
	Names   []string
	Sizes   config.Sizes  // of the logs in them
	Largest int           // maximum bytes of a batch in these logs
	Draw    func() uint64 // returns 64 random bits, never 0

	Logs  func(dir string) (bases []string, err error)
	State func(dir string, cluster uint64, group, node uint16) (*statedir.State, error)
	Store func(s *statedir.State, role cluster.Roles) (wal.Store, error) // may be an io.Closer
	// Founded opens the bootstrap state, as statedir.OpenFounded does. It may be nil, and so may
	// its result: a directory has none.
	Founded func(dir string) (*statedir.State, error)

	// Keep is the learner whose history and state are kept. With 0, BeginAnew refuses a fork if two
	// branches may have client values after it. It also refuses to lose what was delivered, and to
	// go on without a file that cannot be read.
	Keep uint16
	// Before truncates the log: this instance and all later ones are dropped. 0 drops none.
	Before paxos.Instance
	// Housekeeping reports whether replicas submitted a value for themselves, so that no client was
	// answered for it. It may be nil.
	Housekeeping func(value []byte) bool

	// Drill is for trying out a backup. The node of the first directory becomes the only member, so
	// the new cluster never contacts the machines of the old one, which may go on.
	Drill bool
	// PeersOnly refuses the recovery unless a directory has the bootstrap state of --peers. Only
	// then do the nodes start without the new cluster's file.
	PeersOnly bool

	list func(dir string) ([]string, error) // finds nodes that have no log in use; may be nil
	now  uint64                             // in Unix milliseconds; 0: unknown
}

// HostDirs returns directories of the machine's file system.
func HostDirs(names []string) *StateDirs { return hostDirs(names, config.DefaultSizes()) }

func hostDirs(names []string, sizes config.Sizes) *StateDirs {
	return &StateDirs{Names: names, Sizes: sizes, Draw: sys.Random, Founded: openFounded,
		Largest: wire.LargestBatch(paxos.MaxMTU, paxos.MaxValueBytes),
		Logs:    statedir.Logs, State: statedir.OpenState, list: listDir,
		now: uint64(time.Now().UnixMilli()),
		Store: func(s *statedir.State, role cluster.Roles) (wal.Store, error) {
			files, err := wal.OpenDir(s.Dir(), storage.LogBase(s, role), sizes.LogSegment)
			if err != nil {
				return nil, err // not a nil *wal.Files in a non-nil interface
			}
			return files, nil
		}}
}

// BeginAnew forces a new cluster from these directories: see node.BeginAnew. It returns the history
// of each group.
func (d *StateDirs) BeginAnew(f *cluster.File, id uint64, output io.Writer) (histories []History,
	err error) {
	if f.Storage != cluster.StorageWAL {
		return nil, fmt.Errorf("%s says storage = %q, so its learners have nothing on disk: "+
			"`wirepaxos cluster new --from` begins an empty cluster",
			f.Name, f.Storage)
	}
	if d.Before != 0 && len(f.Split()) > 1 {
		return nil, fmt.Errorf("%s has several groups, and --before names an instance of one: it "+
			"takes a file with one group", f.Name)
	}
	all, err := d.openPins()
	defer all.close()
	old, latest := f, all.latest(f.Cluster)
	if err == nil && latest.Roster.Version != 0 {
		old, err = relisted(f, latest)
	}
	if err != nil {
		return nil, err
	}
	next := *old
	next.Cluster = id
	next.First, next.Firsts = 0, nil
	views, roster := next.Split(), latest.Roster
	var voters paxos.NodeSet
	var groups []*groupRecovery
	discard := func() {
		for _, g := range groups {
			g.discard()
		}
	}
	defer func() {
		if err != nil {
			discard()
		}
		for _, g := range groups {
			g.close()
		}
	}()
	for i, group := range old.Split() {
		g := &groupRecovery{dirs: d, old: group, next: views[i], pins: all, output: output}
		groups = append(groups, g)
		if err = g.run(); err != nil {
			return nil, err
		}
		histories = append(histories, g.history.History)
		members, logged := g.history.learner.Members(), g.history.learner.Roster()
		for _, v := range members.Voters() {
			voters = wire.With(voters, v.Node, v.Now || voters.Has(v.Node))
		}
		if i == 0 && logged.Version >= roster.Version { // pins have that of the first group
			roster = logged
		}
	}
	beginAt(&next, histories, voters)
	var members pins
	if len(all) > 0 {
		members, err = d.repin(all, old, &next, roster, voters, discard)
	} else {
		err = keepRecovered(groups, &next)
	}
	if err != nil {
		return nil, err
	}
	fmt.Fprint(output, all.noteEarlierRecovery(f.Cluster))
	fmt.Fprint(output, d.nextSteps(members, f.Cluster), all.whichToStart(members))
	*f = next
	return histories, nil
}

// keepRecovered gives the new files of each learner a copy of the new cluster's file. It keeps the
// old cluster from starting beside them.
func keepRecovered(groups []*groupRecovery, next *cluster.File) error {
	for i, view := range next.Split() {
		for _, s := range groups[i].made {
			if err := s.KeepRecovered(view); err != nil {
				return err
			}
			if err := s.MarkEnded(groups[i].old.Cluster); err != nil {
				return err
			}
		}
	}
	return nil
}

// beginAt makes a file begin where the histories end. The last voters of any group are its first.
func beginAt(f *cluster.File, histories []History, voters paxos.NodeSet) {
	for _, h := range histories {
		f.Firsts = append(f.Firsts, int64(h.First))
	}
	f.First = f.Firsts[0]
	if len(f.Firsts) == 1 {
		f.Firsts = nil
	}
	f.Nodes, f.Retired = slices.Clone(f.Nodes), nil
	for i := range f.Nodes {
		n := &f.Nodes[i]
		n.Spare = n.Roles.Has(cluster.Acceptor) && !voters.Has(paxos.NodeID(n.ID))
	}
}

// nextSteps tells the operator how to go on from the cluster old.
func (d *StateDirs) nextSteps(members pins, old uint64) string {
	switch {
	case d.Drill:
		return fmt.Sprintf(drillText, members[0].ID, members[0].file.Dir())
	case len(members) > 0:
		return fmt.Sprintf(onceText+repinnedText, old)
	}
	return fmt.Sprintf(onceText+nextStepsText, old)
}

const onceText = `
Recovery is run ONCE, for all survivors together. Do not repeat it on another
machine: each run makes a cluster of its own. The exception is a surviving
directory that was left out. Then start no node: copy that directory here, and
run this again with a --state for each.
`

const nextStepsText = `
Next: end what still runs of the old cluster. Copy the new file to all machines.
Where an acceptor has no identity in it, or its state directory is lost, run
"wirepaxos acceptor init" and write the identity into the file. Start the nodes
with the directories that they had. When all learners have the state, the old
files, c%016x-*, may go, unless you want to inspect what was dropped.
`

// groupRecovery is the work of BeginAnew for one group.
type groupRecovery struct {
	dirs      *StateDirs
	old, next *cluster.File
	pins      pins
	output    io.Writer
	printing  sync.Mutex
	survivors []*survivor
	history   *timeline         // the history that is kept
	losses    []string          // messages about delivered data that it omits
	made      []*statedir.State // of learners in the new cluster

	deliver func(*paxos.Delivery) // of the learners that learnerAt makes; may be nil
}

func (g *groupRecovery) printf(format string, args ...any) {
	g.printing.Lock()
	defer g.printing.Unlock()
	fmt.Fprintf(g.output, format+"\n", args...)
}

// discard removes the new files.
func (g *groupRecovery) discard() {
	for _, s := range g.made {
		s.Discard()
	}
}

func (g *groupRecovery) close() {
	for _, r := range g.survivors {
		r.close()
	}
	for _, s := range g.made {
		s.Close()
	}
}

// openAll reads the files of the group's nodes in all directories.
func (g *groupRecovery) openAll() error {
	for _, dir := range g.dirs.Names {
		if err := g.open(dir); err != nil {
			return err
		}
	}
	return nil
}

func (g *groupRecovery) run() error {
	if err := g.openAll(); err != nil {
		return err
	}
	s, err := g.chooseBranch()
	if err != nil {
		return err
	}
	h, err := s.chooseHistory()
	if err == nil {
		err = s.checkOthers(h)
	}
	if err != nil {
		return err
	}
	databases := s.sortDatabases(h)
	if err := databases.check(h, g.dirs.Keep); err != nil {
		return err
	}
	h.Whole, h.Uncompared = h.Whole && len(g.losses) == 0, len(s.uncompared) > 0
	g.history = h
	for _, r := range g.survivors {
		// A replica without state starts only with an empty database.
		if r.learner == nil || r.isPart || slices.Contains(databases.foreign, r) {
			continue
		}
		stop := g.showProgress("writing the state of learner %d", r.id)
		err := g.write(r)
		stop()
		if err != nil {
			return fmt.Errorf("learner %d: %w", r.id, err)
		}
	}
	g.printf("group %d begins at instance %d with %d values: all learners get the state of learner %d",
		g.old.Group, h.First, h.values(), h.base.id)
	databases.report(g, h)
	s.report(h)
	return nil
}

// chooseHistory returns the history that the new cluster inherits.
func (s *branch) chooseHistory() (*timeline, error) {
	h, err := s.best(noLimit)
	if err == nil && h == nil {
		err = fmt.Errorf("no checkpoint of %s has the state of the application: name the "+
			"directory of a replica of that history with --state", names("learner", s.learners))
	}
	if err == nil {
		err = s.checkLoss(h)
	}
	if err == nil && s.dirs.Before != 0 {
		return s.cut(h)
	}
	if err != nil {
		return nil, err
	}
	return h, s.widen(h)
}

// write gives a learner the state of the new cluster: the base's checkpoint, and a journal of all
// that follows it.
func (g *groupRecovery) write(r *survivor) error {
	h := g.history
	s, err := g.dirs.State(r.dir, g.next.Cluster, g.next.Group, r.id)
	if err != nil {
		return err
	}
	g.made = append(g.made, s)
	g.pins.noteState(s.Dir())
	if h.base.checkpoint != nil {
		if err := s.Replace(storage.CheckpointFile, h.base.saved.copyCheckpoint); err != nil {
			return err
		}
	}
	store, err := g.dirs.Store(s, cluster.Learner)
	if err != nil {
		return err
	}
	defer closeStore(store)
	if err := g.writeJournal(store, r); err != nil {
		return err
	}
	if err := g.checkJournal(store, r); err != nil {
		return err
	}
	if err := g.checkSpace(store, r); err != nil {
		return err
	}
	return s.MarkBeginning(g.next)
}

// startSegments is the number of segments with which a replica begins to serve.
const startSegments = 5

// checkSpace returns an error unless the disk has space for a learner's log and first checkpoint.
func (g *groupRecovery) checkSpace(store wal.Store, r *survivor) error {
	need := startSegments * int64(g.dirs.Sizes.LogSegment)
	if base := g.history.base; base.checkpoint != nil {
		need += base.saved.size
	}
	if free, ok := wal.FreeSpace(store); ok && free < need {
		return fmt.Errorf("%s would have %d MB free beside the old and the new files, and the "+
			"node needs %d MB to start: free some space, or grow that disk, and run this again",
			r.dir, free/1e6, need/1e6+1)
	}
	return nil
}

func (g *groupRecovery) writeJournal(store wal.Store, r *survivor) error {
	log, err := wal.NewSink(store, g.logConfig(g.next, r.id))
	if err != nil {
		return err
	}
	h := g.history
	next, end := h.base.begin, h.First-paxos.Instance(len(h.more))
	add := func(record *paxos.Record) error {
		if record.Instance != next || next == end {
			return nil
		}
		next++
		if record.Instance == paxos.Instance(g.old.First) {
			// The old cluster's clock began here.
			record.Incarnation = paxos.Incarnation(g.old.Cluster)
		}
		return log.Add(record)
	}
	err = h.base.replay(add)
	end = h.First
	for i := 0; i < len(h.more) && err == nil; i++ {
		err = add(&h.more[i])
	}
	if err != nil {
		return err
	}
	return log.Close()
}

// checkJournal reads a new journal back. A second read of the old files may have yielded less than
// the first.
func (g *groupRecovery) checkJournal(store wal.Store, r *survivor) error {
	log, err := wal.Recover(store, g.logConfig(g.next, r.id))
	if err != nil {
		return err
	}
	end := g.history.base.begin
	err = log.Replay(func(*paxos.Record) error {
		end++
		return nil
	})
	if err == nil && end != g.history.First {
		err = fmt.Errorf("its new journal ends at instance %d instead of %d: check the disks, and "+
			"run this again", end, g.history.First)
	}
	return err
}

// showProgress prints a progress line each second, until stop is called.
func (g *groupRecovery) showProgress(format string, args ...any) (stop func()) {
	if g.output == io.Discard {
		return func() {}
	}
	begun := time.Now()
	tick := time.NewTicker(time.Second)
	done := make(chan struct{})
	go func() {
		for {
			select {
			case <-tick.C:
				g.printf("%s: %v so far", fmt.Sprintf(format, args...),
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
