package transfer

import (
	"fmt"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// sender is the sending side of a snapshot transfer.
type sender struct {
	isAhead func() bool // Config.Ahead

	state   State // nil: no application that others could use
	scratch func() (Scratch, error)
	token   uint64     // id of the next snapshot
	part    int        // bytes in a StatePart
	keep    paxos.Time // how long an unused snapshot is kept
	rest    paxos.Time // the same, if a receiver needs a new one

	history historyFunc
	lacks   [paxos.MaxNodes]paxos.Instance // by receiver: 1 + an instance that the log did not have

	sendAt paxos.Time // when a link may have budget for the answers that wait
	owed   int        // bytes, so that a receiver gains on a sender whose loop is saturated

	withheld bool      // its state may be wrong
	snapshot *snapshot // nil: there is none
	store    *wal.Work
	spill    *wal.Work
	exchange *wal.Work
	closing  func(*snapshot) *wal.Work
}

const (
	partsPerStep = 8 // StateParts in a step of the learner, besides those that it owes
	owedPerByte  = 2 // bytes that a sender owes its receivers for each that it delivers
	reserveShare = 8 // a snapshot leaves 1/reserveShare of a link's window to other data
)

func (g *sender) init(id paxos.NodeID) {
	role, effect := fmt.Sprintf("learner %d", id), "cannot send a snapshot"
	g.store = wal.NewWork(role, effect,
		func() error { return g.snapshot.unlessOver(g.snapshot.store(g.scratch)) })
	g.spill = wal.NewWork(role, effect,
		func() error { return g.snapshot.unlessOver(g.snapshot.spill(g.scratch)) })
	g.exchange = wal.NewWork(role, effect,
		func() error { return g.snapshot.unlessOver(g.snapshot.exchange()) })
	g.closing = func(o *snapshot) *wal.Work {
		return wal.NewWork(role, "cannot close a file", o.close)
	}
}

// writes reports whether the application has a frozen state.
func (g *sender) writes() bool { return g.store.Running() && g.snapshot.log == nil }

// canFreeze reports whether the application has the state at the learner's position. After a start
// a database may have a later one: see storage.DiskState.
func (g *sender) canFreeze() bool {
	return g.state != nil && (g.isAhead == nil || !g.isAhead())
}

func (g *sender) works() [3]*wal.Work { return [...]*wal.Work{g.store, g.spill, g.exchange} }

// running reports whether another goroutine uses the snapshot.
func (g *sender) running() bool {
	return g.store.Running() || g.spill.Running() || g.exchange.Running()
}

// step answers requests. mayFreeze says whether the application can freeze its state now.
func (g *sender) step(x *Transfer, l *paxos.Learner, in []paxos.Message,
	out *paxos.Outbox, mayFreeze bool) {
	g.readLog(x, l)
	for i := range in {
		if m := &in[i]; m.Kind == wire.KindStateAsk {
			g.onAsk(x, l, m, out, mayFreeze)
		}
	}
	o := g.snapshot
	if o != nil {
		if o.follows() {
			before := o.length
			o.keep(out.Log)
			g.owed = min(g.owed+owedPerByte*int(o.length-before), burstBytes)
		}
		cannotExtendTail := l.Behind() && o.follows()
		isUnused := x.now-o.askedAt > g.keep
		if cannotExtendTail || g.withheld || isUnused || o.tooLong() {
			o.over.Store(true)
		}
	}
	g.poll(x)
	l.Copy(o != nil && !o.over.Load())
	if o != nil && !o.over.Load() {
		g.send(x, l, out)
	}
}

// poll collects finished file I/O and starts more.
func (g *sender) poll(x *Transfer) {
	o := g.snapshot
	if o == nil {
		return
	}
	for _, w := range g.works() {
		if w.Ended(x.now) && w.Err() != nil {
			o.over.Store(true)
		}
	}
	switch {
	case !o.over.Load():
		if !g.exchange.Idle(x.now) {
			break
		}
		if g.spill.Idle(x.now) && o.prepareSpill() {
			g.spill.Begin(x.start)
		}
		if work, disk := o.prepare(); disk {
			g.exchange.Begin(x.start)
		} else if work {
			_ = o.exchange() // it only copies
		}
	case !g.running():
		x.start(g.closing(o))
		g.snapshot = nil
	}
}

// onAsk queues a request. The first one creates a snapshot. If the requested snapshot does not
// exist, the answer has instance 0.
func (g *sender) onAsk(x *Transfer, l *paxos.Learner, m *paxos.Message, out *paxos.Outbox,
	mayFreeze bool) {
	id := wire.SnapshotID(m)
	if id == 0 && !g.offer(x, l, m, out, mayFreeze) {
		return
	}
	o := g.snapshot
	isAvailable := o != nil && !o.over.Load()
	wantsAnother := isAvailable && id != 0 && id != o.token
	if !isAvailable || wantsAnother {
		wire.SetSnapshotID(out.Send(wire.KindStatePart, m.From), id)
		return
	}
	if id != 0 {
		o.use(x.now, x.link(m.From))
		g.noteEnd(m.From)
	}
	r := request{to: m.From, flag: m.Flags & wire.FlagTail, from: wire.SnapshotOffset(m),
		n: int(min(m.Total, burstBytes))}
	if len(o.requests) < maxRequests && !o.owes(r) {
		o.requests = append(o.requests, r)
	}
}

// offer handles a request for any snapshot, and creates one if it can. It returns false if the
// request needs no further answer.
func (g *sender) offer(x *Transfer, l *paxos.Learner, m *paxos.Message, out *paxos.Outbox,
	mayFreeze bool) bool {
	watermark, _, _ := l.Delivered()
	whole := m.Flags&wire.FlagValues != 0
	ahead := !l.Behind() && !l.Frozen() && watermark > m.Instance
	hasState := ahead && (!whole || g.canFreeze())
	fromLog := g.prefersLog(m, hasState)
	hasSource := hasState || fromLog
	if g.withheld || l.Forked() || !hasSource {
		return false // another learner may have a usable state
	}
	if g.snapshot == nil && g.store.Idle(x.now) && g.exchange.Idle(x.now) {
		if fromLog {
			g.beginLog(x, m.Instance, watermark, ahead && x.saved)
		} else if mayFreeze {
			g.begin(x, l, watermark, whole)
		}
	}
	switch o := g.snapshot; {
	case o == nil || o.over.Load():
	case fromLog && o.has(m.Instance):
		o.announce(m.From, out)
		return false
	case o.log != nil, o.isLong(), (o.write != nil) != whole,
		fromLog && !(hasState && g.hasWaitedForLog(x.now)):
		// Replace this snapshot once its receivers are done.
		if x.now-o.askedAt > g.rest {
			o.over.Store(true)
		}
		out.Send(wire.KindStatePart, m.From)
		return false
	}
	return true
}

// begin creates a snapshot. If whole is set, it includes the application's state.
func (g *sender) begin(x *Transfer, l *paxos.Learner, watermark paxos.Instance, whole bool) {
	g.token++
	o := &snapshot{token: g.token, position: watermark, next: watermark, learner: l.State(nil),
		askedAt: x.now}
	if whole {
		o.write = g.state.Checkpoint()
	}
	o.files[0].over, o.files[1].over = &o.over, &o.over
	g.snapshot = o
	g.store.Begin(x.start)
}

// send sends some of the bytes that were read, within each link's budget less its reserve. Nothing
// wakes the learner when budget becomes free, so it polls several times per round trip.
func (g *sender) send(x *Transfer, l *paxos.Learner, out *paxos.Outbox) {
	o := g.snapshot
	if g.exchange.Running() {
		return // exchange is still filling the buffer
	}
	g.sendAt = 1<<63 - 1
	for i, parts := 0, 0; i < len(o.answers); {
		a := &o.answers[i]
		to := x.link(a.to)
		isBudgetSpent := parts >= partsPerStep && g.owed < g.part
		switch {
		case isBudgetSpent || len(out.Now) >= cap(out.Now)/2:
			g.sendAt = x.now
			return
		case to.Silent:
			a.n, a.data = 0, nil
		case to.Budget()-parts*g.part <= to.Window/reserveShare:
			g.sendAt = min(g.sendAt, x.now+max(to.RTT/16, pollNs))
			i++
			continue
		default:
			o.sendPart(a, g.part, out)
			l.Counters.Served++
			parts++
			g.owed = max(0, g.owed-g.part)
		}
		if len(a.data) == 0 {
			o.answers = slices.Delete(o.answers, i, i+1)
		}
	}
}

// due returns when the next step is due, unless a message comes or a file is written.
func (g *sender) due(now paxos.Time) paxos.Time {
	o := g.snapshot
	switch {
	case o == nil:
		return 1<<63 - 1
	case o.over.Load():
		if g.running() {
			return 1<<63 - 1
		}
		return now
	case g.exchange.Running():
	case o.log != nil && o.log.history == nil:
		return now + pollNs
	case len(o.answers) > 0:
		return min(g.sendAt, o.askedAt+g.keep+1)
	case len(o.requests) > 0:
		return now
	}
	return o.askedAt + g.keep + 1
}
