//go:build system || long

package bench

import (
	"io"
	"math"
	"strings"
	"testing"
)

// The cluster answers for 10 cycles of a measurement of 100, and then never again.
func TestOutageAtTheEndIsInTheHistogram(t *testing.T) {
	for name, c := range map[string]struct {
		rate             float64
		unanswered, lost uint64 // lost: with those that were never sent
	}{"closed": {0, 4, 4}, "open": {1e9 / rigCycle, 4, 91}} {
		cfg := LoadConfig{Sessions: 2, Outstanding: 2, Size: 8, DurationNs: 100 * rigCycle,
			DrainNs: 20 * rigCycle, Rate: c.rate}
		if c.rate > 0 {
			cfg.Arrivals = ArrivalsConstant
		}
		r := newRig(t, cfg)
		for range 10 {
			r.answerAll()
			r.step()
		}
		if m := mustMerge(t, r.result()); uint64(m.Measured.TotalCount()) != m.Values {
			t.Errorf("%s: values in flight count before the end", name)
		}
		for !r.load.Finished() {
			r.step()
		}
		m := mustMerge(t, r.result())
		lost := uint64(m.Measured.TotalCount()) - m.Values
		if m.Unanswered != c.unanswered || lost != c.lost || lost != m.Unanswered+m.Behind ||
			math.Abs(float64(m.Measured.Max())/rigCycle-110) > 1.5 {
			t.Errorf("%s: %d unanswered, %d behind, %d counted, for at most %d ns",
				name, m.Unanswered, m.Behind, lost, m.Measured.Max())
		}
		report := Report{Equal: true}
		report.TakeClients(&m)
		if err := report.Conclude(io.Discard); err == nil ||
			!strings.Contains(err.Error(), "outage") {
			t.Errorf("%s: the run ends with %v", name, err)
		}
	}
}

// Ctrl-C finds values in flight. They show an outage only if one has waited for long.
func TestInterruptedRun(t *testing.T) {
	r := newRig(t, LoadConfig{Sessions: 1, Outstanding: 2, Size: 8, DurationNs: 60e9})
	for range 10 {
		r.answerAll()
		r.step()
	}
	if m := mustMerge(t, r.result()); m.Unanswered != 2 || m.Outage {
		t.Errorf("all is well: %d unanswered, outage: %v", m.Unanswered, m.Outage)
	}
	r.now += 3e9
	r.step()
	if m := mustMerge(t, r.result()); !m.Outage || m.Measured.Max() < 3e9 || m.DurationNs < 3e9 {
		t.Errorf("outage: %v, at most %d ns, in %d ns", m.Outage, m.Measured.Max(), m.DurationNs)
	}
}
