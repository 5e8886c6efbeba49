package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
)

// loadFlags fill a rig.Load, and say where its results go.
type loadFlags struct {
	json, hgrm, csv string
	hlog            string
	sweep           string
	steps, sizes    []int
	rounds          int
	p99             time.Duration
	progress        bool
	verbose         bool
	flags           *pflag.FlagSet
	line            progressLine
}

// updates returns the writer for lines of progress.
func (o *loadFlags) updates() io.Writer {
	if !o.verbose && sys.IsTerminal(os.Stdout) {
		return &o.line
	}
	return os.Stdout
}

func (o *loadFlags) add(flags *pflag.FlagSet, l *rig.Load) {
	o.flags = flags
	flags.IntVarP(&l.Size, "size", "v", l.Size,
		"bytes of a value, 1 to what fits a frame or to max_value of the cluster file")
	flags.IntVarP(&l.Outstanding, "outstanding", "o", l.Outstanding,
		"values in flight per client; with --rate a limit, 1024 by default")
	flags.IntVarP(&l.Clients, "clients", "n", l.Clients, "number of client sessions")
	flags.Float64Var(&l.Rate, "rate", 0,
		"open loop: offered load in values/s, over all clients")
	flags.StringVar(&l.Arrivals, "arrivals", l.Arrivals,
		"with --rate, when values are due: poisson (random, alike in every run) or constant")
	flags.DurationVar(&l.Duration, "duration", l.Duration, "how long to measure")
	flags.DurationVar(&l.Warmup, "warmup", l.Warmup,
		"how long to run before measuring, from the first delivered value on")
	flags.DurationVar(&l.Ready, "ready", l.Ready, "how long to wait for the first delivered value")
	flags.Uint64Var(&l.Values, "values", 0,
		"stop after this many values; no time limit unless --duration is given")
	flags.StringVar(&o.json, "json", "", "write the result to this file, as one JSON object")
	flags.StringVar(&o.hgrm, "hgrm", "",
		"write the latency histogram to this file, in HdrHistogram's percentile format")
	flags.StringVar(&o.csv, "csv", "", "write the latency histogram to this file, as percentile,value_us,count")
	flags.StringVar(&o.hlog, "hlog", "",
		"write the latencies over time to this file, as HdrHistogram's interval log")
	flags.BoolVar(&o.progress, "progress", true, "show progress each second")
}

// complete sets the defaults that depend on other flags, and rejects conflicting flags.
func (o *loadFlags) complete(l *rig.Load) error {
	given := o.flags.Changed
	if l.Values > 0 && !given("duration") {
		l.Duration = 0
	}
	switch {
	case given("rate") && l.Rate == 0:
		return fmt.Errorf("--rate 0: want a rate over 0")
	case given("rate") && !given("outstanding"):
		l.Outstanding = paxos.SessionSpan
	case !given("rate") && given("arrivals"):
		return errors.New(
			"--arrivals needs an open-loop load: set --rate")
	}
	return cmp.Or(flagged(l.Check()), checkResultFiles(o.flags))
}

// checkResultFiles checks the files that flags name for results, so that no run is in vain.
func checkResultFiles(flags *pflag.FlagSet) error {
	named := map[string]string{}
	for _, name := range []string{"json", "hgrm", "hlog", "csv"} {
		path, _ := flags.GetString(name) // empty if the command has no such flag
		if err := bench.CheckFile(path); err != nil {
			return fmt.Errorf("--%s %s: %w", name, path, err)
		}
		if other := named[path]; other != "" && path != "" && !strings.HasPrefix(path, "/dev/") {
			return fmt.Errorf("--%s %s: --%s names the same file", name, path, other)
		}
		named[path] = name
	}
	return nil
}

// flagged prefixes "--" to an error whose text begins with a flag's name.
func flagged(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("--%w", err)
}

// finish writes the requested files and prints the report, if there is one. An interrupted run has
// both a report and an error. finish returns that error, unless it meets one or the check failed.
func (o *loadFlags) finish(r *bench.Report, err error) error {
	if r == nil {
		return err
	}
	o.line.end()
	written := o.write(r, r.WriteJSON) // first: Ctrl-C may have ended the reader of the output
	fmt.Println()
	if !o.verbose {
		var summary strings.Builder
		checked := r.Summary(&summary)
		_, printed := fmt.Print(summary.String())
		return cmp.Or(written, checked, err, printed)
	}
	printed := r.Text(os.Stdout)
	return cmp.Or(written, r.Conclude(os.Stdout), err, printed)
}

// write writes the files that were asked for.
func (o *loadFlags) write(r *bench.Report, writeJSON func(path string) error) error {
	err := o.writeHistograms(r, func(path string) string { return path })
	if o.json == "" {
		return err
	}
	return errors.Join(err, writeJSON(o.json))
}

// writeHistograms writes the histograms that were asked for. rename turns the path of a flag into
// that of the file.
func (o *loadFlags) writeHistograms(r *bench.Report, rename func(string) string) (err error) {
	for _, f := range []struct {
		path  string
		write func(string) error
	}{{o.hgrm, r.WriteHgrm}, {o.hlog, r.WriteHlog}, {o.csv, r.WriteCSV}} {
		if f.path != "" {
			err = errors.Join(err, f.write(rename(f.path)))
		}
	}
	return err
}
