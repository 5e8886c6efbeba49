package call

import (
	"math"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/rtt"
)

const (
	maxBackoff = 7 // doublings of the timeout

	// The window bounds the bytes in flight. Timeouts halve it, and answers raise it.
	minWindow, firstWindow, maxWindow = 4 << 10, 32 << 10, 256 << 10

	// resultBudget is the share of MaxResults that a lane aims at. Results stay at the replicas
	// until all earlier calls have ended, so it limits the span of its sequences.
	resultBudget = MaxResults / 8

	// The sequences of a lane begin at its Kind<<laneShift, so an answer names its lane.
	laneShift = 46
)

// lane has a Caller's calls of one Kind. So commands that wait for a leader hold up no query, and
// queries that wait for a quorum no stale one.
type lane struct {
	c    *Caller
	kind Kind

	waiting      []*Call // waiting[first:] have no sequence yet
	first        int
	calls        [Span]*Call // by sequence; nil: it has ended
	oldest, next uint64
	span         uint64 // bounds next-oldest: see adjustSpan
	unsent       uint64 // all calls below this sequence are in flight or have ended

	// holds has, for each peer, the sequence below which it may keep results; 0: it keeps none. All
	// replicas keep those of commands, so that lane uses only the first.
	holds [MaxPeers]uint64

	inFlight, window  int
	latency           paxos.Time // smoothed
	backoff, timeouts int        // since the last latency sample, and since the last answer
	checkAt           paxos.Time // no call times out before
	stalls            rtt.StallFilter
}

func (l *lane) timeout() paxos.Time {
	base := l.c.cfg.Retry + 2*l.latency
	return min(base<<l.backoff, max(2*base, probeNs))
}

// admit gives sequences to waiting calls. Commands wait for a recent watermark: under an old one
// the replicas could take a new command for one that they have forgotten.
func (l *lane) admit() {
	if l.kind == Command && l.c.now-l.c.askedAt > staleNs+2*l.latency {
		return
	}
	for ; l.first < len(l.waiting) && l.next-l.oldest < l.span; l.first++ {
		call := l.waiting[l.first]
		call.since, l.calls[l.next%Span] = l.c.delivered, call
		l.next++
	}
	if 2*l.first >= len(l.waiting) {
		l.waiting, l.first = slices.Delete(l.waiting, 0, l.first), 0
	}
}

// sendCalls sends the calls that are not in flight, as far as the window allows.
func (l *lane) sendCalls() {
	c, to, frame := l.c, -1, []byte(nil)
	for l.unsent = max(l.unsent, l.oldest); l.unsent < l.next && l.inFlight < l.window; l.unsent++ {
		call := l.calls[l.unsent%Span]
		if call == nil || call.weight > 0 {
			continue
		}
		peer := c.via
		if l.kind != Command {
			peer = c.readerOf(call)
		}
		if peer < 0 && c.expectsReader() {
			break
		}
		if peer < 0 {
			l.end(l.unsent, Unsupported)
			continue
		}
		var fetch [fetchSize]byte
		data := call.Data
		call.repeated = call.Sent && call.fetched == len(call.Result)
		call.Sent, call.sentAt = true, c.now
		call.weight, call.fetched = recordHeader+len(data), len(call.Result)
		if call.fetched > 0 {
			data, call.weight = le.AppendUint32(fetch[:1], uint32(call.fetched)), Burst
		}
		if frame != nil && (peer != to || len(frame)-headerSize+recordHeader+len(data) > c.limit) {
			c.send(to, typeOfKind[l.kind], frame)
			frame = nil
		}
		if frame == nil {
			to, frame = peer, l.begin(peer)
		}
		frame = le.AppendUint16(frame, uint16(len(data)))
		frame = append(le.AppendUint16(frame, uint16(l.unsent-l.oldest)), data...)
		l.inFlight += call.weight
		*l.heldBy(to) = l.next
	}
	if frame != nil {
		c.send(to, typeOfKind[l.kind], frame)
		l.checkAt = min(l.checkAt, c.now+l.timeout())
	}
}

func (l *lane) heldBy(peer int) *uint64 {
	if l.kind == Command {
		peer = 0
	}
	return &l.holds[peer]
}

// begin returns a frame for a peer with the head of a value.
func (l *lane) begin(peer int) []byte {
	c := l.c
	h := Head{paxos.NodeID(l.kind), c.id, l.oldest, c.seen}
	if l.kind == Command {
		h.Answerer, h.Since = c.peers[c.answerer].Node, c.delivered
		if l.oldest < l.next {
			h.Since = l.calls[l.oldest%Span].since
		}
	}
	if holds := l.heldBy(peer); *holds <= l.oldest {
		*holds = 0
	}
	return h.append(c.out[:headerSize])
}

// acknowledge sends a frame without calls to the replicas that keep only results of ended calls.
func (l *lane) acknowledge() {
	for i := range l.c.peers {
		holds := *l.heldBy(i)
		if holds != 0 && holds <= l.oldest && l.c.peers[i].serves() &&
			(l.kind != Command || i == l.c.via) {
			l.c.send(i, typeOfKind[l.kind], l.begin(i))
		}
	}
}

// take handles an answer.
func (l *lane) take(a *Answer, from State) {
	c, call := l.c, l.calls[a.Sequence%Span]
	if a.Sequence < l.oldest || a.Sequence >= l.next || call == nil {
		return
	}
	l.timeouts, c.seen, c.foreign = 0, max(c.seen, from.Delivered), false
	if l.kind != Command && !l.continuesQuery(call, a, from.Node) {
		return
	}
	inOrder := int(a.Offset) == len(call.Result)
	if inOrder {
		l.sample(call)
		call.Result, call.sentAt = append(call.Result, a.Data...), c.now
		call.source, call.timeouts = from.Node, 0
		l.adjustSpan(len(call.Result), a.Status < more)
	}
	switch {
	case a.Status == Result && inOrder, a.Status > Result && a.Status <= Expired:
		l.end(a.Sequence, a.Status)
	case a.Status != more && len(call.Result) > call.fetched: // a burst has ended
		l.land(a.Sequence)
	}
}

// sample measures the latency of a request that was sent once, at its first answer. The estimate
// rises faster than it falls, since retries add to an overload.
func (l *lane) sample(call *Call) {
	c := l.c
	if !call.repeated && len(call.Result) == call.fetched &&
		l.stalls.Admit(c.now, c.now-call.sentAt, l.latency) {
		c.last = c.now - call.sentAt
		l.latency += max((c.last-l.latency)/2, (c.last-l.latency)/16)
		l.backoff, l.window = 0, min(l.window+call.weight, maxWindow)
	}
}

// adjustSpan sets the span as if all results were as long as this one. The span grows by one for
// each call that ends while others wait, so it doubles in a round trip, as in TCP's slow start.
func (l *lane) adjustSpan(bytes int, ended bool) {
	if ended && l.first < len(l.waiting) {
		l.span++
	}
	l.span = max(1, min(l.span, Span, resultBudget/uint64(resultHeader+bytes)))
}

func (l *lane) end(sequence uint64, s Status) {
	call := l.calls[sequence%Span]
	call.Status, l.c.Ended = s, append(l.c.Ended, call)
	l.retire(sequence)
}

// retire frees a sequence.
func (l *lane) retire(sequence uint64) {
	l.inFlight -= l.calls[sequence%Span].weight
	l.calls[sequence%Span] = nil
	for l.oldest < l.next && l.calls[l.oldest%Span] == nil {
		l.oldest++
	}
}

// resend has the calls sent again that left up to some time. It reports whether there are any.
func (l *lane) resend(upTo paxos.Time) (found bool) {
	l.checkAt = math.MaxInt64
	for s := l.oldest; s < l.next; s++ {
		switch call := l.calls[s%Span]; {
		case call == nil || call.weight == 0:
		case call.sentAt <= upTo:
			l.land(s)
			call.timeouts++
			found = true
		default:
			l.checkAt = min(l.checkAt, max(call.sentAt+l.timeout(), l.c.now+l.c.cfg.Retry/4))
		}
	}
	return found
}

// land takes a call out of the window. Unless it ends, it is sent again.
func (l *lane) land(sequence uint64) {
	call := l.calls[sequence%Span]
	l.inFlight -= call.weight
	call.weight, l.unsent = 0, min(l.unsent, sequence)
}

// timedOut backs off. It avoids a follower that answers commands at once, and any replica the
// second time: it may have no quorum.
func (l *lane) timedOut() {
	c := l.c
	l.timeouts++
	l.backoff, l.window = min(l.backoff+1, maxBackoff), max(l.window/2, minWindow)
	slow := c.answerer
	if l.kind != Command {
		slow = c.reader
	}
	if slow >= 0 && (l.kind == Command && slow != c.via || l.timeouts > 1) {
		c.peers[slow].avoid = c.now + probeNs
	}
	c.probeAt = 0
}

func (l *lane) giveUp(ended func(*Call) bool) {
	for s := l.oldest; s < l.next; s++ {
		if call := l.calls[s%Span]; call != nil && ended(call) {
			l.end(s, 0)
		}
	}
	left := slices.DeleteFunc(l.waiting[l.first:], func(call *Call) bool {
		if !ended(call) {
			return false
		}
		l.c.Ended = append(l.c.Ended, call)
		return true
	})
	l.waiting = l.waiting[:l.first+len(left)]
}
