package transfer

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"sync/atomic"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// historyFunc is Config.History.
type historyFunc func(from paxos.Instance) (h *wal.History, cheap bool)

// logPart is the part of a snapshot's tail that comes from the sender's log on disk. Normally the
// sender's further deliveries follow it. If the log has a hole, or the sender is behind itself, the
// tail ends there, and the receiver asks another learner for the rest.
type logPart struct {
	history *wal.History   // nil: the log is not on disk up to end yet
	end     paxos.Instance // the sender's further deliveries begin here
	began   paxos.Time

	final   atomic.Bool    // they do not follow
	reached paxos.Instance // the part ends here; valid once its file is whole
}

// prefersLog reports whether to answer a request from the log. hasState says that a checkpoint
// would do too.
func (g *sender) prefersLog(m *paxos.Message, hasState bool) bool {
	if m.Flags&wire.FlagLog == 0 || g.history == nil || g.lacks[m.From] == m.Instance+1 {
		return false
	}
	h, cheap := g.history(m.Instance)
	return h != nil && (cheap || !hasState)
}

// hasWaitedForLog records that a receiver wants the log while a checkpoint exists. It reports
// whether that receiver must take the checkpoint instead: its other receiver may never be done.
func (g *sender) hasWaitedForLog(now paxos.Time) bool {
	o := g.snapshot
	o.wantedAt = cmp.Or(o.wantedAt, now)
	isInUse := now-o.askedAt <= g.rest
	return isInUse && now-o.wantedAt > g.keep
}

// beginLog creates a snapshot without a checkpoint. follows says that the sender has delivered
// everything below watermark, and goes on.
func (g *sender) beginLog(x *Transfer, from, watermark paxos.Instance, follows bool) {
	g.token++
	o := &snapshot{token: g.token, position: from, next: watermark, askedAt: x.now,
		log: &logPart{end: watermark, began: x.now}}
	o.log.final.Store(!follows)
	o.files[0].over, o.files[1].over = &o.over, &o.over
	g.snapshot = o
}

// readLog begins to copy the log once it is on disk, or the disk is too late.
func (g *sender) readLog(x *Transfer, l *paxos.Learner) {
	o := g.snapshot
	if o == nil || o.log == nil || o.log.history != nil || o.over.Load() {
		return
	}
	awaitsDisk := o.follows() && l.SavedBelow() < o.log.end
	if awaitsDisk && x.now-o.log.began < g.keep/2 {
		return
	}
	o.log.history, _ = g.history(o.position)
	if o.log.history == nil { // it was recycled meanwhile
		o.over.Store(true)
		return
	}
	g.store.Begin(x.start)
}

// noteEnd remembers that the log had nothing for a receiver, so that its next request gets a
// checkpoint. The end of a longer tail proves nothing: the records that fill a hole come after
// those behind it, which only another pass finds.
func (g *sender) noteEnd(to paxos.NodeID) {
	if o := g.snapshot; o.isShort() && o.log.reached == o.position {
		g.lacks[to] = o.log.reached + 1
	}
}

// follows reports whether the tail grows with the sender's deliveries.
func (o *snapshot) follows() bool { return o.log == nil || !o.log.final.Load() }

// isShort reports whether the tail is complete, and will not grow.
func (o *snapshot) isShort() bool { return o.files[0].whole.Load() && !o.follows() }

// has reports whether the tail from the log may have an instance.
func (o *snapshot) has(i paxos.Instance) bool {
	return o.log != nil && o.position <= i &&
		(!o.isShort() || i < o.log.reached || i == o.position)
}

// announce tells a receiver the id of a snapshot without a checkpoint.
func (o *snapshot) announce(to paxos.NodeID, out *paxos.Outbox) {
	m := out.Send(wire.KindStatePart, to)
	wire.SetSnapshotID(m, o.token)
	m.Instance, m.Flags = max(o.position, 1), wire.FlagLog
}

var errEnough = errors.New("the rest is not needed")

// copyTo writes the consecutive instances from next on as records of the tail. It runs on another
// goroutine. A log that cannot be read ends early, like one with a hole.
func (p *logPart) copyTo(file io.Writer, next paxos.Instance) error {
	w, follows := bufio.NewWriterSize(file, chunkBytes), !p.final.Load()
	_ = p.history.Replay(func(r *paxos.Record) error {
		if r.Instance != next {
			return nil
		}
		var h [tailHeader]byte
		putTailHeader(&h, r)
		_, _ = w.Write(h[:]) // an error stays in w
		_, err := w.Write(r.Data)
		next++
		if follows && next == p.end {
			return errEnough
		}
		return err
	})
	p.reached = next
	p.final.Store(!follows || next != p.end)
	return w.Flush()
}
