//go:build system || long

package page

import (
	"regexp"
	"strings"
	"testing"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/bench"
)

func TestTimelineMarksAPause(t *testing.T) {
	course := &bench.Timeline{Pauses: []bench.Pause{{AtS: 1, Ms: 1000}},
		Leaders: []bench.LeaderChange{{AtS: 2, Node: 3}}}
	for k, values := range []int64{10, 0, 10} {
		h := hdrhistogram.NewPacked(1, 1e9, 3)
		_ = h.RecordValues(50e3, values)
		course.Intervals = append(course.Intervals, bench.TimelineInterval{FromS: float64(k),
			ToS: float64(k + 1), Values: uint64(values),
			Histogram: bench.SparseHistogram{PackedHistogram: h}})
	}
	plot := report(t, &bench.Suite{Scenarios: []bench.Scenario{{Name: bench.RunsScenario,
		Points: []bench.Point{{Series: "a<b", Runs: []bench.Run{
			{Timelines: []*bench.Timeline{course}}}}}}}})["plots/runs-timeline-1.svg"]
	for _, want := range []string{">pause of 1 s<", ">node 3 leads<", ">median<", ">values/s<",
		"a&lt;b"} {
		if !strings.Contains(plot, want) {
			t.Errorf("%q is missing in %s", want, plot)
		}
	}
	if n := len(regexp.MustCompile(`d="M[\d. ]+ M[\d. ]+"`).FindAllString(plot, -1)); n != 3 {
		t.Errorf("%d lines have a gap, want the three latencies: %s", n, plot)
	}
}
