package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"wirepaxos/bench"
	"wirepaxos/bench/page"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/internal/english"
)

func newBenchReport() *cobra.Command {
	var out string
	c := &cobra.Command{
		Use:   "report DIR|FILE...",
		Short: "Render results as a page with findings, tables and plots",
		Long: `Draws results as a self-contained index.html, with findings, tables and plots.
Each plot is also an SVG file in plots/. It reads the output of the bench
commands (--json or --out), and the --json files of client, demo and bench floor
client. It prints what spoiled a run.` + usage.More +
			`In a directory it reads every suite in *.json and *.json.gz, and names the files
that it leaves out. The latencies of single runs are drawn together, in
plots/runs-histogram.svg and plots/runs-percentiles.svg, and each against time
in plots/runs-timeline-1.svg and so on. The files of --sweep are drawn together
too, as latency against throughput, in plots/sweep-curve.svg. The page has the
figures of every node.

If bench peers has measured the deployed layout (a log on disk and a key), the
page leads with it, and draws its latency histogram beside that of etcd/raft.`,
		Example: `  wirepaxos bench report afxdp.json udp.json floor.json
  wirepaxos bench all --quick --out measured && wirepaxos bench report measured
  wirepaxos bench report all.json peers.json --out page`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return writeReport(args, out) },
	}
	c.Flags().StringVar(&out, "out", "",
		`directory to write to (default: "report" below the first directory, or beside the first file)`)
	return c
}

// writeReport reads suites and writes their report.
func writeReport(args []string, out string) error {
	suites, first, err := bench.ReadSuites(args)
	if err != nil {
		return err
	}
	files, err := page.Files(suites)
	if err != nil {
		return fmt.Errorf("bench report: %w", err)
	}
	out = cmp.Or(out, filepath.Join(first, "report"))
	if err := os.MkdirAll(filepath.Join(out, "plots"), 0o755); err != nil {
		return fmt.Errorf("bench report: %w: name another directory with --out", err)
	}
	for _, f := range files {
		if err := os.WriteFile(filepath.Join(out, f.Name), f.Data, 0o644); err != nil {
			return fmt.Errorf("bench report: %w", err)
		}
	}
	for _, s := range suites {
		for _, line := range s.LeftOut {
			fmt.Println("left out: " + line)
		}
		for i := range s.Scenarios {
			sc := &s.Scenarios[i]
			for _, line := range append(sc.Differences(), sc.Warnings()...) {
				fmt.Println("warning: " + line)
			}
		}
	}
	for _, f := range files {
		if strings.HasPrefix(f.Name, "plots/sweep-curve") {
			fmt.Println(filepath.Join(out, f.Name) + ": latency against throughput")
		}
	}
	fmt.Printf("%s: the report of %s, with %s beside it\n", filepath.Join(out, "index.html"),
		english.Count(len(suites), "suite"), english.Count(len(files)-1, "plot"))
	return nil
}
