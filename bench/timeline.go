package bench

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/dataplane"
)

// Timeline is the course of one client's measurement. Times in seconds count from its begin.
type Timeline struct {
	Group uint16    `json:"group,omitempty"` // set if the run has several groups
	Began time.Time `json:"began"`

	// The histograms of the intervals add up to that of the run. The steps of a sweep and the runs
	// of a suite have none.
	Intervals []TimelineInterval `json:"intervals,omitempty"`

	Pauses     []Pause       `json:"pauses"` // by time; at most the maxEvents longest
	PauseCount int64         `json:"pause_count"`
	PauseMs    FailoverTimes `json:"pause_ms"`  // the lengths of all pauses
	PausedMs   float64       `json:"paused_ms"` // their sum
	ClientMs   float64       `json:"client_ms"` // the sum of Pause.ClientMs

	Leaders []LeaderChange `json:"leaders"` // at most the first maxEvents
}

// TimelineInterval has the measured values that were answered in a part of a run.
type TimelineInterval struct {
	FromS  float64 `json:"from_s"`
	ToS    float64 `json:"to_s"`
	Values uint64  `json:"values"`
	// Their latencies. The last interval also has the ages of unanswered and unsent values.
	Histogram SparseHistogram `json:"histogram"`
}

// Pause is a time in which values waited and none was answered, whatever the cause.
type Pause struct {
	AtS float64 `json:"at_s"`
	Ms  float64 `json:"ms"`
	// ClientMs is how long the client itself did not run meanwhile, at least.
	ClientMs   float64 `json:"client_ms,omitempty"`
	Unfinished bool    `json:"unfinished,omitempty"` // the run ended first
}

// LeaderChange is the first answer that the client got under another leader.
type LeaderChange struct {
	AtS  float64 `json:"at_s"`
	Node uint16  `json:"node"`
}

// SparseHistogram has latencies in nanoseconds. As JSON it is encoded like ClientResult's.
type SparseHistogram struct{ *hdrhistogram.PackedHistogram }

// MarshalText implements encoding.TextMarshaler.
func (h SparseHistogram) MarshalText() ([]byte, error) { return h.EncodeV2() }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *SparseHistogram) UnmarshalText(text []byte) (err error) {
	h.PackedHistogram, err = hdrhistogram.DecodePacked(text)
	return err
}

// timeline returns the course of the load so far. It allocates.
func (l *Load) timeline(outage bool, ages *hdrhistogram.Histogram) *Timeline {
	from := l.account.From
	if l.began == 0 || l.now <= from {
		return nil
	}
	t := &Timeline{Began: time.Now().Add(time.Duration(from - dataplane.Now())).UTC(),
		Intervals: l.intervals.until(max(l.now, l.account.Last)-from, ages)}
	l.pauses.fill(t, l.now, from, outage)
	return t
}

// timelines returns the report's timeline, or those of its groups.
func (r *Report) timelines() (all []*Timeline) {
	for _, one := range append([]*Report{r}, r.Groups...) {
		if one.Timeline != nil {
			all = append(all, one.Timeline)
		}
	}
	return all
}

// WriteHlog writes the measured latencies to a file as HdrHistogram's interval log, in nanoseconds.
// The intervals of several groups have the tags group1, group2 and so on.
func (r *Report) WriteHlog(path string) error {
	all := r.timelines()
	if len(all) == 0 {
		return fmt.Errorf("bench: %s was not written: the run has no intervals", path)
	}
	base := all[0].Began.UnixMilli()
	seconds := float64(base) / 1e3 // the writer's own header would round them down
	return writeAtomically(path, func(w io.Writer) error {
		b := bufio.NewWriter(w)
		log := hdrhistogram.NewHistogramLogWriter(b)
		log.SetBaseTime(base)
		err := errors.Join(log.OutputLogFormatVersion(),
			log.OutputComment(fmt.Sprintf("[StartTime: %.3f (seconds since epoch)]", seconds)),
			log.OutputComment(fmt.Sprintf("[BaseTime: %.3f (seconds since epoch)]", seconds)),
			log.OutputLegend())
		for _, h := range logOrder(all) {
			err = cmp.Or(err, log.OutputIntervalPackedHistogram(h))
		}
		return cmp.Or(err, b.Flush())
	})
}

// logOrder returns the histograms of all intervals with their times and tags, ascending by time.
func logOrder(timelines []*Timeline) (all []*hdrhistogram.PackedHistogram) {
	for _, t := range timelines {
		unixMs := func(s float64) int64 { return t.Began.UnixMilli() + int64(math.Round(s*1e3)) }
		for _, i := range t.Intervals {
			h := i.Histogram.Clone()
			h.SetStartTimeMs(unixMs(i.FromS))
			h.SetEndTimeMs(unixMs(i.ToS))
			if t.Group != 0 {
				h.SetTag(fmt.Sprint("group", t.Group))
			}
			all = append(all, h)
		}
	}
	slices.SortStableFunc(all, func(a, b *hdrhistogram.PackedHistogram) int {
		return cmp.Compare(a.StartTimeMs(), b.StartTimeMs())
	})
	return all
}

// Describe says when a pause was and what the client knows of its cause.
func (t *Timeline) Describe(p Pause) string {
	text := fmt.Sprintf("%s ms at %.2f s", decimals(p.Ms), p.AtS)
	if p.Unfinished {
		return text + " (until the end)"
	}
	if p.IsOfClient() {
		return text + " (the client did not run)"
	}
	const roundingS = 1e-6
	for _, l := range t.Leaders {
		if l.AtS > p.AtS && l.AtS <= p.AtS+p.Ms/1e3+roundingS {
			return fmt.Sprintf("%s (then node %d led)", text, l.Node)
		}
	}
	return text
}

// IsOfClient reports whether the client itself did not run for most of the pause.
func (p Pause) IsOfClient() bool { return p.ClientMs > p.Ms/2 }

// namedPauses is the number of pauses that a summary describes.
const namedPauses = 3

// pausesText counts the pauses and describes the longest. It returns "" if there was none.
func (t *Timeline) pausesText() string {
	if len(t.Pauses) == 0 {
		return ""
	}
	var longest []string
	for _, p := range slices.Backward(slices.SortedFunc(slices.Values(t.Pauses), byLength)) {
		if len(longest) < namedPauses {
			longest = append(longest, t.Describe(p))
		}
	}
	if t.PauseCount == 1 {
		return groupOf(t.Group) + "no answer came for " + longest[0]
	}
	return fmt.Sprintf("%sanswers stopped %d times, for %s ms in all; the longest: %s",
		groupOf(t.Group), t.PauseCount, decimals(t.PausedMs), strings.Join(longest, ", "))
}

// clientStoodStill reports whether pauses of the client itself can decide the 99th percentile of a
// run.
func (t *Timeline) clientStoodStill(durationS float64) bool {
	return t.ClientMs > 0 && t.ClientMs/1e3 >= minTimeShare*durationS
}

// clientWarning returns the warning of such pauses, given how long they were.
func clientWarning(length string) string {
	return "The client was suspended or had no core for " + length + ". The latencies and the " +
		"rate include that time, which is not the cluster's: measure again."
}

// timelineText writes the pauses of the run, and a warning if they were the client's own.
func (r *Report) timelineText(b *strings.Builder) {
	for _, t := range r.timelines() {
		if text := t.pausesText(); text != "" {
			b.WriteString(wrapped("pauses    ", text, screenWidth))
		}
		if t.clientStoodStill(r.DurationS) {
			text := groupOf(t.Group) + clientWarning(decimals(t.ClientMs)+" ms")
			b.WriteString(wrapped("warning   ", text, screenWidth))
		}
	}
}

// eachTimeline calls visit for the timelines of all runs.
func (s *Scenario) eachTimeline(visit func(*Point, *Run, *Timeline)) {
	for i := range s.Points {
		p := &s.Points[i]
		for k := range p.Runs {
			for _, t := range p.Runs[k].Timelines {
				visit(p, &p.Runs[k], t)
			}
		}
	}
}

// pausesCell counts the pauses in all runs of a point, and adds up their lengths: "3 (120.0 ms)".
func (p *Point) pausesCell() string {
	pauses, ms := int64(0), 0.0
	for i := range p.Runs {
		for _, t := range p.Runs[i].Timelines {
			pauses += t.PauseCount
			ms += t.PausedMs
		}
	}
	if pauses == 0 {
		return "0"
	}
	return fmt.Sprintf("%d (%s ms)", pauses, decimals(ms))
}

// pauseRemarks describes the pauses of that run of a client which had the most.
func (s *Scenario) pauseRemarks() []string {
	worst, name := &Timeline{}, ""
	s.eachTimeline(func(p *Point, _ *Run, t *Timeline) {
		if t.PausedMs > worst.PausedMs {
			worst, name = t, p.Name
		}
	})
	if name == "" || !s.IsOfClient() {
		return nil
	}
	if len(s.Points) > 1 {
		return []string{"The run with the most time in pauses: " + name + ". There, " +
			worst.pausesText()}
	}
	return []string{name + " had pauses: " + worst.pausesText()}
}

// clientWarnings returns one warning for all runs in which the client itself stood still.
func (s *Scenario) clientWarnings() []string {
	var series []string
	all, spoiled := 0, 0
	longestMs, name := 0.0, ""
	s.eachTimeline(func(p *Point, r *Run, t *Timeline) {
		all++
		if !t.clientStoodStill(r.DurationS) {
			return
		}
		spoiled++
		series = addNew(series, p.Series)
		if t.ClientMs > longestMs {
			longestMs, name = t.ClientMs, p.Name
		}
	})
	switch {
	case spoiled == 0 || !s.IsOfClient():
		return nil
	case spoiled == 1:
		return []string{name + ": " + clientWarning(decimals(longestMs)+" ms")}
	}
	length := fmt.Sprintf("up to %s ms, in %d of %d runs", decimals(longestMs), spoiled, all)
	return []string{s.prefixFor(series) + clientWarning(length)}
}

// withoutIntervals returns copies of timelines that have only their pauses and leaders.
func withoutIntervals(timelines []*Timeline) (short []*Timeline) {
	for _, t := range timelines {
		t = new(*t)
		t.Intervals = nil
		short = append(short, t)
	}
	return short
}
