package bench

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/internal/english"
)

// Text writes the report for people, in 80 columns.
func (r *Report) Text(w io.Writer) error {
	var b strings.Builder
	r.differencesText(&b)
	r.conditions(&b)
	r.amounts(&b)
	r.groupLines(&b)
	r.failovers(&b)
	r.latencies(&b)
	plot(&b, "measured", r.measured, plotRows)
	r.stages(&b)
	if r.Costs != nil {
		r.Costs.text(&b)
	}
	awayText(&b, r.Cores)
	quietText(&b, r.Cores)
	r.nodesText(&b)
	_, err := io.WriteString(w, b.String())
	return err
}

func (r *Report) stages(b *strings.Builder) {
	stagesText(b, r.Stages)
	r.Breakdown.text(b)
	for _, g := range r.Groups {
		if len(g.Stages) > 0 {
			fmt.Fprintf(b, "group %d, ", g.Group)
			stagesText(b, g.Stages)
		}
		if g.Breakdown != nil {
			fmt.Fprintf(b, "group %d:\n", g.Group)
			g.Breakdown.text(b)
		}
	}
}

// Conclude prints what the check at the end found, and returns an error if it did not hold.
func (r *Report) Conclude(w io.Writer) error {
	fmt.Fprintln(w)
	for _, l := range r.Learners {
		group := ""
		if l.Group != 0 {
			group = fmt.Sprintf("group %d: ", l.Group)
		}
		fmt.Fprintf(w, "%slearner %d delivered %d values, hash %v\n", group, l.ID, l.Delivered,
			l.Hash)
	}
	if r.Hostile != nil {
		fmt.Fprintf(w, "hostile %v\n", r.Hostile)
	}
	if len(r.Learners) == 0 {
		fmt.Fprintf(w, "check   skipped: %s\n", strings.Join(r.Notes, "; "))
	} else {
		v := Verdict{Lost: r.Lost, Duplicated: r.Duplicated, Reordered: r.Reordered,
			Equal: r.Equal, Problems: r.Problems, Notes: r.Notes}
		fmt.Fprintf(w, "check   %s", v.String())
	}
	return r.failure()
}

// failure returns an error if the check failed, no value was delivered, or the run ended in an
// outage.
func (r *Report) failure() error {
	switch {
	case len(r.Problems) > 0 || !r.Equal:
		return Failed("the check at the end did not hold: %v", r.Problems)
	case r.Values == 0:
		return Failed("no value was delivered: is the cluster running, with a quorum of " +
			"acceptors that vote?")
	case r.Outage:
		return Failed("the run ended in an outage: %s got no answer, and the latencies have only "+
			"their age at the end", count(int(r.Unanswered), "value"))
	}
	return nil
}

func (r *Report) conditions(b *strings.Builder) {
	transport := r.Transport
	if r.Mode != "" {
		transport += " (" + r.Mode + " mode)"
	}
	if r.Link != "" {
		transport += " over " + r.Link
	}
	list(b, transportText(transport, r.usedSharedMemory()),
		named("layout", r.Layout), named("batch", r.Batch),
		named("multicast", r.Multicast), named("idle", r.Idle))
	if r.Transport != "relay" { // a relay's clients do not know the cluster's layout
		list(b, count(r.Acceptors, "acceptor"), count(r.Proposers, "proposer"),
			count(r.learners(), "learner"), r.groupsText(), fmt.Sprintf("nice %d", r.Nice))
	}
	list(b, named("storage", r.Storage), keyText(r.Key))
	if r.Load == "open" {
		list(b, fmt.Sprintf("open loop: %s values/s offered, %s arrivals", grouped(r.RatePerS),
			r.Arrivals))
		list(b, fmt.Sprintf("%s x %d in flight at most, %d-byte values", count(r.Clients, "client"),
			r.Outstanding, r.ValueSize))
	} else {
		list(b, fmt.Sprintf("closed loop: %s x %d outstanding, %d-byte values",
			count(r.Clients, "client"), r.Outstanding, r.ValueSize))
	}
	if r.DropRate > 0 || r.DupRate > 0 {
		list(b, fmt.Sprintf("the switch drops %g %% and duplicates %g %% of the frames",
			100*r.DropRate, 100*r.DupRate))
	}
	list(b, named("kernel", r.Kernel), count(r.CPUs, "CPU"), r.Go)
	list(b, r.CPU)
	if r.StealPercent >= minStealPercent {
		list(b, fmt.Sprintf("steal time %.0f %%: it lengthens the tail, so repeat the run",
			r.StealPercent))
	}
	list(b, named("wirepaxos", r.Version), named("commit", r.Commit))
	for _, c := range r.Cores {
		if c.Core < 0 {
			fmt.Fprintf(b, "  any core: %s%s\n", groupOf(c.Group), c.roles())
		} else {
			fmt.Fprintf(b, "  core %d: %s%s\n", c.Core, groupOf(c.Group), c.roles())
		}
	}
	for i := range r.Sockets {
		r.Sockets[i].text(b)
	}
	b.WriteByte('\n')
}

func (s *SocketUse) text(b *strings.Builder) {
	nodes := make([]string, len(s.Nodes))
	for i, id := range s.Nodes {
		nodes[i] = fmt.Sprint(id)
	}
	b.WriteString("  ")
	list(b, fmt.Sprintf("%s queue %d: %s%s", s.Interface, s.Queue, groupOf(s.Group), s.Transport),
		s.mode(), s.Link, named("nodes", strings.Join(nodes, " ")))
	if s.Note != "" {
		fmt.Fprintf(b, "    %s\n", s.Note)
	}
}

// mode returns the modes of a socket and of its XDP program.
func (s *SocketUse) mode() string {
	switch s.Mode {
	case "":
		return ""
	case "generic":
		return "copy mode, generic XDP program"
	}
	return s.Mode + " mode, native XDP program"
}

// list writes the parts that are not empty on a line.
func list(b *strings.Builder, parts ...string) {
	parts = slices.DeleteFunc(parts, func(p string) bool { return p == "" })
	if len(parts) > 0 {
		b.WriteString(strings.Join(parts, ", ") + "\n")
	}
}

func named(name, value string) string {
	if value == "" {
		return ""
	}
	return name + " " + value
}

func count(n int, what string) string { return english.Count(n, what) }

func (r *Report) throughput(b *strings.Builder) {
	fmt.Fprintf(b, "values     %14s   in %.2f s\n", grouped(float64(r.Values)), r.DurationS)
	fmt.Fprintf(b, "throughput %14s   values/s, %.1f Mbit/s of values\n",
		grouped(r.ValuesPerS), r.MbitPerS)
}

func (r *Report) amounts(b *strings.Builder) {
	r.throughput(b)
	if r.NoSession > 0 {
		fmt.Fprintf(b, "sessions   %14s   %d of %s had none: raise sessions\n",
			grouped(float64(r.Clients-r.NoSession)), r.NoSession, count(r.Clients, "client"))
	}
	if r.Instances > 0 { // a learner was asked
		fmt.Fprintf(b, "instances  %14s   %.2f frames a value\n", grouped(float64(r.Instances)),
			r.FramesPerValue)
	}
	if r.WireHops > 0 {
		b.WriteString(strings.TrimRight(fmt.Sprintf("wire hops  %14g   %s", r.WireHops,
			r.WireHopsNote), " ") + "\n")
	}
	if w := r.Wire; w != nil {
		fmt.Fprintf(b, "echo       %14s   µs: %g hops of an echo at %s µs; the median is %.2f x\n",
			hundredths(w.FloorUs), w.Hops, decimals(w.HopUs), w.RatioFloor)
		fmt.Fprintf(b, "echo rate  %14s   frames/s of the echo with as many in flight\n",
			grouped(w.EchoPerS))
	}
	if r.Transport != "relay" {
		fmt.Fprintf(b, "retries    %14s   %s drops, %s system calls\n",
			grouped(float64(r.Retries)), grouped(float64(r.Drops)), grouped(float64(r.Syscalls)))
	}
	if r.Failed > 0 || r.Unanswered > 0 {
		fmt.Fprintf(b, "failed     %14s   %s unanswered\n", grouped(float64(r.Failed)),
			grouped(float64(r.Unanswered)))
	}
	b.WriteByte('\n')
}

func (r *Report) latencies(b *strings.Builder) {
	m, c, second := &r.LatencyUs, &r.LatencyCorrectedUs, "corrected*"
	if r.Load == "open" {
		c, second = &r.LateSubmitUs, "late submit*"
	}
	fmt.Fprintf(b, "latency (µs) %14s %14s\n", "measured", second)
	for _, row := range []struct {
		name    string
		m, c    float64
		atLeast uint64 // with fewer values, the percentile is just the maximum
	}{
		{"min", m.Min, c.Min, 0}, {"p50", m.P50, c.P50, 0}, {"p90", m.P90, c.P90, 10},
		{"p99", m.P99, c.P99, 100},
		{"p99.9", m.P999, c.P999, 1000}, {"p99.99", m.P9999, c.P9999, 10000},
		{"max", m.Max, c.Max, 0}, {"mean", m.Mean, c.Mean, 0},
	} {
		few := ""
		if r.Values < row.atLeast {
			few = "   (too few values for this)"
		}
		fmt.Fprintf(b, "  %-10s %14s %14s%s\n", row.name, hundredths(row.m), hundredths(row.c), few)
	}
	if r.Load == "open" {
		r.openLoop(b)
	} else {
		fmt.Fprintf(b, "* for coordinated omission, with one answer expected every %s µs\n",
			decimals(r.CorrectedIntervalUs))
		b.WriteString("  for each value in flight; measured: what this closed loop saw\n")
	}
	r.timelineText(b)
	b.WriteByte('\n')
}

// openLoop explains the columns of an open loop.
func (r *Report) openLoop(b *strings.Builder) {
	b.WriteString("measured: from the time at which a value was due, waiting included\n")
	b.WriteString("* the part until it was submitted\n")
	if r.Waited > 0 {
		fmt.Fprintf(b, "  %s values waited: --outstanding allowed no more\n",
			grouped(float64(r.Waited)))
	}
	if r.Behind > 0 {
		fmt.Fprintf(b, "  %s values were due and never submitted: the cluster did not take\n",
			grouped(float64(r.Behind)))
		fmt.Fprintf(b, "  %s values/s. They count with their age at the end, a lower bound\n",
			grouped(r.RatePerS))
	}
}

// plotRows bounds the rows of a plot, and plotWidth the bar.
const (
	plotRows  = 16
	plotWidth = 44

	minPlotFactor = 1.1 // from one row's latency to the next
)

// plot draws a distribution with a row for each range of latencies. The ranges grow by a factor, so
// that the tail fits.
func plot(b *strings.Builder, what string, h *hdrhistogram.Histogram, rows int) {
	if h == nil || h.TotalCount() == 0 {
		return
	}
	low, high := float64(max(h.Min(), 1)), float64(max(h.Max(), 1)+1)
	factor := math.Pow(high/low, 1/float64(rows))
	if factor < minPlotFactor {
		factor = minPlotFactor
		rows = int(math.Ceil(math.Log(high/low) / math.Log(factor)))
		rows = max(rows, 1)
	}
	counts := countRows(h, low, factor, rows)
	peak := slices.Max(counts)
	fmt.Fprintf(b, "%s, from (µs)\n", what)
	for i, n := range counts {
		bar := barOf(n, peak, plotWidth)
		from := low * math.Pow(factor, float64(i)) / 1e3
		share := fmt.Sprintf("%.3f %%", 100*float64(n)/float64(h.TotalCount()))
		if n == 0 {
			share = ""
		}
		b.WriteString(strings.TrimRight(fmt.Sprintf("%14s %10s  %s", hundredths(from), share,
			bar), " ") + "\n")
	}
	b.WriteByte('\n')
}

// countRows counts the values in ranges that begin at lowNs and grow by a factor. The last range
// has no end.
func countRows(h *hdrhistogram.Histogram, lowNs, factor float64, rows int) []int64 {
	counts := make([]int64, rows)
	for _, bar := range h.Distribution() {
		at := int(math.Log(float64(max(bar.From, 1))/lowNs) / math.Log(factor))
		counts[max(0, min(at, rows-1))] += bar.Count
	}
	return counts
}

// barOf returns a bar that has the given width if n is full. Any n above 0 gets at least a dot.
func barOf(n, full, width int64) string {
	if n == 0 {
		return ""
	}
	return cmp.Or(strings.Repeat("#", int(width*n/full)), ".")
}
