package bench

import (
	"math/rand/v2"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/paxos"
)

// A value that got no answer, or was never sent, counts with its age at the end of the run. If it
// were left out, a run that ends in an outage would have a better tail than one that recovers.

// overdueNs is the age from which a value shows an outage, if the run is interrupted.
const overdueNs = 1e9

// inOutage reports whether the load has given values up, or has waited long for one.
func (l *Load) inOutage() (outage bool) {
	l.eachOpen(func(submitted, _ paxos.Time) {
		outage = outage || l.finished || l.now-submitted >= overdueNs
	})
	return outage
}

// unansweredAges returns the ages of the unsent values, and in an outage of the unanswered ones.
// Otherwise those are merely in flight. It also returns the number of unsent values.
func (l *Load) unansweredAges(outage bool) (ages *hdrhistogram.Histogram, unsent uint64) {
	ages = newHistogram()
	add := func(began paxos.Time, n uint64) {
		if from := max(began, l.account.From); from < l.now { // the warm-up does not count
			record(ages, min(l.now-from, highestNs), int64(n))
		}
	}
	if outage {
		l.eachOpen(func(_, began paxos.Time) { add(began, 1) })
	}
	l.eachUnsent(func(due paxos.Time, n uint64) {
		unsent += n
		add(due, n)
	})
	return ages, unsent
}

// eachOpen visits the unanswered values. In an open loop a value begins when it is due.
func (l *Load) eachOpen(visit func(submitted, began paxos.Time)) {
	for s := range l.sessions {
		e := &l.sessions[s]
		for sequence := e.below; sequence < e.next; sequence++ {
			switch submitted, open := l.client.SubmittedAt(s, sequence); {
			case !open:
			case l.arrivals != nil:
				visit(submitted, *l.arrivals.of(s, sequence))
			default:
				visit(submitted, submitted)
			}
		}
	}
}

// eachUnsent visits the values of an open loop that were due within the measurement and never
// submitted, n at a time.
func (l *Load) eachUnsent(visit func(due paxos.Time, n uint64)) {
	if l.arrivals == nil || l.client == nil || l.cfg.Values > 0 && l.submitted >= l.cfg.Values {
		return
	}
	until := min(l.end, l.arrivals.fullAt+1)
	if l.stopped {
		until = min(l.end, l.stoppedAt)
	}
	l.arrivals.each(l.account.From, until, visit)
}

// each visits the times between from and until. Past some ten million draws, which take a second,
// it spreads the rest evenly.
func (s schedule) each(from, until paxos.Time, visit func(due paxos.Time, n uint64)) {
	const most, parts = 1 << 24, 1 << 10
	s.draw = rand.New(&s.pcg) // leave the original's random source unchanged
	for range most {
		due := s.due()
		if due >= until {
			return
		}
		if due >= from {
			visit(due, 1)
		}
		s.advance()
	}
	from = max(from, s.due())
	span := float64(max(0, until-from)) / parts
	for i := range parts {
		before, after := float64(i)*span, float64(i+1)*span
		visit(from+paxos.Time(before+span/2), uint64(after/s.meanNs)-uint64(before/s.meanNs))
	}
}
