package paxos

import (
	"encoding/binary"
	"errors"

	"wirepaxos/paxos/internal/logclock"
	"wirepaxos/paxos/internal/outbox"
	"wirepaxos/paxos/internal/session"
	"wirepaxos/paxos/internal/wire"
)

// The journal and checkpoints of a durable learner (Members.Durable).
//
// The journal is the learner's log of delivered instances, written through Outbox.Log. Replies do
// not wait for the disk, but the low watermark does: the learner reports only what is on disk, and
// acceptors keep the rest. Checkpoints periodically replace the start of the journal.

// LearnerState is a learner's part of a checkpoint or snapshot, without the application's state.
type LearnerState struct {
	Instance   Instance // everything below is delivered
	Values     uint64   // delivered
	Hash       uint64   // over these values
	Generation uint32   // the latest session generation issued
	Sessions   []byte   // 168-byte entries (see WIRE.md): metadata first, then sessions
}

// journalState is a learner's bookkeeping for its journal.
type journalState struct {
	saved     Instance // everything below is on disk
	deliverAt Time     // when to retry a delivery that backpressure stopped
	copied    bool     // deliveries go into Outbox.Log even without durable storage
}

// journalRetry is the delay before delivery is retried after backpressure.
const journalRetry Time = 1e6

// mayDeliver appends an instance to the journal before its delivery. It reports false if the
// journal or the application is full; delivery then waits.
func (l *Learner) mayDeliver(i Instance, value []byte, out *Outbox) bool {
	return l.canApply(value) && (l.cfg.Takes == nil || l.cfg.Takes(len(value))) &&
		(!l.cfg.Members.Durable && !l.journal.copied ||
			outbox.Log(out, Record{Kind: RecordAccept, Instance: i, Data: value}))
}

// Saved notes that everything delivered below an instance is on disk.
func (l *Learner) Saved(i Instance) { l.journal.saved = max(l.journal.saved, i) }

// SavedBelow returns the instance below which everything delivered is on disk.
func (l *Learner) SavedBelow() Instance { return l.journal.saved }

// reported returns the delivered watermark that others may rely on.
func (l *Learner) reported() Instance {
	if l.cfg.Members.Durable {
		return l.journal.saved
	}
	return l.next
}

// State copies the learner's state. Sessions are appended to buffer.
func (l *Learner) State(buffer []byte) LearnerState {
	n := len(buffer)
	buffer = append(buffer, make([]byte, l.stateSize())...)
	l.saveState(buffer[n:])
	return LearnerState{Instance: l.next, Values: l.count, Hash: l.hash,
		Generation: l.sessions.Opened, Sessions: buffer[n:]}
}

// Restore loads a checkpoint into a new learner. Call Redeliver for each journal record next, and
// then Step. If Restore fails with the error of Outdated, those do nothing.
func (l *Learner) Restore(s *LearnerState) error {
	head, err := l.readState(s, &l.sessions)
	if err != nil {
		return err
	}
	l.takeHead(&head, s.Instance)
	l.next, l.high, l.journal.saved, l.count, l.hash =
		s.Instance, s.Instance, s.Instance, s.Values, s.Hash
	return nil
}

// readState loads the sessions of a checkpoint into t, and returns its metadata.
func (l *Learner) readState(s *LearnerState, t *session.Table) (h stateHead, err error) {
	h.members = l.cfg.Members.FirstMembership()
	t.Reset(s.Generation)
	b, ok, roster := s.Sessions, true, []byte(nil)
	for ; ok && len(b) >= session.EntrySize && le.Uint64(b) == 0; b = b[session.EntrySize:] {
		if le.Uint64(b[8:]) == rosterMark {
			roster = append(roster, b[rosterOffset:session.EntrySize]...)
		} else if time, isTime := logclock.Load(b); isTime {
			h.time = time
		} else if level, isLevel := loadLevel(b); isLevel {
			h.level = level
			h.terms.load(b)
		} else {
			h.members, ok = wire.DecodeMembership(b[8:session.EntrySize])
		}
	}
	if ok && roster != nil {
		h.roster, ok = wire.DecodeRoster(roster)
	}
	if h.terms.n == 0 { // from release 0.2.0: the current term began at an unknown position
		h.terms.ballot = h.time.Ballot
	}
	if !ok || !t.Load(b) {
		err = errors.New("the checkpoint has more sessions than `sessions` of the cluster file, or " +
			"damaged ones")
	} else if !l.reaches(h.level) {
		err = l.Outdated()
	}
	return h, err
}

// Redeliver replays an instance of the journal to an application that has loaded the checkpoint. It
// ignores records that are not next: the checkpoint covers them, or they follow a gap that a
// snapshot closed.
func (l *Learner) Redeliver(r *Record, out *Outbox) {
	if r.Instance != l.next || !l.canApply(r.Data) {
		return
	}
	out.Reset()
	if r.Incarnation != 0 {
		l.beginCluster() // an earlier cluster began here
	}
	l.deliverBatch(r.Instance, r.Data, out)
	l.next++
	l.high, l.journal.saved = max(l.high, l.next), l.next
}

// takeHead adopts the metadata of a checkpoint at instance i. It ignores the membership and the
// roster of a previous cluster.
func (l *Learner) takeHead(h *stateHead, i Instance) {
	l.time, l.levels.level = h.time, h.level
	l.history.terms = h.terms
	if i > l.cfg.Members.First {
		l.voters.Set(h.members, &l.acceptor)
		l.roster = h.roster
	}
}

// A checkpoint stores time, membership, feature level, terms and roster before the sessions, in
// metadata entries with client id 0. Metadata that still has its initial value is omitted.

// stateSize returns the length of a checkpoint's metadata and sessions.
func (l *Learner) stateSize() int {
	n := (l.sessions.Len + rosterEntries(l.roster)) * session.EntrySize
	if l.time != (logclock.Learner{}) {
		n += session.EntrySize
	}
	if l.voters.Membership.Epoch != FirstEpoch {
		n += session.EntrySize
	}
	return n + l.history.terms.entries(l.levels.level)*session.EntrySize
}

// saveState writes metadata and sessions to b, which has stateSize bytes, and returns their length.
func (l *Learner) saveState(b []byte) (n int) {
	if l.time != (logclock.Learner{}) {
		l.time.Save(b[:session.EntrySize])
		n = session.EntrySize
	}
	if l.voters.Membership.Epoch != FirstEpoch {
		clear(b[n : n+session.EntrySize])
		l.voters.Membership.Encode(b[n+8:])
		n += session.EntrySize
	}
	for k := range l.history.terms.entries(l.levels.level) {
		saveLevel(l.levels.level, b[n:n+session.EntrySize])
		l.history.terms.save(b[n:], k)
		n += session.EntrySize
	}
	n += saveRoster(l.roster, b[n:])
	return n + l.sessions.Save(b[n:])
}

// stateHead is the metadata of a checkpoint.
type stateHead struct {
	time    logclock.Learner
	members Membership
	roster  Roster
	level   Level
	terms   terms
}

var le = binary.LittleEndian
