package recovery

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/config"
	"wirepaxos/paxos/internal/storage"
	"wirepaxos/paxos/internal/verify"
	"wirepaxos/paxos/wal"
)

// survivor is the on-disk state of one node of the old cluster.
type survivor struct {
	*cluster.State
	dir    string
	id     uint16
	stores []wal.Store

	votes    *wal.Recovery           // its acceptor's WAL; nil: none, corrupt or unusable
	accepted map[paxos.Instance]vote // the WAL's last vote in each instance

	learner     *paxos.Learner      // with all that it delivered; nil: there was none
	checkpoint  *paxos.LearnerState // nil: none, or damaged
	application bool                // the checkpoint has application state
	suspect     bool                // a check has found that state to differ from others
	damaged     bool                // the learner has lost its checkpoint or journal
	journal     []replayer          // the logs of its delivered values, the older format first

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
	r.Close()
}

func closeStore(s wal.Store) {
	if files, ok := s.(io.Closer); ok {
		_ = files.Close() // everything was synced
	}
}

// copyCheckpoint writes the learner's checkpoint to w.
func (r *survivor) copyCheckpoint(w io.Writer) error {
	file, err := r.Open(storage.CheckpointFile)
	if err != nil {
		return err
	}
	defer file.Close()
	_, err = io.Copy(w, file)
	return err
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
	l := paxos.NewLearner(config.Learner(g.old, r.id, config.MTU(g.old)), 0)
	if r.checkpoint != nil {
		if err := l.Restore(r.checkpoint); err != nil {
			return nil, err
		}
	}
	if limit <= r.begin {
		return l, nil
	}
	out := paxos.NewOutboxOf(0, 0) // replies are discarded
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
	if err != nil {
		return err
	}
	for _, n := range g.pins.nodes(g.old) {
		s := cluster.NewState(nil, dir, g.old.Cluster, g.old.Group, n.ID) // only for its file names
		hasLog := slices.Contains(logs, storage.LogBase(s, cluster.Acceptor))
		hasOld := slices.Contains(logs, storage.LogBase(s, cluster.Learner))
		if !hasLog && !hasOld {
			continue
		}
		r := &survivor{dir: dir, id: n.ID}
		r.State, err = g.dirs.State(dir, g.old.Cluster, g.old.Group, n.ID)
		if err != nil {
			return err
		}
		g.survivors = append(g.survivors, r)
		stop := g.showProgress("reading the files of node %d in %s", n.ID, dir)
		err = g.openNode(r, n.Roles, hasLog, hasOld)
		stop()
		if err != nil {
			return fmt.Errorf("node %d in %s: %w", n.ID, dir, err)
		}
		if r.learner != nil {
			_, values, _ := r.learner.Delivered()
			g.printf("learner %d in %s has delivered %d values, up to instance %d", r.id, dir,
				values, r.end)
		}
	}
	return nil
}

// openNode reads the node's log, and the learner's journal of format 1.
func (g *groupRecovery) openNode(r *survivor, roles cluster.Roles, hasLog, hasOld bool) error {
	var err error
	var log, old *wal.Recovery
	if hasLog {
		log, err = g.recover(r, cluster.Acceptor)
	}
	if hasOld && err == nil {
		old, err = g.recover(r, cluster.Learner)
	}
	if hasLog && roles.Has(cluster.Acceptor) && err == nil {
		err = g.openAcceptor(r, log)
	}
	if err != nil || !hasOld && (!roles.Has(cluster.Learner) || log != nil && !log.Shared()) {
		return err
	}
	saved := paxos.Instance(0)
	if old != nil {
		r.journal = append(r.journal, old)
	}
	if log != nil && log.Shared() {
		r.journal, saved = append(r.journal, log.History(0)), log.Saved()
	}
	if err = g.openLearner(r); err == nil && r.end < saved {
		g.printf("learner %d had reached instance %d, and lacks instance %d", r.id, saved, r.end)
		r.damaged = true
	}
	return err
}

// hasLost reports whether an earlier start found that a role has lost state.
func (g *groupRecovery) hasLost(r *survivor, role cluster.Roles) (bool, error) {
	loss, err := storage.ReadLoss(r.State, role, r.id)
	if err != nil || !loss.Pending() {
		return false, err
	}
	g.printf("%v %d has lost a part of its state: %v", role, r.id, loss.Err())
	return true, nil
}

// recover opens a log of a node. It returns nil if nothing of it is usable.
func (g *groupRecovery) recover(r *survivor, role cluster.Roles) (*wal.Recovery, error) {
	store, err := g.dirs.Store(r.State, role)
	if err != nil {
		return nil, err
	}
	r.stores = append(r.stores, store)
	log, err := wal.Salvage(store, g.logConfig(g.old, r.id))
	var damage *wal.DamageError
	if errors.As(err, &damage) || errors.Is(err, wal.ErrNone) {
		g.printf("the log of %v %d is left out: %v", role, r.id, err)
		return nil, nil
	}
	return log, err
}

func (g *groupRecovery) logConfig(f *cluster.File, id uint16) wal.Config {
	return config.WAL(f, id, &g.dirs.Sizes, g.dirs.Largest, g.dirs.Draw)
}

// openAcceptor reads an acceptor's WAL. It ignores one that was written under another cluster file.
func (g *groupRecovery) openAcceptor(r *survivor, log *wal.Recovery) error {
	_, err := g.hasLost(r, cluster.Acceptor)
	switch {
	case err != nil || log == nil:
	case log.Lost() != nil:
		g.printf("the log of acceptor %d is left out: %v", r.id, log.Lost())
	case log.State().Among != g.old.AcceptorsDigest():
		g.printf("the log of acceptor %d is left out: it voted among other acceptors than %s names",
			r.id, g.old.Name)
	default:
		r.votes = log
		r.accepted, err = votesIn(log.Replay, 0)
	}
	return err
}

// openLearner reads what a learner has delivered.
func (g *groupRecovery) openLearner(r *survivor) error {
	same, err := r.SameSessions(g.old)
	if err != nil {
		return err
	}
	r.learner = paxos.NewLearner(config.Learner(g.old, r.id, config.MTU(g.old)), 0)
	found, err := storage.RestoreCheckpoint(g.old, r.State, r.learner, applicationProbe{r}, same)
	if err != nil {
		return err
	}
	if found.Corruption != nil {
		g.printf("the checkpoint of learner %d is left out: %v", r.id, found.Corruption)
	}
	checked, err := storage.ReadRecord(r.State)
	if err != nil {
		return err
	}
	r.suspect = checked.Health != verify.Healthy
	if r.suspect {
		g.printf("the state of learner %d differed from others: its checkpoint goes on only with "+
			"--keep %[1]d", r.id)
	}
	r.begin, _, _ = r.learner.Delivered()
	if r.begin > 0 {
		state := r.learner.State(nil)
		r.checkpoint = &state
	}
	r.damaged, err = g.hasLost(r, cluster.Learner)
	if err != nil {
		return err
	}
	r.damaged = r.damaged || found.Corruption != nil || r.journal == nil
	var all []stray
	out := paxos.NewOutboxOf(0, 0) // replies are discarded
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

// checkDamage refuses an incomplete history if no learner has intact state, unless the operator
// has chosen one. The new cluster might be empty, while the damaged files hold nearly everything.
func (g *groupRecovery) checkDamage(h *timeline) error {
	damaged := slices.ContainsFunc(g.survivors, func(r *survivor) bool { return r.damaged })
	intact := slices.ContainsFunc(g.survivors,
		func(r *survivor) bool { return !r.damaged && r.end > 0 })
	if !damaged || intact || h.Whole || g.dirs.Keep != 0 {
		return nil
	}
	return fmt.Errorf("no learner has intact state, and only %d values can be read: name another "+
		"directory with --state, begin from a backup, or accept the loss with --keep %d; "+
		"nothing was changed", h.values(), h.base.id)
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

// applicationProbe is a State that only notes whether a checkpoint has an application's state.
type applicationProbe struct{ *survivor }

// ringMagic starts the checkpointed state of a shared-memory log (package delivery). That state is
// only a position, so such a learner can start from any other learner's checkpoint.
const ringMagic = 0x676f6c6478617077

func (p applicationProbe) Checkpoint() func(io.Writer) error { return nil }

func (p applicationProbe) Restore(state io.Reader) error {
	var head [8]byte
	n, _ := io.ReadFull(state, head[:]) // the checkpoint was verified, and may end here
	p.application = n > 0 && binary.LittleEndian.Uint64(head[:]) != ringMagic
	return nil
}
