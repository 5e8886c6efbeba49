package bench

import "wirepaxos/paxos"

// The ring holds all stalls of the last second, since each lasts at least minStallNs.
const (
	minStallNs = 250_000
	stallRing  = 4096
)

// Stall is a time without an answer, from one delivered value to the next, by the clock that all
// loops of a host share.
type Stall struct {
	From paxos.Time `json:"from"`
	To   paxos.Time `json:"to"`
}

// Ms returns the length in milliseconds.
func (s Stall) Ms() float64 { return float64(s.To-s.From) / 1e6 }

// stalls has the latest stalls of a load.
type stalls struct {
	last paxos.Time // of the latest answer; 0: none yet
	n    uint64     // stalls so far
	ring [stallRing]Stall
}

// answer records that a value was answered now.
func (s *stalls) answer(now paxos.Time) {
	if now-s.last >= minStallNs && s.last > 0 {
		s.ring[s.n%stallRing] = Stall{s.last, now}
		s.n++
	}
	s.last = now
}

// StallReport has the latest stalls of a load.
type StallReport struct {
	Last   paxos.Time `json:"last"`   // of the latest answer; 0: none yet
	Stalls []Stall    `json:"stalls"` // by time
}

// Stalls returns the latest stalls. It allocates. Call it in Inspect or after the loop's end.
func (l *Load) Stalls() StallReport {
	s := &l.stalls
	r := StallReport{Last: s.last, Stalls: []Stall{}}
	for i := s.n - min(s.n, stallRing); i < s.n; i++ {
		r.Stalls = append(r.Stalls, s.ring[i%stallRing])
	}
	return r
}

// Next returns the time of the first answer at or after from: from itself if answers followed each
// other within 250 µs, 0 if there was none yet.
func (r *StallReport) Next(from paxos.Time) paxos.Time {
	if r.Last < from {
		return 0
	}
	for _, s := range r.Stalls {
		if s.From < from && from <= s.To {
			return s.To
		}
	}
	return from
}

// Outage returns the time from an event to the end of the longest stall that touches the window
// after it, in nanoseconds. Only the part of a stall after the event counts. The stall may have
// another cause than the event, so the result is an upper bound.
//
// over reports whether the window has passed; until then it is too early to tell.
func (r *StallReport) Outage(event, windowNs paxos.Time) (outageNs int64, over bool) {
	if r.Last < event+windowNs {
		return 0, false
	}
	if s := r.Longest(event, windowNs); s.To > 0 {
		outageNs = s.To - event
	}
	return outageNs, true
}

// Longest returns the longest stall that touches the window after an event, without the part before
// the event; the zero Stall if there is none.
func (r *StallReport) Longest(event, windowNs paxos.Time) (longest Stall) {
	for _, s := range r.Stalls {
		if s.To <= event || s.From >= event+windowNs {
			continue
		}
		s.From = max(s.From, event)
		if s.To-s.From > longest.To-longest.From {
			longest = s
		}
	}
	return longest
}
