package paxos

import (
	"errors"
	"slices"
	"strconv"

	"wirepaxos/paxos/internal/core/checkpoint"
	"wirepaxos/paxos/internal/core/lineage"
	"wirepaxos/paxos/internal/core/session"
	"wirepaxos/paxos/internal/core/wire"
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

// Saved notes that everything delivered below an instance is on disk.
func (l *Learner) Saved(i Instance) { l.register.NoteSaved(i) }

// SavedBelow returns the instance below which everything delivered is on disk.
func (l *Learner) SavedBelow() Instance { return l.register.Saved() }

// State copies the learner's state. Sessions are appended to buffer.
func (l *Learner) State(buffer []byte) LearnerState {
	log, start := l.history.Log(), len(buffer)
	head := checkpoint.Head{Time: l.time, Members: l.Members(), Level: l.Level(), Terms: log.Terms,
		Roster: l.roster, Run: l.run}
	buffer = slices.Grow(head.Append(buffer), l.sessions.Len*session.EntrySize)
	end := len(buffer) + l.sessions.Save(buffer[len(buffer):cap(buffer)])
	return LearnerState{Instance: l.window.Next(), Values: log.Values, Hash: log.Hash,
		Generation: l.sessions.Opened, Sessions: buffer[start:end]}
}

// Restore loads a checkpoint into a new learner. Call Redeliver for each journal record next, and
// then Step. If Restore fails with the error of Outdated, those do nothing.
func (l *Learner) Restore(s *LearnerState) error {
	head, err := l.readState(s, &l.sessions)
	if err != nil {
		return err
	}
	l.install(s, &head)
	l.Saved(s.Instance)
	return nil
}

// readState loads the sessions of a checkpoint into t, and returns its metadata.
func (l *Learner) readState(s *LearnerState, t *session.Table) (checkpoint.Head, error) {
	t.Reset(s.Generation)
	head, sessions, ok := checkpoint.Read(s.Sessions, l.group.FirstMembership())
	switch {
	case ok && len(sessions)/session.EntrySize > l.cfg.Sessions:
		return head, errors.New("the checkpoint has more sessions than `sessions` of the cluster " +
			"file allows: set it to what it was, at least " +
			strconv.Itoa(len(sessions)/session.EntrySize))
	case !ok || !t.Load(sessions):
		return head, errors.New("the checkpoint has a damaged membership or session")
	case !l.level.Require(head.Level):
		return head, l.Outdated()
	}
	return head, nil
}

// install adopts a checkpoint, apart from its sessions. It ignores the membership and the roster of
// a previous cluster.
func (l *Learner) install(s *LearnerState, h *checkpoint.Head) {
	l.window.SkipTo(s.Instance)
	l.history.Restore(&lineage.Log{Values: s.Values, Hash: s.Hash, Terms: h.Terms})
	l.level.Restore(h.Level)
	l.time = h.Time
	l.run = h.Run
	l.timeSessions()
	if s.Instance > l.group.First {
		l.group.Set(h.Members, &l.group.Acceptor)
		l.roster = h.Roster
	}
}

// Redeliver replays an instance of the journal to an application that has loaded the checkpoint. It
// ignores records that are not next: the checkpoint covers them, or they follow a gap that a
// snapshot closed.
func (l *Learner) Redeliver(r *Record, out *Outbox) {
	if r.Instance != l.window.Next() || !l.level.Admits(r.Data) {
		return
	}
	out.Reset()
	if r.Incarnation != 0 {
		l.beginCluster() // an earlier cluster began here
	}
	l.deliverBatch(r.Instance, r.Data, out)
	l.window.SkipTo(r.Instance + 1)
	l.Saved(r.Instance + 1)
}

// Contradicts reports whether the states of two learners prove that they delivered different logs.
// later has delivered at least as many instances as l. At the same instance any difference is
// proof. Otherwise only state that the instances in between cannot have changed is compared.
func (l *Learner) Contradicts(later *Learner) bool {
	next, log := l.window.Next(), later.history.Log()
	if !l.history.Precedes(next, &log, later.window.Next()) ||
		l.sessions.Opened > later.sessions.Opened || l.time.Now > later.time.Now ||
		!wire.Covers(later.Level(), l.Level()) || l.Members().Epoch > later.Members().Epoch {
		return true
	}
	if next == later.window.Next() && (l.time != later.time ||
		l.sessions.Opened != later.sessions.Opened || l.sessions.Len != later.sessions.Len ||
		l.Level() != later.Level() || l.Members() != later.Members()) {
		return true
	}
	return l.sessions.Contradicts(&later.sessions, next)
}
