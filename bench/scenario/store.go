package scenario

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
)

func store() *Scenario {
	return &Scenario{
		Name:  "store",
		Title: "paxoskv with three local replicas beside Redis, and what its parts cost",
		Short: "The replicated store paxoskv beside Redis with two replicas, and beside Redis alone",
		Long: `Starts three replicas of paxoskv, a Redis server with two replicas, and a Redis server alone, one after
the other, round by round. Values have 64 bytes. To Redis with replicas each burst of commands ends with
WAIT 1, since without it an answered write may be on one machine only. It ends with the figures against
the aims, each the median over the rounds. --rows chooses among these:

  set, get     50 clients and one, with bursts of 1 and 16 commands
  machine      what a state machine costs a cluster over memory
  kill, idle   the leading replica is killed with -9; replicas that nobody asks
  durable      SET with the data in --state-dir, beside Redis with appendfsync always
  keys         --keys keys: the time to write them, their memory, the restart of a replica
  delete       the memory after those keys are deleted
  checkpoints  the longest wait at 20,000 SET/s, with a fifth of --keys and with twice as many
  large        a value of 16 MB, and the longest wait of other clients meanwhile

The aims of the last four are for --keys 1000000. With fewer keys their times and the large value shrink
in proportion.

It needs the program paxoskv beside this one, or the sources and go to build it. Without redis-server the
comparison is left out, and it says so.`,
		Example: "  wirepaxos bench store --json store.json\n  wirepaxos bench store --rows set,get\n" +
			"  wirepaxos bench store --rows keys,delete,large --keys 1000000 --rounds 1",
		rows: true,
		takes: func(o *Options) (takes float64) {
			if !o.only.MatchString("store") {
				return 0
			}
			for _, turn := range o.storeTurns() {
				takes += storeStartTakes
				for _, step := range turn.steps {
					takes += step.takes.Seconds()
				}
			}
			if o.hasRow("machine") {
				takes += 2 * o.takes(&point{})
			}
			return float64(o.roundsOf(&Scenario{})) * takes
		},
		run: runStore,
	}
}

const storeStartTakes = 1.5 // seconds

// storeSystem is one of the compared key-value stores.
type storeSystem struct {
	name, series string
	system       string // "paxoskv" or "Redis"
	storage      string // "memory", or how it is durable
	copies       int    // Redis replicas that must acknowledge each write (WAIT)
}

var (
	ownInMemory  = &storeSystem{"paxoskv", "paxoskv", "paxoskv", "memory", 0}
	ownDurable   = &storeSystem{"paxoskv-durable", "paxoskv on disk", "paxoskv", "wal", 0}
	redisAlone   = &storeSystem{"redis", "Redis alone", "Redis", "memory", 0}
	redisCopied  = &storeSystem{"redis-wait", "Redis and 2 replicas, WAIT 1", "Redis", "memory", 1}
	redisDurable = &storeSystem{"redis-durable", "Redis on disk and 2 replicas, WAIT 1", "Redis",
		"appendfsync always", 1}
)

func (y *storeSystem) durable() bool { return y.storage != "memory" }

// storeTurn lists the steps to measure between one start and stop of a system.
type storeTurn struct {
	system *storeSystem
	steps  []storeStep
}

// storeStep is one measurement: a load, reported as a bench.Point, or a custom function.
type storeStep struct {
	row     string
	takes   time.Duration // estimate
	load    *storeLoad
	measure func(*storeTrial) error
}

// findPaxoskv returns the program beside this one, or builds it in dir from its sources.
func findPaxoskv(ctx context.Context, dir string) (string, error) {
	if self, err := os.Executable(); err == nil {
		if beside := filepath.Join(filepath.Dir(self), "paxoskv"); isProgram(beside) {
			return beside, nil
		}
	}
	tree, err := sourceTree()
	if err == nil {
		_, err = exec.LookPath("go")
	}
	if err != nil {
		return "", fmt.Errorf("paxoskv is not beside this program, and cannot be built: %w", err)
	}
	program := filepath.Join(dir, "paxoskv")
	_, err = rig.Run(ctx, tree, "go", "build", "-o", program, "./cmd/paxoskv")
	return program, err
}

func runStore(ctx context.Context, r *runner, s *bench.Scenario) error {
	if !r.only.MatchString("store") {
		s.Skipped = "its points are measured together: --points store names them"
		return nil
	}
	dir, err := os.MkdirTemp("", "wirepaxos-store-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	program, err := findPaxoskv(ctx, dir)
	if err != nil {
		s.Skipped = err.Error()
		r.tell("store", "skipped: %v", err)
		return nil
	}
	programs := map[string]string{"paxoskv": program}
	turns := r.possibleTurns(programs, s)
	for _, turn := range turns {
		for _, step := range turn.steps {
			if y, l := turn.system, step.load; l != nil {
				s.Points = append(s.Points, bench.Point{Name: y.name + "-" + l.name,
					Series: y.series + ", " + l.title(), Config: y.config(l)})
			}
		}
	}
	figures := storeFigures{}
	rounds := r.roundsOf(&Scenario{})
	for round := 1; round <= rounds; round++ {
		for _, turn := range turns {
			t := &storeTrial{runner: r, ctx: ctx, system: turn.system, round: round,
				figures: figures}
			if err := t.run(programs[turn.system.system], turn.steps, s); err != nil {
				return fmt.Errorf("%s: %w", turn.system.series, err)
			}
		}
		if !r.hasRow("machine") {
			continue
		}
		if err := r.machineRound(ctx, s, round, rounds); err != nil {
			return err
		}
	}
	s.Aims = r.storeAims(s, figures)
	if r.Keys != boundKeys && slices.ContainsFunc(heavyRows, r.hasRow) {
		s.Notes = append(s.Notes, fmt.Sprintf("The aims of the rows %s are for --keys %d.",
			strings.Join(heavyRows, ", "), boundKeys))
	}
	return nil
}

// possibleTurns returns the storeTurns that can run on this machine, and notes why others are left
// out. It adds Redis to programs.
func (r *runner) possibleTurns(programs map[string]string, s *bench.Scenario) []storeTurn {
	turns := r.storeTurns()
	leaveOut := func(note string, which func(*storeSystem) bool) {
		all := len(turns)
		turns = slices.DeleteFunc(turns, func(t storeTurn) bool { return which(t.system) })
		if len(turns) < all {
			s.Notes = append(s.Notes, note)
			r.tell("store", "%s", note)
		}
	}
	var err error
	programs["Redis"], err = exec.LookPath("redis-server")
	if err != nil {
		leaveOut("Redis is not in the comparison: there is no redis-server on PATH (on Debian: "+
			"apt-get install redis-server).", func(y *storeSystem) bool { return y.system == "Redis" })
	}
	if err := checkDisk(r.disk()); err != nil {
		leaveOut(fmt.Sprintf("The row durable is left out: --%v.", err), (*storeSystem).durable)
	}
	return turns
}

// pointOf returns the point of a name, or nil.
func pointOf(s *bench.Scenario, name string) *bench.Point {
	if i := slices.IndexFunc(s.Points, func(p bench.Point) bool { return p.Name == name }); i >= 0 {
		return &s.Points[i]
	}
	return nil
}

// title describes a load for display: clients × commands in a burst.
func (l *storeLoad) title() string {
	return fmt.Sprintf("%s, %d × %d", strings.ToUpper(l.command), l.clients, l.burst)
}

func (y *storeSystem) config(l *storeLoad) bench.Config {
	return bench.Config{System: y.system, Transport: "tcp", Storage: y.storage, Clients: l.clients,
		Outstanding: l.clients * l.burst, ValueSize: storeValueSize, Learners: y.copies + 1}
}

// run starts the system, measures it, and ends it. A step that fails is reported, and the others
// still run.
func (t *storeTrial) run(program string, steps []storeStep, s *bench.Scenario) (err error) {
	t.servers, err = t.system.start(t.ctx, program, t.disk())
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, t.servers.stop()) }()
	// Loads read and overwrite these keys, and idle replicas have them.
	needsKeys := func(s storeStep) bool { return s.load != nil || s.row == "idle" }
	if slices.ContainsFunc(steps, needsKeys) {
		if err := t.each(&storeFill, storeKeys); err != nil {
			return err
		}
	}
	t.passed(storeStartTakes)
	for _, step := range steps {
		t.passed(step.takes.Seconds())
		name := t.system.name + " " + step.row
		if step.load != nil {
			name = t.system.name + "-" + step.load.name
			err = t.load(step.load, pointOf(s, name))
		} else {
			err = step.measure(t)
		}
		if t.ctx.Err() != nil {
			return context.Cause(t.ctx)
		}
		if err != nil {
			t.failed = append(t.failed, fmt.Sprintf("store, %s, round %d: %v", name, t.round, err))
			t.tell(fmt.Sprintf("store %d %s", t.round, name), "FAILED: %v", err)
		}
	}
	return nil
}

// load adds a run to a point.
func (t *storeTrial) load(l *storeLoad, p *bench.Point) error {
	run, err := l.run(t.ctx, t.servers.addresses[0], t.system.copies, t.Warmup, t.Duration)
	if err != nil {
		p.Failed = fmt.Sprintf("round %d: %v", t.round, err)
		return err
	}
	run.Round = t.round
	p.Runs = append(p.Runs, *run)
	t.tell(fmt.Sprintf("store %d %s", t.round, p.Name), "%s", run.Line())
	return nil
}
