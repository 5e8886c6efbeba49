package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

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
func (o *loadFlags) addSweep(c *cobra.Command, kinds string) {
	c.Flags().StringVar(&o.sweep, "sweep", "", kinds+": double that, for 2s each, until saturation")
	c.Flags().IntSliceVar(&o.steps, "steps", nil,
		"with --sweep, measure these steps instead: 1,4,16")
}

// completeSweep is complete for a command that can sweep. It returns nil without --sweep.
func (o *loadFlags) completeSweep(l *rig.Load) (*rig.LoadSweep, error) {
	given := o.flags.Changed
	switch {
	case o.sweep == "" && given("steps"):
		return nil, errors.New("--steps: say what they are, with --sweep clients or --sweep rate")
	case o.sweep == "":
		return nil, o.complete(l)
	case o.sweep == "clients" && given("rate"):
		return nil, errors.New("--rate: a sweep of clients is a closed loop: use --sweep rate")
	case o.sweep != "clients" && o.sweep != "rate":
		return nil, fmt.Errorf("--sweep %s: want clients or rate", o.sweep)
	case o.sweep == "rate" && !given("rate"):
		_ = o.flags.Set("rate", firstRate) // it is a number
	}
	for name := range strings.FieldsSeq("values hgrm hlog csv via session-file linger") {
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
	s := &rig.LoadSweep{Steps: o.steps, Progress: io.Discard,
		Result: bench.NewSweep(programName + " " + strings.Join(os.Args[1:], " "))}
	if o.progress {
		s.Progress = os.Stdout
	}
	signal.Ignore(syscall.SIGPIPE) // the steps are saved even if the reader of the output has ended
	return s, o.complete(l)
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
