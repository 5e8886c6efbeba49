package storage

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/frozen"
	"wirepaxos/paxos/internal/shell/paced"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/verify"
	"wirepaxos/paxos/transfer"
	"wirepaxos/paxos/wal"
)

// The result of the last consistency check is one line in the state record, or a file in format 1.
// None means the zero Record.
const (
	recordFile   = "verify"
	recordFormat = "wirepaxos verify version=1 health=%d instance=%d sources=%d copied=%t\n"
)

// ReadRecord reads what the last run has recorded. If that is damaged or lost, the replica serves
// only after a check has confirmed its state.
func ReadRecord(s *statedir.State) (r verify.Record, err error) {
	file, err := s.Open(recordFile)
	if errors.Is(err, fs.ErrNotExist) {
		return r, nil
	}
	if err != nil {
		return r, err
	}
	defer file.Close()
	_, damage := fmt.Fscanf(file, recordFormat, &r.Health, &r.Instance, &r.Sources, &r.Copied)
	if damage != nil || r.Health > verify.Diverged {
		r = verify.Record{Health: verify.Disputed, Copied: true}
	}
	return r, nil
}

// WriteRecord replaces the result of the last consistency check.
func WriteRecord(s *statedir.State, r verify.Record) error {
	return s.Replace(recordFile, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, recordFormat, r.Health, r.Instance, r.Sources, r.Copied)
		return err
	})
}

// Evidence preserves the state of a diverged replica before a snapshot replaces it. It copies
// checkpoint, journal and in-memory state to a subdirectory of the state directory. Only the latest
// subdirectory is kept, so repeated divergence does not fill the disk. The zero value is disabled.
type Evidence struct {
	work *wal.Work      // nil: disabled
	kept paxos.Instance // 1 + the instance of the check whose evidence is on disk

	// The input of work.
	frozen  bool
	check   paxos.Instance
	learner paxos.LearnerState
	write   func(io.Writer) error
}

// memoryFile has the state that a diverged replica had in memory, as a checkpoint.
const memoryFile = "memory.checkpoint"

// Enable makes e preserve the files of learner id. s must be on the host's file system.
func (e *Evidence) Enable(id uint16, s *statedir.State) {
	e.work = wal.NewWork(fmt.Sprintf("learner %d", id),
		"cannot keep its files for inspection, and is not repaired until it can",
		func() error {
			return frozen.Use(e.write, func(write frozen.Write) error { return e.keep(s, write) })
		})
}

// Work returns the write of the diverged state, for its last outcome; nil: e is disabled.
func (e *Evidence) Work() *wal.Work { return e.work }

// IsMissing reports whether the replica has diverged and its state is not preserved on disk yet.
func (e *Evidence) IsMissing(r verify.Record) bool {
	return e.work != nil && r.Health == verify.Diverged && e.kept != r.Instance+1
}

// Freeze captures the replica's state, unless e has it already. The application must have no other
// frozen state.
func (e *Evidence) Freeze(check paxos.Instance, l *paxos.Learner, app transfer.State) {
	if !e.frozen {
		e.check = check
		e.learner = l.State(nil)
		e.write = app.Checkpoint()
		e.frozen = true
	}
}

// Poll advances the write of a frozen state. start runs work off the loop.
func (e *Evidence) Poll(now paxos.Time, start func(*wal.Work)) {
	switch {
	case !e.frozen:
	case e.write == nil: // it has failed: the next try freezes another state
		e.frozen = !e.work.Idle(now)
	case e.work.Poll(now, start):
		*e = Evidence{work: e.work, kept: e.check + 1}
	case !e.work.Running():
		e.write = nil
	}
}

// keep writes the directory, unless an earlier run has done so for the same check.
func (e *Evidence) keep(s *statedir.State, write frozen.Write) error {
	prefix := "diverged-" + s.Base() + "-"
	name := fmt.Sprint(prefix, e.check)
	dir := filepath.Join(s.Dir(), name)
	if _, err := os.Stat(dir); err == nil {
		return nil
	}
	entries, err := os.ReadDir(s.Dir())
	var files []string
	size := int64(0)
	for _, entry := range entries {
		file := entry.Name()
		info, gone := entry.Info()
		switch {
		case strings.HasPrefix(file, prefix):
			err = cmp.Or(err, os.RemoveAll(filepath.Join(s.Dir(), file)))
		case gone != nil:
		case file == s.Base()+"."+CheckpointFile,
			strings.HasPrefix(file, segmentPrefix(s, cluster.Acceptor)),
			strings.HasPrefix(file, segmentPrefix(s, cluster.Learner)):
			files, size = append(files, file), size+info.Size()
		}
	}
	// The state in memory is seldom larger than checkpoint and journal together.
	if err = cmp.Or(err, checkFreeSpace(s.Dir(), 2*uint64(size))); err != nil {
		return err
	}
	partial := dir + ".new"
	err = os.Mkdir(partial, 0o700)
	for _, file := range files {
		err = cmp.Or(err, copyFile(filepath.Join(s.Dir(), file), filepath.Join(partial, file)))
	}
	if err == nil {
		err = writeFile(filepath.Join(partial, memoryFile), func(w io.Writer) error {
			return wal.WriteCheckpoint(w, &e.learner, write)
		})
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(partial)) // the logs need the space
	}
	return os.Rename(partial, dir)
}

// checkFreeSpace keeps a copy that cannot fit from filling the disk of the acceptor's log.
func checkFreeSpace(dir string, bytes uint64) error {
	free, err := sys.FreeBytes(dir)
	if err != nil {
		return fmt.Errorf("the free space of %s is not known: %w", dir, err)
	}
	if uint64(free) < bytes {
		return fmt.Errorf("that takes about %d MB, and %s has %d MB free: %w", bytes/1e6, dir,
			free/1e6, unix.ENOSPC)
	}
	return nil
}

// copyFile ignores a file that is gone: a checkpoint deletes the old journal.
func copyFile(from, to string) error {
	file, err := os.Open(from)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer file.Close()
	return writeFile(to, func(w io.Writer) error {
		_, err := io.Copy(w, file)
		return err
	})
}

func writeFile(path string, write func(io.Writer) error) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	return cmp.Or(write(paced.New(file)), file.Sync(), file.Close())
}
