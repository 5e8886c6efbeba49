package hosts

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/paxos/cluster"
)

// Result is what Run has measured.
type Result struct {
	Suite *bench.Suite // one scenario, with a series for each set-up
	// Recipes are for the set-up with the highest rate within the limit of the 99th percentile, if
	// there is a limit, and for the one with the lowest latency.
	Recipes []Recipe
	Legend  string // explains the floor, if it was measured

	files files
}

// Recipe says how to run a set-up without this package.
type Recipe struct {
	Setup    string
	Why      string   // "the lowest median latency"; "" if no other set-up was measured
	Commands []string // each after its hosts
}

// measurement is one call of Run.
type measurement struct {
	Config
	hosts  []*host
	setups []*setup
	suite  *bench.Suite
	files  files
	exits  chan *host // whose jobs have ended by themselves
}

// host is one machine of a measurement.
type host struct {
	*connection // nil if ssh did not start
	index       int
	name, iface string
	nodes       []cluster.Node // without their addresses
	facts       facts
	core        int

	chunks     atomic.Int32           // of the program that it has read
	loginError atomic.Pointer[string] // nil: none; "" once it is printed
	portBusy   bool                   // another process has the UDP port
	paths      []path                 // to each host
	changes    []string               // of its tuning
	findings   []string
	mode       string // the slowest in which its XDP program ran
}

func newMeasurement(c Config) *measurement {
	m := &measurement{Config: c, setups: c.setups(), suite: bench.NewSweep(c.Command),
		files: files{}, exits: make(chan *host, len(c.Hosts))}
	for i, name := range c.Hosts {
		m.hosts = append(m.hosts, &host{index: i, name: name,
			iface: c.Interfaces[i%len(c.Interfaces)]})
	}
	sc := m.sweep()
	if len(c.Sizes) > 1 {
		sc.Sizes = c.Sizes
	}
	if c.Kills > 0 {
		sc.Name, sc.Title = bench.RunsScenario, "the leader is killed with -9 under an open loop"
		m.Rounds = 1 // each kill is a repetition
	}
	return m
}

// Run measures the hosts, and returns when they are cleaned up. After an error, and when ctx
// ends, the result has the steps that were finished; it is nil if there are none. An error after
// the first change is a bench.Failure.
func Run(ctx context.Context, c Config) (*Result, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	p, err := readProgram(c.Program)
	if err != nil {
		return nil, err
	}
	m := newMeasurement(c)
	err = m.inspect(ctx, p)
	if err == nil {
		err = m.reach(ctx)
	}
	if err == nil {
		m.adapt()
		err = m.announce(ctx)
	}
	if err != nil || c.DryRun {
		return nil, m.unchanged(ctx, err)
	}
	err = m.measure(ctx)
	m.say("\nCleaning up.")
	if unclean := m.close(); unclean != nil {
		err = errors.Join(err, unclean)
	} else {
		m.reportState()
	}
	if err != nil {
		err = bench.Failed("%w", err)
	}
	return m.result(), err
}

// unchanged ends a measurement that has not begun, because of err or as a dry run.
func (m *measurement) unchanged(ctx context.Context, err error) error {
	unclean := m.close()
	switch {
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case err != nil:
		err = fmt.Errorf("nothing was changed, since the hosts are not ready:\n%w", err)
	default:
		m.say("\nThis was a dry run: nothing was changed.")
	}
	return errors.Join(err, unclean)
}

func (m *measurement) close() error {
	return m.each(context.Background(), m.hosts, func(h *host) error {
		if h.connection == nil {
			return nil
		}
		return h.close()
	})
}

// each calls do for some hosts at once. Its error has each line of theirs once, after the names of
// the hosts. If ctx has ended, the error is its cause.
func (m *measurement) each(ctx context.Context, hosts []*host, do func(*host) error) error {
	lines := make([][]string, len(m.hosts))
	var all sync.WaitGroup
	for _, h := range hosts {
		all.Go(func() {
			if err := do(h); err != nil {
				lines[h.index] = strings.Split(err.Error(), "\n")
			}
		})
	}
	all.Wait()
	merged := m.merge(func(h *host) []string { return lines[h.index] })
	switch {
	case merged == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	}
	return errors.New(strings.Join(merged, "\n"))
}

func (m *measurement) say(format string, args ...any) {
	fmt.Fprintf(m.Output, format+"\n", args...)
}

func (m *measurement) sweep() *bench.Scenario { return &m.suite.Scenarios[0] }

// note adds a remark to the result, and returns it.
func (m *measurement) note(format string, args ...any) string {
	text := fmt.Sprintf(format, args...)
	m.sweep().Notes = append(m.sweep().Notes, text)
	return text
}

// notify takes a message that is no reply. It runs on the connection's goroutine.
func (m *measurement) notify(h *host, news message) {
	switch news.Kind {
	case kindCopied:
		h.chunks.Add(1)
	case kindStep:
		fmt.Fprintln(m.Progress, news.Text)
	case kindExit:
		m.exits <- h // a host has one job at a time
	}
}

// measure runs all rounds. It ends early with ctx, or when a host is lost. A set-up that fails is
// left out of the later rounds.
func (m *measurement) measure(ctx context.Context) error {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	for _, h := range m.hosts {
		go func() {
			<-h.ended
			abort(fmt.Errorf("%s: %w", h.name, h.failure()))
		}()
	}
	if err := m.tune(ctx); err != nil {
		return err
	}
	m.say("")
	for _, transport := range transports {
		m.tryBusyPolling(ctx, transport)
	}
	var failures []error
	for round := 1; round <= m.Rounds; round++ {
		for _, s := range m.setups {
			if s.failed || ctx.Err() != nil {
				continue
			}
			if err := m.measureRound(ctx, s, round); err != nil && ctx.Err() == nil {
				s.failed = true
				failures = append(failures, fmt.Errorf("%s failed: %w", s.series, err))
				m.say("  %s", m.note("%s failed in round %d: %v", s.series, round, err))
			}
		}
	}
	if ctx.Err() != nil {
		m.note("The measurement ended early: %v.", context.Cause(ctx))
	} else if len(m.setups) == 0 {
		return errors.New("no set-up is left to measure: choose others with --setups")
	}
	if problems := m.suite.Problems(); len(problems) > 0 {
		failures = append(failures, errors.New(problems[0]))
	}
	return errors.Join(context.Cause(ctx), errors.Join(failures...)) // the cause before its effects
}

// measureRound runs a set-up once.
func (m *measurement) measureRound(ctx context.Context, s *setup, round int) error {
	m.say("Round %d of %d: %s", round, m.Rounds, s.series)
	o, err := m.runSetup(ctx, s)
	if o.jobs != nil {
		m.files.addRun(fmt.Sprint(s.series, " round ", round), m.hosts, o.jobs, o.records)
	}
	if o.result == nil {
		return err
	}
	own := &o.result.Scenarios[0]
	if !s.kills { // else the leader has been away on purpose
		err = cmp.Or(err, checkAllAnswered(own.Points))
	}
	m.takeModes(own.Points)
	if err != nil && (round == 1 || ctx.Err() == nil) { // Ctrl-C leaves earlier rounds whole
		m.sweep().Incomplete = append(m.sweep().Incomplete, s.series)
	}
	m.suite.Machine = o.result.Machine
	m.sweep().AddRound(s.series, round, own.Points)
	if err == nil {
		for _, note := range own.Notes {
			m.sweep().AddNote(s.series, note)
		}
	}
	if len(o.kills) > 0 {
		return errors.Join(err, m.addKills(s, &own.Points[0], o.kills))
	}
	if found := rig.StepsToRepeat(own.Points); found != nil {
		s.steps = found
	}
	for _, u := range own.Setups() {
		m.say("  %s", u.Line())
	}
	return err
}

// addKills adds the kills during the run of a set-up to the result.
func (m *measurement) addKills(s *setup, run *bench.Point, kills []bench.Failover) error {
	p, err := m.plan(s.transport, s.load)
	if err != nil {
		return err
	}
	run.Series = s.series
	point, err := run.WithFailovers(kills, p.File.Timing)
	m.sweep().Failovers = append(m.sweep().Failovers, point)
	return err
}

// checkAllAnswered fails each step that a node has missed, which leaves it out of all figures. A
// majority serves without that node, but is not the cluster that was to be measured. It returns an
// error if a node has missed all steps.
func checkAllAnswered(steps []bench.Point) error {
	missed := map[string]int{}
	var err error
	for i := range steps {
		run := &steps[i].Runs[0]
		for _, n := range steps[i].Nodes {
			if n.Activity != nil {
				continue
			}
			run.Problems = append(run.Problems, n.Name+" did not answer, so this step is left out")
			missed[n.Name]++
			if missed[n.Name] == len(steps) {
				err = fmt.Errorf("%s never answered the client: check the link of its host", n.Name)
			}
		}
	}
	return err
}

// takeModes notes the mode in which each host ran XDP.
func (m *measurement) takeModes(steps []bench.Point) {
	for i := range steps {
		for _, n := range steps[i].Nodes {
			at := slices.IndexFunc(m.hosts, func(h *host) bool { return h.role() == n.Name })
			if at >= 0 && n.Setup != nil {
				m.hosts[at].mode = bench.LesserMode(m.hosts[at].mode, n.Setup.Mode)
			}
		}
	}
}

// tryBusyPolling runs a cluster that polls over a transport for a moment, and leaves such set-ups
// out unless all nodes report that they do.
func (m *measurement) tryBusyPolling(ctx context.Context, transport cluster.Transport) {
	polls := func(s *setup) bool { return s.busyPoll && s.transport == transport }
	at := slices.IndexFunc(m.setups, polls)
	if at < 0 || ctx.Err() != nil {
		return
	}
	trial := *m.setups[at]
	m.say("Trying %s", trial.name)
	trial.steps, trial.kills = []int{1}, false
	trial.load.Rate, trial.load.Outstanding = 0, 1
	trial.load.Duration = min(trial.load.Duration, 200*time.Millisecond)
	o, err := m.runSetup(ctx, &trial)
	if err == nil {
		err = m.whyNoPolling(o.result.Scenarios[0].Points[0].Nodes)
	}
	if err != nil && ctx.Err() == nil {
		m.setups = slices.DeleteFunc(m.setups, polls)
		m.say("  %s", m.note("%s is left out: %v.", trial.name, err))
	}
}

// whyNoPolling returns what the nodes say that do not poll their NIC. Loop i is on host i.
func (m *measurement) whyNoPolling(nodes []bench.Node) error {
	lines := m.merge(func(h *host) []string {
		switch s := nodes[h.index].Setup; {
		case s == nil:
			return []string{"the node did not say whether it polls"}
		case s.BusyPoll != "prefer":
			return []string{fmt.Sprintf("the node reports %q (%s)", s.BusyPoll, s.Note)}
		}
		return nil
	})
	if lines == nil {
		return nil
	}
	return errors.New(strings.Join(lines, "; "))
}

func (m *measurement) result() *Result {
	sc := m.sweep()
	if len(sc.Points) == 0 {
		return nil
	}
	sc.TookS = time.Since(m.suite.Began).Seconds()
	m.suite.TookS = sc.TookS
	m.suite.TakeSteal()
	r := &Result{Suite: m.suite, files: m.files}
	for _, h := range m.hosts {
		sc.Hosts = append(sc.Hosts, h.describe())
	}
	if m.uses(func(s *setup) bool { return s.floor }) {
		r.Legend = m.note("%s", m.floorLegend())
	}
	for _, recipe := range winners(sc.BySize()[0]) {
		for _, s := range m.setups {
			if s.series == recipe.Setup {
				recipe.Commands = m.merge(func(h *host) []string { return m.recipe(h, s) })
				r.Recipes = append(r.Recipes, recipe)
			}
		}
	}
	return r
}

// winners returns the set-ups that get a recipe, without their commands.
func winners(sc *bench.Scenario) []Recipe {
	fastest := Recipe{Setup: sc.Fastest()}
	if len(sc.Setups()) > 1 {
		fastest.Why = "the lowest median latency"
	}
	best, limit := sc.BestWithinLimit()
	switch best {
	case "":
		return []Recipe{fastest}
	case fastest.Setup:
		fastest.Why += " and the " + limit
		return []Recipe{fastest}
	}
	return []Recipe{{Setup: best, Why: "the " + limit}, fastest}
}
