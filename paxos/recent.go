package paxos

// recent is the names of the large values that a leader queued or proposed last. A client sends a
// value again if the answer is late. A copy of a large value takes many frames and delays
// everything behind it, so the leader ignores copies while the value is in progress. After that a
// copy means that the answer was lost: the leader proposes it, and learners answer it again.
//
// The table is bounded. A value that has left it may be proposed twice; learners deliver it once.
type recent struct {
	names []recentName // by client and sequence
}

type recentName struct {
	name     fragmentName
	instance Instance // noInstance: queued
}

const (
	recentSize  = 4096
	noInstance  = ^Instance(0)
	recentGrace = 4 // retry times for which copies of a chosen value are ignored
)

func newRecent() recent { return recent{names: make([]recentName, recentSize)} }

// place returns the entry for a name. Consecutive values of a client do not displace each other.
func (r *recent) place(name fragmentName) *recentName {
	return &r.names[name.place()]
}

func (name fragmentName) place() uint64 { return (name[0]*hashPrime>>32 + name[1]) % recentSize }

func (r *recent) find(name fragmentName) *recentName {
	e := r.place(name)
	if e.name == name {
		return e
	}
	return nil
}

// queued adds a value.
func (r *recent) queued(name fragmentName) {
	*r.place(name) = recentName{name: name, instance: noInstance}
}

// proposed notes the instance of a queued value.
func (r *recent) proposed(batch []byte, i Instance) {
	var v Value
	if _, ok := NextValue(batch, &v); !ok {
		return
	}
	if e := r.find(submitName(v.Node, v.Client, v.Sequence, v.Generation)); e != nil {
		e.instance = i
	}
}

// forgetProposed removes the values that an earlier ballot proposed. A value that no promise
// reports is lost, and only a copy brings it back.
func (r *recent) forgetProposed() {
	for at := range r.names {
		if r.names[at].instance != noInstance {
			r.names[at] = recentName{}
		}
	}
}

func (r *recent) clear() {
	for at := range r.names {
		r.names[at] = recentName{}
	}
}

// inProgress reports whether a value is queued, in flight, or chosen so recently that its answer
// may still arrive.
func (p *Proposer) inProgress(now Time, from NodeID, name fragmentName) bool {
	e := p.recent.find(name)
	if e == nil || name == (fragmentName{}) {
		return false
	}
	if e.instance == noInstance || e.instance >= p.chosen {
		return true
	}
	if s := &p.slots[e.instance&p.mask]; s.instance == e.instance &&
		now-s.sent < recentGrace*p.cfg.Retry+p.pace.trip+p.link(from).PTO {
		return true
	}
	*e = recentName{}
	return false
}

// waitingName is a value in the queue. While a slow link or learner holds the queue up, clients
// repeat all that they have sent, and the copies would take as long again. Without a backlog the
// leader keeps no names of small values.
type waitingName struct {
	name fragmentName
	at   uint64 // queue.added before its batch
}

// noteWaiting notes the values of the batch that was queued last.
func (c *clients) noteWaiting(batch []byte) {
	at := c.queue.added - uint64(len(batch))
	var v Value
	for len(batch) > 0 {
		batch, _ = NextValue(batch, &v)
		name := submitName(v.Node, v.Client, v.Sequence, v.Generation)
		if v.Kind == ValueData {
			c.waiting[name.place()] = waitingName{name, at}
		}
	}
}

// allWait reports whether each value of a valid batch is in the queue already, or in an instance
// that no learner has delivered.
func (p *Proposer) allWait(batch []byte) bool {
	oldest := p.queue.taken()
	first := max(p.furthest.instance, p.low)
	s := p.slot(first)
	if first < p.next && s != nil && s.state >= slotProposed {
		oldest = s.taken
	}
	var v Value
	for len(batch) > 0 {
		batch, _ = NextValue(batch, &v)
		name := submitName(v.Node, v.Client, v.Sequence, v.Generation)
		e := &p.waiting[name.place()]
		if v.Kind != ValueData || e.name != name || int64(e.at-oldest) < 0 {
			return false
		}
	}
	return true
}
