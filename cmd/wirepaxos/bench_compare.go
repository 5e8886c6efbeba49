package main

import (
	"errors"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"wirepaxos/bench"
	comparison "wirepaxos/bench/compare"
	"wirepaxos/cmd/internal/usage"
)

func newBenchCompare() *cobra.Command {
	var path string
	c := &cobra.Command{
		Use:   "compare A B",
		Short: "Compare two measurements: better, worse, or within noise",
		Long: `Compares suite A, from before a change, with suite B, from after it. Both are
files or directories, as for "bench report". Points match by scenario, series
and configuration. For values/s, p50 and p99 it shows the median and range of
the runs, the change in percent, and a verdict:

  better, worse   the ranges of the runs do not overlap; the figure is their
                  minimum distance
  within noise    they do
  no verdict      one of them has one run alone` + usage.More +
			`The file of a client has one run of each load. To get a verdict, measure several
times, and give each side as a directory of sweeps, or as files with commas.
Files with the same settings count as runs of one set-up, in whatever order they
are given. Set-ups match by their settings, or else by their load.

Go benchmarks are compared by ns/op. The comparison leaves out and names runs
that failed the check or ended in an outage, copies of a file, and files in a
directory that it cannot read. It repeats the warnings about the runs. The exit
status is 0 whatever the verdicts are.`,
		Example: `  wirepaxos bench peak --rounds 10 --json before.json   # then make a change
  wirepaxos bench peak --rounds 10 --json after.json
  wirepaxos bench compare before.json after.json
  wirepaxos bench compare a1.json,a2.json b1.json,b2.json`,
		Args: cobra.ExactArgs(2),
		RunE: func(_ *cobra.Command,
			args []string) error {
			return compareSuites(args[0], args[1], path)
		},
	}
	c.Flags().StringVar(&path, "json", "", "write the comparison to this file, as one JSON object")
	return c
}

func compareSuites(a, b, path string) error {
	var sides [2]*bench.Suite
	for i, arg := range []string{a, b} {
		names := []string{arg}
		if _, err := os.Stat(arg); err != nil {
			names = strings.Split(arg, ",")
		}
		suites, _, err := bench.ReadSuites(names)
		if err != nil {
			return err
		}
		if len(suites) > 1 {
			return errors.New("bench compare: " + arg + " has several suites: name the file")
		}
		sides[i] = suites[0]
	}
	bench.JoinRepeats(sides[0], sides[1])
	r := comparison.Suites(sides[0], sides[1])
	if err := r.Text(os.Stdout); err != nil {
		return err
	}
	var err error
	if path != "" {
		err = bench.WriteJSON(path, r)
	}
	if err == nil && len(r.Changes) == 0 {
		err = errors.New("bench compare: A and B have no run that can be compared")
	}
	return err
}
