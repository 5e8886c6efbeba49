// Command counts is `make bench-check`: it counts what does not depend on the machine and compares
// the counts with bench/counts.txt.
//
//	frames, messages, bytes, turns   of a value, in the simulator (sim.Steady)
//	allocations, system calls        of an operation, in every Go benchmark of the hot packages
//	instructions                     of an operation, in some benchmarks, by single steps under ptrace(2)
//	copies and other passes          over each byte delivered, by breakpoints in memmove and others
//
// Times are not compared: machines differ. Instructions depend on the compiler, which the file
// names.
//
// Each figure that differs gets a line. What cannot be counted here is skipped with the reason. The
// exit status is 1 if a figure differs, is new or is gone, and 2 if nothing could be compared.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	path := flag.String("file", "bench/counts.txt", "file with the expected counts")
	update := flag.Bool("update", false, "write the file instead of comparing")
	budget := flag.Duration("budget", 0, "longest time for everything, compiling included; 0: any")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if *budget > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, *budget, errors.New("-budget is used up"))
		defer cancel()
	}
	same, err := run(ctx, *path, *update, os.Stdout)
	switch {
	case err != nil:
		fmt.Fprintf(os.Stderr, "counts: %v\n", err)
		os.Exit(2)
	case !same:
		os.Exit(1)
	}
}

// run counts, and compares or writes. It reports whether all counts are as expected.
func run(ctx context.Context, path string, update bool, out io.Writer) (same bool, err error) {
	if flag.NArg() > 0 {
		return false, fmt.Errorf("%q: it takes flags only", flag.Arg(0))
	}
	old, err := readKept(path)
	if err != nil && !(update && os.IsNotExist(err)) {
		return false, err
	}
	begun := time.Now()
	now, err := count(ctx, old,
		func(what string) {
			fmt.Fprintf(os.Stderr, "%5.1f s  %s\n",
				time.Since(begun).Seconds(), what)
		})
	if err != nil {
		return false, err
	}
	rows := compare(old, now)
	printRows(out, rows, now.skips)
	differ := differing(rows)
	fmt.Fprintf(out, "%d figures in %.0f s, %d differ from %s\n", len(rows),
		time.Since(begun).Seconds(), differ, path)
	for _, problem := range now.problems {
		fmt.Fprintf(out, "PROBLEM: %s\n", problem)
	}
	if update {
		return len(now.problems) == 0, writeKept(path, merge(old, now))
	}
	if differ > 0 {
		fmt.Fprintf(out,
			"if that is intended: `make bench-check UPDATE=1` writes the new counts; say why in the commit\n")
	}
	return differ == 0 && len(now.problems) == 0, nil
}
