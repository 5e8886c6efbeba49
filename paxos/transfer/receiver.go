package transfer

import (
	"fmt"
	"slices"
	"sync/atomic"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// receiver is the receiving side of a snapshot transfer. It runs when the learner is below the low
// watermark.
type receiver struct {
	role       string
	state      State // nil: no application state is needed
	scratch    func() (Scratch, error)
	others     []paxos.NodeID // learners, perhaps with self
	self       paxos.NodeID
	history    historyFunc
	retry      paxos.Time // minimum retransmission timeout
	maxSilence paxos.Time // silence after which it tries another sender

	sources paxos.NodeSet // the permitted senders; 0: all

	stage      stage
	lagging    bool       // the low watermark need not wait for this learner
	sender     int        // index in others
	since      paxos.Time // when the sender was chosen
	offered    bool       // some sender has announced a snapshot in this transfer
	token      uint64     // snapshot id; 0: none yet
	bad        uint64     // id of an unusable snapshot
	heard      paxos.Time // time of the sender's last answer
	askAt      paxos.Time // when to ask again
	asked      paxos.Time // time of the last request; 0: answered
	twice      uint64     // re-requested bytes that have not arrived as duplicates
	wait       paxos.Time // retransmission timeout
	unanswered int        // consecutive requests without an answer
	in         download   // the file being received

	checkpoint Scratch // when it is complete
	length     uint64  // of it
	learner    paxos.LearnerState
	over       atomic.Bool // the process ends
	exchange   *wal.Work   // writes the received bytes of the checkpoint
	check      *wal.Work   // verifies the checkpoint
	restore    *wal.Work   // gives it to the application
	restarts   backoff     // of the next transfer, after Restore has failed
	writes     backoff     // of exchange

	at      uint64         // where the last transfer ended in the tail
	dry     bool           // the received part of the tail has no further whole record
	full    bool           // the next record does not fit the learner's on-disk log
	records []paxos.Record // delivered in this step: the outbox aliases the tail
	fromLog bool           // the tail is from the sender's log on disk, and not reported yet
	final   bool           // the tail ends short of the sender's present
}

// stage is the state of a receiver.
type stage uint8

const (
	resting    stage = iota // the learner needs nothing
	fetching                // the checkpoint is on its way; the learner may still deliver
	checking                // the complete checkpoint is being verified
	waiting                 // nothing is delivered; the application may have a frozen state
	restoring               // Restore runs
	following               // the learner delivers the tail: the log after the checkpoint
	abandoning              // the rest will not come
)

const (
	triesPerLearner = 3       // without any answer
	longestWait     = 16      // retry times
	followBytes     = 1 << 16 // of the tail, delivered in a step
	followRecords   = 1 << 8
	tailPollNs      = 2e6  // polling interval at the end of the tail
	maxBackoffNs    = 30e9 // after a failed Restore
	maxWritePauseNs = 1e9  // after a failed write
)

func (t *receiver) init(id paxos.NodeID) {
	t.role = fmt.Sprintf("learner %d", id)
	t.exchange = wal.NewWork(t.role, "cannot store an incoming snapshot",
		func() error { return t.in.write(t.scratch) })
	t.check = wal.NewWork(t.role, "cannot read an incoming snapshot", t.readCheckpoint)
	t.restore = wal.NewWork(t.role, "cannot install a snapshot", t.readCheckpoint)
}

// step does what is due. mayRestore says that the application has no frozen state.
func (t *receiver) step(x *Transfer, l *paxos.Learner, in []paxos.Message,
	out *paxos.Outbox, mayRestore bool) {
	if t.stage == resting {
		if !l.Behind() || l.Ended() {
			return
		}
		t.begin(x.now, l)
	}
	t.look(x, l, out)
	hasWrongState := t.stage == following && l.Quarantined()
	hasWrongSender := t.stage == fetching && !t.trusts(t.sender)
	if hasWrongState || hasWrongSender {
		t.stage = abandoning
	}
	t.records = t.records[:0]
	for i := range in {
		if m := &in[i]; m.Kind == wire.KindStatePart {
			t.onPart(x, l, m)
		}
	}
	if t.stage == following && !t.dry {
		t.follow(l, out)
	}
	if t.stage == following && t.final && t.drained() {
		t.report(l, out)
		t.stage = abandoning // the next sender may have more
	}
	if t.enough(x, l) {
		t.report(l, out)
		t.end(x)
		return
	}
	if x.now >= t.askAt {
		t.ask(x, l, out)
	} else if t.token != 0 && t.in.slid() && t.stage != abandoning {
		t.request(t.in.end, l, out)
		t.askAt = x.now + t.timeout(x, l)
	}
	t.work(x, l, mayRestore)
}

// begin starts a transfer, or resumes the tail of the last one.
func (t *receiver) begin(now paxos.Time, l *paxos.Learner) {
	t.lagging, t.unanswered = true, 0
	t.offered = false
	if t.token != 0 && now-t.heard < t.maxSilence && !l.Quarantined() {
		t.askAt = now
		t.tail(t.at)
		return
	}
	t.restart(now, l)
}

// restart asks the next learner for a checkpoint. It waits a little to hear who leads: see ask.
func (t *receiver) restart(now paxos.Time, l *paxos.Learner) {
	t.others = slices.DeleteFunc(t.others, func(id paxos.NodeID) bool { return id == t.self })
	t.fromLog = false
	if t.history != nil && !l.Frozen() {
		if h, _ := t.history(obsolete(l)); h != nil { // its own log goes on behind a hole
			t.others = append(t.others, t.self)
		}
	}
	t.nextSender(now)
	t.stage = fetching
	t.token = 0
	t.length = 0
	t.heard = now
	t.askAt = now
	if len(t.others) > 1 && l.Leader() == 0 {
		t.askAt += t.retry
	}
	t.wait = t.retry
	t.in.begin(0, 0)
}

func (t *receiver) nextSender(now paxos.Time) {
	for range t.others {
		t.sender = (t.sender + 1) % len(t.others)
		if t.trusts(t.sender) {
			break
		}
	}
	t.since = now
}

// trusts reports whether others[k] is a permitted sender.
func (t *receiver) trusts(k int) bool {
	return t.sources == 0 || len(t.others) == 0 || t.sources.Has(t.others[k])
}

// obsolete returns the highest instance at which a snapshot is of no use to the learner.
func obsolete(l *paxos.Learner) paxos.Instance {
	watermark, _, _ := l.Delivered()
	if l.Quarantined() && watermark > 0 {
		return watermark - 1 // an idle cluster has nothing newer
	}
	return watermark
}

// tail starts fetching the tail at the offset of a record.
func (t *receiver) tail(from uint64) {
	t.stage = following
	t.dry = true
	t.final = false
	t.in.begin(wire.FlagTail, from)
}

// onPart handles snapshot bytes, or the answer that there is no snapshot. The first snapshot wins,
// even from a sender that timed out: it may just be far away.
func (t *receiver) onPart(x *Transfer, l *paxos.Learner, m *paxos.Message) {
	now, from := x.now, slices.Index(t.others, m.From)
	if t.stage == abandoning || from < 0 {
		return
	}
	mayBecomeSender := t.token == 0 && t.trusts(from)
	if from != t.sender && !mayBecomeSender {
		return
	}
	if m.Instance == 0 {
		if wire.SnapshotID(m) == t.token && from == t.sender {
			t.heard, t.unanswered = now, 0
			if t.token != 0 && (t.stage == fetching || t.stage == following) {
				t.stage = abandoning
			}
		}
		return
	}
	if t.token == 0 && t.stage == fetching && m.Flags&wire.FlagTail == 0 &&
		wire.SnapshotID(m) != t.bad {
		fromLog := m.Flags&wire.FlagLog != 0
		onlyTail := fromLog || m.Instance <= obsolete(l) // the learner is past the checkpoint
		if l.Frozen() && onlyTail {
			return // the application has no state that the tail could follow
		}
		t.token = wire.SnapshotID(m)
		t.sender = from
		t.fromLog = fromLog
		t.offered = true
		t.heard = now
		t.unanswered = 0
		if onlyTail {
			t.tail(0)
			t.askAt = now
		}
	}
	if wire.SnapshotID(m) != t.token || m.Flags&wire.FlagTail != t.in.flag {
		return
	}
	t.heard = now
	t.unanswered = 0
	t.final = t.final || m.Flags&wire.FlagEnd != 0
	if !t.in.add(m) {
		t.onDuplicate(now, m)
		return
	}
	if t.asked != 0 {
		t.waitFor(max(2*(now-t.asked), t.wait-t.wait/4)) // m may answer an earlier request
	}
	t.asked, t.dry = 0, false
	t.in.grow(now, uint64(len(m.Data)), x.link(m.From), t.retry/2)
	switch {
	case t.in.last && t.stage == following:
		t.askAt = now + tailPollNs
	case t.in.last:
		t.askAt = now + t.wait
	case t.in.have >= t.in.end:
		t.askAt = now
	default:
		t.askAt = now + t.timeout(x, l)
	}
}

// timeout returns how long the sender may be silent before the learner asks again. It leaves time
// for link-level retransmission. Until the sender's RTT is measured, it uses the leader's.
func (t *receiver) timeout(x *Transfer, l *paxos.Learner) paxos.Time {
	if len(t.others) == 0 {
		return t.wait
	}
	sender := x.link(t.others[t.sender])
	if sender.RTT == 0 {
		sender = x.link(l.Leader())
	}
	wait := sender.FarPTO()
	if sender.PeerRepeats {
		wait *= 3
	}
	return max(t.wait, min(wait, t.maxSilence/2))
}

// onDuplicate handles a part without new bytes. If all re-requested bytes arrive twice, the timeout
// was spurious and is doubled.
func (t *receiver) onDuplicate(now paxos.Time, m *paxos.Message) {
	n := uint64(len(m.Data))
	switch {
	case wire.SnapshotOffset(m)+n > t.in.have: // perhaps it did not fit
	case n == 0 && wire.SnapshotOffset(m) == t.in.have: // the sender has not written that yet
		t.askAt = min(t.askAt, now+t.retry)
	case n < t.twice:
		t.twice -= n
	case t.twice > 0:
		t.twice = 0
		t.waitFor(2 * t.wait)
	}
}

// waitFor sets the retransmission timeout. A spurious timeout costs twice: the sender answers
// again, and the window halves.
func (t *receiver) waitFor(d paxos.Time) {
	t.wait = min(max(t.retry, d), longestWait*t.retry)
}

// ask requests all missing bytes of the window, when nothing is in flight.
func (t *receiver) ask(x *Transfer, l *paxos.Learner, out *paxos.Outbox) {
	now, in := x.now, &t.in
	t.askAt = now + t.timeout(x, l)
	hasWholeFile := in.last && in.flag == 0
	switch {
	case t.stage == abandoning || hasWholeFile:
		return // the file is being written
	case in.backlogged(), in.last && t.stage == following && !t.dry:
		// Process the received bytes first. The learner may then have caught up: see enough.
		t.askAt = now + pollNs
		if in.flag != 0 && now-t.heard > t.maxSilence/8 {
			t.send(in.have, 0, l, out) // the sender keeps the snapshot
			t.askAt = now + t.retry
		}
		return
	case in.have < in.end:
		in.window = max(in.window/2, minWindow)
		t.unanswered++
	}
	again := in.have < in.end
	t.asked = now
	l.Alone(t.unanswered > 4*triesPerLearner*max(1, len(t.others)) && !t.awaitsLink(x), out)
	if len(t.others) == 0 {
		in.end = 1 // nobody can answer
		return
	}
	// The leader's uplink is the busiest, so a transfer begins elsewhere. Once a snapshot has
	// failed, all take turns: a follower with a full disk announces snapshots and sends none.
	isFirstRequest := t.token == 0 && in.end == 0 && !t.offered
	if isFirstRequest && t.others[t.sender] == l.Leader() {
		t.nextSender(now)
	}
	isOutOfTries := t.unanswered > 0 && t.unanswered%triesPerLearner == 0
	isOverdue := now-t.since > t.maxSilence
	if t.token == 0 && (isOutOfTries || isOverdue) {
		t.nextSender(now) // no answer, or no snapshot for too long: its disk may be full
	}
	if t.token != 0 && now-t.heard > t.maxSilence && (t.stage == fetching || t.stage == following) {
		t.stage = abandoning
		return
	}
	bytes := t.request(in.have, l, out)
	if again {
		t.twice = bytes
	}
}

// awaitsLink reports whether an answer may be held up by a congested link to a learner that runs.
func (t *receiver) awaitsLink(x *Transfer) bool {
	return slices.ContainsFunc(t.others, func(id paxos.NodeID) bool {
		return x.link(id).Congested(x.now)
	})
}

// request asks for what is missing of the window from an offset on, and returns how much that is.
func (t *receiver) request(from uint64, l *paxos.Learner, out *paxos.Outbox) (bytes uint64) {
	in := &t.in
	in.last, in.end = false, in.have+in.window
	if t.wantsLog(l) {
		l.SendHash(t.others[t.sender], out) // a sender of another history must not answer (K4)
	}
	in.missing(from, func(from, to uint64) {
		bytes += to - from
		t.send(from, to-from, l, out)
	})
	return bytes
}

// wantsLog reports whether the learner has no snapshot yet, and the sender's log would do.
func (t *receiver) wantsLog(l *paxos.Learner) bool {
	return t.token == 0 && t.history != nil && !l.Frozen()
}

// send requests n bytes.
func (t *receiver) send(from, n uint64, l *paxos.Learner, out *paxos.Outbox) {
	m := out.Send(wire.KindStateAsk, t.others[t.sender])
	wire.SetSnapshotID(m, t.token)
	wire.SetSnapshotOffset(m, from)
	m.Instance = obsolete(l)
	m.Total = uint32(n)
	m.Flags = t.in.flag
	if t.state != nil {
		m.Flags |= wire.FlagValues
	}
	if t.wantsLog(l) {
		m.Flags |= wire.FlagLog
	}
}

// due returns when the next step is due, unless a message comes or a file is written.
func (t *receiver) due(now paxos.Time) paxos.Time {
	switch {
	case t.stage == resting:
		return 1<<63 - 1
	case t.stage == waiting || t.full:
		return now + pollNs
	case t.stage == following && (!t.dry || len(t.records) > 0):
		return now
	}
	return t.askAt
}

// SetOthers replaces Config.Others. The present sender stays among them, since a snapshot may be
// under way.
func (t *Transfer) SetOthers(others []paxos.NodeID) {
	r, at := &t.receiver, 0
	others = slices.Clone(others)
	if r.sender < len(r.others) {
		if !slices.Contains(others, r.others[r.sender]) {
			others = append(others, r.others[r.sender])
		}
		at = slices.Index(others, r.others[r.sender])
	}
	r.others, r.sender = others, at
}
