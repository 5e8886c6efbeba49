package sim

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"reflect"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/recovery"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/wal"
)

// recoverDisaster runs a disaster recovery (node.BeginAnew) on copies of some disks, as a power
// failure would leave them now. The run itself is not affected.
//
// Delivered values must survive in order, as far as the recovery claims. It must claim completeness
// if all learners and a majority of the acceptors survive, and must not claim it without that
// majority.
func (f *faults) recoverDisaster(r *random) {
	left := f.endNow(r)
	id := r.next() | 1
	if h := f.checkDisaster(&left, id, r); h != nil {
		again := random{state: id}
		f.dropTail(&left, h.First, &again)
		f.forkHistory(&left, &again)
	}
}

// checkDisaster recovers a cluster with a new id, and checks its claims. It returns nil if the
// recovery refuses.
func (f *faults) checkDisaster(left *leftover, id uint64, r *random) *recovery.History {
	file, h, err := left.recover(id, 0, 0, r)
	if isBadBlock(err) || adviceOf(err) != 0 && !left.isEnough {
		f.tally["recoveries that needed --keep"]++
		file, h, err = left.acceptLoss(id, r)
	}
	if err != nil {
		if left.isEnough {
			f.w.suite.Fail("anew", "no cluster begins anew with a majority: %v", err)
		}
		return nil
	}
	f.tally["clusters that began anew"]++
	switch {
	case h.Whole:
		f.tally["clusters that began anew with everything"]++
		if !left.mayBeEnough {
			f.w.suite.Fail("anew", "nothing is missing, it says, without a majority of the acceptors")
		}
	case left.isEnough:
		f.w.suite.Fail("anew", "a majority is left, and from instance %d on something may be missing",
			h.Known)
	}
	f.checkRecovered(left, file, h, func(d *paxos.Delivery) {
		f.w.registry.compare(d, d.Instance < h.Known)
	})
	return h
}

// acceptLoss is an operator who tries --keep with each learner, until nothing is missing.
func (left *leftover) acceptLoss(id uint64, r *random) (file *cluster.File, h *recovery.History,
	err error) {
	for _, n := range left.w.plan.file.Learners() {
		next, history, refusal := left.recover(id+2*uint64(n.ID), n.ID, 0, r)
		if refusal == nil || h == nil {
			file, h, err = next, history, refusal
		}
		if h != nil && (h.Whole || !left.isEnough) {
			break
		}
	}
	return file, h, err
}

// adviceOf returns the learner that a refusal says to name with --keep, or 0.
func adviceOf(err error) (keep uint16) {
	if _, rest, ok := strings.Cut(fmt.Sprint(err), "with --keep "); ok {
		_, _ = fmt.Sscan(strings.Replace(rest, ";", " ", 1), &keep)
	}
	return keep
}

// recover forces a new cluster from the surviving files. See node.StateDirs for keep and before.
func (left *leftover) recover(id uint64, keep uint16, before paxos.Instance, r *random) (
	*cluster.File, *recovery.History, error) {
	file := *left.w.plan.file
	dirs := node.StateDirs{
		Names: []string{stateDir}, Sizes: left.w.plan.sizes, Keep: keep, Before: before,
		Largest: wire.LargestBatch(file.MTU, int(file.MaxValue)),
		Draw:    func() uint64 { return max(1, r.next()) },
		Logs:    func(dir string) ([]string, error) { return statedir.LogsOn(left.disk, dir) },
		State: func(dir string, id uint64, group, node uint16) (*statedir.State, error) {
			return statedir.NewState(left.disk, dir, id, group, node), nil
		},
		Store: left.logStore,
	}
	histories, err := dirs.BeginAnew(&file, id, io.Discard)
	if err != nil {
		return nil, nil, err
	}
	return &file, &histories[0], nil
}

// dropTail recovers up to an instance shortly before the end of the log. That may be refused.
func (f *faults) dropTail(left *leftover, end paxos.Instance, r *random) {
	before := end - min(end, paxos.Instance(r.between(1, 50)))
	if before == 0 || !r.percent(30) {
		return
	}
	file, h, err := left.recover(r.next()|1, 0, before, r)
	if err != nil {
		return
	}
	f.tally["clusters that began anew before an instance"]++
	if h.First != before || h.Whole {
		f.w.suite.Fail("anew", "a cluster that begins before instance %d has %+v", before, *h)
	}
	f.checkRecovered(left, file, h, func(d *paxos.Delivery) {
		f.w.registry.compare(d, d.Instance < h.Known)
	})
}

// leftover is a stand-in machine whose disk holds the files that survive a disaster.
type leftover struct {
	*machine
	isEnough    bool // all learners are left, and a majority of the acceptors without a doubt
	mayBeEnough bool // no majority of the acceptors is surely lost
	isForked    bool // a learner has another history: see forkHistory
}

func (f *faults) endNow(r *random) (left leftover) {
	left.machine = &machine{w: f.w, disk: newDisk(), random: random{state: r.next()}}
	percent := pick(r, int64(100), 70, 40)
	spared := r.percent(50) // all learners survive
	acceptors, learners, isLeft := paxos.NodeSet(0), true, map[*machine]bool{}
	for _, m := range f.w.machines {
		if m.disk.isGone || !r.percent(percent) && !(spared && m.has(cluster.Learner)) {
			learners = learners && !m.has(cluster.Learner)
			continue
		}
		isLeft[m] = true
		left.disk.names = append(left.disk.names, m.remains(r)...)
		for _, id := range m.acceptors() {
			if _, lost := f.restarts[id]; !lost {
				acceptors |= f.withLog & paxos.SetOf(id)
			}
		}
	}
	left.disk.synced = left.disk.names
	left.isEnough = learners && f.w.suite.MajorityHas(func(id paxos.NodeID) bool {
		if !acceptors.Has(id) {
			return false
		}
		log, _ := left.openLog(f.w.plan.file, uint16(id), cluster.Acceptor)
		return log == nil || log.Doubt() == nil
	})
	left.mayBeEnough = f.w.suite.MajorityMayHave(func(id paxos.NodeID, since int64) bool {
		m := f.w.machines[f.w.home[id]]
		return isLeft[m] && m.diskFrom <= since
	})
	return left
}

// remains returns copies of the files that a machine would leave if its power failed now.
func (m *machine) remains(r *random) []name {
	c := &machine{w: m.w, disk: m.disk.copy(), random: random{state: r.next()}}
	for _, l := range m.logs {
		for _, op := range l.ops {
			c.disk.stepsLeft = 0
			_ = op.Do(&logDisk{m: c, path: l.store.(*logDisk).path}) // it is torn
		}
	}
	c.disk.crash(&c.random)
	return c.disk.names
}

// checkRecovered checks that all learners with a state in a recovered cluster have the same one.
// deliver gets the values in their journals (the learners' logs of delivered values).
func (f *faults) checkRecovered(left *leftover, file *cluster.File, h *recovery.History,
	deliver func(*paxos.Delivery)) {
	var first *paxos.Learner
	for _, n := range file.Learners() {
		l, _, err := left.read(file, n.ID, deliver)
		if errors.Is(err, wal.ErrNone) {
			continue // it will fetch a snapshot
		}
		if err != nil {
			f.w.suite.Fail("anew", "learner %d cannot read its state: %v", n.ID, err)
			continue
		}
		watermark, values, _ := l.Delivered()
		if watermark != h.First {
			f.w.suite.Fail("anew", "learner %d is at instance %d of a cluster that begins at %d",
				n.ID, watermark, h.First)
		}
		delivered := len(f.w.registry.order)
		if h.Whole && !left.isForked && values < uint64(delivered) {
			f.w.suite.Fail("anew", "nothing is missing, it says, but learner %d has %d values of %d",
				n.ID, values, delivered)
		}
		first = cmp.Or(first, l)
		if !reflect.DeepEqual(first.State(nil), l.State(nil)) {
			f.w.suite.Fail("anew", "learner %d begins with another state than the first", n.ID)
		}
	}
}

// read returns a learner with the state that it has in a cluster, and the records of its logs.
func (left *leftover) read(file *cluster.File, id uint16, deliver func(*paxos.Delivery)) (
	*paxos.Learner, []paxos.Record, error) {
	s := statedir.NewState(left.disk, stateDir, file.Cluster, file.Group, id)
	l := paxos.NewLearner(paxos.LearnerConfig{ID: paxos.NodeID(id), Members: file.Members(),
		Window: int(file.Window), ValueBytes: int(file.ValueBytes), MTU: file.MTU,
		MaxValue: int(file.MaxValue), Sessions: file.Sessions,
		SessionIdle: paxos.Instance(file.SessionIdle), Level: newLevel, Deliver: deliver}, 0)
	if err := restoreFrom(s, l); err != nil {
		return nil, nil, err
	}
	var records []paxos.Record
	out := outbox.NewOutboxOf(0, 0)
	each := func(record *paxos.Record) error {
		l.Redeliver(record, out)
		records = append(records, *record)
		records[len(records)-1].Data = bytes.Clone(record.Data)
		return nil
	}
	old, err := left.openLog(file, id, cluster.Learner)
	if err == nil {
		err = old.Replay(each)
	}
	if log, _ := left.openLog(file, id, cluster.Acceptor); log != nil && log.Shared() {
		err = log.History(0).Replay(each)
	}
	return l, records, err
}

func (left *leftover) openLog(file *cluster.File, id uint16, role cluster.Roles) (*wal.Recovery,
	error) {
	return wal.Salvage(left.storeOf(file, id, role), left.logConfig(file, id))
}

func (left *leftover) storeOf(file *cluster.File, id uint16, role cluster.Roles) wal.Store {
	s := statedir.NewState(left.disk, stateDir, file.Cluster, file.Group, id)
	store, _ := left.logStore(s, role) // it never fails
	return store
}

func (left *leftover) logConfig(file *cluster.File, id uint16) wal.Config {
	return wal.Config{Identity: wal.Identity{Cluster: file.Cluster, Group: file.Group, Node: id},
		Largest: wire.LargestBatch(file.MTU, int(file.MaxValue)), Draw: left.random.next,
		Memory: left.w.plan.sizes.LogMemory, Segment: left.w.plan.sizes.LogSegment}
}

// restoreFrom gives a learner the checkpoint in its state directory, if there is one.
func restoreFrom(s *statedir.State, l *paxos.Learner) error {
	file, err := s.Open("checkpoint")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer file.Close()
	state, _, err := wal.ReadCheckpoint(file)
	if err != nil {
		return err
	}
	return l.Restore(&state)
}

// compare checks a value that a recovered cluster delivers. isCertain says that it must be the one
// that learners delivered at that position, if any did.
func (g *registry) compare(d *paxos.Delivery, isCertain bool) {
	op, known := g.byID[valueID{d.Client, d.Generation, d.Sequence}]
	if !known {
		g.w.suite.Fail("anew", "the value at position %d was never submitted", d.Position)
	}
	if isCertain && d.Position < uint64(len(g.order)) && int(g.order[d.Position]) != op &&
		g.order[d.Position] != noOperation {
		g.w.suite.Fail("anew", "operation %d is at position %d, where %d had been delivered", op,
			d.Position, g.order[d.Position])
	}
}
