package rig

import (
	"fmt"
	"io"
	"slices"
	"time"

	"wirepaxos/bench"
	"wirepaxos/paxos"
)

// LoadSweep measures a curve of rising loads (curve.go) for each size, in each round.
type LoadSweep struct {
	// Steps are numbers of clients, or for an open loop offered rates. They ascend. If there are
	// none, the load doubles until the cluster is saturated.
	Steps  []int
	Sizes  []int // of the values; none: that of the first load
	Rounds int   // 0: one
	// P99 makes an open loop seek the highest rate with a 99th percentile of at most that. 0: it
	// does not.
	P99 time.Duration

	Result   *bench.Suite // from bench.NewSweep; it gets each finished curve
	Progress io.Writer    // gets a line for each step
	// Keep, if not nil, gets each step that counts, with a name for its files. A step that is
	// measured again comes again under the same name.
	Keep func(name string, r *bench.Report) error

	first      Load
	sizes      []int
	maxClients int           // of any step
	found      map[int][]int // the steps of a closed loop's first round, by size
	curves     int           // that have begun
	curve      *curve
	system     string // as in bench.Config
	over       bool
}

// Bounds of a sweep.
const (
	maxSweepClients = 4096
	maxOpenClients  = 64       // of an open loop, in which each has many values in flight
	maxSweepBytes   = 64 << 20 // in flight
	MaxRounds       = 1000
)

// DefaultP99 is the limit of the 99th percentile in a sweep of rates that has no steps.
const DefaultP99 = time.Millisecond

// Check returns an error unless the sweep can begin with a load.
func (s *LoadSweep) Check(first Load) error { return s.plan(first, paxos.MaxSessions) }

// plan checks the sweep, and begins its first curve. A cluster keeps at most so many sessions.
func (s *LoadSweep) plan(l Load, sessions int) error {
	s.first, s.sizes = l, s.Sizes
	if len(s.sizes) == 0 {
		s.sizes = []int{l.Size}
	}
	if err := s.checkLoads(); err != nil {
		return err
	}
	s.maxClients = l.Clients
	if len(s.Steps) > 0 {
		s.maxClients = l.at(s.Steps[len(s.Steps)-1]).Clients
	}
	limit := min(sessions/2, maxSweepClients, maxSweepBytes/(slices.Max(s.sizes)*l.Outstanding))
	if l.Rate != 0 {
		limit = min(limit, maxOpenClients)
	}
	for len(s.Steps) == 0 && 2*s.maxClients <= limit {
		s.maxClients *= 2
	}
	s.found, s.curves = map[int][]int{}, 0
	s.beginCurve()
	return nil
}

func (s *LoadSweep) checkLoads() error {
	switch {
	case s.Rounds < 0 || s.Rounds > MaxRounds:
		return fmt.Errorf("--rounds %d: want 1 to %d", s.Rounds, MaxRounds)
	case s.P99 < 0:
		return fmt.Errorf("--p99 %v: want a positive time", s.P99)
	case s.P99 > 0 && s.first.Rate == 0:
		return fmt.Errorf("--p99 %v: the limit is for an open loop: use --sweep rate", s.P99)
	}
	for i, size := range s.sizes {
		l := s.first
		l.Size = size
		if err := l.Check(); err != nil {
			return fmt.Errorf("--%w", err)
		}
		if slices.Contains(s.sizes[:i], size) {
			return fmt.Errorf("--sizes: %d is there twice", size)
		}
	}
	for i, step := range s.Steps {
		if step < 1 || (i > 0 && step <= s.Steps[i-1]) {
			return fmt.Errorf("--steps: %d: want numbers from 1 on, in rising order", step)
		}
		if err := new(s.first.at(step)).Check(); err != nil {
			return fmt.Errorf("--steps: %w", err)
		}
	}
	return nil
}

// at returns the load of a step: its rate in an open loop, else its number of clients.
func (l Load) at(step int) Load {
	if l.Rate != 0 {
		l.Rate = float64(step)
	} else {
		l.Clients = step
	}
	return l
}

// beginCurve begins the curve of the next size, or of the next round.
func (s *LoadSweep) beginCurve() {
	l := s.first
	l.Size = s.sizes[s.curves%len(s.sizes)]
	steps := s.Steps
	if found := s.found[l.Size]; found != nil {
		steps = found
	}
	s.curves++
	s.curve = newCurve(l, steps, s.P99, s.maxClients)
}

// round returns the round of the present curve, from 1 on.
func (s *LoadSweep) round() int { return (s.curves-1)/len(s.sizes) + 1 }

// next returns the load of the step that is to run.
func (s *LoadSweep) next() Load { return s.curve.next }

// label names the present curve among the others: "1024 bytes, round 2, ". It is "" if it is alone.
func (s *LoadSweep) label() (text string) {
	if len(s.sizes) > 1 {
		text = fmt.Sprint(s.next().Size, " bytes, ")
	}
	if s.Rounds > 1 {
		text += fmt.Sprint("round ", s.round(), ", ")
	}
	return text
}

// add records a finished step, and decides whether another follows.
func (s *LoadSweep) add(system string, r *bench.Report) error {
	p, err := r.Point(system)
	if err != nil {
		return err
	}
	run := &p.Runs[0]
	if r.Failed+r.Unanswered > 0 || r.NoSession > 0 {
		run.Problems = append(run.Problems, fmt.Sprintf(
			"%d values failed, %d got no answer, and %d "+
				"clients had no session", r.Failed, r.Unanswered, r.NoSession))
	}
	costs := &run.Costs // these include earlier steps
	costs.Frames, costs.Syscalls = -1, -1
	costs.Drops = -1
	name := s.label() + p.Config.LoadText()
	fmt.Fprintf(s.Progress, "%26s  %s%s\n", name, run.Line(), s.curve.why)
	s.system = system
	if s.curve.add(p, r.Waited > 0) && s.Keep != nil {
		err = s.Keep(bench.FileName(name), r)
	}
	if s.curve.over {
		s.endCurve()
	}
	return err
}

// endCurve puts the present curve into the result, and begins the next if there is one.
func (s *LoadSweep) endCurve() {
	c, sc := s.curve, &s.Result.Scenarios[0]
	series := s.system
	if len(s.sizes) > 1 {
		series, sc.Sizes = bench.SeriesOfSize(series, c.next.Size), s.sizes
	}
	sc.AddRound(series, s.round(), c.measured.Points)
	switch {
	case c.verdict == "" || slices.Contains(sc.Notes, c.verdict):
	case len(s.sizes) > 1:
		sc.AddNote(series, c.verdict)
	default:
		sc.Notes = append(sc.Notes, c.verdict)
	}
	sc.TookS = time.Since(s.Result.Began).Seconds()
	s.Result.TookS = sc.TookS
	s.Result.TakeSteal()
	s.found[c.next.Size] = StepsToRepeat(c.measured.Points)
	s.over = c.failed || s.curves == len(s.sizes)*max(s.Rounds, 1)
	if !s.over {
		s.beginCurve()
	}
}

// StepsToRepeat returns the steps for the later rounds of a closed loop, given the points of its
// first. It returns nil for an open loop, whose rounds each search anew.
func StepsToRepeat(points []bench.Point) (steps []int) {
	for i := range points {
		if c := &points[i].Config; c.RatePerS == 0 {
			steps = append(steps, c.Clients)
		}
	}
	return steps
}

// Finish returns an error, and notes it in the result, if the sweep did not reach its end.
func (s *LoadSweep) Finish() error {
	if s.over {
		return nil
	}
	if s.curve != nil {
		s.curve.fail("the sweep was interrupted")
		s.endCurve()
	}
	return bench.Failed("interrupted")
}
