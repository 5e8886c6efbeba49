package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/wal"
)

// In format 1 a learner has a log of its own, the old journal. Earlier releases and disaster
// recovery write it, and a node only reads it. wal/FORMAT.md, "The change of format", has the
// steps.

// replayOld replays the old journal, if there is one, and asks for the checkpoint that replaces it.
// used says that the learner has run in this directory.
func (j *Journal) replayOld(each func(*paxos.Record) error, used bool) error {
	nodeLog := j.nodeLog
	store, err := nodeLog.OpenStore(nodeLog.Dir, cluster.Learner)
	if err != nil {
		return err
	}
	if files, ok := store.(io.Closer); ok {
		defer files.Close()
	}
	r, err := wal.Recover(store, nodeLog.Config)
	var damage *wal.DamageError
	switch {
	case err == nil:
		err = r.Replay(each)
	case !errors.As(err, &damage) && !errors.Is(err, wal.ErrNone):
	case nodeLog.WAL.Shared(): // it may be half removed; the log says whether anything is lost
		err = nil
	case damage != nil:
		err = j.Loss.setAsideLog(store, cluster.Learner, damage)
	case used: // the settings are recorded after a journal or a log of version 2 exists
		err = j.Loss.begin(cmp.Or(nodeLog.setAside,
			fmt.Errorf("its journal in %s is missing or empty", nodeLog.Dir.Dir())))
	default:
		err = nil
	}
	if err != nil {
		return err
	}
	segments, err := store.Segments()
	if len(segments) > 0 {
		j.due.wanted = true
		j.opening.removeOld = wal.NewWork(fmt.Sprintf("learner %d", nodeLog.Config.Identity.Node),
			"cannot remove its old journal", func() error { return removeOldJournal(nodeLog.Dir) })
	}
	return err
}

// Convert continues a log of version 1 in version 2, and waits for the disk. Call it before the
// writer starts. The node's learner has all instances below saved on disk, and must have recorded
// its losses: later starts rely on the log to say how much state there was.
func (l *NodeLog) Convert(saved paxos.Instance) error {
	if l.WAL.Shared() {
		return nil
	}
	l.WAL.NoteSaved(saved)
	l.WAL.Rotate()
	for !l.WAL.Shared() {
		op, ok := l.WAL.Next(0)
		if !ok {
			panic("storage: a log that must rotate has nothing to write")
		}
		err := op.Do(l.Store)
		l.WAL.Done(0, err)
		if err != nil {
			return fmt.Errorf("its log cannot begin a segment: %w", err)
		}
	}
	l.dirty = true // the end record is due
	return nil
}

func removeOldJournal(s *statedir.State) error {
	names, err := s.Disk().List(s.Dir())
	for _, name := range names {
		if strings.HasPrefix(name, segmentPrefix(s, cluster.Learner)) &&
			!strings.Contains(name, damagedEnding) {
			err = cmp.Or(err, s.Disk().Remove(filepath.Join(s.Dir(), name)))
		}
	}
	return cmp.Or(err, s.Disk().SyncDir(s.Dir()))
}
