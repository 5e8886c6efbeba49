package scenario

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/paxos/cluster"
)

// Options are common to all scenarios. Zero fields select defaults.
type Options struct {
	Quick            bool          // short runs, fewer of them and fewer configurations (points)
	Rounds           int           // runs of each point
	Duration, Warmup time.Duration // of a run
	Transports       []string      // nil: the scenario's defaults
	Link, Idle       string        // as the cluster file has them
	Layout           string        // as rig has them; "": packed
	Points           string        // a regular expression: only the points whose name has a match
	StateDir         string        // where logs are kept meanwhile; "": the temporary directory
	Rows             []string      // of StoreRows, to measure; none: all
	Keys             int           // number of keys in the store benchmark's heavyRows
	Seed             uint64        // draws the arguments of the store's row "commands"; 0: any

	JSON string // write the suite to this file
	Out  string // write the suite and the latencies of each point into this directory

	Command    string                       // the command line, recorded in the suite
	CommandFor func(scenario string) string // the command that reruns one scenario

	Output io.Writer // gets a line of each run, and a table at the end

	only *regexp.Regexp
}

// Default durations and runs per point.
const (
	defaultDuration, quickDuration = time.Second, 300 * time.Millisecond
	defaultWarmup, quickWarmup     = 300 * time.Millisecond, 100 * time.Millisecond
	defaultRounds, quickRounds     = 5, 2
	maxRounds                      = 1000
)

// Transports lists all transports.
var Transports = []string{"afxdp", "udp", "mem"}

// check validates the options and fills in defaults. Errors begin with the name of the field's
// wirepaxos flag.
func (o *Options) check() (err error) {
	if o.Rounds < 0 || o.Rounds > maxRounds {
		return fmt.Errorf("rounds %d: want 1 to %d", o.Rounds, maxRounds)
	}
	if o.Duration < 0 {
		return fmt.Errorf("duration %v: want a positive time", o.Duration)
	}
	if o.Warmup < 0 {
		return fmt.Errorf("warmup %v: want a positive time", o.Warmup)
	}
	fill(&o.Duration, o.Quick, defaultDuration, quickDuration)
	fill(&o.Warmup, o.Quick, defaultWarmup, quickWarmup)
	for _, t := range o.Transports {
		if !slices.Contains(Transports, t) {
			return fmt.Errorf("transport %s does not exist: %s", t, strings.Join(Transports, ", "))
		}
	}
	o.only, err = regexp.Compile(o.Points)
	if err != nil {
		return fmt.Errorf("points %s is no regular expression: %w", o.Points, err)
	}
	for _, t := range o.over("mem") {
		if _, err := o.cluster(t).Plan(); err != nil {
			return err
		}
	}
	if err := o.checkStore(); err != nil {
		return err
	}
	return CheckFiles(o.JSON, o.Out)
}

func fill[T comparable](value *T, quick bool, defaults, whenQuick T) {
	var unset T
	if *value == unset {
		*value = defaults
		if quick {
			*value = whenQuick
		}
	}
}

// CheckFiles checks the output paths before a measurement starts.
func CheckFiles(json, out string) error {
	if out != "" {
		if err := os.MkdirAll(out, 0o755); err != nil {
			return fmt.Errorf("out %s: %w", out, err)
		}
	}
	if err := bench.CheckFile(json); err != nil {
		return fmt.Errorf("json %s: %w", json, err)
	}
	return nil
}

// writeSuite writes the files that were asked for.
func writeSuite(s *bench.Suite, json, out string) error {
	if out != "" {
		if err := s.WriteFiles(out); err != nil {
			return err
		}
	}
	if json != "" {
		return s.WriteJSON(json)
	}
	return nil
}

// over returns the transports to measure: those that were asked for, else the scenario's own.
func (o *Options) over(own ...string) []string {
	if o.Transports == nil {
		return own
	}
	return o.Transports
}

// roundsOf returns how often a scenario runs each of its points.
func (o *Options) roundsOf(s *Scenario) int {
	rounds := o.Rounds
	if rounds == 0 && !o.Quick {
		rounds = s.rounds
	}
	fill(&rounds, o.Quick, defaultRounds, quickRounds)
	return rounds
}

// cluster returns the default cluster over a transport, with one value of 64 bytes in flight.
// Unless the options say otherwise, client and proposer are on one loop, acceptors and a learner on
// another.
func (o *Options) cluster(transport string) rig.Config {
	c := rig.NewConfig()
	c.Transport, c.Layout = cluster.Transport(transport), cmp.Or(o.Layout, rig.LayoutPacked)
	if o.Link != "" {
		c.Link = cluster.Link(o.Link)
	}
	if o.Idle != "" {
		c.Idle = cluster.Idle(o.Idle)
	}
	c.OwnProcess = true
	c.Load.Duration, c.Load.Warmup = o.Duration, o.Warmup
	return c
}
