package bench

import (
	"cmp"
	"fmt"
	"io"
	"strings"
)

// summaryRows is the height of a summary's histogram.
const summaryRows = 8

// Summary writes the short form of Text and Conclude: rate, percentiles, a small histogram and the
// verdict. Like Conclude it returns an error if the check failed.
func (r *Report) Summary(w io.Writer) error {
	var b strings.Builder
	row := func(shown bool, name, format string, args ...any) {
		if shown {
			fmt.Fprintf(&b, "%-9s %s\n", name, fmt.Sprintf(format, args...))
		}
	}
	r.differencesText(&b)
	b.WriteString("rate      ")
	transport := transportText(r.Transport, r.usedSharedMemory())
	list(&b, grouped(r.ValuesPerS)+" values/s over "+transport,
		named("mode", r.Mode), named("storage", r.Storage), keyText(r.Key))
	l := &r.LatencyUs
	row(r.Values > 0, "latency", "p50 %s  p90 %s  p99 %s  p99.9 %s  max %s µs", decimals(l.P50),
		decimals(l.P90), decimals(l.P99), decimals(l.P999), decimals(l.Max))
	if r.Wire != nil {
		row(true, "echo", "%s µs for a bare echo; the median is %.2f times that",
			decimals(r.Wire.FloorUs), r.Wire.RatioFloor)
	}
	outages := func(n int, name string, t FailoverTimes) {
		row(n > 0, name, "%d, without a value for %.1f ms (median), %.1f ms (worst)", n, t.Median,
			t.Max)
	}
	outages(r.Kills+r.Pauses, "failovers", r.FailoverMs)
	outages(r.AcceptorKills+r.AllKills, "kills", r.AcceptorStallMs)
	outages(r.DiskHangs, "hangs", r.DiskStallMs)
	r.timelineText(&b)
	row(r.Hostile != nil, "hostile", "%v", r.Hostile)
	row(r.Failed+r.Unanswered > 0, "warning", "%d values failed, %d unanswered", r.Failed,
		r.Unanswered)
	row(r.NoSession > 0, "warning", "%s had no session: raise sessions",
		count(r.NoSession, "client"))
	row(r.Behind > 0, "warning", "%d due values were never sent: latencies are a lower bound",
		r.Behind)
	row(r.StealPercent >= minStealPercent && len(r.Nodes) == 0, "warning",
		"the hypervisor took %.0f %% of the CPU time", r.StealPercent)
	for _, line := range notQuietWarnings(r.Cores, r.Nodes) {
		b.WriteString(wrapped("warning   ", line, screenWidth))
	}
	r.warningsText(&b)
	b.WriteByte('\n')
	r.groupLines(&b)
	plot(&b, "latency", r.measured, summaryRows)
	r.stages(&b)
	failure := r.failure()
	switch {
	case failure != nil:
		failure = r.Conclude(&b) // in full
	case len(r.Learners) == 0:
		row(true, "check", "skipped: %s", strings.Join(r.Notes, "; "))
	case len(r.Notes) > 0:
		row(true, "check", "passed, with limits: %s", strings.Join(r.Notes, "; "))
	default:
		row(true, "check", "passed on %s: nothing lost, doubled or reordered",
			count(len(r.Learners), "learner"))
	}
	_, err := io.WriteString(w, b.String())
	return cmp.Or(err, failure)
}
