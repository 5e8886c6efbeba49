package eventloop

import (
	"slices"
	"sync"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/replica"
)

// rounds holds the loop's reads. The reads of one cycle share one read-index request.
type rounds struct {
	next  *round // takes the reads of this cycle
	asked []*round
	// spare has ended rounds with their buffers, which may take megabytes. Growing a buffer anew
	// halves the rate of large reads. The garbage collector frees those that are not used.
	spare sync.Pool
}

// round is the reads of one cycle.
type round struct {
	job     replica.Job
	run     func()
	reads   []read
	replies []byte // concatenated
}

// read is one burst of a round. The goroutine that runs the round owns it, and may not be the loop.
type read struct {
	c       *Conn
	request store.Request
	outcome store.Outcome
	end     int // of its replies
}

// roundBytes is a soft limit on a round's replies. Further reads fall back to their goroutines.
const roundBytes = 1 << 20

func (l *Loop) addRead(c *Conn) {
	if l.next == nil {
		l.next = l.newRound()
	}
	l.next.reads = append(l.next.reads, read{c: c, request: c.burst.Request})
}

func (l *Loop) newRound() *round {
	if r, ok := l.spare.Get().(*round); ok {
		return r
	}
	r := &round{}
	r.run = func() { r.read(l.Store) }
	r.job.Done = func(_ []byte, err error) { l.endRound(r, err) }
	return r
}

func (l *Loop) startReads() {
	if r := l.next; r != nil {
		l.next, l.asked = nil, append(l.asked, r)
		l.Replica.StartRead(&r.job, r.run)
	}
}

func (r *round) read(s Reader) {
	for i := range r.reads {
		q := &r.reads[i]
		q.outcome = store.TooLong
		if len(r.replies) < roundBytes {
			r.replies, q.outcome = s.ReadShort(r.replies, &q.request)
		}
		q.end = len(r.replies)
	}
}

func (l *Loop) endRound(r *round, err error) {
	start, now := 0, time.Now()
	isShared := false // a connection holds a part of the buffer
	for _, q := range r.reads {
		switch {
		case err != nil: // the replica refuses its clients, and the round has not run
			l.decline(q.c)
		case q.outcome == store.Answered:
			l.answer(q.c, len(q.request.Commands), r.replies[start:q.end], now)
			isShared = isShared || q.end-start > cycleBytes
		case q.outcome == store.NeedsLog && l.quorum != nil:
			l.submit(q.c)
		default:
			l.decline(q.c)
		}
		start = q.end
	}
	l.startWrites()
	clear(r.reads)
	r.reads, r.replies = r.reads[:0], r.replies[:0]
	l.asked = slices.DeleteFunc(l.asked, func(other *round) bool { return other == r })
	if !isShared {
		l.spare.Put(r)
	}
}

func (l *Loop) giveUpReads() {
	l.asked = slices.DeleteFunc(l.asked, func(r *round) bool {
		if r.job.GiveUp() == nil {
			return false // already running
		}
		for _, q := range r.reads {
			l.decline(q.c)
		}
		return true
	})
}
