package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/shell/frozen"
	"wirepaxos/paxos/transfer"
	"wirepaxos/paxos/wal"
)

// JournalConfig is the argument of OpenJournal.
type JournalConfig struct {
	File     *cluster.File
	Log      *NodeLog
	Acceptor *paxos.Acceptor // of the same node; nil: there is none
	State    transfer.State  // nil: there is no application
	Service  Service         // nil: State is that of a bare log
	Now      paxos.Time
}

// Service is the part of a node.Service that its journal asks for.
type Service interface {
	// Database returns nil if the state is in memory.
	Database() DiskState
	// ApplyTime returns the time spent applying values since the start, replay included.
	ApplyTime() paxos.Time
	// KeepsEvents reports whether it keeps events for followers. A snapshot then has all of
	// those, and the log only what a learner lacks.
	KeepsEvents() bool
	// Canceled returns an error once the start should end. OpenJournal then fails, and records no
	// loss.
	Canceled() error
}

// bareLog is the Service of a learner that runs none.
type bareLog struct{}

func (bareLog) Database() DiskState   { return nil }
func (bareLog) ApplyTime() paxos.Time { return 0 }
func (bareLog) KeepsEvents() bool     { return false }
func (bareLog) Canceled() error       { return nil }

// OpenJournal restores a learner and its application from their checkpoint and the log.
func OpenJournal(c *JournalConfig, l *paxos.Learner) (*Journal, error) {
	j, s := newJournal(c), c.Log.Dir
	same, err := s.SameSessions(c.File)
	if err == nil {
		j.Loss, err = ReadLoss(s, cluster.Learner, c.Log.Config.Identity.Node)
	}
	if err == nil {
		err = c.Log.openForLearner(j.Loss)
	}
	var found Checkpoint
	if err == nil {
		if lost := j.lostByDatabase(); lost != nil && same {
			err = j.keepCheckpoint(lost)
		} else {
			found, err = j.restoreCheckpoint(c.File, l, same)
		}
	}
	if found.Corruption != nil {
		err = j.Loss.setAsideCheckpoint(found.Corruption)
	}
	if found.Unreadable != nil {
		err = j.keepUnread(found.Unreadable)
	}
	if err == nil {
		j.nodeLog.space.checkpoint.Store(found.Size)
		j.Repaired = found.Repaired
		j.due.wanted = j.due.wanted || found.Repaired != nil
		j.due.level = l.Level()
		j.last.size = found.Size
		j.last.at = l.SavedBelow()
		j.last.limit = j.logLimit(j.last.size)
		err = j.replay(c, l, same)
	}
	if err == nil && j.disk != nil {
		err = j.adoptDatabase()
	}
	if err == nil {
		err = j.nodeLog.Convert(l.SavedBelow())
	}
	if err == nil {
		j.Corruption = j.Loss.Err()
		j.Resumed = !j.Loss.Pending() && l.SavedBelow() > 0
		mark := s.MarkSessions
		if at, _, _ := l.Delivered(); at > 0 && at <= paxos.Instance(c.File.First) {
			mark = s.MarkBeginning // it has delivered nothing of this cluster yet
		}
		err = mark(c.File)
	}
	return j, err
}

func newJournal(c *JournalConfig) *Journal {
	j := &Journal{nodeLog: c.Log, State: c.State, marks: make([]mark, 0, maxMarks)}
	j.opening.at = c.Now
	j.due.segment = int64(c.Log.Config.Segment)
	j.stall = stall{
		timeout:          stallTimeouts * paxos.Time(c.File.Timing.LeaderTimeout),
		maxUnsynced:      paxos.Instance(c.File.Window / 2),
		maxUnsyncedBytes: uint64(min(int64(c.Log.Config.Memory), c.File.ValueBytes) / 2),
	}
	j.service = c.Service
	if j.service == nil {
		j.service = bareLog{}
	}
	j.disk = j.service.Database()
	j.prefersLog = j.disk != nil || j.service.KeepsEvents()
	a := c.Acceptor
	j.voted = func(r *paxos.Record) bool { return a != nil && a.Holds(r.Instance, r.Data) }
	j.save.work = wal.NewWork(fmt.Sprintf("learner %d", c.Log.Config.Identity.Node),
		"cannot shorten its journal", func() error {
			err := frozen.Use(j.save.write, j.writeCheckpoint)
			j.next.limit = j.logLimit(j.next.size)
			return err
		})
	return j
}

func (j *Journal) writeCheckpoint(application frozen.Write) error {
	if err := j.nodeLog.checkpointFits(); err != nil {
		return err
	}
	space := &j.nodeLog.space
	defer space.saving.Store(0)
	err := j.nodeLog.Dir.Replace(CheckpointFile, func(w io.Writer) error {
		return wal.SaveCheckpoint(countingWriter{w, &space.saving}, &j.save.learner, application)
	})
	j.next.size = space.saving.Load()
	if err == nil || j.next.size > space.checkpoint.Load() { // a failed one shows a lower bound
		space.checkpoint.Store(j.next.size)
	}
	return err
}

// SettingsMismatch returns the error for a learner whose state was written with other settings than
// f has. Replay would produce a different history.
func SettingsMismatch(f *cluster.File) error {
	return fmt.Errorf("its state was made with other sessions, session_idle, distance or first "+
		"acceptors than %s names: start it with the file of the other nodes. If window was "+
		"changed on all machines, set distance to the old window", f.Name)
}

// Checkpoint describes the checkpoint that a start found.
type Checkpoint struct {
	Size       int64
	Corruption error // it is damaged, and stays on disk
	Unreadable error // the disk cannot read it now
	Repaired   error // it is damaged, and parity has made up for that
}

// restoreCheckpoint loads the checkpoint, if there is an intact one, into l and the application.
// same is the result of statedir.State.SameSessions.
func (j *Journal) restoreCheckpoint(f *cluster.File, l *paxos.Learner,
	same bool) (c Checkpoint, err error) {
	s, app := j.nodeLog.Dir, j.State
	verified, fault, err := verifyCheckpoint(s, j.service)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return c, nil
	case err != nil:
		return c, err
	case isUnread(fault):
		return Checkpoint{Unreadable: fmt.Errorf("its checkpoint cannot be read: %w", fault)}, nil
	case fault != nil:
		return Checkpoint{Corruption: fault}, nil
	case !same:
		return c, SettingsMismatch(f)
	}
	file, err := s.Open(CheckpointFile)
	if err != nil {
		return c, err
	}
	defer file.Close()
	learner, application, err := wal.ReadCheckpoint(file)
	if err == nil {
		err = l.Restore(&learner)
	}
	if l.Outdated() != nil {
		return c, nil // the other roles start, and nothing on the disk changes
	}
	if err == nil && app != nil {
		err = app.Restore(application)
	}
	if err != nil {
		err = fmt.Errorf("its checkpoint in %s cannot be restored: %w", s.Dir(), err)
	}
	c.Size = verified.Size
	if verified.Repaired {
		c.Repaired = &wal.DamageError{File: checkpointPath(s), Offset: verified.Offset}
	}
	return c, err
}

// replay redelivers the instances after the checkpoint, up to the first that the log lacks. That is
// a loss if the learner once had it on disk.
func (j *Journal) replay(c *JournalConfig, l *paxos.Learner, same bool) error {
	out := outbox.NewOutboxOf(0, 0) // replies are discarded
	each := func(record *paxos.Record) error {
		if !same {
			return SettingsMismatch(c.File)
		}
		l.Redeliver(record, out)
		return j.service.Canceled()
	}
	log, found := j.nodeLog.WAL, j.nodeLog.found
	log.NoteCheckpoint(j.last.at)
	if err := j.replayOld(each, same); err != nil || !log.Shared() {
		return err
	}
	history := found.History(l.SavedBelow())
	j.due.growth = -history.Bytes()
	if err := history.Replay(each); err != nil {
		return err
	}
	at := l.SavedBelow()
	if at >= found.Saved() || l.Outdated() != nil {
		return nil
	}
	cause := cmp.Or(found.Hole(at),
		fmt.Errorf("%s or a segment is missing or old", checkpointPath(j.nodeLog.Dir)))
	return j.Loss.begin(fmt.Errorf("%w: its state ends at instance %d, and had reached %d", cause,
		at, found.Saved()))
}
