package wal

import "cmp"

// Stats holds the statistics of a log.
type Stats struct {
	Segments  int    `json:"segments"`
	DiskBytes int64  `json:"disk_bytes"`    // of all segments that are not discarded
	InUse     int64  `json:"in_use_bytes"`  // of those that a recovery needs
	Waiting   uint64 `json:"waiting_bytes"` // of records that are not on disk yet
	Groups    uint64 `json:"groups"`        // written
	Bytes     uint64 `json:"bytes"`         // written
	Records   uint64 `json:"records"`       // written

	// How long the writes of the last 30 to 60 seconds took; 0 if there was none.
	MedianNs int64 `json:"median_ns"`
	P99Ns    int64 `json:"p99_ns"`
	MaxNs    int64 `json:"max_ns"`

	Hangs  uint64 `json:"hangs"`             // operations that took longer than a second
	HangNs int64  `json:"hang_ns,omitempty"` // how long the present one has lasted; 0: none hangs

	Full   string `json:"full,omitempty"`   // the error, while the log cannot grow
	Failed string `json:"failed,omitempty"` // why the log writes nothing any more

	LacksSpace bool `json:"-"` // a full disk is the cause of Full
}

// meter collects the statistics.
type meter struct {
	stats Stats
	since int64 // when the operation under way began; 0: none is
	times recentWrites
}

const hangNs = 1e9

// count notes the outcome of an operation. The caller holds the lock.
func (l *Log) count(op *Op, now int64, err error) {
	s, took := &l.meter.stats, now-l.meter.since
	if op.beside {
		took = now - l.progress.busySince.Load()
	}
	if took > hangNs {
		s.Hangs++
	}
	switch {
	case op.data == nil && err == nil, op.discard:
	case op.data == nil && op.end == nil, isFull(err):
		s.Full = err.Error()
		s.LacksSpace = isFull(err)
	case err != nil:
		s.Failed = err.Error()
	default:
		s.Groups++
		s.Bytes += uint64(len(op.data))
		l.meter.times.record(now, took)
		l.smoothDuration(took)
	}
}

// Stats returns the state of the log. Any goroutine may call it, also while a write hangs. now is
// of the clock that Next and Done get.
func (l *Log) Stats(now int64) Stats {
	s := l.Health(now)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.meter.times.read(now, &s)
	written := l.progress.written.Load()
	s.Waiting = l.input.appended.Load() - written
	s.InUse = int64(len(l.live)+len(l.kept)) * int64(l.cfg.Segment)
	return s
}

// Health returns only the disk's part of Stats, which is cheap: Hangs, HangNs, Full, Failed,
// LacksSpace, DiskBytes and Segments.
func (l *Log) Health(now int64) Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.meter.stats
	s.DiskBytes = l.usage.onDisk.Load()
	s.Segments = int(s.DiskBytes / int64(l.cfg.Segment))
	since := min(cmp.Or(l.meter.since, now), cmp.Or(l.progress.busySince.Load(), now))
	if hang := now - since; hang > hangNs {
		s.Hangs++
		s.HangNs = hang
	}
	return s
}
