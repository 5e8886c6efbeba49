package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/transfer"
	"wirepaxos/paxos/wal"
)

// Journal is a learner's persistent state: a log of the delivered instances, and a checkpoint that
// replaces a prefix of it.
//
// A full, hung or failed disk does not stop the learner. It reports itself as lagging before the
// cluster has to wait for it. Once the write buffer is full, it delivers without journaling, which
// leaves a gap. When the disk recovers, a checkpoint closes the gap and the learner counts again.
type Journal struct {
	Log
	State      transfer.State // nil: there is no application
	marks      []mark
	Corruption error // why a part of the state is lost; nil: none is, or it is safe again
	Resumed    bool  // the start found state on disk, and no part of it is lost

	timed   timedState // State, or nil
	applied paxos.Time // its ApplyTime when the last checkpoint began
	size    int64      // of the last checkpoint of this run

	openedAt paxos.Time
	safeAt   paxos.Instance // a loss ends when all below is on disk; 0: not known yet

	save     *wal.Work
	saving   bool
	compacts bool               // the checkpoint in progress frees the journal before it
	learner  paxos.LearnerState // of the checkpoint in progress
	write    func(io.Writer) error
	saved    countingWriter

	// The number of gaps so far, and how many of them the last checkpoint and the one in progress
	// cover.
	gaps, covered, covers uint64
	transfers             uint64      // gaps caused by installing a snapshot
	level                 paxos.Level // cluster version of the last checkpoint

	stallTimeout paxos.Time // time without write progress until the disk counts as stalled
	stalled      bool
	lagging      bool // set by a stall with a backlog, until the journal is complete again

	// The backlog limits: half of what acceptors retain.
	maxUnsynced      paxos.Instance
	maxUnsyncedBytes uint64
}

// countingWriter counts what is written.
type countingWriter struct {
	w     io.Writer
	bytes int64
}

func (c *countingWriter) Write(b []byte) (int, error) {
	c.bytes += int64(len(b))
	return c.w.Write(b)
}

// mark maps a journal position to the delivered watermark that is durable once it is synced.
type mark struct {
	position uint64
	below    paxos.Instance
}

const (
	maxMarks       = 64
	stallTimeouts  = 2         // leader timeouts
	journalPauseNs = 2_000_000 // group commit delay: no reply waits for the journal

	// A checkpoint is due after 2 s of applying, and 1 s more for each 25 MB of its size.
	maxReplayNs, replayNsPerByte = 2e9, 40
)

// CheckpointFile is the suffix of a learner's checkpoint file.
const CheckpointFile = "checkpoint"

// JournalConfig is the argument of OpenJournal.
type JournalConfig struct {
	File      *cluster.File
	Dir       *cluster.State
	WAL       wal.Config
	OpenStore func(*cluster.State, cluster.Roles) (wal.Store, error)
	State     transfer.State // nil: there is no application
	Now       paxos.Time
}

// OpenJournal restores a learner and its application from their checkpoint and journal.
func OpenJournal(c *JournalConfig, l *paxos.Learner) (*Journal, error) {
	j := &Journal{State: c.State, marks: make([]mark, 0, maxMarks), openedAt: c.Now,
		stallTimeout:     stallTimeouts * paxos.Time(c.File.Timing.LeaderTimeout),
		maxUnsynced:      paxos.Instance(c.File.Window / 2),
		maxUnsyncedBytes: uint64(min(int64(c.WAL.Memory), c.File.ValueBytes) / 2)}
	j.timed, _ = c.State.(timedState)
	s, id := c.Dir, c.WAL.Identity.Node
	j.save = wal.NewWork(fmt.Sprintf("learner %d", id), "cannot shorten its journal",
		func() error {
			return s.Replace(CheckpointFile, func(w io.Writer) error {
				j.saved = countingWriter{w: w}
				return wal.WriteCheckpoint(&j.saved, &j.learner, j.write)
			})
		})
	same, err := s.SameSessions(c.File)
	if err == nil {
		j.Loss, err = ReadLoss(s, cluster.Learner, id)
	}
	if err == nil {
		j.level, j.Corruption, err = RestoreCheckpoint(c.File, s, l, j.State, same)
	}
	if j.Corruption != nil {
		err = j.Loss.setAsideCheckpoint(j.Corruption)
	}
	if err == nil {
		err = j.replay(c, l, same)
	}
	if err == nil {
		j.Corruption, j.Resumed = j.Loss.Err(), !j.Loss.Pending() && l.SavedBelow() > 0
		mark := s.MarkSessions
		if at, _, _ := l.Delivered(); at > 0 && at <= paxos.Instance(c.File.First) {
			mark = s.MarkBeginning // it has delivered nothing of this cluster yet
		}
		err = mark(c.File)
	}
	return j, err
}

// SettingsMismatch returns the error for a learner whose state was written with other settings than
// f has. Replay would produce a different history.
func SettingsMismatch(f *cluster.File) error {
	return fmt.Errorf("its state was made with other sessions, session_idle, distance or first "+
		"acceptors than %s names: start it with the file that all others have; if window has changed "+
		"on all machines, write the old one as distance", f.Name)
}

// RestoreCheckpoint loads the checkpoint, if there is one, into l and into app, which may be nil.
// It returns the checkpoint's cluster version. same is the result of s.SameSessions. A corrupt
// checkpoint stays on disk and is returned as corruption: the learner then needs a snapshot.
func RestoreCheckpoint(f *cluster.File, s *cluster.State, l *paxos.Learner, app transfer.State,
	same bool) (level paxos.Level, corruption, err error) {
	file, err := s.Open(CheckpointFile)
	if errors.Is(err, fs.ErrNotExist) {
		return level, nil, nil
	}
	if err != nil {
		return level, nil, err
	}
	corruption = wal.VerifyCheckpoint(file)
	file.Close()
	if errors.Is(corruption, wal.ErrCheckpoint) {
		return level, corruption, nil
	}
	if !same {
		return level, nil, SettingsMismatch(f)
	}
	file, err = s.Open(CheckpointFile)
	if err != nil {
		return level, nil, err
	}
	defer file.Close()
	learner, application, err := wal.ReadCheckpoint(file)
	if err == nil {
		err = l.Restore(&learner)
	}
	if l.Outdated() != nil {
		return level, nil, nil // the other roles start, and nothing on the disk changes
	}
	if err == nil && app != nil {
		err = app.Restore(application)
	}
	if err != nil {
		err = fmt.Errorf("its checkpoint in %s cannot be restored: %w", s.Dir(), err)
	}
	return l.Level(), nil, err
}

// replay redelivers the instances after the checkpoint. It sets a corrupt journal aside.
func (j *Journal) replay(c *JournalConfig, l *paxos.Learner, same bool) (err error) {
	j.Store, err = c.OpenStore(c.Dir, cluster.Learner)
	if err != nil {
		return err
	}
	lc := c.WAL
	lc.PauseNs = journalPauseNs
	r, err := wal.Recover(j.Store, lc)
	var damage *wal.DamageError
	switch {
	case errors.As(err, &damage):
		err = j.Loss.SetAsideLog(j.Store, damage)
	case errors.Is(err, wal.ErrNone) && same: // the settings are recorded after a journal exists
		err = j.Loss.begin(fmt.Errorf("its journal in %s is missing or empty", c.Dir.Dir()))
	}
	if err != nil && !errors.Is(err, wal.ErrNone) {
		return err
	}
	if r == nil {
		j.WAL, err = wal.New(j.Store, lc, paxos.LogState{})
		return err
	}
	out := paxos.NewOutboxOf(0, 0) // replies are discarded
	if err := r.Replay(func(record *paxos.Record) error {
		if !same {
			return SettingsMismatch(c.File)
		}
		l.Redeliver(record, out)
		return nil
	}); err != nil {
		return err
	}
	j.WAL = r.Log()
	return nil
}

// BeforeStep tells the learner how far the journal is synced, and detects a stalled disk. Only a
// working disk exerts backpressure through out.Room.
func (j *Journal) BeforeStep(now paxos.Time, l *paxos.Learner, out *paxos.Outbox) {
	written, n := j.WAL.Written(), 0
	for n < len(j.marks) && j.marks[n].position <= written {
		n++
	}
	if n > 0 {
		l.Saved(j.marks[n-1].below)
		j.marks = j.marks[:copy(j.marks, j.marks[n:])]
	}
	j.stalled = j.stalledFor(now) >= j.stallTimeout
	if !j.stalled {
		out.Room = j.WAL.Room()
	}
}

// AfterStep appends the instances that the learner delivered in a step.
func (j *Journal) AfterStep(l *paxos.Learner, out *paxos.Outbox) {
	if j.accepts(out.Log) {
		j.append(out.Log, 0)
	} else {
		j.skip()
	}
	if t := l.Counters.Transfers; t != j.transfers {
		j.transfers = t
		j.skip()
	}
	if len(out.Log) > 0 {
		j.addMark(l)
	}
}

// WantsCheckpoint reports whether a checkpoint is due: to close a gap, to compact the journal, to
// shorten its replay, or to record a new cluster version.
func (j *Journal) WantsCheckpoint(l *paxos.Learner) bool {
	return j.HasGap() && !j.stalled ||
		(j.WAL.WantsRewrite() || j.replayIsLong()) && !j.Loss.Pending() || j.level != l.Level()
}

// timedState is an application that measures its work.
type timedState interface {
	// ApplyTime returns the time spent applying values since the start, replay included.
	ApplyTime() paxos.Time
}

// replayIsLong reports whether a restart would repeat much more work than a checkpoint costs.
func (j *Journal) replayIsLong() bool {
	return j.timed != nil && j.timed.ApplyTime()-j.applied >= maxReplayNs+j.size*replayNsPerByte
}

// Saving reports whether a checkpoint is being written.
func (j *Journal) Saving() bool { return j.saving }

// Lagging reports whether the cluster should stop waiting for this learner's disk.
func (j *Journal) Lagging() bool { return j.lagging }

// Warning says why the checkpoint cannot be written, or returns "".
func (j *Journal) Warning() string { return j.save.Trouble() }

// Poll advances the checkpoint in progress and updates Lagging. start runs work off the loop.
func (j *Journal) Poll(now paxos.Time, l *paxos.Learner, start func(*wal.Work)) {
	if j.saving && j.save.Poll(now, start) {
		j.saving, j.write = false, nil // the frozen state may hold much memory
		if j.compacts {
			j.WAL.Replaced(j.saved.bytes)
		}
		j.size = j.saved.bytes
		l.Saved(j.learner.Instance)
		j.covered = j.covers
		j.addMark(l)
	}
	j.lagging = j.stalled && j.backlogged(l) || j.lagging && (j.stalled || j.HasGap())
	if j.Loss.Pending() && j.isSafe(l) && j.Loss.Resolve(now, start) {
		j.Corruption = nil
	}
}

// isSafe reports whether the learner has caught up with a leader since it started, and has that
// state on disk.
func (j *Journal) isSafe(l *paxos.Learner) bool {
	if !l.Fresh(j.openedAt) {
		return false
	}
	if j.safeAt == 0 {
		j.safeAt, _, _ = l.Delivered()
	}
	return l.SavedBelow() >= j.safeAt
}

// backlogged reports whether the unsynced backlog will soon hold the cluster back.
func (j *Journal) backlogged(l *paxos.Learner) bool {
	return j.HasGap() || j.WAL.Appended()-j.WAL.Written() > j.maxUnsyncedBytes ||
		l.High()-l.SavedBelow() > j.maxUnsynced
}

// accepts reports whether to append the records of a step. While the disk is stalled, they must fit
// the write buffer and must not follow a gap.
func (j *Journal) accepts(records []paxos.Record) bool {
	if !j.stalled || len(records) == 0 {
		return true
	}
	size := 0
	for i := range records {
		size += paxos.LogSize(len(records[i].Data))
	}
	return !j.HasGap() && size <= j.WAL.Room()
}

// skip records a gap.
func (j *Journal) skip() {
	j.gaps++
	j.marks = j.marks[:0]
}

// Complete reports whether the journal has all that the learner delivered. It is true if j is nil.
func (j *Journal) Complete(l *paxos.Learner) bool {
	return j == nil || !j.HasGap() && j.transfers == l.Counters.Transfers
}

// HasGap reports whether delivered instances are in neither the journal nor the checkpoint.
func (j *Journal) HasGap() bool { return j.covered != j.gaps }

// addMark records the delivered watermark at the end of the journal, unless there is a gap.
func (j *Journal) addMark(l *paxos.Learner) {
	if j.HasGap() {
		return
	}
	if len(j.marks) == maxMarks {
		j.marks = j.marks[:maxMarks-1]
	}
	below, _, _ := l.Delivered()
	j.marks = append(j.marks, mark{j.WAL.Appended(), below})
}

// BeginCheckpoint freezes the state of learner and application. Another goroutine writes it.
func (j *Journal) BeginCheckpoint(l *paxos.Learner) {
	j.compacts = !j.Loss.Pending() // the journal behind a damaged checkpoint may reach further
	if j.compacts {
		j.WAL.RewriteBegins()
	}
	j.learner, j.write, j.covers = l.State(j.learner.Sessions[:0]), nil, j.gaps
	j.level = l.Level()
	if j.State != nil {
		j.write = j.State.Checkpoint()
	}
	if j.timed != nil {
		j.applied = j.timed.ApplyTime()
	}
	j.saving = true
}
