package storage

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync/atomic"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/remedy"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/wal"
)

// Unread is what a start could not read of a node's files. These stay as they are. The node runs
// without them, so that its peers can heal it, and tries them again for as long as it needs them.
// wal/FORMAT.md, "Files that cannot be read", has the rules.
type Unread struct {
	causes   []error
	rereads  []func() error // of each cause; nil: the disk has read it
	work     *wal.Work
	readable atomic.Pointer[error]

	// A leader that lasts has a quorum without this node.
	ballot paxos.Ballot
	since  paxos.Time
}

// lastingTimeouts is twice the leader timeouts after which a leader without a quorum steps down.
const lastingTimeouts = 8

func (l *NodeLog) addUnread(cause error, reread func() error) {
	if l.Unread == nil {
		l.Unread = &Unread{}
		l.Unread.work = wal.NewWork(fmt.Sprint("node ", l.Config.Identity.Node),
			"runs without a part of its files", l.Unread.reread)
	}
	u := l.Unread
	u.causes, u.rereads = append(u.causes, cause), append(u.rereads, reread)
}

func (u *Unread) reread() (err error) {
	for i, reread := range u.rereads {
		if err = reread(); err == nil {
			why := fmt.Errorf("the disk reads again what it could not read at the start (%w): "+
				"restart the process, and nothing is lost", u.causes[i])
			u.readable.Store(&why)
			return nil
		}
	}
	return err
}

// Retry tries the files again, unless the last try still runs. start runs work off the loop.
func (u *Unread) Retry(now paxos.Time, start func(*wal.Work)) {
	u.work.Ended(now)
	if u.Err() == nil && !u.work.Running() {
		u.work.Begin(start)
	}
}

// Err says that the node must restart, since a retry has succeeded. It is safe for concurrent use,
// and u may be nil.
func (u *Unread) Err() error {
	if u == nil || u.readable.Load() == nil {
		return nil
	}
	return *u.readable.Load()
}

// Hear looks at the messages of a role while the log is paused. It resumes the log once one leader
// has sent heartbeats for so long that it must have a quorum: the others can then readmit the
// acceptor.
func (l *NodeLog) Hear(in []paxos.Message, leaderTimeout paxos.Time) {
	u := l.Unread
	for i := 0; i < len(in) && l.WAL.Paused(); i++ {
		switch m := &in[i]; {
		case m.Kind != wire.KindHeartbeat || m.Ballot < u.ballot:
		case m.Ballot > u.ballot:
			u.ballot, u.since = m.Ballot, m.Sent
		case m.Sent-u.since >= lastingTimeouts*leaderTimeout:
			l.WAL.Resume()
			l.dirty = true
		}
	}
}

// IsHeld reports whether the log has been paused, and its first group commit is not on disk yet.
// The acceptor must be silent until then, since that group commit has its new identity (M6).
func (l *NodeLog) IsHeld() bool { return l.wasPaused && l.WAL.Growth() == 0 }

// verifyCheckpoint reads a node's checkpoint to its end. A second try is cheaper than a start
// without it. app may cancel that.
func verifyCheckpoint(s *statedir.State, app Service) (v wal.Verified, fault, err error) {
	for range 2 {
		var file io.ReadCloser
		file, err = s.Open(CheckpointFile)
		if err != nil {
			return v, nil, withRemedy(checkpointPath(s), err)
		}
		v, fault = wal.VerifyCheckpoint(file, untilCanceled{app})
		file.Close()
		if err := app.Canceled(); err != nil {
			return v, nil, err
		}
		if !isUnread(fault) {
			break
		}
	}
	return v, fault, nil
}

// untilCanceled discards what is written, until the start of an application is canceled.
type untilCanceled struct{ app Service }

func (u untilCanceled) Write(b []byte) (int, error) {
	if err := u.app.Canceled(); err != nil {
		return 0, err
	}
	return len(b), nil
}

// withRemedy adds advice to an error of a file operation. It returns nil for nil.
func withRemedy(path string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %s", err, remedy.For(path, err))
}

func checkpointPath(s *statedir.State) string {
	return filepath.Join(s.Dir(), s.Base()+"."+CheckpointFile)
}

// isUnread reports whether an error from reading a checkpoint says nothing about its content.
func isUnread(err error) bool { return err != nil && !errors.Is(err, wal.ErrCheckpoint) }

// keepUnread starts a learner without a checkpoint that cannot be read now.
func (j *Journal) keepUnread(cause error) error {
	j.nodeLog.addUnread(cause, func() error {
		_, fault, err := verifyCheckpoint(j.nodeLog.Dir, bareLog{})
		if err == nil && isUnread(fault) {
			return cause
		}
		return err
	})
	return j.keepCheckpoint(cause)
}

// keepCheckpoint starts a learner without its checkpoint. The next start may be able to use that,
// so it stays until the learner has caught up with a leader.
func (j *Journal) keepCheckpoint(cause error) error {
	j.opening.keeps = true
	return j.Loss.begin(cause)
}

// HeldBy says why the acceptor is silent while IsHeld.
func (l *NodeLog) HeldBy() string {
	return fmt.Sprintf("%v, and its last votes may be there. It goes on when the disk reads that "+
		"again, or rejoins when the others have a leader", l.Unread.causes[0])
}
