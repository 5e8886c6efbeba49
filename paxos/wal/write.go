package wal

import (
	"math"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/paced"
)

// segment is a segment that a recovery needs.
type segment struct {
	number uint32
	first  uint64         // sequence of its first group commit
	above  paxos.Instance // above all instances of its records
	end    uint64         // position behind its last record; 0: of an earlier process
}

const (
	closeAfterNs  = 10e6 // idle time until an empty group commit closes the log
	createAgainNs = 1e9  // between two tries to make a segment
	writeAgainNs  = 1e8  // between two tries to write a group commit to a full disk
)

// Next returns the writer's next operation, usually a group commit. The writer performs it and then
// calls Done. If there is nothing to do, ok is false.
//
// Whatever happens, a group with a new low watermark must find a place, because that may free a
// segment. So while no segment is free, the last block of the current one is kept for a group that
// frees one.
func (l *Log) Next(now int64) (op Op, ok bool) {
	if l.busy || l.maxBytes.Load() == 0 || now < l.againAt {
		return Op{}, false
	}
	if l.againAt != 0 {
		l.begin(now)
		return l.op, true
	}
	// Load in the reverse of the order in which the loop stores: see Log.
	superseded := l.superseded.Load()
	l.stall()
	appended := l.appended.Load()
	l.stall()
	l.next.state.Low = paxos.Instance(l.lowest.Load())
	l.stall()
	if s := l.members.Load(); s != nil { // at least as new as the low watermark (M3)
		l.next.state.Seat, l.next.state.Identity = s.Seat, s.Identity
		l.next.state.Members = s.Members
	}
	l.next.first = l.needed(superseded)
	waits, needs := appended != l.taken.Load() && now >= l.PauseEnds(), l.needsSegment()
	frees := l.next.first != l.live[0].first
	if !frees {
		l.heeded.Store(superseded)
	}
	switch {
	case l.op.partial && waits && l.reach(headerSize+l.sizeAt(l.taken.Load())):
		l.compose(appended) // a vote waits for one step of a new segment at most
	case needs && !frees && now >= l.createAt:
		l.op = Op{segment: l.next.made + 1, partial: l.filled+paced.Step < l.cfg.Segment}
	case waits && l.reach(headerSize+l.sizeAt(l.taken.Load())):
		l.compose(appended)
	case needs && frees && l.rest() > 0:
		l.compose(l.taken.Load())
	case !needs && !waits && l.unclosed && now >= l.closeAt && l.reach(headerSize):
		l.compose(l.taken.Load())
	default:
		return Op{}, false
	}
	l.begin(now)
	return l.op, true
}

// begin notes that an operation is under way.
func (l *Log) begin(now int64) {
	l.busy = true
	l.mu.Lock()
	l.since = now
	l.mu.Unlock()
}

// stall lets tests run the loop between two reads of what it has published.
func (l *Log) stall() {
	if l.stalls != nil {
		l.stalls()
	}
}

// Done records the outcome of the operation from Next. The log retries a failed segment creation.
// It also retries a group that hit a full disk, since a copy-on-write file system needs space for
// every write. The retry overwrites the whole group. Any other write error is permanent: the disk's
// contents are unknown, and a retry might succeed without restoring lost data.
func (l *Log) Done(now int64, err error) {
	l.busy = false
	l.count(now, err)
	switch {
	case l.op.partial && err == nil:
		l.filled += paced.Step
	case l.op.data == nil && err == nil:
		l.createAt, l.filled, l.next.made = 0, 0, l.op.segment
		l.free = append(l.free, l.next.made)
	case l.op.data == nil:
		l.createAt, l.filled = now+createAgainNs, 0
	case isFull(err):
		l.againAt = now + writeAgainNs
	case err != nil:
		l.maxBytes.Store(0)
		return
	default:
		l.againAt = 0
		l.advance()
		l.closeAt = now + closeAfterNs
		l.resumes.Store(now + l.cfg.PauseNs)
	}
	l.publish()
}

// advance moves past a durable group commit, and frees the segments that it no longer needs.
func (l *Log) advance() {
	h := &l.next
	l.unclosed = h.length > 0
	if l.unclosed {
		l.newest.Store(h.sequence)
	}
	l.written.Store(l.taken.Load())
	h.previous, h.previousCheck = h.at, h.check
	h.at.block += uint32(len(l.op.data) / BlockSize)
	h.sequence++
	for l.live[0].first < h.first {
		l.createAt = 0 // the next segment creation need not wait
		l.free = append(l.free, l.live[0].number)
		l.live = l.live[:copy(l.live, l.live[1:])]
	}
}

// publish gives the loop the log's size and the limit on pending bytes. While a segment is missing,
// that is one value of the largest size, so the acceptor takes only promises and the instance at
// the low watermark. The rest of the current segment is for these: the low watermark can then rise
// and free a segment. A learner's journal, for which nobody waits, uses the rest up at once.
func (l *Log) publish() {
	l.inUse.Store(int64(len(l.live)) * int64(l.cfg.Segment))
	l.onDisk.Store(int64(len(l.live)+len(l.free)) * int64(l.cfg.Segment))
	maxBytes := l.cfg.Memory
	if l.stats.Full != "" && l.cfg.PauseNs == 0 {
		maxBytes = paxos.LogSize(l.cfg.Largest)
	}
	l.maxBytes.Store(int64(maxBytes))
}

// IdleAt returns when Next may have something to do although nothing was appended.
func (l *Log) IdleAt() int64 {
	switch {
	case l.maxBytes.Load() == 0:
	case l.againAt != 0:
		return l.againAt
	case l.pauses():
		return l.PauseEnds()
	case l.needsSegment():
		return l.createAt
	case l.unclosed && l.appended.Load() == l.taken.Load():
		return l.closeAt
	}
	return math.MaxInt64
}

// pauses reports whether records are pending only because of Config.PauseNs.
func (l *Log) pauses() bool {
	return l.cfg.PauseNs > 0 && l.appended.Load() != l.taken.Load() && !l.needsSegment() &&
		l.againAt == 0
}

// rest returns how many bytes of the current segment are left.
func (l *Log) rest() int { return l.cfg.Segment - int(l.next.at.offset()) }

// space returns how many bytes of the current segment the next group commit may use. While no
// segment is free, the last block is reserved (see Next).
func (l *Log) space() int {
	if len(l.free) == 0 {
		return l.rest() - BlockSize
	}
	return l.rest()
}

// needsSegment reports whether it is time to make a segment: the current one is half full, and none
// is free.
func (l *Log) needsSegment() bool { return len(l.free) == 0 && l.rest() < l.cfg.Segment/2 }

// reach reports whether a group commit of n bytes fits, switching to a free segment if necessary.
func (l *Log) reach(n int) bool {
	if n > l.space() && len(l.free) > 0 {
		last := len(l.free) - 1
		l.live = append(l.live, segment{number: l.free[last], first: l.next.sequence})
		l.next.at = place{segment: l.free[last]}
		l.free = l.free[:last]
	}
	return n <= l.space()
}

// needed returns the first sequence that a recovery needs once the next group commit is on disk. A
// segment is needed until the low watermark is above all its instances, or a rewrite has superseded
// them.
func (l *Log) needed(superseded uint64) uint64 {
	last := len(l.live) - 1
	for _, s := range l.live[:last] {
		if s.above > l.next.state.Low && s.end >= superseded {
			return s.first
		}
	}
	return l.live[last].first
}

// sizeAt returns the size of the record at a position.
func (l *Log) sizeAt(at uint64) int { return paxos.LogSize(int(l.get(at+offKind) >> 32)) }

// compose builds the next group commit from as many pending records as fit. It ends after half of
// the ring, so that records wait for a second group in the simulator's small logs as in real ones.
func (l *Log) compose(appended uint64) {
	from, maxBytes := l.taken.Load(), min(l.space(), len(l.buf))-headerSize
	h, s, end := &l.next, &l.live[len(l.live)-1], from
	appended = min(appended, from+uint64(len(l.ring)/2))
	for end < appended && int(end-from)+l.sizeAt(end) <= maxBytes {
		if ballot := paxos.Ballot(l.get(end + offBallot)); ballot > h.state.Promised {
			h.state.Promised = ballot
			h.state.PromisedTo = paxos.Incarnation(l.get(end + offIncarnation))
		}
		if paxos.RecordKind(l.get(end+offKind)) == paxos.RecordClock {
			h.state.Clock = paxos.Ballot(l.get(end + paxos.RecordOverhead))
			h.state.Time = paxos.Time(l.get(end + paxos.RecordOverhead + 8))
		}
		s.above = max(s.above, paxos.Instance(l.get(end+offInstance)+1))
		end += uint64(l.sizeAt(end))
		l.records++
	}
	h.length = int(end - from)
	group := l.buf[:h.size()]
	records := group[headerSize : headerSize+h.length]
	copy(records[copy(records, l.ring[from&l.mask():]):], l.ring)
	clear(group[headerSize+h.length:])
	h.put(group)
	l.op = Op{segment: h.at.segment, offset: h.at.offset(), data: group}
	if end != from {
		s.end = end
		l.taken.Store(end)
	}
}
