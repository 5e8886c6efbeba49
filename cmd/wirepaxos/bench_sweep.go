package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
)

// Defaults of a sweep.
const (
	stepDuration = 2 * time.Second
	stepWarmup   = 500 * time.Millisecond
	firstRate    = "1000"
)

// addSweep adds the flags of a sweep to a command that has those of a load.
func (o *loadFlags) addSweep(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&o.sweep, "sweep", "", "clients or rate: double that, for 2s each, until saturation")
	f.IntSliceVar(&o.steps, "steps", nil, "with --sweep, measure these steps instead: 1,4,16")
	f.IntVar(&o.rounds, "rounds", 1, "with --sweep, how often to sweep")
	addSizesAndLimit(f, &o.sizes, &o.p99)
}

// addSizesAndLimit adds the flags that a client's sweep shares with bench hosts.
func addSizesAndLimit(f *pflag.FlagSet, sizes *[]int, p99 *time.Duration) {
	f.IntSliceVar(sizes, "sizes", nil, "sweep with each of these sizes of values: 64,1024")
	f.DurationVar(p99, "p99", 0, fmt.Sprintf("with --sweep rate, seek the highest rate whose 99th "+
		"percentile stays within this time (default: %v, or with --steps none)", rig.DefaultP99))
}

// limitOf returns the limit of the 99th percentile in a sweep of rates, given that of the flag.
func limitOf(f *pflag.FlagSet, p99 time.Duration) time.Duration {
	if f.Changed("p99") || f.Changed("steps") {
		return p99
	}
	return rig.DefaultP99
}

// completeSweep is complete for a command that can sweep. It returns nil without --sweep.
func (o *loadFlags) completeSweep(l *rig.Load) (*rig.LoadSweep, error) {
	given := o.flags.Changed
	switch {
	case o.sweep == "" && given("steps"):
		return nil, errors.New("--steps: say what they are, with --sweep clients or --sweep rate")
	case o.sweep == "" && (given("sizes") || given("p99") || o.rounds != 1):
		return nil, errors.New("--sizes, --p99 and --rounds are for a sweep: add --sweep clients " +
			"or --sweep rate")
	case o.sweep == "":
		return nil, o.complete(l)
	case o.rounds == 0:
		return nil, fmt.Errorf("--rounds 0: want 1 to %d", rig.MaxRounds)
	case o.sweep == "clients" && given("rate"):
		return nil, errors.New("--rate: a sweep of clients is a closed loop: use --sweep rate")
	case o.sweep != "clients" && o.sweep != "rate":
		return nil, fmt.Errorf("--sweep %s: want clients or rate", o.sweep)
	case o.sweep == "rate":
		o.p99 = limitOf(o.flags, o.p99)
		if !given("rate") {
			_ = o.flags.Set("rate", firstRate) // it is a number
		}
	}
	for name := range strings.FieldsSeq("values via session-file linger") {
		if given(name) {
			return nil, fmt.Errorf("--%s is for a single run: leave it or --sweep out", name)
		}
	}
	if !given("duration") {
		l.Duration = stepDuration
	}
	if !given("warmup") {
		l.Warmup = stepWarmup
	}
	s := &rig.LoadSweep{Steps: o.steps, Sizes: o.sizes, Rounds: o.rounds, P99: o.p99,
		Progress: io.Discard, Keep: o.writeStep,
		Result: bench.NewSweep(programName + " " + strings.Join(os.Args[1:], " "))}
	if o.progress {
		s.Progress = os.Stdout
	}
	signal.Ignore(syscall.SIGPIPE) // the steps are saved even if the reader of the output has ended
	if err := o.complete(l); err != nil {
		return nil, err
	}
	return s, s.Check(*l)
}

// writeStep writes the histograms of a step, each into a file with the step's name before its
// extension. A device such as /dev/stdout gets those of all steps.
func (o *loadFlags) writeStep(name string, r *bench.Report) error {
	return o.writeHistograms(r, func(path string) string {
		if strings.HasPrefix(path, "/dev/") && !strings.HasPrefix(path, "/dev/shm/") {
			return path
		}
		extension := filepath.Ext(path)
		return strings.TrimSuffix(path, extension) + "-" + name + extension
	})
}

// finishSweep saves and prints the finished steps. ended is the error of the run.
func (o *loadFlags) finishSweep(s *rig.LoadSweep, ended error) (err error) {
	ended = cmp.Or(ended, s.Finish())
	sc := &s.Result.Scenarios[0]
	if len(sc.Points) == 0 {
		return ended
	}
	if o.json != "" {
		err = s.Result.WriteJSON(o.json)
	}
	if problems := s.Result.Problems(); ended == nil && len(problems) > 0 {
		ended = bench.Failed("%s", problems[0])
	}
	fmt.Println()
	return cmp.Or(err, ended, sc.Text(os.Stdout))
}
