package scenario

import (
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
		Short: "The store paxoskv beside Redis, with replicas and alone",
		Long: `Starts three replicas of paxoskv, a Redis server with two replicas, ` +
			`and a Redis server alone, one after
the other, round by round. Values have 64 bytes. To Redis with replicas ` +
			`each burst of commands ends with
WAIT 1, since without it an answered write may be on one machine only. ` +
			`It ends with the figures against
the aims, each the median over the rounds.

--rows chooses among these:

  set, get     50 clients and one, with bursts of 1 and 16 commands
  machine      what a state machine costs a cluster over memory
  kill, idle   the leading replica is killed with -9; replicas that nobody asks
  durable      SET with the data in --state-dir, beside Redis with appendfsync always
  expiring     GET of keys that expire beside GET of other keys, by 50 clients and one, on disk
  keys         --keys keys: the time to write them, their memory, the restart of a replica
  delete       the memory after those keys are deleted
  checkpoints  the longest wait at 20,000 SET/s, with a fifth of --keys and with twice as many.
               Below the default of --keys it may end before a checkpoint; it says how many it saw
  large        SET of 0.8 and of 16 MB, the longest wait of other clients meanwhile, and GET of 1 MB.
               Also SET of 10 KB to 1 MB on disk, beside Redis with appendfsync always
  space        500 MB in values of 1,000 bytes: the memory, also after 90 % are deleted, ` +
			`and the disk
               after all are. It needs 6 GB in --state-dir
  commands     the processor time of one replica for each family of commands, with a fifth of --keys
               and with twice as many elements. --seed draws the arguments. The worst ratios to
               Redis come first

The rows keys, delete and checkpoints and the value of 16 MB have their full size, ` +
			`and aims, only with
--keys 1000000. With fewer keys they shrink in proportion, and their figures are notes. ` +
			`So do space
and commands below the default of --keys. There are three rounds.

It needs the program paxoskv beside this one, or the sources and go to build it. ` +
			`Without redis-server the
comparison is left out, and it says so.`,
		Example: "  wirepaxos bench store --json store.json\n" +
			"  wirepaxos bench store --rows set,get\n" +
			"  wirepaxos bench store --rows keys,delete,large --keys 1000000 --rounds 1",
		rows: true, rounds: 3, run: runStore,
		points: func(o *Options) []*point {
			points, _ := o.storePoints("")
			return points
		},
	}
}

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
	ownAlone     = &storeSystem{"paxoskv-alone", "one replica of paxoskv", "paxoskv", "memory", 0}
	redisAlone   = &storeSystem{"redis", "Redis alone", "Redis", "memory", 0}
	redisCopied  = &storeSystem{"redis-wait", "Redis and 2 replicas, WAIT 1", "Redis", "memory", 1}
	redisDurable = &storeSystem{"redis-durable", "Redis on disk and 2 replicas, WAIT 1", "Redis",
		"appendfsync always", 1}
)

func (y *storeSystem) durable() bool { return y.storage != "memory" }

// storeStep is one measurement: a load, or a function that returns Run.Figures.
type storeStep struct {
	row, name string
	takes     time.Duration // estimate
	load      *storeLoad
	measure   func(*storeServers, context.Context) (figures, error)
}

type figures = map[string]float64

// findPaxoskv returns the program beside this one, or builds it in dir from its sources.
func findPaxoskv(ctx context.Context, dir string) (string, error) {
	if program := beside("paxoskv"); program != "" {
		return program, nil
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
	points, notes := r.storePoints(program)
	for _, note := range notes {
		r.tell("store", "%s", note)
	}
	s.Points, s.Notes = r.measure(ctx, points, r.roundsOf(r.current)), notes
	s.Aims, notes = r.storeAims(s)
	s.Notes = append(s.Notes, notes...)
	s.Points = slices.DeleteFunc(s.Points, func(p bench.Point) bool { return p.Series == "" })
	return nil
}

// storePoints returns the points of the rows that can run on this machine, and why others cannot.
// Only the points of loads have a series.
func (o *Options) storePoints(paxoskv string) (points []*point, notes []string) {
	redis, noRedis := exec.LookPath("redis-server")
	programs, noDisk := map[string]string{"paxoskv": paxoskv, "Redis": redis}, checkDisk(o.disk())
	for _, s := range o.storeTurns() {
		y := s.storeSystem
		s.program = programs[y.system]
		switch {
		case y.system == "Redis" && noRedis != nil:
			notes = append(notes, "Redis is not in the comparison: there is no redis-server on "+
				"PATH (on Debian: apt-get install redis-server).")
			continue
		case y.durable() && noDisk != nil:
			notes = append(notes, fmt.Sprintf("Stores on disk are left out: --%v.", noDisk))
			continue
		}
		for _, step := range s.steps {
			p := &point{name: y.name + "-" + step.name, system: s, takes: step.takes}
			if l := step.load; l != nil {
				p.series = fmt.Sprintf("%s, %s, %d × %d", y.series, strings.ToUpper(l.command),
					l.clients, l.burst)
				p.measured.Config = bench.Config{System: y.system, Transport: "tcp",
					Storage: y.storage, Clients: l.clients, Outstanding: l.clients * l.burst,
					ValueSize: storeValueSize, Learners: y.copies + 1}
			}
			points = append(points, p)
		}
	}
	if o.hasRow("machine") {
		points = append(points, o.machinePoints()...)
	}
	slices.Sort(notes)
	return points, slices.Compact(notes)
}

// load runs the step of a point.
func (s *storeServers) load(ctx context.Context, p *point) (_ *bench.Point, err error) {
	step := s.steps[slices.IndexFunc(s.steps,
		func(step storeStep) bool { return s.name+"-"+step.name == p.name })]
	run := &bench.Run{}
	if step.load != nil {
		run, err = step.load.run(ctx, s.addresses[0], s.copies, s.Warmup, s.Duration)
	} else {
		run.Figures, err = step.measure(s, ctx)
	}
	if err != nil {
		return nil, err
	}
	return &bench.Point{Config: p.measured.Config, Runs: []bench.Run{*run}}, nil
}
