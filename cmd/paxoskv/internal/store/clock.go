package store

import "time"

// The log's clock stands still while no majority runs. From feature.CatchUp on, the store's own
// clock is the log's plus the time that it has skipped after such outages.
//
// The store keeps an upper bound on the lead of Unix time over the log's clock. Before a server
// serves again, it submits what the clocks of a majority show. If even the earliest of them leads
// by more, the log's clock has lost that time, and the store skips it. The entry also renews the
// bound, so no time is skipped twice. A client's request raises the bound too, so a key never loses
// time that passed before it was set.

// ClockTolerance is by how much clocks may differ and still count as right. The store skips that
// much less than it has lost. Changing it needs a new feature level.
const ClockTolerance = time.Second

// maxSkipped keeps absurd dates from overflowing the clock.
const maxSkipped = 100 * 365 * 24 * time.Hour

// clockState is the replicated state behind dataset.now.
type clockState struct {
	skipped  time.Duration // dataset.now minus the log's clock
	lead     time.Duration // the bound; 0: there is none
	raisedAt time.Duration // the log's time at which lead last rose
}

// ClockReading is what a server knows of the clocks of a majority. Earliest and Latest are Unix
// times. The zero value says that it has no majority, and makes the store drop its bound.
type ClockReading struct {
	LogTime  time.Duration // from Store.Clock
	Latest   time.Duration // a majority had not passed it when the log's clock showed LogTime
	Earliest time.Duration // a majority has reached it; 0: the store must not skip
}

// clockCommand names a control request.
const clockCommand = "paxoskv:clock"

// Request returns the request that tells the store of a reading.
func (r ClockReading) Request() *Request {
	var w encoder
	w.durations(r.LogTime, r.Latest, r.Earliest)
	return controlRequest(clockCommand, w.data)
}

// Clock returns the log's time at the last entry, and a Unix time that the store knows had not
// passed then. That is 0 if it knows none.
//
//go:noinline
func (store *Store) Clock() (logTime, unixTime time.Duration) {
	s := datasetOf(store)
	if s.clockState.lead == 0 {
		return s.logTime(), 0
	}
	return s.logTime(), s.logTime() + s.clockState.lead
}

func (s *dataset) logTime() time.Duration { return s.now - s.clockState.skipped }

// advance takes the time and the feature level of a log entry.
func (s *dataset) advance(logTime time.Duration, level uint32) {
	s.now, s.level = max(s.now, logTime+s.clockState.skipped), level
}

// noteWall raises the bound, if there is one, to a Unix time of the current entry.
func (s *dataset) noteWall(unixTime time.Duration) {
	if s.clockState.lead != 0 {
		s.raiseLead(unixTime - s.logTime())
	}
}

func (s *dataset) raiseLead(lead time.Duration) {
	if c := &s.clockState; lead > c.lead {
		c.lead, c.raisedAt = lead, s.logTime()
	}
}

// takeReading applies a ClockReading.
func (s *dataset) takeReading(d *decoder) {
	r := ClockReading{LogTime: d.duration(), Latest: d.duration(), Earliest: d.duration()}
	c := &s.clockState
	if d.failed {
		return
	}
	lost := r.Earliest - s.logTime() - c.lead - ClockTolerance
	if c.lead != 0 && lost > 0 {
		skip := min(lost.Truncate(time.Millisecond), maxSkipped-c.skipped)
		c.skipped += skip
		s.now += skip
	}
	lead := max(r.Latest-r.LogTime, 0)
	if lead == 0 || r.LogTime >= c.raisedAt { // else the reading may be from before an outage
		c.lead = min(c.lead, lead)
	}
	s.raiseLead(lead)
}

func (c *clockState) save(w *encoder) { w.durations(c.skipped, c.lead, c.raisedAt) }

func loadClock(d *decoder) clockState {
	return clockState{skipped: d.duration(), lead: d.duration(), raisedAt: d.duration()}
}

func (w *encoder) durations(all ...time.Duration) {
	for _, d := range all {
		w.number(uint64(d))
	}
}

func (d *decoder) duration() time.Duration { return time.Duration(d.number()) }
