package sim

import (
	"bytes"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/wal"
)

// forkClient is the client of a history that the simulated cluster never had.
const forkClient = paxos.ClientID(1<<63 | 0xf02c)

// forkHistory forks one learner's files, as if it and a majority had been restored from backups and
// had run on briefly. Then it runs a disaster recovery on all files.
//
// All learners must get one history: the one that the operator chooses. Without that choice no
// value of a client may be dropped, unless the recovery says that it could not compare the
// learners.
func (f *faults) forkHistory(left *leftover, r *random) {
	restored, original, at := left.pickFork(r)
	if restored == 0 {
		return
	}
	answered, err := left.rewriteJournal(restored, at, r)
	if err != nil {
		f.w.suite.Fail("anew", "the journal of learner %d cannot be forked: %v", restored, err)
		return
	}
	left.isForked = true
	keep := pick(r, 0, 0, restored, original)
	file, h, err := left.recover(r.next()|1, keep, 0, r)
	if err != nil {
		f.tally["forks that were refused"]++
		if keep != 0 {
			f.w.suite.Fail("anew", "the history of learner %d does not go on: %v", keep, err)
		}
		return
	}
	f.tally["forks that were resolved"]++
	hasValue := false
	f.checkRecovered(left, file, h, func(d *paxos.Delivery) {
		if d.Client == forkClient {
			hasValue = true
		} else if keep == original {
			f.w.registry.compare(d, d.Instance < h.Known)
		}
	})
	switch {
	case h.Whole && !h.Uncompared:
		f.w.suite.Fail("anew", "nothing is missing, it says, after a fork at instance %d", at)
	case keep == original && hasValue:
		f.w.suite.Fail("anew", "the history of learner %d has a value of the other", keep)
	case answered && !hasValue && (keep == restored || keep == 0 && !h.Uncompared):
		f.w.suite.Fail("anew", "the value that learner %d delivered after a fork at instance %d is "+
			"dropped, with --keep %d", restored, at, keep)
	}
}

// pickFork returns two learners and an instance, or zeros. restored has a checkpoint at or before
// the instance and a journal (log of delivered values) up to it. original has delivered it.
func (left *leftover) pickFork(r *random) (restored, original uint16, at paxos.Instance) {
	file := left.w.plan.file
	all := file.Learners()
	x, y := all[r.below(int64(len(all)))].ID, all[r.below(int64(len(all)))].ID
	if x == y {
		return 0, 0, 0
	}
	first, _, errX := left.read(file, x, nil)
	second, _, errY := left.read(file, y, nil)
	if errX != nil || errY != nil {
		return 0, 0, 0
	}
	end, _, _ := first.Delivered()
	other, _, _ := second.Delivered()
	if other == 0 {
		return 0, 0, 0
	}
	end, begin := min(end, other-1), left.checkpointAt(x)
	if end < begin {
		return 0, 0, 0
	}
	return x, y, end - paxos.Instance(r.below(int64(min(end-begin, pick(r, paxos.Instance(5),
		5000))+1)))
}

// checkpointAt returns the instance of a learner's checkpoint, or 0.
func (left *leftover) checkpointAt(id uint16) paxos.Instance {
	f := left.w.plan.file
	file, err := statedir.NewState(left.disk, stateDir, f.Cluster, f.Group, id).Open("checkpoint")
	if err != nil {
		return 0
	}
	defer file.Close()
	state, _, _ := wal.ReadCheckpoint(file) // read has restored it
	return state.Instance
}

// rewriteJournal replaces a learner's journal from an instance on: another client opens a session,
// may submit a value, and no-ops follow. It reports whether the learner delivers that value.
func (left *leftover) rewriteJournal(id uint16, at paxos.Instance, r *random) (bool, error) {
	file := left.w.plan.file
	_, records, err := left.read(file, id, nil)
	if err == nil {
		err = left.dropDelivered(id, 0)
	}
	if err != nil {
		return false, err
	}
	records = slices.DeleteFunc(records, func(r paxos.Record) bool { return r.Instance >= at })
	add := func(v *paxos.Value) {
		var batch []byte
		if v != nil {
			v.Client = forkClient
			v.Node = paxos.NodeID(id)
			v.Data = make([]byte, wire.TokenSize)
			batch = make([]byte, paxos.ValueOverhead+len(v.Data))
			paxos.PutValue(batch, 0, v)
		}
		records = append(records, paxos.Record{Kind: outbox.RecordAccept, Instance: at,
			Data: batch})
		at++
	}
	add(&paxos.Value{Kind: paxos.ValueOpen})
	l, err := left.writeJournal(id, records, nil)
	if err != nil {
		return false, err
	}
	if r.percent(60) {
		add(&paxos.Value{Sequence: 1, Oldest: 1, Generation: l.State(nil).Generation})
	}
	for range pick(r, 0, 3, 100) {
		add(nil)
	}
	answered := false
	_, err = left.writeJournal(id, records, func(d *paxos.Delivery) {
		answered = answered || d.Client == forkClient
	})
	return answered, err
}

// dropDelivered replaces a shared log by one of version 1, which has only the acceptor's part. That
// reaches the acknowledged WAL position acked.
func (left *leftover) dropDelivered(id uint16, acked uint64) error {
	file := left.w.plan.file
	found, _ := left.openLog(file, id, cluster.Acceptor)
	if found == nil || !found.Shared() {
		return nil
	}
	var state paxos.LogState
	var votes []paxos.Record
	if found.Lost() == nil {
		state = found.State()
		if err := found.Replay(func(r *paxos.Record) error {
			votes = append(votes, *r)
			votes[len(votes)-1].Data = bytes.Clone(r.Data)
			return nil
		}); err != nil {
			return err
		}
	}
	if acked != 0 { // a log without records has no position
		votes = append(votes, paxos.Record{Kind: outbox.RecordPromise, Ballot: state.Promised,
			Incarnation: state.PromisedTo})
	}
	store := left.storeOf(file, id, cluster.Acceptor)
	config := left.logConfig(file, id)
	config.After = acked
	log, err := wal.New(store, config, state)
	for k := 0; k < len(votes) && err == nil; k++ {
		log.Append(votes[k:k+1], state.Low)
		for op, ok := log.Next(0); ok && err == nil; op, ok = log.Next(0) {
			err = op.Do(store)
			log.Done(0, err)
		}
	}
	return err
}

// writeJournal replaces the journal of a learner, and returns the learner as read does.
func (left *leftover) writeJournal(id uint16, records []paxos.Record,
	deliver func(*paxos.Delivery)) (*paxos.Learner, error) {
	file := left.w.plan.file
	s := statedir.NewState(left.disk, stateDir, file.Cluster, file.Group, id)
	if err := s.MarkSessions(file); err != nil { // the learner may not have come to that
		return nil, err
	}
	sink, err := wal.NewSink(left.storeOf(file, id, cluster.Learner), left.logConfig(file, id))
	for i := 0; i < len(records) && err == nil; i++ {
		err = sink.Add(&records[i])
	}
	if err == nil {
		err = sink.Close()
	}
	if err != nil {
		return nil, err
	}
	l, _, err := left.read(file, id, deliver)
	return l, err
}
