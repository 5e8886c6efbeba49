package call

import (
	"math"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
)

// A flow ends its transfers after so many timeouts in a row, if they took so long.
const flowTimeouts, flowSilenceNs = 4, probeNs / 2

// lossyNs is how long after a loss a caller without credit has the flag congested.
const lossyNs = 10 * probeNs

// flow moves the long results from one replica, or the long queries to it. Each part is one request
// and one reply. The window, the pacer and the time after which a part is lost are the link's.
type flow struct {
	c      *Caller
	peer   int
	upload bool
	link   *link.Exchange

	transfers []*transfer // they take turns, so a long one holds up no other
	turn      int
	sent      []request // in the order in which they left; some may have been answered
	lost      []request

	number, answered uint64     // of the last request, and of the latest one with a reply
	heardAt, timerAt paxos.Time // the last reply; that or the last timeout
	timeouts         int        // since heardAt
}

// transfer is a call's result or query on its way.
type transfer struct {
	flow     *flow
	call     *Call // nil: it has ended
	sequence uint64
	size     int // of a part
	run      uint32
	parts    []progress
	next     int // the parts from here on were never requested
	missing  int
}

// progress is the state of a part.
type progress struct {
	sentAt paxos.Time
	number uint64 // of its last request

	flying, arrived          bool
	unasked, probed, wasLost bool // each makes its round trip unknown
}

type request struct {
	*transfer
	index int
}

func (r request) isOpen() bool { return r.call != nil && !r.parts[r.index].arrived }

// frameBytes returns the length of a frame with a part.
func (t *transfer) frameBytes() int { return t.size + overhead + answerHeader + partHeader }

// findFlow returns the flow to or from a peer, or nil.
func (c *Caller) findFlow(peer int, upload bool) *flow {
	for _, f := range c.flows {
		if f.peer == peer && f.upload == upload {
			return f
		}
	}
	return nil
}

// beginTransfer begins to move a call's query to its peer, or its result from there.
func (c *Caller) beginTransfer(call *Call, sequence uint64, upload bool, p part) {
	f := c.findFlow(call.peer, upload)
	if f == nil {
		f = &flow{c: c, peer: call.peer, upload: upload,
			link: link.NewExchange(c.now, c.peers[call.peer].rtt)}
		c.flows = append(c.flows, f)
	}
	n := partsOf(p.length, p.size)
	t := &transfer{flow: f, call: call, sequence: sequence, size: p.size, run: p.run,
		parts: make([]progress, n), missing: n}
	call.transfer, f.transfers = t, append(f.transfers, t)
	f.link.Queue(n * t.frameBytes())
	for ; t.next < p.unasked; t.next++ {
		t.parts[t.next].unasked = true
		f.expect(request{t, t.next})
	}
}

// credit returns how many parts of each result a peer may send unasked: the calls in flight share
// the free part of the window.
func (c *Caller) credit(peer int) uint16 {
	free, calls := link.FirstExchangeWindow, 0
	if f := c.findFlow(peer, false); f != nil {
		free = max(f.link.State().Budget(), 0)
	}
	for i := range c.lanes {
		calls += c.lanes[i].open
	}
	return uint16(min(free/max(calls, 1), Burst) / FrameSize)
}

// step finds losses, and sends the requests that the window allows. Under a large window they leave
// in batches, which share a frame.
func (f *flow) step() {
	c := f.c
	for c.now >= f.lossDeadline() {
		r := f.sent[0]
		p := &r.parts[r.index]
		p.flying = false
		p.wasLost = true
		c.undo.owed = 0
		c.noteLoss()
		f.link.Lost(c.now, p.sentAt, r.frameBytes())
		f.sent, f.lost = f.sent[1:], append(f.lost, r)
	}
	if c.now >= f.tailDeadline() {
		f.timedOut()
	}
	state := f.link.State()
	for c.now >= f.link.SendDeadline() {
		for n := min(1+state.Window/(flowShare*FrameSize), 8); n > 0 && state.Queued > 0; n-- {
			r := f.nextRequest()
			f.expect(r)
			f.link.Pace(c.now, r.frameBytes())
			f.send(r)
		}
	}
}

// nextRequest returns a lost part, or else a new one. There must be one.
func (f *flow) nextRequest() request {
	for len(f.lost) > 0 {
		r := f.lost[0]
		f.lost = f.lost[1:]
		if r.isOpen() {
			return r
		}
	}
	for {
		f.turn %= len(f.transfers)
		t := f.transfers[f.turn]
		if t.next == len(t.parts) {
			f.turn++
			continue
		}
		r := request{t, t.next}
		t.next++
		if t.next%maxParts == 0 {
			f.turn++
		}
		if r.isOpen() {
			return r
		}
	}
}

// expect puts a part into the window.
func (f *flow) expect(r request) {
	if f.link.State().InFlight == 0 {
		f.heardAt = f.c.now
		f.timerAt = f.c.now
		f.timeouts = 0
	}
	f.number++
	p := &r.parts[r.index]
	p.flying = true
	p.sentAt = f.c.now
	p.number = f.number
	f.link.Expect(r.frameBytes())
	f.sent = append(f.sent, r)
}

func (f *flow) send(r request) {
	data := le.AppendUint32(append(f.c.body[:0], recordGet), uint32(r.index))
	if f.upload {
		p := part{length: len(r.call.Data), size: r.size,
			data: partAt(r.call.Data, r.index, r.size)}
		data[0] = recordPut
		data = p.append(data)
	}
	f.c.lanes[r.call.Kind].add(f.peer, typeParts, r.sequence, data)
}

// arrive notes the reply for a part, and reports whether it is the first.
func (t *transfer) arrive(index int) bool {
	f := t.flow
	p := &t.parts[index]
	now := t.flow.c.now
	f.heardAt = now
	f.timerAt = now
	f.timeouts = 0
	if p.wasLost && !p.flying && !p.probed {
		f.link.Reordered()
	}
	switch {
	case p.arrived:
		return false
	case p.flying:
		if !p.unasked && !p.probed && !p.wasLost {
			f.link.Sample(now, p.sentAt)
		}
		// An unasked part may have left before earlier requests reached the replica.
		if !p.unasked || p.probed || f.sent[0].transfer == t {
			f.answered = max(f.answered, p.number)
		}
		f.link.Arrived(now, p.sentAt, t.frameBytes())
	default:
		f.link.Queue(-t.frameBytes())
	}
	p.flying, p.arrived = false, true
	f.c.lengths.noteArrival(t.size)
	t.missing--
	return true
}

// end takes a transfer out of its flow.
func (t *transfer) end() {
	f := t.flow
	for _, p := range t.parts {
		if p.flying {
			f.link.Cancel(t.frameBytes())
		} else if !p.arrived {
			f.link.Queue(-t.frameBytes())
		}
	}
	i := slices.Index(f.transfers, t)
	f.transfers = slices.Delete(f.transfers, i, i+1)
	if i < f.turn {
		f.turn--
	}
	t.call.transfer = nil
	t.call = nil
	t.parts = nil
}

func (f *flow) deadline() paxos.Time {
	return min(f.lossDeadline(), f.tailDeadline(), f.link.SendDeadline())
}

// lossDeadline drops the answered requests before the oldest open one. It returns when that one is
// lost, if a later one has a reply.
func (f *flow) lossDeadline() paxos.Time {
	for ; len(f.sent) > 0; f.sent = f.sent[1:] {
		r := f.sent[0]
		if !r.isOpen() {
			continue
		}
		if p := &r.parts[r.index]; p.number < f.answered {
			return p.sentAt + f.link.LossDelay()
		}
		break
	}
	return math.MaxInt64
}

// tailDeadline returns when the flow times out.
func (f *flow) tailDeadline() paxos.Time {
	state := f.link.State()
	if state.InFlight == 0 {
		return math.MaxInt64
	}
	base := max(state.PTO, f.c.cfg.Retry/4)
	return f.timerAt + min(base<<min(f.timeouts, maxBackoff), max(base, flowSilenceNs/4))
}

// timedOut repeats the last open request: a reply to either copy shows which others are lost. If
// the replica stays silent, its calls begin again.
func (f *flow) timedOut() {
	c := f.c
	f.timerAt = c.now
	f.timeouts++
	if f.timeouts >= flowTimeouts-1 {
		c.probeAt = 0 // the replica may need a new connection
	}
	if f.timeouts > flowTimeouts && c.now-f.heardAt >= flowSilenceNs {
		c.suspect(f.peer)
		f.abandon()
		return
	}
	for _, r := range slices.Backward(f.sent) {
		if r.isOpen() {
			r.parts[r.index].probed = true
			f.send(r)
			return
		}
	}
}

// abandon has the calls of all transfers sent again, to any replica.
func (f *flow) abandon() {
	for len(f.transfers) > 0 {
		t := f.transfers[0]
		t.call.pinned = false
		f.c.lanes[t.call.Kind].restart(t.sequence)
	}
}
