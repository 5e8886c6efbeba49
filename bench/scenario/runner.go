package scenario

import (
	"context"
	"errors"
	"fmt"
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
	// its points compare layouts, whatever the options say
	layouts bool
	rows    bool // see HasRows
	// in the order in which a round runs them; nil: run has no points
	points func(o *Options) []*point
	notes  func(s *bench.Scenario) []string
	bars   func(o *Options) error // optional: returns why the scenario cannot run

	// before is an optional calibration step, and befores returns its number of trials.
	before  func(ctx context.Context, r *runner, points []*point) (notes []string, err error)
	befores func(r *runner, points []*point) int

	// A scenario that does not consist of trials has its own time estimate, in seconds, and its own
	// run function.
	takes func(o *Options) float64 // 0: the options select nothing
	run   func(ctx context.Context, r *runner, s *bench.Scenario) error
}

// HasClusters reports whether the scenario runs clusters, and so uses the cluster options.
func (s *Scenario) HasClusters() bool { return s.points != nil }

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
	share        float64 // open-loop rate as a fraction of the peak; 0: the trial's own
	failures     int
	measured     bench.Point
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
	r := &runner{Options: o, lab: lab, cpu: bench.ReadCPUTimes()}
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
		if s.run != nil {
			takes := s.takes(o)
			r.left += takes
			if takes > 0 {
				points++
			}
			continue
		}
		for _, p := range r.pointsOf(s) {
			points++
			if r.able(p) {
				r.of += o.roundsOf(s)
				r.left += float64(o.roundsOf(s)) * o.takes(p)
			}
		}
		if s.befores != nil {
			n := s.befores(r, r.pointsOf(s))
			r.of += n
			r.left += float64(n) * o.takes(&point{})
		}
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

// takes is the time that a run of a point is expected to take, in seconds.
func (o *Options) takes(p *point) float64 {
	const upAndDown, echoUpAndDown, newLogs = 0.6, 0.3, 0.4
	takes := (o.Duration + o.Warmup).Seconds() + upAndDown
	if p.trial.floor {
		takes += o.Duration.Seconds() + echoUpAndDown
	}
	if p.trial.disk != "" {
		takes += o.Duration.Seconds() + newLogs
	}
	return takes
}

// pointsOf returns the selected points of a scenario, or none if it cannot run.
func (r *runner) pointsOf(s *Scenario) (points []*point) {
	if s.barred(r.Options) != nil {
		return nil
	}
	for _, p := range s.points(r.Options) {
		if r.only.MatchString(p.name) {
			points = append(points, p)
		}
	}
	return points
}

// able reports whether a point can be measured here.
func (r *runner) able(p *point) bool {
	return r.lab == nil || p.trial.Transport != "afxdp" && !p.trial.needsLab
}

// all runs the scenarios, saves the results after each, and reports any failures at the end.
func (r *runner) all(ctx context.Context, list []*Scenario) error {
	r.opening()
	for _, s := range list {
		err := r.scenario(ctx, s)
		r.suite.TookS = time.Since(r.suite.Began).Seconds()
		r.suite.StealPercent = bench.StealSince(r.cpu)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err := errors.Join(err, writeSuite(&r.suite, r.JSON, r.Out)); err != nil {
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
		if r.of == 0 {
			return nil
		}
		fmt.Fprintf(r.Output,
			"\nEvery run: every learner delivered the same sequence; nothing lost, doubled or reordered.\n")
		return nil
	}
	return bench.Failed("%d of the runs did not end as they should: %s", len(problems), problems[0])
}

// opening prints the machine's description and the plan.
func (r *runner) opening() {
	m := &r.suite.Machine
	governor := m.Governor
	if governor == "" {
		governor = "none to be seen"
	}
	fmt.Fprintf(r.Output, "kernel %s, %d CPUs, %s, governor %s, %s\n", m.Kernel, m.CPUs, m.CPU,
		governor, m.Go)
	if r.of > 0 {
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
	if s.run != nil {
		before := r.done
		err = s.run(ctx, r, &out)
		r.passed(s.takes(r.Options) - (r.done - before))
	} else {
		err = r.rounds(ctx, s, &out)
	}
	if ctx.Err() != nil || err != nil {
		return err
	}
	if s.notes != nil {
		out.Notes = append(out.Notes, s.notes(&out)...)
	}
	out.TookS = time.Since(began).Seconds()
	r.suite.Scenarios = append(r.suite.Scenarios, out)
	fmt.Fprintln(r.Output)
	if err := out.Text(r.Output); err != nil {
		return err
	}
	fmt.Fprintln(r.Output)
	return nil
}

// rounds makes the runs of a scenario's points, in turn.
func (r *runner) rounds(ctx context.Context, s *Scenario, out *bench.Scenario) error {
	points := r.pointsOf(s)
	for _, p := range points {
		p.measured = bench.Point{Name: p.name, Series: p.series, Config: p.trial.config()}
		if !r.able(p) {
			p.measured.Failed = "not measured: " + r.lab.Error()
		}
	}
	if s.before != nil {
		notes, err := s.before(ctx, r, points)
		if err != nil {
			return err
		}
		out.Notes = append(out.Notes, notes...)
	}
	n := r.roundsOf(s)
	for round := 1; round <= n; round++ {
		for _, p := range points {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if r.able(p) {
				r.point(ctx, s.Name, p, round, n)
			}
		}
	}
	for _, p := range points {
		out.Points = append(out.Points, p.measured)
	}
	return nil
}

// point runs a point once and prints the result.
func (r *runner) point(ctx context.Context, name string, p *point, round, rounds int) {
	r.trials++
	r.passed(r.takes(p))
	if p.failures >= maxFailures {
		return
	}
	t, err := p.trial.try(ctx)
	if ctx.Err() != nil {
		return
	}
	where := fmt.Sprintf("%s %d/%d %s", name, round, rounds, p.name)
	if err != nil {
		p.failures++
		p.measured.Failed = fmt.Sprintf("round %d: %v", round, err)
		r.failed = append(r.failed, fmt.Sprintf("%s, %s, %s", name, p.name, p.measured.Failed))
		r.tell(where, "FAILED: %v", err)
		return
	}
	t.run.Round = round
	m := &p.measured
	m.Runs = append(m.Runs, t.run)
	t.config.Mode = bench.LesserMode(m.Config.Mode, t.config.Mode) // of all runs so far
	m.Config, m.Cores, m.Sockets = t.config, t.cores, t.sockets
	problem := ""
	if len(t.run.Problems) > 0 {
		problem = "  PROBLEM: " + t.run.Problems[0]
	}
	r.tell(where, "%s%s", t.run.Line(), problem)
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
