package storage

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/wal"
)

const (
	damagedEnding = ".damaged" // as wal.Store.SetAside appends it
	maxDamaged    = 4          // versions of one file that are kept
	resolvedLoss  = "resolved" // the loss record of a role whose state is safe again
	maxLossBytes  = 4096
)

// Loss records on disk that an acceptor or learner has lost state, from the start that finds the
// damage until the state is safe again. Meanwhile no damaged file is removed or overwritten.
// wal/FORMAT.md, "Damaged files", has the rules.
type Loss struct {
	dir     *statedir.State
	role    cluster.Roles
	record  string // the first damage that was found, resolvedLoss, or "" without a file
	resolve *wal.Work
	files   []string // name prefixes of the files that this role sets aside

	// Unread is the error of a bad block under the record, until the record is replaced.
	Unread error
}

// ReadLoss reads the loss record of a role of node id. A record that is damaged or has a bad block
// counts as a pending loss: that keeps all files, and ends with a new record.
func ReadLoss(s *statedir.State, role cluster.Roles, id uint16) (*Loss, error) {
	l := &Loss{dir: s, role: role, files: []string{segmentPrefix(s, role)}}
	if role == cluster.Learner {
		l.files = append(l.files, l.checkpoint())
	}
	l.resolve = wal.NewWork(fmt.Sprint(role, " ", id), "cannot record that its state is safe again",
		func() error { return l.write(resolvedLoss) })
	file, err := s.Open(l.ending())
	if errors.Is(err, fs.ErrNotExist) {
		return l, nil
	}
	if err != nil {
		return nil, withRemedy(l.path(s.Base()+"."+l.ending()), err)
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxLossBytes))
	l.record = cmp.Or(strings.TrimSpace(string(text)), "a file was damaged")
	err = withRemedy(l.path(s.Base()+"."+l.ending()), err)
	if sys.IsBadBlock(err) {
		l.record, l.Unread = "the record of an earlier loss cannot be read: "+err.Error(), err
		return l, nil
	}
	return l, err
}

func (l *Loss) ending() string { return l.role.String() + "-loss" }

func (l *Loss) write(record string) error {
	return l.dir.Replace(l.ending(), func(w io.Writer) error {
		_, err := fmt.Fprintln(w, record)
		return err
	})
}

// Pending reports whether the role has lost state, and that state is not safe again yet.
func (l *Loss) Pending() bool { return l.record != "" && l.record != resolvedLoss }

// isRecorded reports whether the disk is known to have a pending loss.
func (l *Loss) isRecorded() bool { return l.Pending() && l.Unread == nil }

// Err describes a pending loss and names the files that are kept. It is nil if none is pending.
func (l *Loss) Err() error {
	if !l.Pending() {
		return nil
	}
	return fmt.Errorf("%s (any damaged files are kept as %s.*%s*)", l.record, l.path(l.dir.Base()),
		damagedEnding)
}

func (l *Loss) path(name string) string { return filepath.Join(l.dir.Dir(), name) }

func segmentPrefix(s *statedir.State, role cluster.Roles) string {
	return LogBase(s, role) + ".log-"
}

func (l *Loss) checkpoint() string { return l.dir.Base() + "." + CheckpointFile }

// begin records a loss, unless one is pending. It first removes the files of a resolved loss.
func (l *Loss) begin(cause error) error {
	if l.isRecorded() {
		return nil
	}
	names, err := l.dir.Disk().List(l.dir.Dir())
	for _, name := range names {
		own := slices.ContainsFunc(l.files,
			func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		if l.record == resolvedLoss && own && strings.Contains(name, damagedEnding) {
			err = cmp.Or(err, l.dir.Disk().Remove(l.path(name)))
		}
	}
	if err != nil {
		return err
	}
	l.record, l.Unread = cause.Error(), nil
	return l.write(l.record)
}

// setAsideLog records the loss, and renames the segments of a log.
func (l *Loss) setAsideLog(store wal.Store, of cluster.Roles, cause error) error {
	if err := l.prepare(segmentPrefix(l.dir, of), cause); err != nil {
		return err
	}
	return store.SetAside()
}

// copySegment records the loss, and keeps a copy of the damaged segment of a log that stays in use.
func (l *Loss) copySegment(damage *wal.DamageError) error {
	ending := fmt.Sprint("log-", damage.Segment)
	content, err := l.readable(ending)
	if errors.Is(err, fs.ErrNotExist) {
		return l.begin(damage)
	}
	if err != nil {
		return err
	}
	kept, err := l.readable(ending + damagedEnding)
	if err == nil && l.isRecorded() && bytes.Equal(kept, content) {
		return l.dir.Disk().SyncDir(l.dir.Dir()) // an earlier start made the copy, and then failed
	}
	if err := l.prepare(l.dir.Base()+"."+ending, damage); err != nil {
		return err
	}
	return l.dir.Replace(ending+damagedEnding, func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}

// readable returns the content of a file, up to a block that cannot be read.
func (l *Loss) readable(ending string) ([]byte, error) {
	file, err := l.dir.Open(ending)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	content, _ := io.ReadAll(file)
	return content, nil
}

// setAsideCheckpoint records the loss, and renames the learner's checkpoint.
func (l *Loss) setAsideCheckpoint(cause error) error {
	disk, path := l.dir.Disk(), l.path(l.checkpoint())
	if err := l.prepare(l.checkpoint(), fmt.Errorf("%s: %w", path, cause)); err != nil {
		return err
	}
	return cmp.Or(disk.Rename(path, path+damagedEnding), disk.SyncDir(l.dir.Dir()))
}

// prepare records the loss, and frees the name with damagedEnding for each file with a prefix: an
// earlier version gets the lowest free number. A start that crashed here may simply repeat it.
func (l *Loss) prepare(prefix string, cause error) error {
	if err := l.begin(cause); err != nil {
		return err
	}
	disk := l.dir.Disk()
	names, err := disk.List(l.dir.Dir())
	for _, name := range names {
		earlier, n := name+damagedEnding, 1
		if !strings.HasPrefix(name, prefix) || !slices.Contains(names, earlier) {
			continue
		}
		for slices.Contains(names, fmt.Sprint(earlier, "-", n)) {
			n++
		}
		if n >= maxDamaged {
			return fmt.Errorf("%w, and %d damaged versions are kept already: check the disk, then "+
				"move %s*%s* to another one", cause, n, l.path(prefix), damagedEnding)
		}
		err = cmp.Or(err, disk.Rename(l.path(earlier), l.path(fmt.Sprint(earlier, "-", n))))
	}
	return cmp.Or(err, disk.SyncDir(l.dir.Dir()))
}

// Resolve records that the state is safe again, and reports whether that is on disk. Call it until
// then. start runs work off the loop.
func (l *Loss) Resolve(now paxos.Time, start func(*wal.Work)) bool {
	if l.resolve.Poll(now, start) {
		l.record, l.Unread = resolvedLoss, nil
	}
	return !l.Pending()
}
