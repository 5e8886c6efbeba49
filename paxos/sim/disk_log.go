package sim

import (
	"bytes"
	"cmp"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/wal"
)

// logDisk is the files of one log on a machine's disk. It implements wal.Store.
type logDisk struct {
	m    *machine
	path string // of a segment, without its number
}

// logWriter writes a log in virtual time.
type logWriter struct {
	log    *wal.Log
	store  wal.Store
	ops    []*logOp // under way
	wakeAt int64    // the last timer that was set
}

type logOp struct {
	wal.Op
	until int64 // when it ends
}

func (m *machine) logStore(s *statedir.State, role cluster.Roles) (wal.Store, error) {
	d := &logDisk{m: m, path: filepath.Join(s.Dir(), storage.LogBase(s, role)) + ".log-"}
	return d, m.disk.attempt(opOpen, d.path)
}

// openLogs finds the logs of the process that has started.
func (m *machine) openLogs() {
	m.logs = m.logs[:0]
	m.node.Logs(func(l *wal.Log, s wal.Store) {
		m.logs = append(m.logs, &logWriter{log: l, store: s})
	})
}

// writeLog runs a log's writer until it has no work left.
func (m *machine) writeLog(l *wal.Log) {
	w := m.logs[slices.IndexFunc(m.logs, func(w *logWriter) bool { return w.log == l })]
	start, now := m.starts, m.w.now
	for op, ok := l.Next(m.clock.local(now)); ok; op, ok = l.Next(m.clock.local(now)) {
		m.startOp(w, op)
	}
	at := l.IdleAt()
	if at == math.MaxInt64 {
		return
	}
	at = max(now, m.clock.world(at)) + 1*us
	if at != w.wakeAt {
		w.wakeAt = at
		m.w.events.Add(at, func() {
			if m.up() && m.starts == start {
				m.writeLog(l)
			}
		})
	}
}

// startOp starts an operation of a log's writer.
func (m *machine) startOp(w *logWriter, op wal.Op) {
	o := &logOp{op, m.w.now + m.random.between(20*us, 500*us) + m.disk.lagNs}
	if m.fragile.rewrite { // the disk has more to do
		o.until += m.random.below(3 * ms)
	}
	w.ops = append(w.ops, o)
	m.afterDisk(o.until, func() {
		err := o.Do(w.store)
		w.ops = slices.DeleteFunc(w.ops, func(other *logOp) bool { return other == o })
		w.log.Finish(o.Op, m.clock.local(m.w.now), err)
		m.w.faults.onWritten(m, w.log)
		if !m.up() {
			return
		}
		m.wake(m.w.now)
		m.writeLog(w.log)
	})
}

// rests reports whether all logs are written and closed.
func (m *machine) rests() bool {
	return len(m.logs) > 0 && !slices.ContainsFunc(m.logs, func(w *logWriter) bool {
		return len(w.ops) > 0 || w.log.IdleAt() != math.MaxInt64 || w.log.Stats(0).Failed != ""
	})
}

// tearLogs leaves a part of each write that is under way on the disk: the power fails.
func (m *machine) tearLogs() {
	for _, w := range m.logs {
		for _, op := range w.ops {
			m.disk.stepsLeft = 0
			_ = op.Do(w.store) // nobody is left to see the error
		}
	}
	m.logs = m.logs[:0]
}

func (d *logDisk) name(segment int) string { return d.path + strconv.Itoa(segment) }

// file returns a segment's file, or nil if it was removed.
func (d *logDisk) file(segment int) *inode {
	names := d.m.disk.names
	if i := find(names, d.name(segment)); i >= 0 {
		return names[i].file
	}
	return nil
}

func (d *logDisk) Segments() (numbers []int, err error) {
	if err := d.m.disk.attempt(opList, d.path); err != nil {
		return nil, err
	}
	for _, n := range d.m.disk.names {
		if digits, ok := strings.CutPrefix(n.path, d.path); ok {
			if number, err := strconv.Atoi(digits); err == nil { // else a damaged one's copy
				numbers = append(numbers, number)
			}
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

func (d *logDisk) Read(segment int, b []byte) error {
	if d.m.disk.isGone {
		return errGone
	}
	err := d.m.disk.attempt(opLoad, d.name(segment))
	if err != nil && err != errBlocks {
		return err
	}
	f := d.file(segment)
	if f == nil {
		return fs.ErrNotExist
	}
	copy(b, f.written)
	if err == errBlocks {
		d.m.disk.markUnreadable(b, d.name(segment))
	}
	return nil
}

// SetAside removes the segments: nobody looks at them here.
func (d *logDisk) SetAside() error {
	disk := d.m.disk
	if err := disk.attempt(opRename, d.path+damagedEnding); err != nil {
		return err
	}
	disk.names = slices.DeleteFunc(disk.names,
		func(n name) bool { return strings.HasPrefix(n.path, d.path) })
	return disk.SyncDir("")
}

// damagedEnding follows the name of a file that was set aside.
const damagedEnding = ".damaged"

// Sync makes the names durable. Writes to a segment are durable at once.
func (d *logDisk) Sync() error { return d.m.disk.SyncDir(d.path) }

// Create makes a segment, or fills an old one with zeros. A crash leaves it or not, but never a
// part of it.
func (d *logDisk) Create(segment int) error {
	disk := d.m.disk
	err := cmp.Or(disk.change(opCreate, d.name(segment)), disk.grow(0, d.m.w.plan.sizes.LogSegment))
	if disk.takesEffect(err) {
		d.replace(segment)
	}
	return err
}

// replace durably gives a segment a new file of zeros.
func (d *logDisk) replace(segment int) *inode {
	disk := d.m.disk
	path, zeros := d.name(segment), make([]byte, d.m.w.plan.sizes.LogSegment)
	disk.names = slices.DeleteFunc(disk.names, func(n name) bool { return n.path == path })
	file := &inode{written: zeros, synced: zeros}
	if d.m.w.profile.rots {
		file.earlier = make([]byte, len(zeros))
	}
	disk.names = append(disk.names, name{path, file})
	disk.synced = slices.Clone(disk.names)
	return file
}

// Free returns the free space of the disk.
func (d *logDisk) Free() (int64, error) {
	return d.m.disk.free(), d.m.disk.access(opStat, stateDir)
}

// Discard turns a segment into zeros that take no space, also if it was missing.
func (d *logDisk) Discard(segment int) error {
	err := d.m.disk.change(opDiscard, d.name(segment))
	if d.m.disk.takesEffect(err) {
		f := d.replace(segment)
		f.sparse = int64(len(f.written))
	}
	return err
}

// Discarded reports whether a segment is a sparse file.
func (d *logDisk) Discarded(segment int) bool {
	f := d.file(segment)
	return f != nil && f.sparse > 0
}

func (d *logDisk) endPath() string { return strings.TrimSuffix(d.path, "log-") + "end" }

// ReadEnd returns the record of the log's end, or nil if there is none.
func (d *logDisk) ReadEnd() ([]byte, error) {
	disk := d.m.disk
	err := disk.access(opRead, d.endPath())
	if err != nil && err != errBlocks {
		return nil, err
	}
	i := find(disk.names, d.endPath())
	if i < 0 {
		return nil, nil
	}
	f := disk.names[i].file
	if err == errBlocks || f.unreadable > 0 {
		f.unreadable = 1
		return nil, disk.badBlock()
	}
	return bytes.Clone(f.written), nil
}

// endRecordBytes is the size of the end record without its padding.
const endRecordBytes = 32

// WriteEnd overwrites the record of the log's end. A failed write leaves it old, new or torn. To
// write a part of a block, the kernel has to read it first.
func (d *logDisk) WriteEnd(b []byte) error {
	disk, path := d.m.disk, d.endPath()
	if find(disk.names, path) < 0 {
		if err := cmp.Or(disk.change(opCreate, path), disk.grow(0, len(b))); err != nil {
			return err
		}
		disk.names = append(disk.names, name{path, &inode{}})
		disk.synced = slices.Clone(disk.names)
	}
	err, f := d.overwrite(path), disk.names[find(disk.names, path)].file
	switch {
	case err == errGone:
		return err
	case f.unreadable > 0 && len(b) < wal.BlockSize:
		return cmp.Or(err, disk.badBlock())
	case err == nil:
		f.unreadable = 0
	default:
		b = disk.written(b[:endRecordBytes], err)
	}
	f.written = slices.Concat(b, f.written[min(len(b), len(f.written)):])
	f.synced = f.written
	return err
}

// overwrite returns the outcome of a write in place.
func (d *logDisk) overwrite(path string) error {
	err := d.m.disk.change(opOverwrite, path)
	if err == nil && d.m.disk.isFull && d.m.disk.copies {
		return errFull
	}
	return err
}

// Write writes blocks. If that fails, each of them is old, new or torn.
func (d *logDisk) Write(segment int, offset int64, b []byte) error {
	if offset%wal.BlockSize != 0 || len(b)%wal.BlockSize != 0 {
		panic("a write to " + d.name(segment) + " covers a part of a block")
	}
	err, f := d.overwrite(d.name(segment)), d.file(segment)
	if err == errGone || f == nil {
		return err
	}
	if f.sparse > 0 {
		if err := d.m.disk.grow(0, len(b)); err != nil {
			return err
		}
		f.sparse = max(0, f.sparse-int64(len(b)))
	}
	d.m.disk.latest = f
	if offset == 0 {
		f.groupCommits = f.groupCommits[:0]
	}
	if k, again := slices.BinarySearch(f.groupCommits, offset); !again {
		f.groupCommits = slices.Insert(f.groupCommits, k, offset)
	}
	if f.earlier != nil {
		f.overwrite(int(offset), len(b))
	}
	file := f.written[offset:]
	if err == nil {
		copy(file, b)
		return nil
	}
	r := &d.m.random
	for at := 0; at < len(b); at += wal.BlockSize {
		n := pick(r, 0, int(r.below(wal.BlockSize)), wal.BlockSize)
		copy(file[at:], b[at:at+n])
	}
	return err
}
