package sim

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/sim/internal/check"
)

// source submits the load of a client: operations on the registers. It implements node.Source.
type source struct {
	m        *machine
	random   random
	client   *client.Client // nil until its first step
	sessions []position     // where each session goes on
	changes  uint64         // of the client's sessions that were seen
	open     []unanswered
	dueAt    int64 // when to submit the next value, by the machine's clock
	turn     int   // the session that submits next
	isFull   bool  // backpressure until a value is answered
	answers  answers
	buffer   []byte
}

// position is the id of a session and the sequence of its next value.
type position struct {
	id   client.SessionID
	next uint64
}

// unanswered is a value in flight, or one that waits until its session is open.
type unanswered struct {
	session  int
	sequence uint64
	op, size int
	id       client.SessionID // of the session in which it was sent; generation 0: not yet sent
}

func newSource(m *machine) *source {
	p := m.w.plan
	o := &source{m: m, random: random{state: m.random.next()},
		sessions: make([]position, p.sessions), buffer: make([]byte, p.maxValue)}
	for i := range o.sessions {
		o.sessions[i].next = 1
	}
	o.dueAt = m.clock.local(m.w.now) + o.random.below(p.paceNs+1)
	return o
}

// Fill submits the values that are due.
func (o *source) Fill(now paxos.Time, c *client.Client) {
	if o.client == nil {
		o.client = c
		for i, id := range c.SessionIDs() {
			o.sessions[i].id = id
		}
	}
	o.followSessions()
	p := o.m.w.plan
	// After a pause, a few values are due at once but not all that were missed.
	o.dueAt = max(o.dueAt, now-int64(max(8, p.outstanding))*p.paceNs)
	for !o.m.w.quiet && !o.isFull && now >= o.dueAt {
		o.isFull = true
		for range p.sessions {
			if o.submit(c, o.turn) {
				o.isFull = false
			}
			o.turn++
			if o.turn == p.sessions {
				o.turn = 0
			}
			if !o.isFull {
				break
			}
		}
		o.dueAt += p.paceNs/2 + o.random.below(p.paceNs+1)
	}
}

// followSessions updates the sessions if the client's have changed. When a session opens, the
// values that waited for it are sent, with sequences that continue it.
func (o *source) followSessions() {
	c := o.client
	if c.Changes() == o.changes {
		return
	}
	o.changes, o.isFull = c.Changes(), false
	for i := range o.sessions {
		s := &o.sessions[i]
		id, next := c.Next(i)
		ahead := next - s.next
		if id.Client != s.id.Client {
			o.m.w.features[sessionReopened]++
		}
		s.id, s.next = id, next
		for k := range o.open {
			u := &o.open[k]
			if u.session != i || u.id.Generation != 0 {
				continue
			}
			u.sequence += ahead
			if id.Generation != 0 {
				o.send(u, id)
			}
		}
	}
	o.m.onSessionsChanged()
}

// send records that a value is sent in an open session.
func (o *source) send(u *unanswered, id client.SessionID) {
	u.id = id
	g := &o.m.w.registry
	g.bind(u.op, valueID{id.Client, id.Generation, u.sequence})
	g.fill(u.op, o.buffer[:u.size])
	o.m.w.suite.Submitted(&check.Submitted{Client: id.Client, Generation: id.Generation,
		Sequence: u.sequence, Data: o.buffer[:u.size]})
}

// submit draws an operation and submits it. It reports whether the session accepted it.
func (o *source) submit(c *client.Client, session int) bool {
	p, g, s := o.m.w.plan, &o.m.w.registry, &o.sessions[session]
	if c.Open(session) >= p.outstanding || c.IsLost(session) {
		return false
	}
	size := o.drawSize()
	op := g.call(&o.random, 0, p.keys)
	g.fill(op, o.buffer[:size])
	if !c.Submit(session, o.buffer[:size]) {
		g.cancel()
		return false
	}
	o.open = append(o.open, unanswered{session: session, sequence: s.next, op: op, size: size})
	s.next++
	if s.id.Generation != 0 {
		o.send(&o.open[len(o.open)-1], s.id)
	}
	return true
}

// drawSize draws the size of a value: the limits and sizes near a full frame more often than
// others.
func (o *source) drawSize() int {
	r, maxSize := &o.random, o.m.w.plan.maxValue
	if o.m.w.plan.oneSize {
		return maxSize
	}
	switch r.below(16) {
	case 0:
		return 0
	case 1:
		return maxSize
	case 2:
		return min(maxSize, int(r.below(17)))
	case 3:
		return min(maxSize, paxos.MaxValue(o.m.w.plan.file.MTU)+int(r.between(-1, 1)))
	}
	return int(r.below(int64(maxSize) + 1))
}

// Done records the outcome of a value.
func (o *source) Done(_ paxos.Time, out *client.Outcome) {
	o.followSessions()
	o.isFull = false
	w := o.m.w
	i := slices.IndexFunc(o.open, func(u unanswered) bool {
		return u.session == out.Session && u.sequence == out.Sequence
	})
	if i < 0 {
		w.suite.Fail("acknowledged",
			"client %x gets a second answer for value %d, or one that it did not submit",
			uint64(o.sessions[out.Session].id.Client), out.Sequence)
		return
	}
	u := o.open[i]
	o.open[i] = o.open[len(o.open)-1]
	o.open = o.open[:len(o.open)-1]
	if u.id.Generation == 0 {
		u.id.Client = o.sessions[u.session].id.Client
	}
	w.suite.Completed(&check.Outcome{Client: u.id.Client, Generation: u.id.Generation,
		Sequence: u.sequence, Status: out.Status})
	switch out.Status {
	case paxos.StatusFenced, paxos.StatusUnknown:
		w.features[unknownFates]++
	case paxos.StatusDelivered:
		w.registry.answer(u.op)
		o.answers.add(w.now)
	}
}

// answers is when the last clientGoal values of a client were answered.
type answers []int64

func (a *answers) add(at int64) {
	if len(*a) == clientGoal {
		*a = (*a)[1:]
	}
	*a = append(*a, at)
}

// since counts the values answered after a time, up to clientGoal.
func (a answers) since(at int64) (n int) {
	for _, t := range a {
		if t > at {
			n++
		}
	}
	return n
}

// Deadline returns when the next value is due.
func (o *source) Deadline() paxos.Time {
	if o.m.w.quiet || o.isFull {
		return never
	}
	return o.dueAt
}
