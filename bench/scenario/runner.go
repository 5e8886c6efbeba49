package scenario

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
)

// Scenario is one benchmark of `wirepaxos bench`.
type Scenario struct {
	Name        string
	Title       string // a line for a table
	Short, Long string // of its command
	Example     string

	x      string // as bench.Scenario.X
	rounds int    // 0: defaultRounds
	// its points choose their layouts, whatever the options say
	layouts  bool
	rows     bool // see HasRows
	shuffles bool // each round has an order of its own
	// in the order in which a round runs them; nil: run has no points
	points func(o *Options) []*point
	notes  func(s *bench.Scenario) []string
	bars   func(o *Options) error // optional: returns why the scenario cannot run

	// run is optional. It replaces runner.measure, or calls it after some preparation. takes
	// estimates the seconds that it needs besides the runs of the points.
	run   func(ctx context.Context, r *runner, s *bench.Scenario) error
	takes func(o *Options) float64
}

// HasClusters reports whether the scenario runs clusters, and so uses the cluster options.
func (s *Scenario) HasClusters() bool { return s.points != nil && !s.rows }

// HasLayout reports whether the clusters of the scenario are in the layout of the options.
func (s *Scenario) HasLayout() bool { return s.HasClusters() && !s.layouts }

// HasLogs reports whether the scenario writes logs, and so uses Options.StateDir.
func (s *Scenario) HasLogs() bool { return s.bars != nil || s.rows }

// HasRows reports whether the scenario uses Options.Rows and Options.Keys.
func (s *Scenario) HasRows() bool { return s.rows }

// barred returns why the scenario cannot run, or nil.
func (s *Scenario) barred(o *Options) error {
	if s.bars == nil {
		return nil
	}
	return s.bars(o)
}

// point is a benchmark configuration that is to be measured.
type point struct {
	name, series string
	trial        trial
	system       system        // nil: the clusters of the trial
	takes        time.Duration // estimate for the load; 0: as the trial says
	share        float64       // open-loop rate as a fraction of the peak; 0: the trial's own
	failures     int
	measured     bench.Point
}

// system is what a point runs on. Consecutive points with the same system share one start.
type system interface {
	start(context.Context, *trial) error
	// load measures once, and returns a point with that run.
	load(context.Context, *point) (*bench.Point, error)
	// stop follows every start, also one that failed.
	stop() error
}

// maxFailures is the number of failures after which a point is skipped.
const maxFailures = 2

// runner runs the scenarios of one command, one after the other.
type runner struct {
	*Options
	lab   error // why no lab can be built here; nil: it can
	suite bench.Suite
	cpu   bench.CPUTimes

	trials, of int     // trials done, and in total
	done, left float64 // estimated seconds of finished and remaining work
	failed     []string
	checked    bool // a cluster has run

	current *Scenario
	tables  io.Writer // gets the result of each scenario
}

// Run runs the scenarios and reports the results. The error is a bench.Failure if a run failed, or
// lost, duplicated or reordered a value.
func Run(ctx context.Context, o Options, list []*Scenario) error {
	r, err := newRunner(&o, list, rig.NoLab())
	if err != nil {
		return err
	}
	return r.all(ctx, list)
}

// newRunner checks the options. lab says why no lab can be built here.
func newRunner(o *Options, list []*Scenario, lab error) (*runner, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	r := &runner{Options: o, lab: lab, tables: o.Output, cpu: bench.ReadCPUTimes()}
	if r.lab != nil && len(o.Transports) == 1 && o.Transports[0] == "afxdp" {
		return nil, fmt.Errorf("transport afxdp: %w; --transport udp,mem does without", r.lab)
	}
	r.suite = bench.Suite{
		Schema: bench.SuiteSchema, Command: o.Command, Quick: o.Quick, Began: time.Now().UTC(),
		Machine: bench.ReadMachine(),
	}
	points := 0
	for _, s := range list {
		if err := s.barred(o); err != nil && len(list) == 1 {
			return nil, err
		}
		if s.takes != nil && s.takes(o) > 0 {
			r.left += s.takes(o)
			points++
		}
		for _, p := range r.pointsOf(s) {
			points++
			if r.able(p) {
				r.of += o.roundsOf(s)
				r.left += float64(o.roundsOf(s)) * p.seconds()
			}
		}
	}
	if points == 0 && len(list) == 1 && list[0].rows {
		return nil, fmt.Errorf("points %s: the points of %s are measured together: "+
			"choose with --rows", o.Points, list[0].Name)
	}
	if points == 0 {
		return nil, fmt.Errorf(
			"points %s: no point has such a name: a run without it shows the names",
			o.Points)
	}
	if r.left == 0 { // then there are points, and none of them can be measured
		return nil, fmt.Errorf(
			"transport: all of this is over AF_XDP: %w; --transport udp,mem does "+
				"without", r.lab)
	}
	return r, nil
}

// seconds is the time that a run is expected to take.
func (p *point) seconds() float64 {
	const upAndDown, echoUpAndDown, newLogs = 0.6, 0.3, 0.4
	t := &p.trial
	takes := cmp.Or(p.takes, t.Load.Duration+t.Load.Warmup).Seconds() + upAndDown
	if t.floor {
		takes += t.Load.Duration.Seconds() + echoUpAndDown
	}
	if t.disk != "" {
		takes += newLogs
	}
	if t.probeDisk {
		takes += t.Load.Duration.Seconds()
	}
	return takes
}

// pointsOf returns the selected points of a scenario, or none if it cannot run. Points that rows
// select go by the name of their scenario.
func (r *runner) pointsOf(s *Scenario) []*point {
	if s.points == nil || s.barred(r.Options) != nil || s.rows && !r.only.MatchString(s.Name) {
		return nil
	}
	return slices.DeleteFunc(s.points(r.Options),
		func(p *point) bool { return !s.rows && !r.only.MatchString(p.name) })
}

// able reports whether a point can be measured here.
func (r *runner) able(p *point) bool {
	return r.lab == nil || p.trial.Transport != "afxdp" && !p.trial.needsLab
}

// all runs the scenarios, saves the results after each, and reports any failures at the end.
func (r *runner) all(ctx context.Context, list []*Scenario) error {
	r.opening(list[0])
	for _, s := range list {
		err := r.scenario(ctx, s)
		r.suite.TookS = time.Since(r.suite.Began).Seconds()
		r.suite.StealPercent = bench.StealSince(r.cpu)
		if ctx.Err() != nil && len(r.suite.Scenarios) == 0 {
			return context.Cause(ctx) // the files of an earlier command stay
		}
		err = errors.Join(cmp.Or(context.Cause(ctx), err), writeSuite(&r.suite, r.JSON, r.Out))
		if err != nil {
			return err
		}
	}
	if r.Out != "" {
		fmt.Fprintf(r.Output,
			"\nWritten: %s, with suite.json and the latencies of each point. A page of it: wirepaxos bench report %s\n",
			r.Out, r.Out)
	}
	problems := append(r.suite.Problems(), r.failed...)
	if len(problems) == 0 {
		if !r.checked {
			return nil
		}
		fmt.Fprintf(r.Output,
			"\nEvery run: every learner delivered the same sequence; nothing lost, doubled or reordered.\n")
		return nil
	}
	return bench.Failed("%d of the runs did not end as they should: %s", len(problems), problems[0])
}

// opening prints the machine's description and the plan.
func (r *runner) opening(first *Scenario) {
	m := &r.suite.Machine
	governor := cmp.Or(m.Governor, "none to be seen")
	fmt.Fprintf(r.Output, "kernel %s, %d CPUs, %s, governor %s, %s\n", m.Kernel, m.CPUs, m.CPU,
		governor, m.Go)
	if r.of > 0 && !first.shuffles { // the rows of a comparison have times of their own
		fmt.Fprintf(r.Output, "%d runs of %v after %v to warm up; ", r.of, r.Duration, r.Warmup)
	}
	fmt.Fprintf(r.Output, "about %.0f s in all\n", r.left)
	if r.lab != nil {
		fmt.Fprintf(r.Output,
			"No AF_XDP here (%v): its points are left out, and UDP is on 127.0.0.1.\n", r.lab)
	}
	fmt.Fprintln(r.Output)
}

// scenario runs one scenario and prints its results. An error aborts the command.
func (r *runner) scenario(ctx context.Context, s *Scenario) (err error) {
	began := time.Now()
	out := bench.Scenario{Name: s.Name, Title: s.Title, Command: r.CommandFor(s.Name), X: s.x}
	if why := s.barred(r.Options); why != nil {
		out.Skipped = why.Error()
		r.tell(s.Name, "skipped: %v", why)
	}
	r.current = s
	if s.run != nil {
		err = s.run(ctx, r, &out)
	} else {
		out.Points = r.measure(ctx, r.pointsOf(s), r.roundsOf(s))
	}
	switch {
	case ctx.Err() != nil:
		if !keepFinished(&out) {
			return nil
		}
	case err != nil:
		return err
	case s.notes != nil:
		out.Notes = append(out.Notes, s.notes(&out)...)
	}
	out.TookS = time.Since(began).Seconds()
	r.suite.Scenarios = append(r.suite.Scenarios, out)
	fmt.Fprintln(r.Output)
	if err := out.Text(r.tables); err != nil {
		return err
	}
	fmt.Fprintln(r.Output)
	return nil
}

// keepFinished reduces an interrupted scenario to its finished runs, and reports whether it has
// any. It judges no aim by them.
func keepFinished(s *bench.Scenario) bool {
	s.Points = slices.DeleteFunc(s.Points,
		func(p bench.Point) bool { return len(p.Runs) == 0 && p.Failed == "" })
	s.Aims, s.Notes = nil, append(s.Notes, "Interrupted: only the runs that had ended are here.")
	return len(s.Failovers)+len(s.Micro) > 0 ||
		slices.ContainsFunc(s.Points, func(p bench.Point) bool { return len(p.Runs) > 0 })
}

// measure makes the runs of the points, round by round, and returns their results.
func (r *runner) measure(ctx context.Context, points []*point, rounds int) (all []bench.Point) {
	for _, p := range points {
		p.measured.Name, p.measured.Series = p.name, p.series
		if p.system == nil {
			p.measured.Config = p.trial.config()
		}
		if !r.able(p) {
			p.measured.Failed = "not measured: " + r.lab.Error()
		}
	}
	for round := 1; round <= rounds; round++ {
		left := slices.DeleteFunc(slices.Clone(points), func(p *point) bool { return !r.able(p) })
		if r.current.shuffles {
			shuffle(left)
		}
		for len(left) > 0 && ctx.Err() == nil {
			n := 1
			for n < len(left) && left[0].system != nil && left[n].system == left[0].system {
				n++
			}
			r.turn(ctx, left[:n], round, rounds)
			left = left[n:]
		}
	}
	for _, p := range points {
		all = append(all, p.measured)
	}
	return all
}

// shuffle keeps the points of one load together, since ratios are taken between them.
func shuffle(points []*point) {
	rand.Shuffle(len(points), func(a, b int) { points[a], points[b] = points[b], points[a] })
	slices.SortStableFunc(points, func(a, b *point) int {
		return a.measured.Config.Outstanding - b.measured.Config.Outstanding
	})
}

// turn starts the system of some points, loads it with each, and stops it.
func (r *runner) turn(ctx context.Context, points []*point, round, rounds int) {
	if p := points[0]; p.failures >= maxFailures && len(points) == 1 {
		r.trials++
		r.passed(p.seconds())
		return
	}
	y := cmp.Or[system](points[0].system, &clusters{})
	r.checked = r.checked || points[0].system == nil
	started := y.start(ctx, &points[0].trial)
	for i, p := range points {
		var one *bench.Point
		err := cmp.Or(started, ctx.Err())
		if err == nil {
			one, err = p.load(ctx, y)
		}
		if i == len(points)-1 {
			err = errors.Join(err, y.stop())
		}
		if ctx.Err() == nil {
			r.trials++
			r.passed(p.seconds())
			where := fmt.Sprintf("%s %d/%d %s", r.current.Name, round, rounds, p.name)
			r.tell(where, "%s", r.record(p, round, one, err))
		}
	}
}

// load loads a system that runs, beside busy processes if the trial has them.
func (p *point) load(ctx context.Context, y system) (*bench.Point, error) {
	if !p.trial.neighbours {
		return y.load(ctx, p)
	}
	n, end, err := startNeighbours(p.trial.Cores)
	defer end()
	if err != nil {
		return nil, err
	}
	one, err := y.load(ctx, p)
	if err == nil {
		one.Config.Neighbours = n
	}
	return one, err
}

// record adds a run or its failure to a point, and returns a line about it.
func (r *runner) record(p *point, round int, one *bench.Point, err error) string {
	m := &p.measured
	if err != nil {
		p.failures++
		m.Failed = fmt.Sprintf("round %d: %v", round, err)
		r.failed = append(r.failed, fmt.Sprintf("%s, %s, %s", r.current.Name, p.name, m.Failed))
		return fmt.Sprint("FAILED: ", err)
	}
	run := one.Runs[0]
	run.Round = round
	m.Runs = append(m.Runs, run)
	one.Config.Mode = bench.LesserMode(m.Config.Mode, one.Config.Mode) // of all runs so far
	m.Config, m.Unlike, m.Cores, m.Sockets = one.Config, one.Unlike, one.Cores, one.Sockets
	if len(run.Problems) > 0 {
		return run.Line() + "  PROBLEM: " + run.Problems[0]
	}
	return run.Line()
}

// passed advances the progress estimate by seconds.
func (r *runner) passed(seconds float64) { r.done, r.left = r.done+seconds, r.left-seconds }

// tell prints a result line with the overall progress.
func (r *runner) tell(where, format string, args ...any) {
	passed := time.Since(r.suite.Began).Seconds()
	rest := r.left
	if r.done > 0 {
		rest *= passed / r.done
	}
	share := ""
	if r.of > 0 {
		share = fmt.Sprintf("%*d/%d ", len(fmt.Sprint(r.of)), r.trials, r.of)
	}
	fmt.Fprintf(r.Output, "[%s%4.0f s, %.0f s to go] %-36s %s\n", share, passed,
		max(rest, 0), where,
		fmt.Sprintf(format, args...))
}
