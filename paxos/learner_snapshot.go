package paxos

import (
	"errors"

	"wirepaxos/paxos/internal/core/checkpoint"
	"wirepaxos/paxos/internal/core/lineage"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/session"
	"wirepaxos/paxos/internal/core/wire"
)

// Snapshot installation. A learner below the low watermark, after a long outage or at a start with
// a trimmed log, cannot be repaired from the acceptors. It needs a snapshot from another learner:
// position, count and hash of delivered values, log clock, membership and client sessions. Delivery
// waits for all of it, since an empty session table would deliver retries twice.
//
// Package node runs the snapshot transfer, including the application's state, and calls in order:
//
//	Away      trimming should not wait for this learner during the transfer
//	Freeze    the learner's part of the snapshot has arrived; delivery stops
//	Thaw      the application has installed its part
//	CatchUp   repeatedly: what the sender has delivered since the snapshot
//	Away      the rest comes from the acceptors; trimming waits for this learner again

// snapshotState tracks a learner's need for a snapshot, and its installation.
type snapshotState struct {
	told     bool          // EventBehind was emitted
	stuck    bool          // no other learner has answered for long
	incoming session.Table // the sessions that Freeze loaded
	head     checkpoint.Head

	quarantined bool   // the application's state is wrong: see Quarantine
	frozen      bool   // a snapshot is being installed; nothing is delivered
	missed      uint64 // values lost to the application; delivery has ended
}

// snapshotFlags returns the flags of a Hi that say how a learner takes part in transfers.
func (cfg *LearnerConfig) snapshotFlags() (flags uint8) {
	if cfg.NoGaps && !cfg.TakesAll {
		flags |= wire.FlagLast
	}
	if cfg.Plain {
		flags |= wire.FlagPlain
	} else if cfg.TakesAll {
		flags |= wire.FlagValues
	}
	return flags
}

// Behind reports whether the learner needs a snapshot.
func (l *Learner) Behind() bool {
	return l.window.Low() > l.window.Next() || l.snapshot.quarantined
}

// Away sets whether the leader may evict this learner, so that trimming does not wait for it. A
// change is reported at once.
func (l *Learner) Away(away bool, out *Outbox) {
	if l.Ended() {
		l.end(out)
		return
	}
	l.register.SetAway(away, out)
}

// Counts reports whether the low watermark waits for this learner again after Away.
func (l *Learner) Counts() bool { return l.register.IsBack() && !l.Behind() }

// Quarantine stops delivery because the application's state is wrong. The learner is Behind until
// Thaw, and also accepts a snapshot at its own position.
func (l *Learner) Quarantine() { l.snapshot.quarantined, l.snapshot.frozen = true, true }

// Quarantined reports whether Quarantine was called since the last Thaw.
func (l *Learner) Quarantined() bool { return l.snapshot.quarantined }

// Freeze validates and stages a snapshot, and stops delivery until Thaw. It fails if the snapshot
// is not ahead of this learner, is unreadable, or comes from a log that has forked.
func (l *Learner) Freeze(s *LearnerState) error {
	next, t := l.window.Next(), &l.snapshot
	replacesWrongState := s.Instance == next && t.quarantined
	if s.Instance <= next && !replacesWrongState { // it would deliver twice
		return errors.New("the checkpoint is older than this learner's state")
	}
	var err error
	t.head, err = l.readState(s, &t.incoming)
	if err != nil {
		return err
	}
	log := lineage.Log{Values: s.Values, Hash: s.Hash, Terms: t.head.Terms}
	if !l.history.Precedes(next, &log, s.Instance) { // K4
		l.history.NoteFork(next, 0)
		return errors.New("the checkpoint is of another history than this learner's state")
	}
	t.frozen = true
	return nil
}

// Thaw installs the snapshot that Freeze staged, and resumes delivery. If that would skip values
// that the application must not miss, delivery ends instead, and the learner unregisters so that
// trimming does not wait for it.
func (l *Learner) Thaw(s *LearnerState, from NodeID, out *Outbox) {
	l.snapshot.frozen, l.snapshot.quarantined = false, false
	missed := s.Values - l.history.Values()
	if missed != 0 && l.cfg.NoGaps && !l.cfg.TakesAll {
		l.snapshot.missed = missed
		l.Leave(out)
		outbox.Emit(out, Event{Kind: EventMissed, Count: int(missed)})
		return
	}
	t := &l.snapshot
	l.sessions, t.incoming = t.incoming, l.sessions
	l.install(s, &t.head)
	if !l.group.Durable { // else the new position is not on disk yet
		l.register.RenewNow()
	}
	t.told, t.stuck = false, false
	l.Counters.Transfers++
	outbox.Emit(out, Event{Kind: EventRestored, Instance: s.Instance, Node: from})
}

// CatchUp delivers, in order, instances that another learner has delivered, and returns how many
// records it consumed. It skips those already delivered, and stops when the journal is full.
func (l *Learner) CatchUp(records []Record, out *Outbox) (n int) {
	if l.Forked() {
		return 0
	}
	for ; n < len(records); n++ {
		r := &records[n]
		if r.Instance != l.window.Next() {
			continue
		}
		if !l.mayDeliver(r.Data, out) {
			break
		}
		l.deliverBatch(r.Instance, r.Data, out)
		l.window.SkipTo(r.Instance + 1)
		l.Counters.Instances++
		l.Counters.CaughtUp++
	}
	l.replies.Flush(l.window.Next(), out)
	return n
}

// Copy sets whether everything delivered goes into Outbox.Log, for another learner to catch up.
// With a journal it does so anyway.
func (l *Learner) Copy(on bool) { l.copied = on }

// Alone sets whether snapshot requests have gone unanswered for a long time.
func (l *Learner) Alone(alone bool, out *Outbox) {
	if alone && !l.snapshot.stuck {
		outbox.Emit(out, Event{Kind: EventNoState, Instance: l.window.Next()})
	}
	l.snapshot.stuck = alone
}

// Frozen reports whether delivery has stopped since Freeze.
func (l *Learner) Frozen() bool { return l.snapshot.frozen }

// Stuck reports whether delivery has stopped: no other learner answers, or it has ended.
func (l *Learner) Stuck() bool {
	lacksSnapshot := l.Behind() && l.snapshot.stuck
	return lacksSnapshot || l.Ended()
}
