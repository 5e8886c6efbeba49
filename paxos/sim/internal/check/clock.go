package check

import (
	"encoding/binary"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// clock checks the replicated clock's timestamps on delivered values (PROTOCOL.md, "Time"):
//
//	same time    a value has the same time on every learner
//	time back    a value has no earlier time than the one before it
//	time ahead   between two values the replicated clock advances no more than virtual time does
//	             from the submission of the first to the delivery of the second
//	time stands  under one leader the replicated clock runs at least half of the time, once it has
//	             caught up with earlier deliveries, which takes at most a second
//
// A tick and the drift of machines' clocks are allowed for.
type clock struct {
	ignore
	suite     *Suite
	now       func() int64
	submitted map[valueID]int64 // when
	times     []paxos.Time      // by position; -1: not delivered yet

	// The minimum lead of a value's time over the virtual time of its submission.
	ahead int64

	// began is the time of the first delivery under the current leader. Of the values since then,
	// first is the last one before the replicated clock advanced, and last is the latest.
	began       int64
	first, last moment
}

type moment struct {
	at   int64 // virtual time; 0: there was none
	time paxos.Time
}

func newClock(s *Suite, c Cluster) *clock {
	return &clock{suite: s, now: c.Now, submitted: map[valueID]int64{}, ahead: -longAgo}
}

// fastest returns virtual time as the fastest clock of a machine shows it.
func fastest(now int64) int64 { return now + now/1000 }

func (c *clock) onEvent(_ *Actor, e *paxos.Event) {
	if e.Kind == paxos.EventLeading {
		c.began, c.first, c.last = 0, moment{}, moment{}
	}
}

func (c *clock) onSubmitted(s *Submitted) {
	c.submitted[valueID{s.Client, s.Generation, s.Sequence}] = c.now()
}

func (c *clock) onDelivered(a *Actor, d *paxos.Delivery) {
	if d.Position >= unreachable {
		return // the order checker reports it
	}
	for uint64(len(c.times)) <= d.Position {
		c.times = append(c.times, -1)
	}
	switch known := c.times[d.Position]; {
	case known >= 0 && known != d.Time:
		c.suite.Fail("same time", "%v delivered position %d at %d ns of the log, another learner at %d",
			a, d.Position, d.Time, known)
	case known >= 0:
		return
	}
	c.times[d.Position] = d.Time
	if d.Position > 0 && c.times[d.Position-1] > d.Time {
		c.suite.Fail("time back", "%v delivered position %d at %d ns of the log, and the one before at %d",
			a, d.Position, d.Time, c.times[d.Position-1])
	}
	now := c.now()
	if ran := d.Time - fastest(now) - c.ahead; ran >= int64(wire.Tick) {
		c.suite.Fail("time ahead",
			"%v delivered position %d at %d ns of the log, which is %d ns more than have passed since an earlier value was submitted",
			a, d.Position, d.Time, ran)
	}
	at, ok := c.submitted[valueID{d.Client, d.Generation, d.Sequence}]
	if ok {
		c.ahead = min(c.ahead, d.Time-fastest(at))
	} else {
		at = now
	}
	c.last = moment{at, d.Time} // a value is stamped after submission, whenever it is delivered
	if c.began == 0 {
		c.began = now
	}
	if c.first.at == 0 || c.first.time == d.Time {
		c.first = moment{now, d.Time}
	}
}

func (c *clock) onEnd(*End) {
	ran, passed := c.last.time-c.first.time, c.last.at-c.first.at
	if ran == 0 {
		passed = max(c.last.at-c.began-900*int64(wire.Tick), 0)
	}
	if passed > 100*int64(wire.Tick) && ran < passed/2 {
		c.suite.Fail("time stands", "while one proposer led for %d ns, the log's clock ran for %d ns",
			passed, ran)
	}
}

// timeIn returns the time at the beginning of a batch: length u24 and kind 3 with node 1, then
// milliseconds u64, and the ballot of the leader u64. ok is false if there is none.
func timeIn(batch []byte) (ms uint64, leader paxos.Ballot, rest []byte, ok bool) {
	const header, size = 4, 16
	le := binary.LittleEndian
	if len(batch) < header+size || le.Uint32(batch) != size|(3<<6|1)<<24 {
		return 0, 0, batch, false
	}
	return le.Uint64(batch[header:]), paxos.Ballot(le.Uint64(batch[header+8:])),
		batch[header+size:], true
}
