package paxos

import (
	"errors"

	"wirepaxos/paxos/internal/outbox"
	"wirepaxos/paxos/internal/session"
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
	low      Instance      // the highest low watermark heard of
	told     bool          // EventBehind was emitted
	stuck    bool          // no other learner has answered for long
	incoming session.Table // the sessions that Freeze loaded
	head     stateHead

	quarantined bool   // the application's state is wrong: see Quarantine
	frozen      bool   // a snapshot is being installed; nothing is delivered
	missed      uint64 // values lost to the application; delivery has ended
}

// onLow notes a low watermark. Acceptors that know it cannot retransmit anything below.
func (l *Learner) onLow(low Instance) {
	if low > l.snapshot.low {
		l.snapshot.low = low
		l.high = max(l.high, low)
	}
}

// Away sets whether the leader may evict this learner, so that trimming does not wait for it. A
// change is reported at once.
func (l *Learner) Away(away bool, out *Outbox) {
	r, flag := &l.register, uint8(0)
	if away {
		flag = FlagAway
	}
	if l.Ended() {
		l.end(out)
		return
	}
	if r.away == flag {
		return
	}
	r.away, r.noticed = flag, false
	if l.leader != 0 {
		l.hi(l.leader, 0, out)
	}
}

// Counts reports whether the low watermark waits for this learner again after Away.
func (l *Learner) Counts() bool {
	return l.register.away == 0 && l.register.noticed && !l.Behind()
}

// Quarantine stops delivery because the application's state is wrong. The learner is Behind until
// Thaw, and also accepts a snapshot at its own position.
func (l *Learner) Quarantine() { l.snapshot.quarantined, l.snapshot.frozen = true, true }

// Quarantined reports whether Quarantine was called since the last Thaw.
func (l *Learner) Quarantined() bool { return l.snapshot.quarantined }

// Freeze validates and stages a snapshot, and stops delivery until Thaw. It fails if the snapshot
// is not ahead of this learner, is unreadable, or comes from a log that has forked.
func (l *Learner) Freeze(s *LearnerState) error {
	// Going back would deliver twice.
	if s.Instance < l.next || s.Instance == l.next && !l.snapshot.quarantined {
		return errors.New("the checkpoint is older than this learner's state")
	}
	var err error
	l.snapshot.head, err = l.readState(s, &l.snapshot.incoming)
	if err == nil {
		err = l.checkAncestry(s, &l.snapshot.head.terms)
	}
	l.snapshot.frozen = l.snapshot.frozen || err == nil
	return err
}

// Thaw installs the snapshot that Freeze staged, and resumes delivery. If that would skip values
// that the application must not miss, delivery ends instead, and the learner unregisters so that
// trimming does not wait for it.
func (l *Learner) Thaw(s *LearnerState, from NodeID, out *Outbox) {
	l.snapshot.frozen, l.snapshot.quarantined = false, false
	if missed := s.Values - l.count; missed != 0 && l.cfg.NoGaps && !l.cfg.TakesAll {
		l.snapshot.missed = missed
		l.Leave(out)
		outbox.Emit(out, Event{Kind: EventMissed, Count: int(missed)})
		return
	}
	t := &l.snapshot
	l.sessions, t.incoming = t.incoming, l.sessions
	l.takeHead(&t.head, s.Instance)
	l.next, l.count, l.hash = s.Instance, s.Values, s.Hash
	l.high = max(l.high, l.next)
	if !l.cfg.Members.Durable { // else the new position is not on disk yet
		l.register.renewal, l.register.next = 0, 0 // report it at once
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
	for n = range records {
		r := &records[n]
		if r.Instance != l.next {
			continue
		}
		if !l.mayDeliver(r.Instance, r.Data, out) {
			l.replies.Flush(l.next, out)
			return n
		}
		l.deliverBatch(r.Instance, r.Data, out)
		l.next++
		l.Counters.Instances++
		l.Counters.CaughtUp++
	}
	l.high = max(l.high, l.next)
	l.replies.Flush(l.next, out)
	return len(records)
}

// Copy sets whether everything delivered goes into Outbox.Log, for another learner to catch up.
// With a journal it does so anyway.
func (l *Learner) Copy(on bool) { l.journal.copied = on }

// Alone sets whether snapshot requests have gone unanswered for a long time.
func (l *Learner) Alone(alone bool, out *Outbox) {
	if alone && !l.snapshot.stuck {
		outbox.Emit(out, Event{Kind: EventNoState, Instance: l.next})
	}
	l.snapshot.stuck = alone
}

// Frozen reports whether delivery has stopped since Freeze.
func (l *Learner) Frozen() bool { return l.snapshot.frozen }

// Leader returns the proposer that leads, as far as this learner knows; 0: none.
func (l *Learner) Leader() NodeID { return l.leader }

// High returns the instance above the highest that the learner has heard of.
func (l *Learner) High() Instance { return l.high }

// Behind reports whether the learner needs a snapshot.
func (l *Learner) Behind() bool { return l.snapshot.low > l.next || l.snapshot.quarantined }

// Stuck reports whether delivery has stopped: no other learner answers, or it has ended.
func (l *Learner) Stuck() bool { return l.Behind() && l.snapshot.stuck || l.Ended() }

// Missed returns how many values the application missed, for which delivery has stopped.
func (l *Learner) Missed() uint64 { return l.snapshot.missed }

// Sessions returns the number of client sessions.
func (l *Learner) Sessions() int { return l.sessions.Len }

// Expects reports whether the learner may still deliver a value that a client has sent. It will not
// if a snapshot covered the value.
func (l *Learner) Expects(client ClientID, generation uint32, sequence uint64) bool {
	return l.sessions.Expects(client, generation, sequence)
}
