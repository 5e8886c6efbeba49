package transfer

import (
	"fmt"
	"slices"
	"sync/atomic"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/wire"
	"wirepaxos/paxos/wal"
)

// taker takes the state of another learner and its application when this learner is below the low
// watermark.
type taker struct {
	role     string
	state    State // nil: the learner's part will do
	scratch  func() (Scratch, error)
	others   []paxos.NodeID // learners
	retry    paxos.Time     // the least time without an answer until it asks again
	patience paxos.Time     // without an answer, until it turns to another learner

	sources paxos.NodeSet // of others, those whose state it may take; 0: all

	stage stage
	away  bool       // nobody shall wait for the learner
	giver int        // of others
	since paxos.Time // it was turned to
	token uint64     // of the giver's offer; 0: none yet
	bad   uint64     // the token of an offer that cannot be used
	heard paxos.Time // when the giver answered last
	askAt paxos.Time // when to ask again
	asked paxos.Time // when it asked last; 0: something has come since
	twice uint64     // bytes that it asked for again and that have not come twice
	wait  paxos.Time // until it asks again
	vain  int        // questions without an answer
	in    intake     // the file that is on its way

	checkpoint Scratch // when it is complete
	length     uint64  // of it
	learner    paxos.LearnerState
	over       atomic.Bool // the process ends
	exchange   *wal.Work   // writes what has come, and reads the tail
	restore    *wal.Work   // reads the checkpoint

	at      uint64         // of the next record in the tail
	buffer  []byte         // bytes of the tail
	reads   bool           // exchange fills the buffer
	rest    []byte         // of the buffer: not delivered yet
	dry     bool           // rest has no whole record
	readTo  uint64         // where the buffer ended in the tail
	full    bool           // the journal has no room for the next record
	records []paxos.Record // delivered in this step: the outbox shows the buffer
	saved   bool           // all that the learner delivered is on disk, where it has one
}

// stage is how far a taker is.
type stage uint8

const (
	resting    stage = iota // the learner needs nothing
	fetching                // the checkpoint is on its way; the learner may still deliver
	checking                // all of it is here
	waiting                 // nothing is delivered; the application may have a frozen state
	restoring               // Restore runs
	following               // the learner delivers the tail
	abandoning              // the rest will not come
)

const (
	triesPerLearner = 3       // without any answer
	longestWait     = 16      // retry times
	followBytes     = 1 << 14 // of the tail, delivered in a step
	followRecords   = 1 << 8
	levelPauseNs    = 2e6 // between two questions for more of a tail that has no more
)

func (t *taker) init(id paxos.NodeID) {
	t.role = fmt.Sprintf("learner %d", id)
	t.exchange = wal.NewWork(t.role, "cannot keep the state of another learner", t.writeAndRead)
	t.restore = wal.NewWork(t.role, "cannot take the state of another learner", t.readCheckpoint)
}

// step does what is due. mayRestore says that the application has no frozen state.
func (t *taker) step(x *Transfer, l *paxos.Learner, in []paxos.Message,
	out *paxos.Outbox, mayRestore bool) {
	if t.stage == resting {
		if !l.Behind() || l.Ended() {
			return
		}
		t.begin(x.now, l)
	}
	t.look(x, l, out)
	if t.stage == following && l.Quarantined() || t.stage == fetching && !t.trusts(t.giver) {
		t.stage = abandoning
	}
	t.records = t.records[:0]
	for i := range in {
		if m := &in[i]; m.Kind == paxos.KindStatePart {
			t.onPart(x, l, m)
		}
	}
	if t.stage == following && !t.dry {
		t.follow(l, out)
	}
	if t.enough(l) {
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

// begin turns to another learner, or goes on with the tail of the last one.
func (t *taker) begin(now paxos.Time, l *paxos.Learner) {
	t.away, t.vain = true, 0
	if t.token != 0 && now-t.heard < t.patience && !l.Quarantined() {
		t.askAt = now
		t.tail(t.at)
		return
	}
	t.anew(now, l)
}

// anew asks the next learner for a checkpoint. It waits a little to hear who leads: see ask.
func (t *taker) anew(now paxos.Time, l *paxos.Learner) {
	t.nextGiver(now)
	t.stage, t.token, t.length, t.heard, t.askAt = fetching, 0, 0, now, now
	if len(t.others) > 1 && l.Leader() == 0 {
		t.askAt += t.retry
	}
	t.wait = t.retry
	t.in.begin(0, 0)
}

func (t *taker) nextGiver(now paxos.Time) {
	for range t.others {
		t.giver = (t.giver + 1) % len(t.others)
		if t.trusts(t.giver) {
			break
		}
	}
	t.since = now
}

// trusts reports whether the learner may take the state of one of the others.
func (t *taker) trusts(k int) bool {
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

// tail begins to take the tail, from a record on.
func (t *taker) tail(from uint64) {
	t.stage, t.at, t.readTo, t.dry = following, from, from, true
	t.in.begin(paxos.FlagTail, from)
}

// onPart takes some bytes of an offer, or the answer that there is none.
// The first offer counts, also from a learner that was given up: it may be far away.
func (t *taker) onPart(x *Transfer, l *paxos.Learner, m *paxos.Message) {
	now, from := x.now, slices.Index(t.others, m.From)
	if t.stage == abandoning || from < 0 || from != t.giver && (t.token != 0 || !t.trusts(from)) {
		return
	}
	if m.Instance == 0 {
		if wire.SnapshotID(m) == t.token && from == t.giver {
			t.heard, t.vain = now, 0
			if t.token != 0 && (t.stage == fetching || t.stage == following) {
				t.stage = abandoning
			}
		}
		return
	}
	if t.token == 0 && t.stage == fetching && m.Flags&paxos.FlagTail == 0 &&
		wire.SnapshotID(m) != t.bad {
		watermark := obsolete(l)
		if l.Frozen() && m.Instance <= watermark {
			return // the application has no state that the tail could follow
		}
		t.token, t.giver = wire.SnapshotID(m), from
		if m.Instance <= watermark {
			t.tail(0) // the learner needs no more than that
			t.askAt = now
		}
	}
	if wire.SnapshotID(m) != t.token || m.Flags&paxos.FlagTail != t.in.flag {
		return
	}
	t.heard, t.vain = now, 0
	if !t.in.add(m) {
		t.known(now, m)
		return
	}
	if t.asked != 0 {
		t.waitFor(max(2*(now-t.asked), t.wait-t.wait/4)) // that may answer an earlier question
	}
	t.asked = 0
	t.in.grow(now, uint64(len(m.Data)), x.link(m.From), t.retry/2)
	switch {
	case t.in.last && t.stage == following:
		t.askAt = now + levelPauseNs
	case t.in.last:
		t.askAt = now + t.wait
	case t.in.have >= t.in.end:
		t.askAt = now
	default:
		t.askAt = now + t.timeout(x, l)
	}
}

// timeout returns how long the giver may be silent until the learner asks again. A link that
// repeats lost parts gets the time for that first. The link to the leader stands in for one that is
// not measured yet.
func (t *taker) timeout(x *Transfer, l *paxos.Learner) paxos.Time {
	if len(t.others) == 0 {
		return t.wait
	}
	giver := x.link(t.others[t.giver])
	if giver.RTT == 0 {
		giver = x.link(l.Leader())
	}
	wait := giver.FarPTO()
	if giver.PeerRepeats {
		wait *= 3
	}
	return max(t.wait, min(wait, t.patience/2))
}

// known looks at a part that is not new. If all that was asked for again has come twice, the first
// answer was on its way.
func (t *taker) known(now paxos.Time, m *paxos.Message) {
	n := uint64(len(m.Data))
	switch {
	case wire.SnapshotOffset(m)+n > t.in.have: // perhaps there was no room for it
	case n == 0 && wire.SnapshotOffset(m) == t.in.have: // the giver has not written that yet
		t.askAt = min(t.askAt, now+t.retry)
	case n < t.twice:
		t.twice -= n
	case t.twice > 0:
		t.twice = 0
		t.waitFor(2 * t.wait)
	}
}

// waitFor sets the time without an answer until it asks again. To ask too early costs double: the
// giver answers twice, and the window halves.
func (t *taker) waitFor(d paxos.Time) {
	t.wait = min(max(t.retry, d), longestWait*t.retry)
}

// ask asks for all that is missing of the window: nothing is on its way.
func (t *taker) ask(x *Transfer, l *paxos.Learner, out *paxos.Outbox) {
	now, in := x.now, &t.in
	t.askAt = now + t.timeout(x, l)
	switch {
	case t.stage == abandoning || in.last && in.flag == 0:
		return // the file is being written
	case len(in.waiting.data) > burstBytes, in.last && (t.exchange.Running() || !t.dry):
		// What is here comes first. If that is all, the learner may be level with it: see enough.
		t.askAt = now + pollNs
		return
	case in.have < in.end:
		in.window = max(in.window/2, minWindow)
		t.vain++
	}
	again := in.have < in.end
	t.asked = now
	l.Alone(t.vain > 4*triesPerLearner*max(1, len(t.others)), out)
	if len(t.others) == 0 {
		in.end = 1 // nobody can answer
		return
	}
	if t.token == 0 && in.end == 0 && t.others[t.giver] == l.Leader() {
		t.nextGiver(now) // the leader's uplink is the busiest
	}
	if t.token == 0 && (t.vain > 0 && t.vain%triesPerLearner == 0 || now-t.since > t.patience) {
		t.nextGiver(now) // that one is silent, or has no offer for long: its disk may be full
	}
	if t.token != 0 && now-t.heard > t.patience && (t.stage == fetching || t.stage == following) {
		t.stage = abandoning
		return
	}
	bytes := t.request(in.have, l, out)
	if again {
		t.twice = bytes
	}
}

// request asks for what is missing of the window from an offset on, and returns how much that is.
func (t *taker) request(from uint64, l *paxos.Learner, out *paxos.Outbox) (bytes uint64) {
	in := &t.in
	in.last, in.end = false, in.have+in.window
	watermark := obsolete(l)
	in.missing(from, func(from, to uint64) {
		bytes += to - from
		m := out.Send(paxos.KindStateAsk, t.others[t.giver])
		wire.SetSnapshotID(m, t.token)
		wire.SetSnapshotOffset(m, from)
		m.Instance, m.Total, m.Flags = watermark, uint32(to-from), in.flag
		if t.state != nil {
			m.Flags |= paxos.FlagValues
		}
	})
	return bytes
}

// due returns when the next step is due, unless a message comes or a file is written.
func (t *taker) due(now paxos.Time) paxos.Time {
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
