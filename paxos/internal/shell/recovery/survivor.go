package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/internal/shell/verify"
	"wirepaxos/paxos/wal"
)

// survivor is the on-disk state of one node of the old cluster.
type survivor struct {
	*statedir.State
	dir    string
	id     uint16
	stores []wal.Store
	files  []*file
	isPart bool // it is only a checkpoint or log that a start cannot use: see aside.go
	gapped bool // a log in use may have more than a start reads

	votes    *wal.Recovery           // its acceptor's WAL; nil: none, corrupt or unusable
	accepted map[paxos.Instance]vote // the WAL's last vote in each instance

	learner     *paxos.Learner      // with all that it delivered; nil: there was none
	saved       *file               // of the checkpoint; nil: there is none
	checkpoint  *paxos.LearnerState // nil: none, or damaged
	application bool                // the checkpoint has application state
	suspect     bool                // a check has found that state to differ from others
	damaged     bool                // the learner has lost its checkpoint or journal
	journal     []replayer          // the logs of its delivered values, the older format first
	reached     paxos.Instance      // the files show that all below was delivered

	database     bool           // the application keeps its state in one
	omits        bool           // the checkpoint leaves the state to that
	lostDatabase bool           // a start has found it missing or old
	stuck        *storage.Stuck // the replica has stopped at this command; may be nil

	// The checkpoint has everything below begin, and the learner everything below end. The journal
	// has the instances [oldest, end) without a gap, and oldest is at most begin.
	oldest, begin, end paxos.Instance
	digests            []uint64 // of the batches of these instances
	strays             []stray  // the journal's other records
}

// replayer is a log that hands out its records.
type replayer interface {
	Replay(each func(*paxos.Record) error) error
}

// stray is a journal record that a gap separates from the learner's state. The learner installed a
// snapshot before or after it, or its disk stalled.
type stray struct {
	instance paxos.Instance
	digest   uint64
}

func (r *survivor) close() {
	for _, s := range r.stores {
		closeStore(s)
	}
	if !r.isPart {
		r.Close()
	}
}

func closeStore(s wal.Store) {
	if files, ok := s.(io.Closer); ok {
		_ = files.Close() // everything was synced
	}
}

func (r *survivor) path(ending string) string {
	return filepath.Join(r.Dir(), r.Base()+"."+ending)
}

// hasYielded reports whether the directory has the mark of a node that has yielded to a duplicate.
func (r *survivor) hasYielded() bool {
	file, err := r.Open(storage.YieldedFile)
	if err != nil {
		return false
	}
	_ = file.Close() // it was only opened
	return true
}

// replay calls each with the records of the journal.
func (r *survivor) replay(each func(*paxos.Record) error) error {
	for _, log := range r.journal {
		if err := log.Replay(each); err != nil {
			return err
		}
	}
	return nil
}

// learnerAt returns a new learner without an application. It has the checkpoint of r, and the
// journal below limit.
func (g *groupRecovery) learnerAt(r *survivor, limit paxos.Instance) (*paxos.Learner, error) {
	c := config.Learner(g.old, r.id, config.MTU(g.old))
	c.Deliver = g.deliver
	l := paxos.NewLearner(c, 0)
	if r.checkpoint != nil {
		if err := l.Restore(r.checkpoint); err != nil {
			return nil, err
		}
	}
	if limit <= r.begin {
		return l, nil
	}
	out := outbox.NewOutboxOf(0, 0) // replies are discarded
	return l, r.replay(func(record *paxos.Record) error {
		if record.Instance < limit {
			l.Redeliver(record, out)
		}
		return nil
	})
}

// open reads the files of the group's nodes in a directory. It locks them, so that no node can run.
func (g *groupRecovery) open(dir string) error {
	logs, err := g.dirs.Logs(dir)
	var all []string
	if err == nil && g.dirs.list != nil {
		all, err = g.dirs.list(dir)
	}
	if err != nil {
		return err
	}
	for _, n := range g.pins.nodes(g.old) {
		// It is only for its file names.
		s := statedir.NewState(nil, dir, g.old.Cluster, g.old.Group, n.ID)
		if !slices.Contains(logs, storage.LogBase(s, cluster.Acceptor)) &&
			!slices.Contains(logs, storage.LogBase(s, cluster.Learner)) && filesOf(s, all) == nil {
			continue
		}
		r := &survivor{dir: dir, id: n.ID}
		r.State, err = g.dirs.State(dir, g.old.Cluster, g.old.Group, n.ID)
		if err != nil {
			return err
		}
		g.survivors = append(g.survivors, r)
		stop := g.showProgress("reading the files of node %d in %s", n.ID, dir)
		err = g.openNode(r, n.Roles)
		stop()
		if err != nil {
			return fmt.Errorf("node %d in %s: %w", n.ID, dir, err)
		}
	}
	return nil
}

// openNode reads all segments and checkpoints of a node.
func (g *groupRecovery) openNode(r *survivor, roles cluster.Roles) error {
	all, err := r.Disk().List(r.Dir())
	if err != nil {
		return err
	}
	r.files = filesOf(r.State, all)
	marker := r.Base() + "." + storage.DatabaseFile
	r.database = slices.Contains(all, marker) || slices.Contains(all, lostPrefix+marker+".first")
	for _, f := range r.files {
		if err := g.checkReadable(f); err != nil {
			return err
		}
		if f.role == 0 && !f.aside {
			r.saved = f
		}
	}
	if err := g.openLogs(r, roles); err != nil {
		return err
	}
	if r.learner != nil {
		_, values, _ := r.learner.Delivered()
		g.printf("learner %d in %s has delivered %d values, up to instance %d", r.id, r.dir,
			values, r.end)
	}
	return g.openRemains(r, roles)
}

// openLogs reads what a start would: the node's log, the journal of format 1, and the checkpoint.
func (g *groupRecovery) openLogs(r *survivor, roles cluster.Roles) error {
	var err error
	var log, old *wal.Recovery
	hasLog, hasOld := r.count(cluster.Acceptor) > 0, r.count(cluster.Learner) > 0
	if hasLog {
		log, err = g.recover(r, cluster.Acceptor)
	}
	if hasOld && err == nil {
		old, err = g.recover(r, cluster.Learner)
	}
	if hasLog && roles.Has(cluster.Acceptor) && err == nil {
		err = g.openAcceptor(r, log)
	}
	if err != nil {
		return err
	}
	hasOnlyVotes := log != nil && !log.Shared() && len(r.files) == r.count(cluster.Acceptor)
	ranLearner := roles.Has(cluster.Learner) && !hasOnlyVotes
	if !hasOld && !ranLearner {
		return nil
	}
	if old != nil {
		r.journal = append(r.journal, old)
	}
	if log != nil && log.Shared() {
		r.journal, r.reached = append(r.journal, log.History(0)), log.Saved()
	}
	if err = g.openRecords(r); err == nil {
		err = g.openLearner(r)
	}
	if err == nil && r.end < r.reached {
		g.printf("learner %d had reached instance %d, and lacks instance %d", r.id, r.reached,
			r.end)
		r.damaged = true
	}
	if r.stuck != nil && r.stuck.Instance < r.begin {
		r.stuck = nil // the command has ended after all
	}
	return err
}

// count counts the segments in use for the log of a role.
func (r *survivor) count(role cluster.Roles) (n int) {
	for _, f := range r.files {
		if f.role == role && !f.aside {
			n++
		}
	}
	return n
}

// loss returns what an earlier start found that a role has lost, or "".
func (g *groupRecovery) loss(r *survivor, role cluster.Roles) (string, error) {
	loss, err := storage.ReadLoss(r.State, role, r.id)
	if err == nil {
		err = loss.Unread
	}
	lost := err
	switch {
	case g.tolerates(err):
	case err != nil:
		return "", &readError{r.path(role.String() + "-loss"), err}
	case !loss.Pending():
		return "", nil
	default:
		lost = loss.Err()
	}
	g.printf("%v %d has lost a part of its state: %v", role, r.id, lost)
	r.gapped = true
	return lost.Error(), nil
}

// recover opens a log of a node. It returns nil if a start could use nothing of it.
func (g *groupRecovery) recover(r *survivor, role cluster.Roles) (*wal.Recovery, error) {
	if slices.ContainsFunc(r.files,
		func(f *file) bool { return f.role == role && !f.aside && f.unreadable }) {
		r.gapped = true
		return nil, nil
	}
	store, err := g.dirs.Store(r.State, role)
	if err != nil {
		return nil, err
	}
	r.stores = append(r.stores, store)
	log, err := wal.Salvage(store, g.logConfig(g.old, r.id))
	var damage *wal.DamageError
	if err == nil && errors.As(log.Unreadable(), &damage) { // the page cache had those blocks
		unreadable := &readError{damage.File, syscall.EIO}
		if !g.tolerates(unreadable) {
			return nil, unreadable
		}
		g.printf("%v", damage)
		return log, nil
	}
	if errors.As(err, &damage) || errors.Is(err, wal.ErrNone) || g.tolerates(err) {
		g.printf("the log of %v %d is not whole: %v", role, r.id, err)
		r.gapped = true
		return nil, nil
	}
	return log, err
}

func (g *groupRecovery) logConfig(f *cluster.File, id uint16) wal.Config {
	return config.WAL(f, id, &g.dirs.Sizes, g.dirs.Largest, g.dirs.Draw)
}

// openAcceptor reads an acceptor's WAL. It ignores one that was written under another cluster file.
func (g *groupRecovery) openAcceptor(r *survivor, log *wal.Recovery) error {
	_, err := g.loss(r, cluster.Acceptor)
	switch {
	case err != nil || log == nil:
	case log.Lost() != nil:
		g.printf("the log of acceptor %d is not whole: %v", r.id, log.Lost())
		r.gapped = true
	case log.State().Among != g.old.AcceptorsDigest():
		g.printf("the log of acceptor %d is left out: it voted among other acceptors than %s names",
			r.id, g.old.Name)
	default:
		if log.Doubt() != nil {
			g.printf("acceptor %d may have lost its last votes: %v", r.id, log.Doubt())
		}
		r.votes = log
		r.accepted, err = votesIn(log.Replay, 0)
	}
	return err
}

// openRecords reads what earlier starts and checks have found out about a learner.
func (g *groupRecovery) openRecords(r *survivor) error {
	checked, err := storage.ReadRecord(r.State)
	if err != nil {
		return err
	}
	r.suspect = checked.Health != verify.Healthy
	why := "the state of learner %d differed from others"
	if r.Lost() {
		why = "learner %d has lost its state record, which would say whether its state is right"
	}
	if r.suspect {
		g.printf(why+": its checkpoint goes on only with --keep %[1]d", r.id)
	}
	r.stuck, err = storage.ReadStuck(r.State)
	if err != nil && !g.tolerates(err) {
		return &readError{r.path(storage.StuckFile), err}
	}
	loss, err := g.loss(r, cluster.Learner)
	r.damaged = loss != "" || r.journal == nil
	r.lostDatabase = strings.HasPrefix(loss, storage.DatabaseLoss)
	return err
}

// openCheckpoint gives the learner its checkpoint. A damaged one may still say how far it was.
func (g *groupRecovery) openCheckpoint(r *survivor, sameSettings bool) error {
	file, err := r.saved.open()
	if err == nil {
		defer file.Close()
		var state paxos.LearnerState
		var application io.Reader
		state, application, err = wal.ReadCheckpoint(file)
		if err == nil {
			r.reached = max(r.reached, state.Instance)
			err = r.readApplication(application)
		}
		if err == nil && !sameSettings {
			return storage.SettingsMismatch(g.old)
		}
		if err == nil {
			return r.restore(&state)
		}
	}
	var unreadable *readError
	if errors.As(err, &unreadable) && !g.tolerates(err) {
		return unreadable
	}
	if unreadable == nil {
		g.printf("%s is left out: %v", r.saved.path, err)
	}
	r.damaged = true
	r.application = false
	r.omits = false
	return nil
}

func (r *survivor) restore(state *paxos.LearnerState) error {
	if err := r.learner.Restore(state); err != nil {
		return cmp.Or(r.learner.Outdated(),
			fmt.Errorf("%s cannot be restored: %w", r.saved.path, err))
	}
	if state.Instance > 0 {
		r.checkpoint, r.begin = state, state.Instance
	}
	return nil
}

// ringMagic starts the checkpointed state of a shared-memory log (package delivery). That state is
// only a position, so such a learner can start from any other learner's checkpoint.
const ringMagic = "wpaxdlog"

// readApplication verifies the rest of a checkpoint, and notes what it has of an application.
func (r *survivor) readApplication(state io.Reader) error {
	head, err := io.ReadAll(io.LimitReader(state, int64(len(storage.Omission))))
	if err != nil {
		return err
	}
	r.application = len(head) > 0 && !strings.HasPrefix(string(head), ringMagic)
	r.omits = string(head) == storage.Omission
	r.database = r.database || r.omits
	_, err = io.Copy(io.Discard, state)
	return err
}

// openLearner reads what a learner has delivered.
func (g *groupRecovery) openLearner(r *survivor) error {
	same, err := r.SameSessions(g.old)
	if err != nil {
		return err
	}
	// The settings of the files that a lost record has left are unknown.
	if r.isPart && r.hasOrphans() {
		same = true
	}
	r.learner = paxos.NewLearner(config.Learner(g.old, r.id, config.MTU(g.old)), 0)
	if r.saved != nil {
		if err := g.openCheckpoint(r, same); err != nil {
			return err
		}
	}
	var all []stray
	out := outbox.NewOutboxOf(0, 0) // replies are discarded
	err = r.replay(func(record *paxos.Record) error {
		if !same {
			return storage.SettingsMismatch(g.old)
		}
		all = append(all, stray{record.Instance, xxhash.Sum64(record.Data)})
		r.learner.Redeliver(record, out)
		return nil
	})
	r.index(all)
	return errors.Join(err, r.learner.Outdated())
}

// index sorts the records of the journal into the learner's own history and strays.
func (r *survivor) index(all []stray) {
	// A learner that installs a snapshot skips at least one instance. So the checkpoint was made
	// from the consecutive records that lead up to it, if there are any.
	start := len(all)
	for start > 0 && all[start-1].instance+1 != r.begin {
		start--
	}
	for r.oldest = r.begin; start > 0 && all[start-1].instance+1 == r.oldest; start-- {
		r.oldest--
	}
	r.end = r.oldest
	for k, e := range all {
		if e.instance == r.end && (k >= start || r.end >= r.begin) {
			r.digests = append(r.digests, e.digest)
			r.end++
		} else {
			r.strays = append(r.strays, e)
		}
	}
}
