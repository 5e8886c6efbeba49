package wal

import (
	"fmt"
	"math"

	"wirepaxos/internal/offheap"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/shell/paced"
)

const (
	closeAfterNs  = 10e6 // idle time until an empty group commit closes the log
	commitPauseNs = 2e6  // how long a learner's records wait for a vote to share their group commit
	createAgainNs = 1e9  // between two tries to make a segment
	writeAgainNs  = 1e8  // between two tries to write a group commit to a full disk
)

// write is the last group commit that was composed.
type write struct {
	op      Op
	buf     []byte
	memory  *offheap.Arena // keeps buf mapped; nil: it is on the heap
	header  header
	adds    contents
	end     uint64 // position behind its records
	records uint64 // in it and in all earlier ones of this run
	settles bool   // it ends a doubt
	againAt int64  // when to retry it after a full disk; 0: no retry is pending
}

// Next returns the writer's next operation, usually a group commit. The writer performs it and then
// calls Finish. If there is nothing to do, or an operation is under way, ok is false.
//
// Whatever happens, a group commit with a new low watermark must find a place, because that may
// free a segment. So while no segment is free, the last block of the current one is kept for a
// group commit that frees one.
func (l *Log) Next(now int64) (op Op, ok bool) {
	if l.stopped() || l.progress.running.Load() {
		return Op{}, false
	}
	l.loadNote(now)
	switch {
	case l.write.againAt != 0 || l.endIsDue():
		return l.unblock(now)
	case now >= l.noteAt():
		l.op = l.noteOp()
		return l.op, l.begin(now)
	case l.awaitsSpace():
		return Op{}, false
	}
	appended, frees := l.load()
	if l.asked.doubt.Load() { // after load, so that no later record overtakes it
		l.asked.doubt.Store(false)
		l.end.want.doubt = rolledBack
		return l.Next(now)
	}
	waits := appended != l.taken() && (l.isUrgent() || now >= l.PauseEnds())
	needs := l.needsSegment()
	frees = frees && (l.rest() > 0 || len(l.free) > 0)
	switch {
	case l.tail.shadow && l.reach(0):
		l.tail.shadow = false
		l.compose(l.taken())
	case l.asked.rotate.Load() && len(l.free) > 0:
		l.asked.rotate.Store(false)
		l.next.version = version2
		l.switchSegment()
		l.compose(appended)
	case (l.op.partial || l.op.discard) && waits && l.reach(l.sizeAt(l.taken())):
		l.compose(appended) // a vote waits for one step of background work at most
	case needs && !frees && now >= l.creation.retryAt && !l.isBusy():
		l.op = l.createOp(paced.Step)
	case l.shrinks():
		l.op = l.discardOp()
	case waits && l.reach(l.sizeAt(l.taken())):
		l.compose(appended)
	case l.settles(l.taken()) && l.reach(0):
		l.compose(l.taken())
	case needs && frees && (l.rest() > 0 || l.reach(0)):
		l.compose(l.taken())
	case !l.starved() && !waits && l.tail.unclosed && now >= l.tail.closeAt && l.reach(0):
		l.compose(l.taken())
	default:
		return Op{}, false
	}
	return l.op, l.begin(now)
}

// unblock is Next while no new group commit may be written: a full disk has refused one, or the end
// record is due. Free segments may hold the space that these need.
func (l *Log) unblock(now int64) (op Op, ok bool) {
	l.release()
	switch {
	case now < l.blockedUntil() && l.shrinks():
		l.op = l.discardOp()
	case now < l.blockedUntil():
		return Op{}, false
	case l.write.againAt != 0:
		l.op = l.write.op
	case l.note.writing.Load(): // to the same block
		return Op{}, false
	default:
		l.op = l.endOp()
	}
	return l.op, l.begin(now)
}

// blockedUntil returns when a write that a full disk has refused is tried again, or else 0.
func (l *Log) blockedUntil() int64 { return max(l.write.againAt, l.end.retryAt) }

// load copies what the loop has published to the next header. It returns the position behind the
// last record, and whether the next group commit frees a segment.
func (l *Log) load() (appended uint64, frees bool) {
	// Load in the reverse of the order in which the loop stores: see Log.
	l.end.trusted = l.input.trusted.Load()
	superseded := l.input.superseded.Load()
	l.stall()
	appended = l.input.appended.Load()
	l.stall()
	l.next.state.Low = paxos.Instance(l.input.lowest.Load())
	l.stall()
	if s := l.input.members.Load(); s != nil { // at least as new as the low watermark (M3)
		l.next.state.Seat, l.next.state.Identity = s.Seat, s.Identity
		l.next.state.Members = s.Members
	}
	l.next.saved = paxos.Instance(l.input.saved.Load())
	l.release()
	l.next.first, frees = l.needed(superseded)
	if l.next.first == l.live[0].first {
		l.usage.heeded.Store(superseded)
	}
	return appended, frees
}

// stopped reports whether the log writes nothing, for now or for good.
func (l *Log) stopped() bool {
	return l.usage.maxBytes.Load() == 0 || l.asked.end.Load() || l.Paused()
}

// isUrgent reports whether pending records must not wait for the end of the pause.
func (l *Log) isUrgent() bool { return l.input.urgent.Load() > l.taken() }

// begin notes that l.op is under way, unless End has been called.
func (l *Log) begin(now int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.asked.end.Load() {
		return false
	}
	if l.op.note {
		l.note.began = now
		l.note.writing.Store(true)
		return true
	}
	if l.op.beside {
		l.progress.busySince.Store(now)
		return true
	}
	l.progress.running.Store(true)
	l.meter.since = now
	return true
}

// leave notes that an operation is no longer under way. The caller holds the lock.
func (l *Log) leave(op *Op) {
	if op.beside {
		l.progress.busySince.Store(0)
		return
	}
	l.progress.running.Store(false)
	l.meter.since = 0
}

// stall lets tests run the loop between two reads of what it has published.
func (l *Log) stall() {
	if l.stalls != nil {
		l.stalls()
	}
}

// Done is Finish for the operation that Next returned last.
func (l *Log) Done(now int64, err error) { l.Finish(l.op, now, err) }

// Finish records the outcome of an operation from Next. The log retries a failed segment creation.
// It also retries a group commit that hit a full disk, since a copy-on-write file system needs
// space for every write. The retry overwrites the whole group commit. After any other write error
// the disk's contents are unknown, and a retry might succeed without restoring lost data. The log
// then stops, and only a recovery can continue it.
func (l *Log) Finish(op Op, now int64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if op.note {
		l.finishNote(now, err)
	} else {
		l.finishOp(op, now, err)
	}
	if l.meter.stats.Failed != "" {
		l.usage.maxBytes.Store(0)
		l.usage.refuses.Store(true)
	} else if !op.note {
		l.publish()
	}
}

// finishOp is Finish for any operation but a write of the note.
func (l *Log) finishOp(op Op, now int64, err error) {
	l.count(&op, now, err)
	switch {
	case op.end != nil:
		l.finishEnd(now, err)
	case op.discard: // after an error the file keeps its space until it is created again
	case op.partial && err == nil:
		l.creation.filled += paced.Step
	case op.data == nil && err == nil:
		l.created(op.segment)
	case op.data == nil:
		l.creation = creation{retryAt: now + createAgainNs}
	default:
		l.finishWrite(now, err)
	}
	if op.data != nil || op.end != nil {
		l.noteWrite(l.meter.since, err)
		if isFull(err) {
			l.Shrink()
		}
	}
	l.leave(&op)
}

// finishWrite notes the outcome of a group commit.
func (l *Log) finishWrite(now int64, err error) {
	if err != nil {
		l.write.againAt = now + writeAgainNs
		return
	}
	l.advance(&l.write)
	l.write.againAt = 0
	l.tail.closeAt = now + closeAfterNs
	l.progress.resumes.Store(now + l.pauseNs())
}

// pauseNs returns how long after a write the records wait that nobody waits for.
func (l *Log) pauseNs() int64 {
	if l.Shared() {
		return commitPauseNs
	}
	return l.cfg.PauseNs
}

// advance moves past a confirmed group commit, and retires the segments that it no longer needs.
func (l *Log) advance(w *write) {
	h, s := &w.header, &l.live[len(l.live)-1]
	if written := l.Written(); w.end < written || w.end > l.taken() {
		panic(fmt.Sprintf("wal: group commit %d ends at %d, but %d is written and %d taken",
			h.sequence, w.end, written, l.taken()))
	}
	l.tail.unclosed = h.length > 0
	if w.adds.acceptor {
		l.progress.newest.Store(h.sequence)
		s.end = w.end
	}
	if h.at.block == 0 {
		l.end.want = endRecord{l.id, h.sequence, h.at.segment, l.end.want.doubt}
	}
	if w.settles {
		l.end.want.doubt = noDoubt
	}
	l.progress.written.Store(w.end)
	l.meter.stats.Records = w.records
	l.progress.total.Add(int64(len(w.op.data)))
	l.progress.shared.Store(h.version == version2)
	s.merge(w.adds)
	s.blocks, s.last = h.end().block, h.sequence
	l.retire(h.first)
}

// follow turns the header of a group commit into that of the next one.
func (h *header) follow(c contents) {
	h.previous = h.at
	h.previousCheck = h.check
	h.previousSequence = h.sequence
	if c.acceptor {
		h.voted = h.sequence
	}
	h.high = max(h.high, c.above)
	h.at = h.end()
	h.sequence++
}

// publish gives the loop the log's size and the limit on pending bytes. While the disk is full and
// no segment is free, that is one value of the largest size, so the acceptor takes only promises
// and the instance at the low watermark. The rest of the current segment is for these: the low
// watermark can then rise and free a segment. A journal of version 1 uses the rest up at once.
func (l *Log) publish() {
	if !l.needsSegment() {
		l.creation.retryAt = 0
	}
	if l.creation.retryAt == 0 && l.blockedUntil() == 0 {
		l.meter.stats.Full = ""
		l.meter.stats.LacksSpace = false
	}
	l.usage.inUse.Store(int64(len(l.live)) * int64(l.cfg.Segment))
	l.usage.pinned.Store(int64(len(l.live)+len(l.kept)) * int64(l.cfg.Segment))
	l.usage.onDisk.Store(int64(len(l.live)+len(l.kept)+len(l.free)) * int64(l.cfg.Segment))
	maxBytes, full := l.cfg.Memory, l.meter.stats.Full != ""
	if full && l.cfg.PauseNs == 0 && (l.starved() || l.blockedUntil() != 0) {
		maxBytes = outbox.LogSize(l.cfg.Largest)
	}
	l.usage.maxBytes.Store(int64(maxBytes))
	l.usage.refuses.Store(full || l.Paused())
}

// IdleAt returns when Next may have something to do although nothing was appended.
func (l *Log) IdleAt() int64 {
	at := int64(math.MaxInt64)
	switch {
	case l.stopped() || l.progress.running.Load():
		return at
	case l.write.againAt == 0 && l.endIsDue() && l.note.writing.Load():
		return at
	case l.write.againAt != 0 || l.endIsDue():
		return l.blockedUntil()
	case l.pauses():
		at = l.PauseEnds()
	case l.tail.unclosed && !l.starved() && l.input.appended.Load() == l.taken():
		at = l.tail.closeAt
	}
	at = min(at, l.noteAt())
	if l.needsSegment() && !l.isBusy() {
		return min(at, l.creation.retryAt)
	}
	return at
}

// pauses reports whether records are pending only because nobody waits for them.
func (l *Log) pauses() bool {
	return l.pauseNs() > 0 && l.input.appended.Load() != l.taken() && !l.isUrgent() &&
		!l.starved() && l.write.againAt == 0
}

// sizeAt returns the size of the record at a position.
func (l *Log) sizeAt(at uint64) int { return outbox.LogSize(int(l.get(at+offKind) >> 32)) }

// largestWrite returns how many bytes a group commit has at most: see compose.
func (l *Log) largestWrite() int {
	return roundUp(headerSize2 + len(l.ring)/2 + outbox.LogSize(l.cfg.Largest))
}

// useHugePages makes the log compose its group commits in physically contiguous memory. O_DIRECT
// then gives the disk one DMA segment for a write, instead of one for each block.
func (l *Log) useHugePages() {
	l.write.memory = new(offheap.Arena)
	l.write.buf = l.write.memory.HugeBytes(l.largestWrite())
}

// compose builds the next group commit from as many pending records as fit. It ends after half of
// the ring, so that records wait for a second group commit in the simulator's small logs as in real
// ones.
func (l *Log) compose(appended uint64) {
	h, from := &l.next, l.taken()
	end, maxBytes := from, l.space()-h.bytes()
	appended = min(appended, from+uint64(len(l.ring)/2))
	if h.version == version2 && h.at.block == 0 {
		appended = from // an older program can read an empty group commit, and so finds the version
	}
	w := &l.write
	if w.buf == nil {
		w.buf = alignedBytes(l.largestWrite())
	}
	w.adds = noContents
	for end < appended && int(end-from)+l.sizeAt(end) <= maxBytes {
		if ballot := paxos.Ballot(l.get(end + offBallot)); ballot > h.state.Promised {
			h.state.Promised = ballot
			h.state.PromisedTo = paxos.Incarnation(l.get(end + offIncarnation))
		}
		word := l.get(end + offKind)
		if paxos.RecordKind(word) == outbox.RecordClock {
			h.state.Clock = paxos.Ballot(l.get(end + outbox.RecordOverhead))
			h.state.Time = paxos.Time(l.get(end + outbox.RecordOverhead + 8))
		}
		w.adds.add(paxos.RecordKind(word), paxos.Instance(l.get(end+offInstance)), int(word>>32))
		end += uint64(l.sizeAt(end))
		w.records++
	}
	h.length = int(end - from)
	if h.size() > l.rest() {
		panic(fmt.Sprintf("wal: group commit %d has %d bytes, and segment %d has %d left",
			h.sequence, h.size(), h.at.segment, l.rest()))
	}
	blocks := w.buf[:h.size()]
	records := blocks[h.bytes() : h.bytes()+h.length]
	copy(records[copy(records, l.ring[from&l.mask():]):], l.ring)
	clear(blocks[h.bytes()+h.length:])
	w.header = *h
	w.end = end
	w.settles = l.settles(end)
	h.confirmed = h.previousSequence
	h.put(blocks)
	w.op = Op{segment: h.at.segment, offset: h.at.offset(), data: blocks}
	l.op = w.op
	h.follow(w.adds)
	l.progress.taken.Store(end)
}
