package rig

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"slices"
	"time"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/loopsurvey"
	"wirepaxos/paxos/node"
)

// ClientConfig says what the client of a Host does. Each group gets the same load.
type ClientConfig struct {
	Load     Load
	Proposer uint16     // tried first; 0: any
	Progress io.Writer  // if not nil, gets one line per second
	Linger   bool       // keep running after the load ends, until Stop
	Survey   bool       // the report describes every node; not with Linger
	Sweep    *LoadSweep // if not nil, Load is its first step; not with Linger or SessionFile
	Leader   uint16     // with Survey, the load begins once this node leads; 0: any may

	// SessionFile persists client sessions across runs; "" disables that. With several groups, each
	// has its own file, with the suffix -g and the group number.
	SessionFile string
	TakeOver    bool // resume sessions even if another client holds them
	AllowMore   bool // if the file has more sessions than Load.Clients, use them all
}

// clients are the clients of a Host, one for each group.
type clients struct {
	cfg     *ClientConfig
	loops   []*clientLoop
	held    bool           // the loads wait for the first survey
	done    bool           // the last load has ended
	counted bool           // progress reporting has started
	cpu     bench.CPUTimes // CPU times at the start

	awaitsNodes bool   // the first load has not begun: see awaitNodes
	awaited     string // the nodes that its last line named
}

func newClients(cfg *ClientConfig) *clients {
	return &clients{cfg: cfg, held: cfg.Survey, cpu: bench.ReadCPUTimes(),
		awaitsNodes: cfg.Survey && (cfg.Sweep != nil || cfg.Leader != 0)}
}

// clientLoop is the client of one group.
type clientLoop struct {
	process *node.Process
	load    *source
	id      paxos.NodeID
	group   uint16
	now     paxos.Time // of the client's latest step; owned by the loop

	sessions *sessionFile // nil: sessions are not persisted
	progress *bench.Progress
	events   uint64     // the load's event count at the last poll
	began    paxos.Time // as in bench.Phase
	over     bool
	told     string          // the last warning of the present stall
	warned   map[string]bool // the warnings of the present stall: see isNews

	names         map[paxos.NodeID]string // see namesOf
	before, after survey
	earlier       map[paxos.NodeID]*loopsurvey.Survey // the last answers in a sweep's past steps

	notes     func() []bench.StageNote // of its loop; nil: no tracing
	breakdown *bench.Breakdown         // of the load that has ended
}

// source is the node.Source of a client. A sweep replaces its load, on the loop.
type source struct{ *bench.Load }

// add creates the client of group i and returns it with its node.ClientSpec.
func (c *clients) add(f *cluster.File, nodes []uint16, i int, several bool) (*clientLoop,
	*node.ClientSpec, error) {
	s := &node.ClientSpec{Proposer: c.cfg.Proposer, TakeOver: c.cfg.TakeOver,
		Keep: c.cfg.SessionFile != "", Reopen: c.cfg.SessionFile == "",
		Patient: c.cfg.SessionFile == ""} // the file is written only once all are open
	l := &clientLoop{group: f.Group, earlier: map[paxos.NodeID]*loopsurvey.Survey{}}
	l.id = paxos.NodeID(nodes[slices.IndexFunc(nodes, isClient(f))])
	l.names = namesOf(f, l.id)
	load := c.cfg.Load
	if sweep := c.cfg.Sweep; sweep != nil {
		if err := sweep.plan(load, f.Sessions); err != nil {
			return nil, nil, err
		}
		load = sweep.next()
		s.Unopened = sweep.maxClients - load.Clients
		s.MaxValue = slices.Max(sweep.sizes)
	}
	if path := c.cfg.SessionFile; path != "" {
		if several {
			path += fmt.Sprintf("-g%d", f.Group)
		}
		var err error
		l.sessions, s.Resume, err = newSessionFile(path, f)
		if err != nil {
			return nil, nil, err
		}
		if n := len(s.Resume); n > load.Clients && !c.cfg.AllowMore {
			return nil, nil, fmt.Errorf(
				"--clients %d: there are %d sessions in %s: want at least as "+
					"many", load.Clients, n, path)
		}
		load.Clients = max(load.Clients, len(s.Resume))
	}
	s.Sessions, s.Outstanding = load.Clients+s.Unopened, load.Outstanding
	s.MaxValue = max(s.MaxValue, load.Size)
	if s.Sessions > f.Sessions {
		return nil, nil, fmt.Errorf("--clients %d: %s keeps %d sessions: raise sessions there, or "+
			"take fewer", s.Sessions, f.Name, f.Sessions)
	}
	if c.awaitsNodes {
		load = load.withoutValues()
	}
	first, err := c.newLoad(load, l.id, i)
	if err != nil {
		return nil, nil, err
	}
	l.load = &source{first}
	s.Source, s.Clock = l.load, l.readClock
	c.loops = append(c.loops, l)
	return l, s, nil
}

// newLoad returns the load of a client in group i. Each gets its own seed for open-loop arrivals.
func (c *clients) newLoad(load Load, id paxos.NodeID, i int) (*bench.Load, error) {
	l, err := bench.NewLoad(load.config(uint64(id) + uint64(i)<<16))
	if err == nil && c.cfg.Survey {
		l.Hold()
	}
	return l, err
}

func (l *clientLoop) readClock() paxos.Time {
	l.now = dataplane.Now()
	return l.now
}

// lookPause is the interval at which the loads are polled.
const lookPause = 20 * time.Millisecond

// run runs the loops of a Host until all loads have ended, or something else ends the loops. It
// persists the sessions and prints progress every second.
func (c *clients) run(h *Host) error {
	second := time.NewTicker(time.Second)
	defer second.Stop()
	if c.cfg.Progress == nil {
		second.Stop()
	}
	for _, l := range c.loops {
		l.progress = bench.NewProgress(l.load.Load, dataplane.Now())
	}
	ended := make(chan error, 1)
	go func() { ended <- h.Serve() }()
	poll := time.NewTicker(lookPause)
	defer poll.Stop()
	for n := 1; ; {
		select {
		case err := <-ended:
			return errors.Join(err, c.keep())
		case <-poll.C:
			if err := c.advance(h); err != nil {
				h.Stop()
				return errors.Join(err, <-ended)
			}
			if c.cfg.Progress != nil && !c.counted && c.begun() {
				c.line(0) // discard the interval before the first value
				c.counted = true
				second.Reset(time.Second)
			}
		case <-second.C:
			if c.line(n) {
				n++
			}
		}
	}
}

// advance takes the surveys that are due. After a load it starts the next, or stops the loops.
func (c *clients) advance(h *Host) error {
	over, err := c.look()
	if err != nil || c.done {
		return err
	}
	if c.awaitsNodes && !slices.ContainsFunc(c.loops, func(l *clientLoop) bool { return l.over }) {
		return c.awaitNodes()
	}
	c.surveyBefore()
	if !over || c.cfg.Linger {
		return nil
	}
	if c.cfg.Survey {
		c.eachBegun(func(l *clientLoop) {
			l.after = l.survey()
			l.breakdown = l.breakDown()
		})
	}
	if s := c.cfg.Sweep; s != nil {
		r, err := h.Report()
		if err == nil {
			err = s.add("wirepaxos", r)
		}
		if err != nil {
			return err
		}
		if !s.over {
			return c.nextStep(s.next())
		}
	}
	c.done = true
	h.Stop()
	return nil
}

// nextStep gives all groups a new load. Ports and sessions stay open: a NIC may reset its link
// whenever a queue is bound.
func (c *clients) nextStep(load Load) error {
	for i, l := range c.loops {
		next, err := c.newLoad(load, l.id, i)
		if err != nil {
			return err
		}
		next.Notes = l.load.Notes
		l.progress = bench.NewProgress(next, dataplane.Now())
		runtime.GC() // now, so that the last step's garbage causes none in this one
		l.process.Inspect(func() { l.load.Load = next })
		l.process.Prompt()
		l.events, l.began = 0, 0
		l.over = false
		l.forgetSurveys()
	}
	c.held = c.cfg.Survey
	return nil
}

func (c *clients) begun() bool {
	return slices.ContainsFunc(c.loops, func(l *clientLoop) bool { return l.began != 0 })
}

// look persists the sessions of all groups, and reports whether all loads have ended.
func (c *clients) look() (over bool, err error) {
	over = true
	for _, l := range c.loops {
		if err := l.look(); err != nil {
			return false, err
		}
		over = over && l.over
	}
	return over, nil
}

func (l *clientLoop) look() error {
	l.load.Collect()
	events := l.load.Events()
	if events == l.events { // nothing changed, so do not interrupt the loop
		return nil
	}
	if err := l.keep(); err != nil {
		return err
	}
	err := l.process.Loop().Inspect(func() {
		l.over, l.began = l.load.Finished(), l.load.Phase().Began
	})
	if err == nil { // else the loop is ending
		l.events = events
	}
	return nil
}

// line prints the last second's progress, summed over all groups. It returns false if that is
// unavailable or the loads have ended.
func (c *clients) line(n int) bool {
	var each []bench.Interval
	var parts []*bench.Progress
	for _, l := range c.loops {
		if l.over {
			continue
		}
		i, err := l.progress.Next(dataplane.Now(), l.process.Loop().Inspect)
		if err != nil {
			return false
		}
		each, parts = append(each, i), append(parts, l.progress)
		if i.Values > 0 {
			l.told, l.warned = "", nil
		} else if symptom, warning := l.diagnose(); l.isNews(symptom, warning) {
			group := ""
			if len(c.loops) > 1 {
				group = fmt.Sprintf("group %d: ", l.group)
			}
			slog.Warn(group + warning)
		}
	}
	if len(each) == 0 || !c.counted {
		return false
	}
	fmt.Fprintln(c.cfg.Progress, bench.ProgressLine(n, bench.JoinIntervals(parts, each)))
	return true
}

// keep persists the changed sessions of all groups.
func (c *clients) keep() (err error) {
	for _, l := range c.loops {
		err = errors.Join(err, l.keep())
	}
	return err
}

// warning explains why the client makes no progress, or returns "".
func (l *clientLoop) warning() string {
	_, warning := l.diagnose()
	return cmp.Or(warning, l.told) // a client that has given up has no symptom any more
}

// diagnose returns what the client sees, and the warning that also has what its links know.
func (l *clientLoop) diagnose() (symptom, warning string) {
	_ = l.process.Loop().Inspect(func() { // a stopped loop has no warning
		for _, c := range l.process.Clients() {
			symptom = c.Trouble(dataplane.Now())
		}
		if symptom != "" {
			warning = l.process.WithLinkFaults(dataplane.Now(), symptom)
		}
	})
	return symptom, warning
}

// isNews reports whether the present stall has had neither this symptom nor this warning. The
// warning alone would not do: it counts the seconds for which a peer has been silent.
func (l *clientLoop) isNews(symptom, warning string) bool {
	if warning == "" || l.warned[symptom] || l.warned[warning] {
		return false
	}
	if l.warned == nil {
		l.warned = map[string]bool{}
	}
	l.warned[symptom] = true
	l.warned[warning] = true
	l.told = warning
	return true
}

// answer registers the client's control socket handlers.
func (l *clientLoop) answer(all map[string]control.Answer) {
	inspect := func(read func() (any, error)) control.Answer {
		return control.NoWords(func() (answer any, err error) {
			l.process.Inspect(func() { answer, err = read() })
			return answer, err
		})
	}
	all["finished"] = inspect(func() (any, error) { return l.load.Finished(), nil })
	all["phase"] = inspect(func() (any, error) { return l.load.Phase(), nil })
	all["stalls"] = inspect(func() (any, error) { return l.load.Stalls(), nil })
	// The measurements so far. This blocks the loop, so use it only at the end of a run.
	all["result"] = inspect(func() (any, error) { return l.load.Result(l.id) })
	all["stop"] = inspect(func() (any, error) { // the load ends once all values are answered
		l.load.Stop(dataplane.Now())
		return true, nil
	})
}

// Report reports on the load from this process's view, which covers only its own learners.
func (h *Host) Report() (*bench.Report, error) {
	var ends outcomes
	unknown := false
	for _, l := range h.loops {
		if l.client == nil {
			continue
		}
		c := l.client
		var result bench.ClientResult
		var err error
		l.Process.Inspect(func() { result, err = c.load.Result(c.id) })
		if err == nil {
			err = unready([]bench.ClientResult{result}, func() string { return "  " + c.warning() })
		}
		if err != nil {
			return nil, err
		}
		status, err := l.Process.Status()
		if err != nil {
			return nil, err
		}
		unknown = unknown || len(status.Learners) == 0
		ends.groups = append(ends.groups, &outcome{cpu: h.clients.cpu, file: l.Spec.File,
			results: []bench.ClientResult{result}, statuses: []*control.Status{status},
			tallies: l.accounts(), nodes: c.nodes(), breakdown: c.breakdown})
	}
	r, err := ends.report()
	if err == nil && unknown {
		const note = "the learners are in other processes. To check that they agree, run " +
			"`wirepaxos status` on each: the number of delivered values and the hash must be equal"
		for _, one := range append(r.Groups, r) { // unchecked does not count as failed
			one.Problems, one.Equal, one.Notes = nil, true, []string{note}
		}
	}
	return r, err
}
