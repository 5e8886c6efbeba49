//go:build system || long

package bench

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/internal/seedtest"
	"wirepaxos/paxos"
)

// stepAfter makes a step after some time, for which the client has slept as it had planned.
func (r *rig) stepAfter(ns paxos.Time) {
	r.load.pauses.stepDue = never
	r.now += ns - rigCycle
	r.step()
}

// serve answers all values after each round trip, for some time.
func (r *rig) serve(ns, roundTripNs paxos.Time) {
	for end := r.now + ns; r.now < end && !r.load.Finished(); {
		r.answerAll()
		r.stepAfter(roundTripNs)
		r.load.Collect()
	}
}

func (r *rig) report() *Report {
	r.t.Helper()
	m := mustMerge(r.t.(*testing.T), r.result())
	report := &Report{Equal: true}
	report.TakeClients(&m)
	report.TakeFailovers(nil, 0)
	return report
}

func summaryOf(r *Report) string {
	var b strings.Builder
	_ = r.Summary(&b) // an outage is an error
	return strings.Join(strings.Fields(b.String()), " ")
}

// checkIntervals checks that the intervals cover the run without gaps, and add up to its histogram.
func checkIntervals(t *testing.T, r *Report) {
	t.Helper()
	sum := newHistogram()
	values, atS := uint64(0), 0.0
	for _, i := range r.Timeline.Intervals {
		if i.FromS != atS || i.ToS <= i.FromS {
			t.Fatalf("an interval from %g to %g s follows one to %g s", i.FromS, i.ToS, atS)
		}
		i.Histogram.MergeInto(sum)
		values += i.Values
		atS = i.ToS
	}
	if !sum.Equals(r.measured) || values != r.Values || atS < r.DurationS {
		t.Errorf("the intervals have %d values and %+v in %g s, the run %d and %+v in %g s", values,
			latencyOf(sum), atS, r.Values, r.LatencyUs, r.DurationS)
	}
}

// failoverRun is a run of a second, whose leader changes in a pause from 0.3 to 0.55 s.
func failoverRun(t *testing.T) *Report {
	r := newRig(t, LoadConfig{Sessions: 1, Outstanding: 2, Size: 8, WarmupNs: 50 * ms,
		DurationNs: 1000 * ms})
	r.step()
	r.serve(350*ms, ms)
	r.c.SetMembers([]paxos.NodeID{3}, []paxos.NodeID{2}, 0)
	r.serve(250*ms, 250*ms)
	r.serve(1000*ms, ms)
	return r.report()
}

func TestTimelineShowsAFailover(t *testing.T) {
	r := failoverRun(t)
	checkIntervals(t, r)
	for k, i := range r.Timeline.Intervals {
		silent, slow := i.Values == 0, i.Histogram.Max() >= 250*ms
		if silent != (k == 4) || slow != (k == 5) {
			t.Errorf("interval %d has %d values of at most %d ns", k, i.Values, i.Histogram.Max())
		}
	}
	const want = "no answer came for 250.0 ms at 0.30 s (then node 3 led)"
	if text := summaryOf(r); r.OutageMs.Max != 250 || !strings.Contains(text, want) {
		t.Errorf("outages of %+v ms, and the summary %s", r.OutageMs, text)
	}
}

func TestTimelineInFiles(t *testing.T) {
	r, dir := failoverRun(t), t.TempDir()
	json, hlog := filepath.Join(dir, "r.json"), filepath.Join(dir, "r.hlog")
	if err := r.WriteJSON(json); err != nil {
		t.Fatal(err)
	}
	suites, _, err := ReadSuites([]string{json})
	if err != nil {
		t.Fatal(err)
	}
	r.Timeline = suites[0].Scenarios[0].Points[0].Runs[0].Timelines[0]
	checkIntervals(t, r)
	if err := r.WriteHlog(hlog); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(hlog)
	if err != nil {
		t.Fatal(err)
	}
	began := fmt.Sprintf("#[StartTime: %.3f ", float64(r.Timeline.Began.UnixMilli())/1e3)
	if !strings.Contains(string(text), began) { // the Java tools count from there
		t.Errorf("the log lacks %q", began)
	}
	log, sum := hdrhistogram.NewHistogramLogReader(strings.NewReader(string(text))), newHistogram()
	for k := range int64(len(r.Timeline.Intervals)) {
		h, err := log.NextIntervalHistogram()
		if err != nil || h == nil {
			t.Fatalf("interval %d: %v in\n%s", k, err, text)
		}
		if off := h.StartTimeMs() - r.Timeline.Began.UnixMilli() - 100*k; off < -1 || off > 1 {
			t.Errorf("interval %d begins %d ms late", k, off)
		}
		sum.Merge(h)
	}
	if !sum.Equals(r.measured) {
		t.Errorf("the log has %+v, the run %+v", latencyOf(sum), r.LatencyUs)
	}
}

// Nothing is lost or put at another time if the collector is late, or if the run gets long.
func TestIntervalsKeepEachValueAtItsTime(t *testing.T) {
	random := seedtest.Rand(t)
	for _, endNs := range []int64{1e9, 61e9, 24 * 3600e9} {
		v, times := newIntervals(), []int64(nil)
		for at := int64(0); at < endNs; at += random.Int64N(endNs / 1000) {
			v.record(at, 1000, 1)
			times = append(times, at)
			if random.IntN(4) == 0 {
				v.collect()
			}
		}
		all := v.until(endNs, newHistogram())
		for _, i := range all {
			n := uint64(0)
			for ; len(times) > 0 && inSeconds(times[0]) < i.ToS; times = times[1:] {
				n++
			}
			if n != i.Values {
				t.Fatalf("%d values from %g to %g s, want %d", i.Values, i.FromS, i.ToS, n)
			}
		}
		if len(times) > 0 || len(all) > maxIntervals {
			t.Errorf("%d ns: %d intervals, which lack %d values", endNs, len(all), len(times))
		}
	}
}

// The manual states a size, for the worst case that all latencies are equally likely.
func TestSizeOfADay(t *testing.T) {
	const perInterval = 205 * 10_000_000 // ten million values a second
	const lowNs, highNs = 10e3, 1e9
	random, h := seedtest.Rand(t), newSparseHistogram()
	const buckets = 17 << (subBucketBits - 1)
	for ns := int64(lowNs); ns < highNs; ns += ns >> subBucketBits {
		_ = h.RecordValues(ns, random.Int64N(perInterval/buckets))
	}
	text, err := SparseHistogram{h}.MarshalText()
	t.Logf("%d bytes", maxIntervals*len(text))
	if err != nil || maxIntervals*len(text) > 40e6 {
		t.Errorf("an interval takes %d bytes, %v", len(text), err)
	}
}

func TestWhatIsAPause(t *testing.T) {
	closed := LoadConfig{Sessions: 1, Outstanding: 1, Size: 8, DurationNs: 2000 * ms}
	sparse := closed
	sparse.Rate, sparse.Arrivals = 10, ArrivalsConstant
	for _, c := range []struct {
		name string
		cfg  LoadConfig
		run  func(r *rig)
		want string // in the summary; "": no pause
	}{
		{"a far cluster", closed, func(r *rig) { r.serve(3000*ms, 200*ms) }, ""},
		{"a low rate", sparse, func(r *rig) { r.serve(3000*ms, ms) }, ""},
		{"an outage", closed, func(r *rig) {
			r.serve(500*ms, ms)
			r.stepAfter(1500 * ms)
			r.stepAfter(2000 * ms)
		}, "3,500 ms at 0.50 s (until the end)"},
		{"a suspended client", sparse, func(r *rig) {
			r.serve(550*ms, ms)
			r.now += 1000 * ms
			r.step()
			r.serve(3000*ms, ms)
		}, "(the client did not run) warning The client was suspended"},
		{"more pauses than are listed", LoadConfig{Sessions: 1, Outstanding: 1, Size: 8},
			func(r *rig) {
				r.serve(ms, ms)
				r.serve(maxEvents*20*ms, 20*ms)
				r.serve(30*ms, 30*ms)
			}, "answers stopped 1001 times, for 20,030 ms in all; the longest: 30.0 ms"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t, c.cfg)
			r.step()
			c.run(r)
			report := r.report()
			checkIntervals(t, report)
			text, paused := summaryOf(report), report.OutageMs.Max > 0
			if paused != (c.want != "") || !strings.Contains(text, c.want) {
				t.Errorf("the summary is %s", text)
			}
		})
	}
}

// The round trip after the last submission is no part of the time that the rate refers to.
func TestRateOfAFarCluster(t *testing.T) {
	const roundTrip = 200 * ms
	open := LoadConfig{Sessions: 1, Outstanding: 1024, Size: 8, WarmupNs: 1000 * ms, Rate: 500,
		Arrivals: ArrivalsConstant}
	timed, counted := open, open
	timed.DurationNs = 2000 * ms
	counted.Values = 1000
	for name, cfg := range map[string]LoadConfig{"timed": timed, "counted": counted} {
		r := newRig(t, cfg)
		var sent []paxos.Time // of r.held
		for !r.load.Finished() {
			for ; len(sent) > 0 && sent[0]+roundTrip <= r.now; sent = sent[1:] {
				r.answer(0, paxos.StatusDelivered)
			}
			r.stepAfter(ms)
			for range r.sent {
				sent = append(sent, r.now)
			}
		}
		if rate := r.report().ValuesPerS; math.Abs(rate-500) > 1 {
			t.Errorf("%s: %g values/s, want 500", name, rate)
		}
	}
}

func TestTimelineAllocatesNothingOnTheLoop(t *testing.T) {
	r := newRig(t, LoadConfig{Sessions: 1, Outstanding: 1, Size: 8})
	r.step()
	r.serve(ms, ms)
	pause := func() {
		r.answerAll()
		r.stepAfter(150 * ms)
	}
	if n := testing.AllocsPerRun(2*maxEvents, pause); n != 0 {
		t.Errorf("an interval with a pause allocates %.1f times", n)
	}
}
