package storage

import (
	"fmt"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos/transfer"
	"wirepaxos/paxos/wal"
)

// space keeps the disk space for a learner's next checkpoint or snapshot away from its logs.
// wal/FORMAT.md, "A full disk", has the rule. It is safe for concurrent use.
type space struct {
	used       atomic.Bool  // the node has a learner
	checkpoint atomic.Int64 // size of the last one

	// These bytes become free by themselves, so they count as free.
	saving  atomic.Int64 // of the checkpoint in progress
	scratch atomic.Int64 // of snapshots
}

// reserve implements wal.Config.Reserve. The state may have outgrown the last checkpoint, so the
// log also takes at most three fifths of the space beside that one.
func (s *space) reserve(inUse int64) int64 {
	if !s.used.Load() {
		return 0
	}
	return max(s.checkpoint.Load(), inUse/3*2) - s.saving.Load() - s.scratch.Load()
}

// checkpointFits returns an error if a checkpoint has to wait until a snapshot's file is gone. The
// attempt would fill the disk, and might end the transfer.
func (l *NodeLog) checkpointFits() error {
	size, scratch := l.space.checkpoint.Load(), l.space.scratch.Load()
	if free, ok := wal.FreeSpace(l.Store); ok && free < size && scratch > 0 {
		return fmt.Errorf("a checkpoint takes about %d MB, %s has %d MB free, and a snapshot "+
			"holds %d MB: %w", size/1e6, l.Dir.Dir(), free/1e6, scratch/1e6, unix.ENOSPC)
	}
	return nil
}

// surplusPolls is how many polls in a row must find a surplus. A log under load needs its free
// segments again before that.
const surplusPolls = 20

// PollSurplus reports whether the log has long had more free segments than it fills until its next
// checkpoint, as after the state has shrunk. One goroutine calls it at regular intervals.
func (l *NodeLog) PollSurplus() bool {
	l.surplus++
	if count, size := l.WAL.FreeSegments(); (count-2*minSegments)*size <=
		l.space.checkpoint.Load()/2*5 {
		l.surplus = 0
	}
	return l.surplus >= surplusPolls
}

// Shrink gives the free segments of the log back to the disk.
func (l *Log) Shrink() {
	l.WAL.Shrink()
	l.dirty = true
}

// CountScratch returns a function like open, whose files count as temporary on the learner's disk.
func (j *Journal) CountScratch(open func() (transfer.Scratch, error)) func() (transfer.Scratch,
	error) {
	return func() (transfer.Scratch, error) {
		file, err := open()
		if err != nil {
			return nil, err
		}
		return &countedScratch{Scratch: file, total: &j.nodeLog.space.scratch}, nil
	}
}

// countedScratch adds its size to a total. One goroutine at a time writes or closes it.
type countedScratch struct {
	transfer.Scratch
	size  int64
	total *atomic.Int64
}

func (c *countedScratch) WriteAt(b []byte, at int64) (int, error) {
	n, err := c.Scratch.WriteAt(b, at)
	if more := at + int64(n) - c.size; more > 0 {
		c.size += more
		c.total.Add(more)
	}
	return n, err
}

func (c *countedScratch) Close() error {
	defer c.total.Add(-c.size)
	c.size = 0
	return c.Scratch.Close()
}
