package link

import (
	"slices"
	"testing"
)

const (
	microsecond = 1000
	testMTU     = 1472
	interval    = 50 * millisecond
)

// packet is a frame on a test's wire. It has at most one message.
type packet struct {
	arrives int64
	number  uint64
	length  int
	content Content
	message uint64 // 0: none
	ack     []byte
}

// end is one process: it does what package node does with a Peer.
type end struct {
	*Peer
	due    int64
	number uint64
	out    []packet // on their way to the other end, by time of arrival
	freeAt *int64   // of its line, which other flows may share
	got    map[uint64]int
	frames [4]int // sent, by content
}

// wire is two ends and the path between them. Rate, queue and loss hold from a to b.
type wire struct {
	t       *testing.T
	now     int64
	a, b    end
	oneWay  int64
	nsAByte int64 // 0: no limit
	queueNs int64 // what would wait longer is dropped
	lose    func(p *packet) bool
	dropped int
	pushed  uint64
}

func newWire(t *testing.T, rtt int64, adjust ...func(*Config)) *wire {
	w := &wire{t: t, now: 1000 * millisecond, oneWay: rtt / 2}
	for i, e := range []*end{&w.a, &w.b} {
		c := Config{Incarnation: uint64(1 + i), MTU: testMTU, QueueBytes: 1 << 22, RingFrames: 1024,
			Interval: interval, Due: &e.due}
		for _, f := range adjust {
			f(&c)
		}
		e.Peer, e.due, e.got, e.freeAt = NewPeer(c), never, map[uint64]int{}, new(int64)
		e.Restart(uint64(2 - i))
	}
	return w
}

// connect lets the ends find each other, and finish their first search.
func (w *wire) connect() *wire {
	w.send(&w.a, packet{length: 100})
	w.run(8*(6*w.oneWay+interval), nil)
	return w
}

// send closes a frame and puts it on the wire.
func (w *wire) send(e *end, p packet) {
	var ack [AckSize]byte
	e.Request(w.now)
	if p.content >= Probe {
		e.ProbeAck(w.now, &ack)
		p.ack = ack[:]
	} else if p.length+AckSize <= e.MTU() && e.AckDue(w.now) {
		e.Ack(w.now, &ack, p.length)
		p.ack = ack[:]
	}
	e.Sent(w.now, p.length, p.content)
	p.number, p.arrives = e.number, w.now+w.oneWay
	e.number++
	e.frames[p.content]++
	if e == &w.a {
		if w.lose != nil && w.lose(&p) || w.nsAByte > 0 && *e.freeAt-w.now > w.queueNs {
			w.dropped++
			return
		}
		*e.freeAt = max(*e.freeAt, w.now) + int64(p.length)*w.nsAByte
		p.arrives += *e.freeAt - w.now
	}
	at := len(e.out)
	for at > 0 && e.out[at-1].arrives > p.arrives {
		at--
	}
	e.out = slices.Insert(e.out, at, p)
}

// write gives end a the next message, as a role would.
func (w *wire) write(length int) {
	w.pushed++
	if w.a.Clear() {
		w.send(&w.a, packet{length: length, content: Data, message: w.pushed})
		return
	}
	le.PutUint64(w.a.Push(length), w.pushed)
}

// saturate writes while there is budget.
func (w *wire) saturate() {
	for w.a.Budget() > 0 {
		w.write(1200)
	}
}

// run lets time pass. It calls load, if there is one, before each turn of end a.
func (w *wire) run(ns int64, load func()) {
	w.t.Helper()
	for end := w.now + ns; w.now < end; {
		w.receive(&w.a, &w.b)
		if load != nil {
			load()
		}
		w.serve(&w.a)
		w.receive(&w.b, &w.a)
		w.serve(&w.b)
		next := min(end, w.a.due, w.b.due)
		for _, out := range [][]packet{w.a.out, w.b.out} {
			if len(out) > 0 {
				next = min(next, out[0].arrives)
			}
		}
		if next <= w.now {
			w.t.Fatalf("a deadline has passed, and the link did nothing: %+v", w.a.State)
		}
		w.now = next
	}
}

func (w *wire) receive(e, from *end) {
	for ; len(from.out) > 0 && from.out[0].arrives <= w.now; from.out = from.out[1:] {
		p, data := &from.out[0], 0
		e.Heard(w.now)
		if p.ack != nil {
			e.OnAck(w.now, w.now, p.ack)
		}
		if p.content == Data {
			e.got[p.message]++
			data = p.length
		}
		e.Received(w.now, p.number, data)
	}
}

func (w *wire) serve(e *end) {
	if w.now < e.due {
		return
	}
	e.Tick(w.now)
	for m := e.Next(w.now); m != nil; m = e.Next(w.now) {
		e.Take()
		w.send(e, packet{length: len(m), content: Data, message: le.Uint64(m)})
	}
	singles, gso := e.Probes(w.now, nil)
	if gso > 0 {
		w.send(e, packet{length: gso, content: GSOProbe})
		w.send(e, packet{length: gso, content: GSOProbe})
	}
	for _, length := range singles {
		w.send(e, packet{length: length, content: Probe})
	}
	if e.MustAck() {
		w.send(e, packet{length: 100})
	}
	e.due = e.Deadline()
}

// eachNth returns a rule that loses each nth data frame.
func eachNth(n int) func(*packet) bool {
	count := 0
	return func(p *packet) bool {
		if p.content != Data {
			return false
		}
		count++
		return count%n == 0
	}
}
