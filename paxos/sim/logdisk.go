package sim

import (
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/wal"
)

// logDisk is the files of one log on a machine's disk. It implements wal.Store.
type logDisk struct {
	m    *machine
	path string // of a segment, without its number
}

// logWriter writes a log in virtual time. Writes that overlap may end in any order.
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

func (m *machine) logStore(s *cluster.State, role cluster.Roles) (wal.Store, error) {
	return &logDisk{m: m, path: filepath.Join(s.Dir(), node.LogBase(s, role)) + ".log-"}, nil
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
	start, o := m.starts, &logOp{op, m.w.now + m.random.between(20*us, 500*us) + m.disk.lagNs}
	if m.fragile.rewrite { // the disk has more to do
		o.until += m.random.below(3 * ms)
	}
	w.ops = append(w.ops, o)
	m.w.events.Add(o.until, func() {
		if !m.up() || m.starts != start {
			return
		}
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

// file returns a segment's file, or nil if it was removed.
func (d *logDisk) file(segment int) *inode {
	names := d.m.disk.names
	if i := find(names, d.path+strconv.Itoa(segment)); i >= 0 {
		return names[i].file
	}
	return nil
}

func (d *logDisk) Segments() (numbers []int, err error) {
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
	copy(b, d.file(segment).written)
	return nil
}

// SetAside removes the segments: nobody looks at them here.
func (d *logDisk) SetAside() error {
	disk := d.m.disk
	disk.names = slices.DeleteFunc(disk.names,
		func(n name) bool { return strings.HasPrefix(n.path, d.path) })
	return disk.SyncDir("")
}

func (d *logDisk) Sync() error { return d.m.disk.change() }

// Create makes a segment, or fills an old one with zeros. A crash leaves it or not, but never a
// part of it.
func (d *logDisk) Create(segment int) error {
	disk := d.m.disk
	if err := disk.change(); err != nil {
		return err
	}
	if disk.isFull {
		return errFull
	}
	path, zeros := d.path+strconv.Itoa(segment), make([]byte, d.m.w.plan.sizes.LogSegment)
	disk.names = slices.DeleteFunc(disk.names, func(n name) bool { return n.path == path })
	file := &inode{written: zeros, synced: zeros}
	if d.m.w.profile.rots {
		file.earlier = make([]byte, len(zeros))
	}
	disk.names = append(disk.names, name{path, file})
	disk.synced = slices.Clone(disk.names)
	return nil
}

// Write writes blocks. If the power fails meanwhile, or the disk is full and copies on write, each
// of them is old, new or torn.
func (d *logDisk) Write(segment int, offset int64, b []byte) error {
	err := d.m.disk.change()
	if err == nil && d.m.disk.isFull && d.m.disk.copies {
		err = errFull
	}
	f := d.file(segment)
	if err == errGone || f == nil {
		return err
	}
	d.m.disk.latest = f
	if offset == 0 {
		f.groups = f.groups[:0]
	}
	if k, again := slices.BinarySearch(f.groups, offset); !again {
		f.groups = slices.Insert(f.groups, k, offset)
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
