package bench

import (
	"cmp"
	"fmt"
	"math/rand/v2"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/paxos"
)

// An open loop submits each value in the first step after its due time. If all sessions are full,
// the value waits, and later ones behind it; its latency counts from the due time all the same.
//
// Only the next due time is stored: the values that wait are those of the schedule from there to
// now. At the end of the warm-up the schedule skips them, so that the measurement does not begin
// with a queue.

// Arrival processes of an open loop.
const (
	ArrivalsPoisson  = "poisson"  // exponential times between two values
	ArrivalsConstant = "constant" // equal times between two values
)

// CheckArrivals validates a rate and an arrival process.
func CheckArrivals(rate float64, spread string) error {
	switch {
	case !(rate > 0 && rate <= maxRate): // and not NaN
		return fmt.Errorf("%g values/s, want over 0 and at most %d", rate, int64(maxRate))
	case spread != ArrivalsPoisson && spread != ArrivalsConstant:
		return fmt.Errorf("values arrive %s or %s, not %q", ArrivalsPoisson,
			ArrivalsConstant, spread)
	}
	return nil
}

// maxRate is one value in 10 ns.
const maxRate = 1e8

// arrivals has the schedule, and the due times of unanswered values.
type arrivals struct {
	*schedule
	dues   []paxos.Time            // of the values of each session, by sequence
	fullAt paxos.Time              // when a value was last due with all sessions full; 0: never
	waited uint64                  // measured values that waited for a session
	late   *hdrhistogram.Histogram // from due to submitted, of measured values
}

func newArrivals(cfg *LoadConfig) (*arrivals, error) {
	spread := cmp.Or(cfg.Arrivals, ArrivalsPoisson)
	if err := CheckArrivals(cfg.Rate, spread); err != nil {
		return nil, fmt.Errorf("bench: %w", err)
	}
	return &arrivals{
		schedule: newSchedule(1e9/cfg.Rate, spread == ArrivalsPoisson, cfg.Seed),
		dues:     make([]paxos.Time, cfg.Sessions*paxos.SessionSpan), late: newHistogram(),
	}, nil
}

// of returns the slot for an unanswered value's due time. Slots do not collide, since a session's
// unanswered sequence numbers are less than SessionSpan apart.
func (a *arrivals) of(s int, sequence uint64) *paxos.Time {
	return &a.dues[s*paxos.SessionSpan+int(sequence%paxos.SessionSpan)]
}

// schedule is a sequence of due times.
type schedule struct {
	meanNs  float64 // from one value to the next
	poisson bool
	seed    uint64
	begin   paxos.Time
	n       uint64  // times passed since begin
	offset  float64 // ns from begin to the next time; exact for a hundred days
	pcg     rand.PCG
	draw    *rand.Rand // from pcg
}

func newSchedule(meanNs float64, poisson bool, seed uint64) *schedule {
	s := &schedule{meanNs: meanNs, poisson: poisson, seed: seed}
	s.draw = rand.New(&s.pcg)
	return s
}

// start begins the schedule at now, and reseeds its random source.
func (s *schedule) start(now paxos.Time) {
	const stream = 0x9e3779b97f4a7c15
	s.pcg.Seed(s.seed, stream)
	s.skipTo(now)
}

// skipTo drops the times before from. The exponential distribution has no memory, so the rest is
// still a Poisson process.
func (s *schedule) skipTo(from paxos.Time) {
	s.begin, s.n, s.offset = from, 0, 0
	if s.poisson {
		s.offset = s.gap()
	}
}

func (s *schedule) due() paxos.Time { return s.begin + paxos.Time(s.offset) }

// advance goes on to the next time.
func (s *schedule) advance() {
	s.n++
	if s.poisson {
		s.offset += s.gap()
	} else {
		s.offset = float64(s.n) * s.meanNs
	}
}

// gap returns a random inter-arrival time.
func (s *schedule) gap() float64 { return s.draw.ExpFloat64() * s.meanNs }

// submitDue submits the due values round-robin, until all sessions are full.
func (l *Load) submitDue(now paxos.Time) {
	a := l.arrivals
	for l.budget > 0 && !l.stopped {
		due := a.due()
		if due > now || due >= l.end {
			return
		}
		if due < l.account.From && now >= l.account.From {
			a.skipTo(l.account.From)
			continue
		}
		if l.queued == 0 {
			a.fullAt = now
			return
		}
		s := l.next()
		e := &l.sessions[s]
		if e.missing == 0 || e.dead {
			continue // the session was lost, or its replacement is not open yet
		}
		sequence := e.next
		if !l.submitOne(now, due, s) {
			continue // as in submit
		}
		*a.of(int(s), sequence) = due
		if l.Notes != nil {
			l.Notes.due(valueID{uint64(e.id.Client), sequence}, due)
		}
		a.submitted(due, now, l.account.From)
		if e.missing > 0 {
			l.wait(e, s)
		}
	}
}

// submitted goes on to the next time, after the value that was due has been submitted now. The
// measurement begins at from.
func (a *arrivals) submitted(due, now, from paxos.Time) {
	a.advance()
	if due >= from {
		record(a.late, min(now-due, highestNs), 1)
		if due <= a.fullAt {
			a.waited++
		}
	}
}

// result fills in the fields of an open loop.
func (a *arrivals) result(r *ClientResult) (err error) {
	r.RatePerS, r.Arrivals, r.Waited = 1e9/a.meanNs, ArrivalsConstant, a.waited
	if a.poisson {
		r.Arrivals = ArrivalsPoisson
	}
	r.LateHistogram, err = encodeHistogram(a.late)
	return err
}
