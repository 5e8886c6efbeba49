package paxos

// How a leader leads the log's clock. PROTOCOL.md, "Time".

// logClock is the log's clock, and what the log has of it. It is of one ballot.
type logClock struct {
	of    Ballot // in phase 1: the highest ballot whose clock was reported; 0: none
	ahead Time   // of the log's clock over this proposer's own

	kept  bool // by a quorum, so every later leader goes on from this clock
	since Time // answers to earlier heartbeats do not count for that
	again bool // since is of after learners had delivered everything below members.From

	ticks  uint64   // the present time
	until  Time     // when it ends
	first  Instance // the first batch with it; noInstance: none yet
	chosen bool     // that one is, so later ones need not have it again
	batch  []byte   // with a time in front
}

// report takes the clock in a promise. That of the highest ballot counts, of several the latest.
func (c *logClock) report(now Time, m *Message) {
	of, ahead := m.Promised, m.Age-now
	if of > c.of || of == c.of && of != 0 && ahead > c.ahead {
		c.of, c.ahead = of, ahead
	}
}

// begin makes this proposer lead the clock. If nobody led it before, it begins at 0, which no batch
// has to say.
func (c *logClock) begin(now Time) {
	if c.of == 0 {
		c.ahead = -now
	}
	c.kept, c.again, c.since = false, false, 0
	c.ticks, c.until, c.first, c.chosen = 0, Tick-c.ahead, noInstance, true
}

// tick reads the clock.
func (c *logClock) tick(now Time) {
	if now >= c.until {
		c.ticks, c.first, c.chosen = uint64((now+c.ahead)/Tick), noInstance, false
		c.until = Time(c.ticks+1)*Tick - c.ahead
	}
}

// size returns how many bytes the time takes in the next batch: none if the log surely has it (T5).
func (c *logClock) size() int {
	if c.chosen {
		return 0
	}
	return timeSize
}

// stamp returns a batch behind the time, unless the log has that. A long one goes into the pool.
func (p *Proposer) stamp(batch []byte) (value []byte) {
	c := &p.clock
	if p.cfg.Pool.Takes(len(batch)) {
		value = p.cfg.Pool.Prepend(c.size(), batch)
	}
	switch {
	case value == nil && c.chosen:
		return batch
	case value == nil:
		value = c.batch[:timeSize+copy(c.batch[timeSize:], batch)]
	}
	if !c.chosen {
		putTime(value, c.ticks, p.ballot)
	}
	return value
}

// keepsClock notes that the acceptor at place k has answered a heartbeat: it keeps this clock. Once
// a quorum does, the leader may propose values (T4).
func (p *Proposer) keepsClock(k int, m *Message) {
	if m.FromSeat != p.views[k].seat || m.Sent < p.clock.since {
		return
	}
	p.views[k].promise.keeps = true
	p.clock.kept = p.clock.kept || p.quorate(func(r *promise) bool { return r.keeps })
}

// trim raises the low watermark to what learners have delivered, once a quorum keeps the clock.
//
// From members.From on, a new leader does not ask the acceptors of before. So a quorum of them has
// to answer once more first: perhaps another leader, who did not know of the change, has proposed
// the last values below.
func (p *Proposer) trim(now Time) {
	low, ok := p.leases.low()
	if !ok || low <= p.low || !p.clock.kept || p.copies.missing(p.leases.counting(0)) > 0 {
		return
	}
	if from := p.members.From; p.low < from && from <= low && !p.clock.again {
		p.clock.kept, p.clock.again, p.clock.since, p.nextBeat = false, true, now, now
		for k := range p.views {
			p.views[k].promise.keeps = false
		}
		return
	}
	p.setLow(low)
}
