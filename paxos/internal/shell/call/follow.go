package call

import (
	"cmp"
	"math"
	"slices"

	"wirepaxos/paxos"
)

// A Follower gets a service's events from one replica at a time. It grants credit for numbered
// frames, and goes back to its cursor when one is lost, as in Go-Back-N. PROTOCOL.md, "Events".

const (
	// followFrames is the first size of a Follower's buffer, which bounds its window. The buffers
	// of a Caller may grow to maxFollowFrames together.
	followFrames, maxFollowFrames = 256, 2048
	// A new follower's window, and the one that losses leave it.
	firstFollowWindow, minFollowWindow = 16, 2

	// A missing frame counts as lost after minReorderNs. Each false alarm doubles that.
	minReorderNs, maxReorderNs = 500_000, 100e6
	// maxRefreshNs is the time between two requests of an idle follower. It bounds how late the
	// follower notices a dead replica, or the loss of a lone frame.
	maxRefreshNs = probeNs / 4
	// maxFollowTimeouts is how many requests a replica may leave unanswered.
	maxFollowTimeouts = 3
	// PlaceNs is how long a follower of new events waits for its position.
	PlaceNs = 5 * probeNs
	// refusalGraceNs is how long a follower that was refused waits for replicas that do not answer.
	refusalGraceNs = 3 * probeNs
)

// Follower is a Caller's subscription to the events. The Caller's Receive and Step drive it, and
// its owner takes the events with Next.
type Follower struct {
	c  *Caller
	id uint32

	history uint64 // of the event that Next has returned last; 0: it is not known yet
	index   uint64 // of the event that Next returns next
	pieces  []byte // what Next has left of the frame below taken
	long    []byte // the start of an event that has several pieces

	placeBy   paxos.Time // for an index that is Newest; 0: the follower has not stepped yet
	wasPlaced bool       // since the last call of Next

	// Frames from taken to filled are in order. Some of those up to sent may have arrived too.
	frames              []eventFrame // their number is a power of two
	taken, filled, sent uint32
	at                  cursor // behind the frames below filled
	atHistory           uint64 // of the last of them

	peer      int // -1: there is none
	round     uint32
	limit     uint32 // the replica may send the frames below
	window    int
	threshold int // above it the window grows by one frame in a round trip
	growth    int

	askedAt   paxos.Time // the last request
	dueAt     paxos.Time // the next one
	pause     paxos.Time // before the next one, while nothing arrives
	timeouts  int        // requests since the last reply
	lostAt    paxos.Time // when frame filled counts as lost; 0: it is not missed
	reorderNs paxos.Time
	missed    uint32 // the frame whose loss began this round

	refusals refusals
	failure  Supply
}

type eventFrame struct {
	arrived bool
	start   cursor
	history uint64
	length  int
	pieces  [MaxValue - followHeadSize]byte
}

// refusals is what a follower has heard since a replica last served it.
type refusals struct {
	of    [MaxPeers]Supply // supplyBusy also stands for silence
	worst Supply           // the highest of KeepsNone and above
	since paxos.Time       // the first of those

	// The oldest event of any replica that said Gone.
	oldest, oldestHistory uint64
}

// Follow begins to follow the events from an index on. history may be 0, for any.
func (c *Caller) Follow(history, index uint64) *Follower {
	c.follows++
	f := &Follower{c: c, id: c.follows, history: history, index: index, at: cursor{index: index},
		atHistory: history, peer: -1, frames: make([]eventFrame, followFrames)}
	c.followers = append(c.followers, f)
	return f
}

// HasEvents reports whether a follower is Ready.
func (c *Caller) HasEvents() bool { return slices.ContainsFunc(c.followers, (*Follower).Ready) }

// Close ends the subscription.
func (f *Follower) Close() {
	f.leave()
	f.c.followers = slices.DeleteFunc(f.c.followers, func(o *Follower) bool { return o == f })
}

// Position returns the history and the index of the event that Next returns next.
func (f *Follower) Position() (history, index uint64) { return f.history, f.index }

// Ready reports whether Next or Failure may have something new.
func (f *Follower) Ready() bool {
	return len(f.pieces) > 0 || f.taken != f.filled || f.failure != 0 || f.wasPlaced
}

// IsPlaced reports whether the follower has an index other than Newest, or has failed. The first
// event of a follower of new ones lies between Follow and that moment.
func (f *Follower) IsPlaced() bool { return f.index != Newest || f.failure != 0 }

// Failure returns why no event follows those that have arrived, or 0.
func (f *Follower) Failure() Supply { return f.failure }

// Oldest returns, after the failure Gone, the position of the oldest event that a replica has.
func (f *Follower) Oldest() (history, index uint64) {
	return f.refusals.oldestHistory, f.refusals.oldest
}

// Served reports whether a replica answers the follower.
func (f *Follower) Served() bool { return f.peer >= 0 && f.timeouts <= 1 }

// Next returns the next event, if it has arrived. The event is valid until the next call.
func (f *Follower) Next() (event []byte, ok bool) {
	f.wasPlaced = false
	for len(f.pieces) > 0 || f.taken != f.filled {
		if len(f.pieces) == 0 {
			frame := f.frame(f.taken)
			f.pieces = frame.pieces[:frame.length]
			f.taken++
			continue
		}
		var ends bool
		event, ends, f.pieces = cutPiece(f.pieces)
		if !ends || len(f.long) > 0 {
			f.long = append(f.long, event...)
			event = f.long
		}
		if ends {
			f.long = f.long[:0]
			f.history = f.frame(f.taken - 1).history
			f.index++
			return event, true
		}
	}
	return nil, false
}

// space returns for how many frames from filled on the buffer has space. Next still uses the frame
// below taken.
func (f *Follower) space() int { return len(f.frames) - 1 - int(f.filled-f.taken) }

func (f *Follower) credit() int { return min(f.window, f.space()) }

// WantsCredit reports whether the Caller's Step would let the replica send more.
func (f *Follower) WantsCredit() bool {
	return f.peer >= 0 && 2*int(int32(f.filled+uint32(f.credit())-f.limit)) >= f.window
}

func (f *Follower) deadline() paxos.Time {
	switch {
	case f.failure != 0:
		return math.MaxInt64
	case f.WantsCredit():
		return 0
	}
	return min(f.dueAt, cmp.Or(f.lostAt, math.MaxInt64))
}

func (f *Follower) timeout() paxos.Time {
	turns := f.c.crowd.delay(f.c.now, len(f.c.followers))
	return f.c.cfg.Retry + 2*min(f.c.peers[f.peer].rtt, probeNs/2) + turns
}

// step sends the request that is due, if there is one.
func (f *Follower) step() {
	now := f.c.now
	if now < f.deadline() {
		return
	}
	if f.index == Newest {
		f.placeBy = cmp.Or(f.placeBy, now+PlaceNs)
		if now >= f.placeBy {
			f.leave()
			f.failure = Unplaced
			return
		}
	}
	isTimeout := now >= f.dueAt && f.timeouts > 0
	if isTimeout && f.c.crowd.noteTimeout(now, len(f.c.followers), f.c.cfg.Retry) {
		f.c.probeAt = 0 // the replica may have restarted
	}
	switch {
	case f.peer < 0:
	case isTimeout && f.timeouts >= maxFollowTimeouts, !f.isPeerUsable():
		f.refusals.of[f.peer] = supplyBusy
		f.leave()
	case f.lostAt != 0 && now >= f.lostAt:
		f.window = max(f.window/2, minFollowWindow)
		f.threshold = f.window
		f.c.lengths.noteLoss(now)
		f.goBack()
	}
	if f.peer < 0 && !f.choose() {
		return
	}
	f.ask(f.credit())
	if f.credit() == 0 { // the replica forgets the request, and does not reply
		f.timeouts, f.dueAt = 0, now+maxRefreshNs
	} else if isTimeout || f.timeouts == 0 {
		f.dueAt = now + f.timeout()<<f.timeouts
		f.timeouts++
	}
}

// isPeerUsable reports false if the replica does not serve, or is stalled while another is not.
func (f *Follower) isPeerUsable() bool {
	p := &f.c.peers[f.peer]
	if !p.serves() || p.Flags&Stalled == 0 {
		return p.serves()
	}
	best := f.bestPeer()
	return best < 0 || f.c.peers[best].Flags&Stalled != 0
}

// bestPeer returns the nearest replica that has not refused, or -1. Among near ones it prefers the
// one that answers commands, since the leader never delays its values.
func (f *Follower) bestPeer() int {
	c := f.c
	best, lowest := -1, paxos.Time(0)
	for i := range c.peers {
		p := &c.peers[i]
		rank := p.penalty()
		if i != c.replyPeer || p.rtt > nearNs {
			rank += 1 + min(p.rtt, probeNs)
		}
		if p.serves() && f.refusals.of[i] == 0 && (best < 0 || rank < lowest) {
			best, lowest = i, rank
		}
	}
	return best
}

// choose turns to another replica, and reports whether there is one. If all have refused, the
// follower fails, or begins again with those that were busy or silent.
func (f *Follower) choose() bool {
	c, r := f.c, &f.refusals
	f.peer = f.bestPeer()
	if f.peer >= 0 {
		f.window, f.threshold = firstFollowWindow, maxFollowFrames
		f.timeouts, f.reorderNs = 0, minReorderNs
		f.goBack()
		return true
	}
	if c.foreign && c.submitPeer < 0 {
		r.note(OtherHistory, c.now)
	}
	isFinal := true
	for i := range c.peers {
		if p := &c.peers[i]; p.listed && !p.spare && r.of[i] < KeepsNone {
			r.of[i], isFinal = 0, false
		}
	}
	if r.worst != 0 && (isFinal || c.now-r.since >= refusalGraceNs) {
		f.failure = r.worst
	}
	f.dueAt = c.now + maxRefreshNs
	return false
}

func (r *refusals) note(why Supply, now paxos.Time) {
	if r.worst == 0 {
		r.since = now
	}
	r.worst = max(r.worst, why)
}

// goBack begins a round, in which the replica sends all from the cursor on again.
func (f *Follower) goBack() {
	for n := f.filled; n != f.sent; n++ {
		f.frame(n).arrived = false
	}
	f.round++
	f.sent, f.limit = f.filled, f.filled
	f.missed, f.lostAt = f.filled, 0
}

// leave tells the replica to forget the follower.
func (f *Follower) leave() {
	if f.peer >= 0 {
		f.ask(0)
	}
	f.peer, f.lostAt = -1, 0
}

func (f *Follower) ask(credit int) {
	c := f.c
	if limit := f.filled + uint32(credit); isBefore(f.limit, limit) {
		f.limit = limit
	}
	f.askedAt = c.now
	h := followHead{follower: f.id, round: f.round, number: f.filled, credit: uint16(credit),
		supply: provesPast, history: f.atHistory, cursor: f.at}
	if c.peers[f.peer].aead != nil {
		c.send(f.peer, typeFollow, 0, h.append(c.out[:headerSize]))
	}
}

// readBundle passes on the bodies of Events frames that share one frame, each after its length.
func (c *Caller) readBundle(bodies []byte, peer int) {
	for len(bodies) >= bundleHeader {
		end := bundleHeader + int(le.Uint16(bodies))
		if end > len(bodies) {
			return
		}
		c.readEvents(bodies[bundleHeader:end], peer)
		bodies = bodies[end:]
	}
}

// readEvents passes the body of an Events frame to its follower.
func (c *Caller) readEvents(body []byte, peer int) {
	h, pieces, ok := parseFollow(body)
	i, found := slices.BinarySearchFunc(c.followers, h.follower,
		func(f *Follower, id uint32) int { return cmp.Compare(f.id, id) })
	if ok && len(body) <= MaxValue && found && c.followers[i].peer == peer {
		c.followers[i].receive(&h, pieces)
	}
}

func (f *Follower) receive(h *followHead, pieces []byte) {
	if h.round != f.round {
		if h.supply == supplyEvents && h.round+1 == f.round && h.number == f.missed {
			f.reorderNs = min(2*f.reorderNs, maxReorderNs) // it was only late
		}
		return
	}
	if h.supply >= supplyBusy {
		f.takeRefusal(h)
		return
	}
	now := f.c.now
	if f.atHistory == 0 && h.number == f.filled {
		f.history = h.history
		f.atHistory = h.history
	}
	f.timeouts = 0
	f.refusals = refusals{}
	f.pause = max(min(4*f.pause, maxRefreshNs), f.timeout())
	if f.index == Newest && h.index != Newest && h.number == f.filled {
		f.place(h)
	}
	sent := h.number
	if h.supply == supplyEvents {
		f.pause = f.timeout() // a later frame may be lost, with none behind it to show that
		sent++
	}
	if isBefore(f.sent, sent) && !isBefore(f.limit, sent) {
		f.sent = sent
	}
	if h.supply == supplyEvents && !isBefore(h.number, f.filled) && isBefore(h.number, f.sent) {
		f.keep(h, pieces)
	}
	if f.sent != f.filled && f.lostAt == 0 {
		f.lostAt = now + f.reorderNs
	}
	f.dueAt = min(now+f.pause, f.askedAt+probeNs)
}

// place takes the position that a replica has chosen for a follower of new events.
func (f *Follower) place(h *followHead) {
	f.index = h.index
	f.at = h.cursor
	f.history = h.history
	f.atHistory = h.history
	f.wasPlaced = true
}

func (f *Follower) takeRefusal(h *followHead) {
	r := &f.refusals
	if h.supply == Gone && (r.oldest == 0 || h.index < r.oldest) {
		r.oldest = h.index
		r.oldestHistory = h.history
		f.history = cmp.Or(f.history, h.history)
	}
	if h.supply >= KeepsNone {
		r.note(h.supply, f.c.now)
	}
	r.of[f.peer] = h.supply
	f.peer = -1
	f.lostAt, f.dueAt = 0, 0
}

// keep stores a frame, and takes all frames that are now in order. Each must begin where the last
// one ended: a replica that has forgotten the follower may cut the same numbers differently.
func (f *Follower) keep(h *followHead, pieces []byte) {
	frame := f.frame(h.number)
	frame.arrived, frame.start = true, h.cursor
	frame.history = h.history
	frame.length = copy(frame.pieces[:], pieces)
	for f.filled != f.sent && f.frame(f.filled).arrived {
		frame = f.frame(f.filled)
		frame.arrived = false
		end, ok := frame.start.after(frame.pieces[:frame.length])
		if !ok || frame.start != f.at {
			return // it counts as lost
		}
		f.at, f.lostAt = end, 0
		f.atHistory = frame.history
		f.filled++
		f.c.lengths.noteArrival(frame.length)
		f.grow()
		if f.window == len(f.frames)-1 && frame.length > len(frame.pieces)/2 {
			f.widen()
		}
	}
}

func (f *Follower) frame(number uint32) *eventFrame {
	return &f.frames[number&uint32(len(f.frames)-1)]
}

// widen doubles the buffer of a follower that gets full frames from a near replica, unless its
// owner is too slow for those that it has.
func (f *Follower) widen() {
	fits := 2*len(f.frames)*len(f.c.followers) <= maxFollowFrames
	if !fits || f.space() < len(f.frames)/2 || f.c.peers[f.peer].rtt > nearNs {
		return
	}
	narrow := *f
	f.frames = make([]eventFrame, 2*len(f.frames))
	for n := f.taken - 1; n != f.sent; n++ {
		*f.frame(n) = *narrow.frame(n)
	}
}

// grow widens the window for a frame that has arrived, as TCP Reno does.
func (f *Follower) grow() {
	f.growth++
	if f.window < f.threshold || f.growth >= f.window {
		f.window = min(f.window+1, len(f.frames)-1)
		f.growth = 0
	}
}
