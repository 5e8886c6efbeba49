package sim

import (
	"bytes"
	"encoding/binary"
	"slices"

	"wirepaxos/paxos"
)

// The seed of a history chooses what its ledger is like. These checks then hold too:
//
//   - "database": a database gets each command once, and never stops its replica. The checkpoint
//     has no copy of its state.
//   - "events": all replicas emit the same events. A replica with events takes no snapshot while
//     the logs of all its peers reach back far enough (Q31).
//   - "replay": a restart would repeat only a few seconds of work.

// ledgerKind is the variant of the ledger that all members of a history run.
type ledgerKind struct {
	hasDatabase bool
	keepsEvents bool
	costNs      int64 // of a command
}

const (
	withDatabase = "histories with a database"
	withEvents   = "histories with events"
	withCost     = "histories whose commands take time"

	// replayBoundNs is the 2 s after which a checkpoint is due, and the commands that a new replica
	// admits before it knows their cost.
	replayBoundNs = 5 * s
)

func drawLedgerKind(w *world, r random) (k ledgerKind) {
	switch r.below(4) {
	case 0:
		k.hasDatabase = true
		w.features[withDatabase]++
	case 1:
		k.keepsEvents = true
		w.features[withEvents]++
	}
	if r.percent(30) {
		k.costNs = r.between(10*ms, 40*ms)
		w.features[withCost]++
	}
	return k
}

// applyForATick gives the state machine of a process the time since the last tick.
func (o *ordinary) applyForATick(v *place) {
	l, now := v.app, o.w.now
	if l.costNs == 0 {
		l.replica.Apply()
	} else {
		l.busyUntil = max(l.busyUntil, now-ordinaryTickNs)
		l.replica.ApplyWhile(func() int64 { return l.busyUntil },
			func() bool { return l.busyUntil <= now })
	}
	if err := l.replica.Failure(); err != nil && o.model.IsValid(v.directory) {
		o.w.suite.Fail("database", "%v stops: %v", v, err)
	}
	o.checkOmission(v)
	o.checkReplay(v)
	o.checkEventGap(v)
}

// checkOmission fails if the checkpoint of a replica with a database has a part of its state.
func (o *ordinary) checkOmission(v *place) {
	const probed = 8 // the first writes may precede the feature level for that
	file := v.syncedCheckpoint()
	if !o.kind.hasDatabase || file == nil || len(v.app.hashes) <= probed {
		return
	}
	if bytes.Contains(file.synced, binary.LittleEndian.AppendUint64(nil, v.app.hashes[probed])) {
		o.w.suite.Fail("database", "the checkpoint of %v has a copy of its database", v)
	}
}

// checkReplay fails if a process with a sound disk has worked for too long without a checkpoint.
func (o *ordinary) checkReplay(v *place) {
	l := v.app
	if v.disk.isImpaired() || o.kind.hasDatabase {
		l.unsavedNs = 0
	}
	if l.unsavedNs > replayBoundNs {
		o.w.suite.Fail("replay", "a restart of %v would replay for %d ms", v, l.unsavedNs/ms)
	}
}

// checkEventGap fails if a running replica has installed a snapshot, which has all events of a
// ring, although each of its peers could have sent its log.
func (o *ordinary) checkEventGap(v *place) {
	l := v.app
	from := l.delivered
	l.delivered, _, _ = roleOf[*paxos.Learner](v.machine, v.replicaID()).Delivered()
	wasRestored := l.wasRestored
	l.wasRestored = false
	if !o.kind.keepsEvents || !wasRestored || from == 0 {
		return
	}
	lacksLog := func(peer *place) bool {
		if peer == v || peer.member == 0 {
			return false
		}
		if !peer.up() || peer.app.startedAt > l.startedAt || peer.disk.isImpaired() {
			return true
		}
		return peer.logs[0].log.History(peer.logs[0].store, from) == nil
	}
	if !slices.ContainsFunc(o.places, lacksLog) {
		o.w.suite.Fail("events", "%v takes a snapshot, although all other logs "+
			"reach back to instance %d", v, from)
	}
}
