package wal

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/shell/paced"
)

// Config configures a log.
type Config struct {
	Identity Identity
	Largest  int           // bytes of the largest value
	Memory   int           // bytes of records that may wait for the disk, a power of two
	Segment  int           // bytes of a segment, a multiple of BlockSize; all have this size
	Draw     func() uint64 // random source, for New
	After    uint64        // for New: the sequences of the log begin above this one

	// PauseNs is the group commit delay: the writer pauses after each write, so that the next one
	// is larger. It is for a log that nobody waits for.
	PauseNs int64

	// Writes has no effect: a log writes one group commit at a time. It may be 0 to MaxWrites.
	Writes int

	// Reserve returns how many bytes of the disk a new segment must leave free, given the bytes of
	// the segments that are not free. Any goroutine may call it. nil: none.
	Reserve func(inUse int64) int64

	Buffers pool.Memory // for the records that wait; nil: the heap
}

// MaxWrites is how many group commits the writer of release 0.5.0 had under way at most. A recovery
// may find so many of them torn.
const MaxWrites = 4

func (c *Config) check() error {
	switch {
	case c.Memory&(c.Memory-1) != 0 || c.Memory < 2*outbox.LogSize(c.Largest):
		return fmt.Errorf("wal: memory of %d bytes: want a power of two of at least %d, two of the "+
			"largest values", c.Memory, 2*outbox.LogSize(c.Largest))
	case c.Segment%BlockSize != 0 || c.Segment < 8*max(c.Memory, BlockSize):
		return fmt.Errorf("wal: segments of %d bytes: want a multiple of %d of at least %d, eight "+
			"times the memory", c.Segment, BlockSize, 8*max(c.Memory, BlockSize))
	case c.Writes < 0 || c.Writes > MaxWrites:
		return fmt.Errorf("wal: %d writes at once: want at most %d", c.Writes, MaxWrites)
	}
	return nil
}

// Log is the WAL of one node. The loop calls the methods that append, and those that plan a rewrite
// or a checkpoint. The writer calls Next, Finish and IdleAt, one at a time. Any goroutine may call
// Written, Stats, History and Scrub.
//
// Loop and writer share a ring of records. A position in it counts the bytes of all records before
// it, since the log was made or recovered.
//
//	       ring: wait for the writer     being written
//	Appended ◀──────────────────── taken ◀──────────── Written
//
// The loop publishes members, lowest, appended and superseded, in this order. The writer reads them
// in the other order. So a group commit's low watermark is at least as high as it was
//
//   - when the acceptor accepted its records: one that replays them finds their instances
//     within the window;
//   - when a rewrite ended that the group commit relies on: the rewrite left out what was below.
//
// A later low watermark does no harm: learners have delivered what is below it, whatever else this
// log holds.
type Log struct {
	cfg      Config
	id       uint64 // random
	ring     []byte
	discards bool // the store is a spaceStore
	beside   bool // a Writer creates and discards segments beside the group commits

	// These belong to the loop.
	head    uint64
	low     paxos.Instance
	rewrite rewrite

	// Loop and writer write to cache lines of their own.
	_        [64]byte
	input    input
	asked    requests
	_        [64]byte
	progress progress
	usage    usage

	positions mailbox // see NotePositions

	// These belong to the writer.
	next     header // of the next group commit; at and previous are its place and the one before
	op       Op     // the last that Next returned
	write    write
	end      endState
	note     noteState
	tail     tail
	creation creation
	stalls   func() // test hook; may be nil

	mu sync.Mutex // guards what follows; the writer reads the segments without it
	segments
	meter meter
}

// input is what the loop publishes for the writer.
type input struct {
	members atomic.Pointer[paxos.LogState] // join epoch and membership; nil: unchanged

	appended   atomic.Uint64 // the position behind the last record
	lowest     atomic.Uint64 // the low watermark, stored after its membership
	superseded atomic.Uint64 // records below this position, less 1, were rewritten; 0: none
	urgent     atomic.Uint64 // somebody waits for the records below this position
	committed  atomic.Uint64 // above all instances that the learner appended; stored before lowest
	saved      atomic.Uint64 // see NoteSaved
	covered    atomic.Uint64 // see NoteCheckpoint
	trusted    atomic.Uint64 // 1 + the position at EndDoubt; 0: it was not called
	place      atomic.Uint64 // see NotePlace
}

// requests are what the writer is asked to do besides group commits.
type requests struct {
	rotate atomic.Bool // see Rotate; the writer clears it
	shrink atomic.Bool // see Shrink; likewise
	doubt  atomic.Bool // see MarkRolledBack; likewise
	probe  atomic.Bool // see Probe; likewise
	pause  atomic.Bool // see Paused
	close  atomic.Bool // see Close
	end    atomic.Bool // see End
}

// progress is what the writer publishes about its work.
type progress struct {
	taken   atomic.Uint64 // everything below was copied out of the ring
	written atomic.Uint64 // everything below is on disk
	newest  atomic.Uint64 // the last group commit with the acceptor's records that is on disk
	resumes atomic.Int64  // when the pause ends: see Config.PauseNs
	wroteAt atomic.Int64  // see WroteAt
	total   atomic.Int64  // bytes of all group commits of this run
	takesNs atomic.Int64  // the smoothed duration of a group commit: see IsQuick
	shared  atomic.Bool   // a group commit of version 2 is on disk
	running atomic.Bool   // an operation is under way; changes under the lock

	// When the present step of an operation beside the group commits began; 0: there is none. It
	// changes under the lock, and that operation does not set running.
	busySince atomic.Int64
}

// usage is what the writer publishes about the log's space.
type usage struct {
	maxBytes atomic.Int64  // current limit on pending bytes
	refuses  atomic.Bool   // the disk is full or has failed
	onDisk   atomic.Int64  // bytes of all segments
	pinned   atomic.Int64  // bytes of those that are not free
	inUse    atomic.Int64  // bytes of those that the acceptor needs
	heeded   atomic.Uint64 // the value of input.superseded that inUse reflects
}

// tail says when the log needs an empty group commit.
type tail struct {
	shadow   bool  // the next group commit must be empty: see Recovery.Log
	unclosed bool  // the last group commit has records, and no later one proves it durable
	closeAt  int64 // when an empty group commit shall follow it
}

// creation is the making of the next segment.
type creation struct {
	retryAt int64 // 0: no retry is pending
	filled  int   // bytes of that segment which partial operations have written
}

// rewrite tracks a compaction, in which the acceptor logs its whole state again.
type rewrite struct {
	running    bool
	ended      bool // complete, but not yet known to be durable
	begin, end uint64
	outside    int64 // size of the checkpoint that replaces the records
	dueAt      int64 // bytes in use at which the next one is due
}

func newLog(s Store, c Config, id uint64) *Log {
	l := &Log{cfg: c, id: id, ring: c.Buffers.Bytes(c.Memory)}
	_, l.discards = s.(spaceStore)
	_, l.end.kept = s.(endStore)
	l.positions.init()
	l.note.want.positions = make([]byte, 0, MaxPositionBytes)
	l.rewrite.dueAt = minRewriteSegments * int64(c.Segment)
	l.meter.times = newRecentWrites()
	return l
}

// Room returns the free capacity for Append in bytes, for backpressure. While the disk is full,
// that is at most one value of the largest size. After a write has failed, it is 0.
func (l *Log) Room() int {
	return int(max(0, l.usage.maxBytes.Load()-int64(l.head-l.taken())))
}

// Append copies the records of a step to the log, and notes the acceptor's low watermark. The
// caller must have checked Room.
func (l *Log) Append(records []paxos.Record, low paxos.Instance) {
	for i := range records {
		r := &records[i]
		l.putRecord(r.Kind, r)
		if r.Kind == outbox.RecordMembers {
			s := new(paxos.LogState)
			s.TakeMembers(r.Data)
			l.input.members.Store(s)
		}
	}
	if low > l.low {
		l.low = low
		l.input.lowest.Store(uint64(low))
	}
	if len(records) > 0 {
		l.input.appended.Store(l.head)
		if l.cfg.PauseNs == 0 {
			l.input.urgent.Store(l.head)
		}
	}
}

// putRecord copies a record to the ring.
func (l *Log) putRecord(kind paxos.RecordKind, r *paxos.Record) {
	at := l.putHeader(kind, r, len(r.Data)) & l.mask()
	copy(l.ring, r.Data[copy(l.ring[at:], r.Data):])
}

// putHeader begins a record with n bytes of data, and returns the position of the data.
func (l *Log) putHeader(kind paxos.RecordKind, r *paxos.Record, n int) uint64 {
	at := l.head
	l.head += uint64(outbox.LogSize(n))
	if l.head > l.taken()+uint64(len(l.ring)) {
		panic(fmt.Sprintf("wal: no room for %v", r))
	}
	l.put(at+offKind, uint64(kind)|uint64(n)<<32)
	l.put(at+offInstance, uint64(r.Instance))
	l.put(at+offBallot, uint64(r.Ballot))
	l.put(at+offIncarnation, uint64(r.Incarnation))
	return at + outbox.RecordOverhead
}

func (l *Log) mask() uint64 { return uint64(len(l.ring) - 1) }

func (l *Log) put(at, v uint64) { le.PutUint64(l.ring[at&l.mask():], v) }

func (l *Log) get(at uint64) uint64 { return le.Uint64(l.ring[at&l.mask():]) }

// Appended returns the position behind the last record.
func (l *Log) Appended() uint64 { return l.head }

// Written returns the position up to which all records are on disk.
func (l *Log) Written() uint64 { return l.progress.written.Load() }

// taken returns the position up to which the writer has copied the records out of the ring.
func (l *Log) taken() uint64 { return l.progress.taken.Load() }

// PauseEnds returns when the writer's latest pause ends: see Config.PauseNs.
func (l *Log) PauseEnds() int64 { return l.progress.resumes.Load() }

// Newest returns the sequence of the last group commit on disk that has a record of Append. Call it
// after Written: it then covers all records below that position. Recovery never ends before that
// group commit.
func (l *Log) Newest() uint64 { return l.progress.newest.Load() }

// Rotate makes the writer continue in another segment, in version 2 of the format. From then on a
// program that reads only version 1 refuses the log.
func (l *Log) Rotate() { l.asked.rotate.Store(true) }

// Shared reports whether the log has version 2, which takes a learner's records too.
func (l *Log) Shared() bool { return l.progress.shared.Load() }

// End makes the writer stop for good, and reports whether its last operation is over. The files may
// be removed then.
func (l *Log) End() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.asked.end.Store(true)
	return !l.progress.running.Load() && !l.isBusy() && !l.note.writing.Load()
}

// minRewriteSegments is the number of segments that a log may use without being rewritten.
const minRewriteSegments = 4

// WantsRewrite reports whether the log has grown although the low watermark stands still: the same
// instances were accepted again and again, or in many small group commits. If the acceptor then
// logs its whole state again, the older segments are free. The next rewrite is due when the log is
// more than twice as long as this one.
func (l *Log) WantsRewrite() bool {
	r := &l.rewrite
	awaitsDisk := r.ended && l.Written() < r.end
	if r.running || awaitsDisk {
		return false
	}
	if r.ended {
		r.ended = false
		r.dueAt = max(minRewriteSegments*int64(l.cfg.Segment), r.outside/2) + 2*int64(r.end-r.begin)
		l.input.superseded.Store(r.begin + 1)
	}
	return l.usage.heeded.Load() == l.input.superseded.Load() && l.usage.inUse.Load() >= r.dueAt
}

// RewriteRoom returns how many bytes a rewrite may add now. It keeps paxos.LogReserve free, and a
// quarter of the remaining ring for votes.
func (l *Log) RewriteRoom() int {
	share := max(1, (len(l.ring)-paxos.LogReserve(l.cfg.Largest))/4*3)
	return share - int(l.head-l.taken())
}

// RewriteBegins records that the acceptor logs its whole state from the next Append on.
func (l *Log) RewriteBegins() {
	l.rewrite.running = true
	l.rewrite.begin = l.head
}

// RewriteEnded records that the last Append completed the rewrite.
func (l *Log) RewriteEnded() {
	l.rewrite.running = false
	l.rewrite.ended = true
	l.rewrite.end = l.head
}

// Replaced is RewriteEnded for a learner's log: a checkpoint of the given size covers everything
// before RewriteBegins. The next checkpoint is not due until the log has half of that size, so
// checkpoints write at most about twice as much as the log.
func (l *Log) Replaced(checkpoint int64) {
	l.rewrite.outside = checkpoint
	l.RewriteEnded()
}

// Op is an operation of the writer on the store. By default it creates a segment.
type Op struct {
	segment uint32
	offset  int64
	data    []byte // write a group commit
	discard bool   // discard the segment
	end     []byte // write the end record
	note    bool   // only its note changes, and group commits need not wait
	beside  bool   // group commits go on meanwhile: see Writer.runBeside

	partial       bool  // only take a step towards the creation
	size, reserve int64 // do not take it unless the disk has space for both
}

// filler is a Store that can do the work of Create beforehand, in steps.
type filler interface {
	fill(segment, zeros int) (whole bool, err error)
}

// Do carries the operation out. It touches only the store.
func (op *Op) Do(s Store) error {
	switch {
	case op.data != nil:
		return s.Write(int(op.segment), op.offset, op.data)
	case op.end != nil:
		return writeEnd(s, op.end)
	case op.discard:
		return discard(s, int(op.segment))
	}
	if err := checkSpace(s, op.size, op.reserve); err != nil {
		return err
	}
	if !op.partial {
		return s.Create(int(op.segment))
	}
	if f, ok := s.(filler); ok {
		_, err := f.fill(int(op.segment), paced.Step)
		return err
	}
	return nil
}

// Store is the segments of one log, numbered from 1. They are of one size. A store may also
// have the methods Free, Discard and Discarded, or ReadEnd and WriteEnd, of Files.
type Store interface {
	Segments() ([]int, error)                        // the numbers of those that exist, ascending
	Read(segment int, b []byte) error                // all of it, from the device, not from a cache
	Create(segment int) error                        // full of zeros and durable, its name included
	Write(segment int, offset int64, b []byte) error // whole blocks; durable when it returns nil
	Sync() error                                     // makes durable what earlier processes wrote
	// SetAside renames the segments, and keeps them for inspection.
	SetAside() error
}

// ErrNone is the error of Recover if there is no log.
var ErrNone = errors.New("there is no log")
