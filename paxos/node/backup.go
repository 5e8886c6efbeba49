package node

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/app"
	"wirepaxos/paxos/internal/shell/backup"
	"wirepaxos/paxos/internal/shell/frozen"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/internal/shell/verify"
	"wirepaxos/paxos/transfer"
	"wirepaxos/paxos/wal"
)

// backupSource is what a learner makes its backups of.
type backupSource struct {
	freeze  func() frozen.Write // nil: it has no application
	isAhead func() bool         // as in transfer.Config; may be nil
	scratch func() (transfer.Scratch, error)
}

// newBackupSource returns that of a learner. state and j may be nil.
func newBackupSource(c *Config, state State, j *storage.Journal) backupSource {
	s := backupSource{scratch: c.Scratch}
	if j != nil {
		s.scratch = j.CountScratch(c.Scratch)
	}
	if c.Service != nil {
		state = snapshots{c.Service}
		if database := c.Service.Database(); database != nil {
			s.isAhead = database.Ahead
		}
	}
	if archive, ok := state.(app.Archive); ok {
		s.freeze = archive.Backup
	} else if state != nil {
		s.freeze = state.Checkpoint
	}
	return s
}

// backupJob writes a learner's state into a scratch file, so that a slow receiver holds no frozen
// state. Like a snapshot it waits until the application has no other.
type backupJob struct {
	needsRead bool        // the learner may lack answered writes
	canceled  atomic.Bool // nobody waits for it any more
	written   atomic.Int64
	ended     chan error // has space for the outcome

	// These are the result. Whoever takes the outcome closes the file, if there is one.
	file  transfer.Scratch
	group backup.Group

	// These belong to the loop.
	read     uint64 // the number of its read index
	progress uint64 // of the learner towards that
	giveUpAt paxos.Time
	work     *wal.Work // nil: the state is not frozen yet
}

// backupWaitNs is how long a backup waits for a read index, or for any progress towards it.
const backupWaitNs = 10e9

var errBackupCanceled = fmt.Errorf("the backup was given up: %w", frozen.ErrEnded)

// hasFrozenState reports whether a backup has the application's frozen state. b may be nil.
func (b *backupJob) hasFrozenState() bool { return b != nil && b.work != nil }

// stepBackup advances the learner's backup, and drops it at its end.
func (n *Node) stepBackup(r *learnerRole) {
	b := r.backup
	r.due = min(r.due, n.now+diskPollNs)
	if b.work != nil {
		if b.work.Ended(n.now) {
			r.backup = nil
		}
		return
	}
	isCurrent, err := b.awaitRead(n.now, r)
	err = cmp.Or(r.whyNoBackup(), err)
	if b.canceled.Load() {
		err = errBackupCanceled
	}
	switch {
	case err != nil:
		b.ended <- err
		r.backup = nil
	case isCurrent && r.mayFreeze():
		b.freeze(r, n.currentFile().Group)
		b.work.Begin(n.disk.startWrite)
	}
}

// awaitRead reports whether the learner has all writes that were answered before the job began.
func (b *backupJob) awaitRead(now paxos.Time, r *learnerRole) (isCurrent bool, err error) {
	if !b.needsRead {
		return true, nil
	}
	if b.read == 0 {
		b.read = r.Read(now, r.out)
		b.giveUpAt = now + backupWaitNs
	}
	watermark, _, _ := r.Delivered()
	progress := uint64(watermark) + r.transfer.Taken()
	isAnswered := r.ReadAnswered() >= b.read
	if isAnswered && progress != b.progress {
		b.progress = progress
		b.giveUpAt = now + backupWaitNs
	}
	switch {
	case r.Readable() >= b.read:
		return true, nil
	case now < b.giveUpAt:
		return false, nil
	case isAnswered:
		return false, errors.New("it cannot tell whether a value that some acceptor has was " +
			"chosen: try again after the next write, or at another node")
	}
	return false, errors.New("no majority answers it: see `wirepaxos admin status`")
}

// whyNoBackup returns an error if the learner's state may be wrong.
func (r *learnerRole) whyNoBackup() error {
	switch {
	case r.Ended():
		return errors.New("it has stopped for good: see its status, and ask another node")
	case r.verifier.Record().Health != verify.Healthy:
		return errors.New("its state differs from that of other replicas: ask another node")
	}
	return nil
}

// mayFreeze reports whether the application has the learner's state, and no frozen one.
func (r *learnerRole) mayFreeze() bool {
	isAhead := r.source.isAhead != nil && r.source.isAhead()
	return !isAhead && !r.snapshotMustWait() && r.transfer.MayCheckpoint(r.Learner)
}

func (b *backupJob) freeze(r *learnerRole, group uint16) {
	learner := r.State(nil)
	var write frozen.Write
	if r.source.freeze != nil {
		write = r.source.freeze()
	}
	store := func(write frozen.Write) (err error) {
		b.file, err = r.source.scratch()
		if err == nil {
			b.group, err = backup.Write(b, group, &learner, write)
		}
		return err
	}
	b.work = wal.NewWork("", "", func() error { // its client reports a failure
		b.ended <- frozen.Use(write, store)
		return nil
	})
}

// Write appends to the scratch file.
func (b *backupJob) Write(data []byte) (int, error) {
	if b.canceled.Load() {
		return 0, errBackupCanceled
	}
	n, err := b.file.WriteAt(data, b.written.Load())
	b.written.Add(int64(n))
	return n, err
}

// endBackup ends the learner's backup, once the loop has ended.
func (r *learnerRole) endBackup() {
	if b := r.backup; b != nil {
		b.canceled.Store(true)
		if b.work == nil {
			b.ended <- errBackupCanceled
		}
	}
	r.backup = nil
}

func (b *backupJob) reader() io.Reader { return io.NewSectionReader(b.file, 0, b.group.Bytes) }
