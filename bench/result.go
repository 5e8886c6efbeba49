package bench

import (
	"fmt"
	"math/bits"
	"slices"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/paxos"
)

// SessionAcks has the acknowledged sequences of one session in one run. Those of a new session
// begin at 1, those of a resumed one above the sequences of the earlier run.
type SessionAcks struct {
	Client    uint64 `json:"client,string"`
	First     uint64 `json:"first"`     // the lowest sequence of the run; 0 means 1
	Submitted uint64 `json:"submitted"` // the highest sequence of the run
	// every sequence in [First, Below) was acknowledged, or is in Failed
	Below uint64 `json:"below"`
	// acknowledged at or above Below, ascending
	Above  []uint64 `json:"above,omitempty"`
	Failed []uint64 `json:"failed,omitempty"`

	// Killed means that the client died after this was read: what it sent later is not known.
	Killed bool `json:"killed,omitempty"`
}

// ClientResult has the results of one client process, as JSON for another process.
type ClientResult struct {
	Node        uint16 `json:"node"`
	Size        int    `json:"value_size"`
	Clients     int    `json:"clients"`
	NoSession   int    `json:"no_session"` // clients that never got one
	Outstanding int    `json:"outstanding"`
	// of the measurement: see Account.DurationNs
	DurationNs int64  `json:"duration_ns"`
	Submitted  uint64 `json:"submitted"` // in the measurement
	// of those, the delivered ones; the histogram also has the unanswered and the unsent ones
	Values     uint64 `json:"values"`
	Warmup     uint64 `json:"warmup"` // values delivered besides, not measured
	Failed     uint64 `json:"failed"` // answered as not delivered
	Unanswered uint64 `json:"unanswered"`
	Outage     bool   `json:"outage,omitempty"` // as in Report
	Retries    uint64 `json:"retries"`
	Late       uint64 `json:"late"`
	Refused    uint64 `json:"refused"`
	Redirects  uint64 `json:"redirects"`
	Switches   uint64 `json:"switches"`
	IntervalNs int64  `json:"interval_ns"` // expected time between replies, per slot
	// HdrHistogram's compressed encoding, version 2, base64; nanoseconds
	HistogramV2 string `json:"histogram"`

	// Of an open loop.
	RatePerS float64 `json:"rate_per_s,omitempty"` // values that were due; 0: a closed loop
	Arrivals string  `json:"arrivals,omitempty"`
	Behind   uint64  `json:"behind,omitempty"` // as in Report
	Waited   uint64  `json:"waited,omitempty"` // as in Report
	// from due to submitted, encoded as HistogramV2
	LateHistogram string `json:"late_histogram,omitempty"`

	Acknowledged []SessionAcks `json:"acknowledged"`

	Timeline *Timeline `json:"timeline,omitempty"` // nil unless a Load has begun to measure
}

// Acked returns the acknowledgements so far, by session. It allocates.
func (l *Load) Acked() []SessionAcks {
	acks := make([]SessionAcks, len(l.sessions))
	for s := range l.sessions {
		acks[s] = l.sessions[s].acks()
	}
	return append(acks, l.past...)
}

func (e *session) acks() SessionAcks {
	a := SessionAcks{Client: uint64(e.id.Client), First: e.first, Submitted: e.next - 1,
		Below: e.below, Failed: slices.Sorted(slices.Values(e.failed))}
	a.Above = without(e.above(), a.Failed)
	return a
}

// above returns the answered sequences past the prefix, ascending. The bitmap is circular, so the
// word that contains e.below is visited twice.
func (e *session) above() []uint64 {
	const words = paxos.SessionSpan / 64
	var list []uint64
	for base := e.below &^ 63; base < e.below+paxos.SessionSpan; base += 64 {
		for word := e.bits[base/64%words]; word != 0; word &= word - 1 {
			if s := base + uint64(bits.TrailingZeros64(word)); s >= e.below &&
				s-e.below < paxos.SessionSpan {
				list = append(list, s)
			}
		}
	}
	return list
}

// durationNs returns the length of the measurement.
func (l *Load) durationNs(outage bool) int64 {
	a := l.account
	switch {
	case l.stopped && l.stoppedAt >= l.end && !l.extended:
		return a.DurationNs(l.end)
	case outage:
		return max(0, max(a.Last, l.now)-a.From)
	case l.arrivals != nil && l.submitted > 0 && l.submitted == l.cfg.Values:
		return a.DurationNs(l.arrivals.due())
	case l.arrivals != nil:
		return a.DurationNs(a.From)
	}
	return max(0, a.Last-a.From) // a closed loop was busy until its last answer
}

// Result returns the results. It allocates. Call it in Inspect or after the loop's end.
func (l *Load) Result(node paxos.NodeID) (ClientResult, error) {
	outage := l.inOutage()
	ages, unsent := l.unansweredAges(outage)
	r := ClientResult{
		Node: uint16(node), Size: l.cfg.Size, Clients: l.cfg.Sessions,
		NoSession: l.cfg.Sessions - l.served, Outstanding: l.cfg.Outstanding,
		DurationNs: l.durationNs(outage), Submitted: l.submitted, Failed: l.failed,
		Unanswered: uint64(l.open), Outage: outage, Behind: unsent, Acknowledged: l.Acked(),
	}
	r.Timeline = l.timeline(outage, ages)
	slots := l.served * l.cfg.Outstanding
	if l.arrivals != nil {
		if err := l.arrivals.result(&r); err != nil {
			return ClientResult{}, err
		}
		slots = 0
	}
	if err := l.account.fill(&r, slots, ages); err != nil {
		return ClientResult{}, err
	}
	if l.client != nil {
		c, b := &l.client.Counters, &l.before
		r.Retries, r.Late, r.Refused = c.Retries-b.Retries, c.Late-b.Late, c.Refused-b.Refused
		r.Redirects, r.Switches = c.Redirects-b.Redirects, c.Switches-b.Switches
	}
	return r, nil
}

// Merged has the joined results of several clients that ran at the same time.
type Merged struct {
	Size         int // of all; 0 where they differ
	Clients      int
	NoSession    int   // of them
	Outstanding  int   // of each client; 0 where they differ
	DurationNs   int64 // the longest
	Values       uint64
	Failed       uint64
	Unanswered   uint64
	Outage       bool
	Retries      uint64
	Bytes        uint64 // of the values
	IntervalNs   int64  // as in ClientResult; the mean over clients, weighted by values
	RatePerS     float64
	Arrivals     string // "" for closed loops
	Behind       uint64
	Waited       uint64
	Late         *hdrhistogram.Histogram
	Measured     *hdrhistogram.Histogram
	Corrected    *hdrhistogram.Histogram
	Acknowledged []SessionAcks
	Timeline     *Timeline // nil for several clients
}

// Merge joins results. Each client's histogram is corrected by its own interval.
func Merge(results []ClientResult) (Merged, error) {
	m := Merged{Measured: newHistogram(), Corrected: newHistogram(), Late: newHistogram()}
	weighted := 0.0
	for i := range results {
		r := &results[i]
		h, err := mergeEncoded(m.Measured, r.HistogramV2)
		if err != nil {
			return Merged{}, fmt.Errorf("result of client node %d: %w", r.Node, err)
		}
		correct(m.Corrected, h, r.IntervalNs)
		if r.Arrivals != "" {
			if _, err := mergeEncoded(m.Late, r.LateHistogram); err != nil {
				return Merged{}, fmt.Errorf("result of client node %d: %w", r.Node, err)
			}
			m.Arrivals = r.Arrivals
			m.RatePerS += r.RatePerS
			m.Behind += r.Behind
			m.Waited += r.Waited
		}
		if i == 0 {
			m.Size, m.Outstanding = r.Size, r.Outstanding
		}
		m.Size, m.Outstanding = same(m.Size, r.Size), same(m.Outstanding, r.Outstanding)
		m.Clients += r.Clients
		m.NoSession += r.NoSession
		m.DurationNs = max(m.DurationNs, r.DurationNs)
		m.Values += r.Values
		m.Failed += r.Failed
		m.Unanswered += r.Unanswered
		m.Outage = m.Outage || r.Outage
		m.Retries += r.Retries
		m.Bytes += r.Values * uint64(r.Size)
		weighted += float64(r.IntervalNs) * float64(r.Values)
		m.Acknowledged = append(m.Acknowledged, r.Acknowledged...)
	}
	if len(results) == 1 {
		m.Timeline = results[0].Timeline
	}
	if m.Values > 0 {
		m.IntervalNs = int64(weighted / float64(m.Values))
	}
	return m, nil
}

func same(a, b int) int {
	if a != b {
		return 0
	}
	return a
}
