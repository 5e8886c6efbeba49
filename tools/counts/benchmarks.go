package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// operations is the iteration count of each benchmark. Allocations too rare to show in so few
// iterations are caught by each package's own tests.
const operations = "100x"

// threads is GOMAXPROCS of the benchmarks; their names end with it.
const threads = "2"

// hung is the time after which one run of benchmarks counts as hung. A run takes seconds on an idle
// machine. Compiling has no such limit: it cannot hang, and takes minutes beside spinning nodes.
const hung = 10 * time.Minute

var errHung = fmt.Errorf("it still ran after %v", hung)

// hotPackages are searched for benchmarks.
var hotPackages = []string{"./dataplane/...", "./paxos/...", "./bench/...",
	"./internal/crc32c"}

// coldPackages are skipped: their benchmarks do different work in each iteration.
var coldPackages = []string{"paxos/sim", "paxos/replica/examples/sequencer"}

// testBinary is the compiled tests of a package.
type testBinary struct {
	name string // of the package, without the module
	dir  string // where its tests run
	path string
}

// count collects all counts. Those that this machine cannot measure are listed as skips.
func count(ctx context.Context, kept counts, progress func(what string)) (counts, error) {
	now := counts{toolchain: thisToolchain()}
	progress("the simulator plays a steady load")
	figures, err := traffic()
	if err != nil {
		return now, err
	}
	now.figures = figures
	folder, err := os.MkdirTemp("", "wirepaxos-counts-")
	if err != nil {
		return now, fmt.Errorf("nowhere to build in: %w", err)
	}
	defer os.RemoveAll(folder)
	progress("building the benchmarks")
	binaries, err := buildBenchmarks(ctx, folder)
	if err != nil {
		return now, err
	}
	for _, b := range binaries {
		progress("allocations and system calls of " + b.name)
		output, err := b.run(ctx)
		if err != nil {
			return now, err
		}
		figures, skips, err := parseBenchmarks(b.name, output)
		if err != nil {
			return now, err
		}
		now.figures, now.skips = append(now.figures, figures...), append(now.skips, skips...)
	}
	countInstructions(ctx, &now, kept, binaries, progress)
	progress("passes over the bytes")
	err = countCopies(ctx, &now, binaries)
	return now, cmp.Or(context.Cause(ctx), err)
}

// buildBenchmarks compiles the tests of each package that has benchmarks.
func buildBenchmarks(ctx context.Context, folder string) (binaries []testBinary, err error) {
	list := goCommand(ctx, append([]string{"list", "-tags=system", "-f",
		"{{.ImportPath}}\t{{.Dir}}\t{{range .TestGoFiles}}{{.}} {{end}}{{range .XTestGoFiles}}{{.}} {{end}}"},
		hotPackages...)...)
	output, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("cannot list the packages: %w%s", err, complaint(err))
	}
	args := []string{"test", "-tags=system", "-c", "-o", folder + "/"}
	for line := range strings.Lines(string(output)) {
		fields := strings.SplitN(strings.TrimRight(line, "\n"), "\t", 3)
		importPath, dir := fields[0], fields[1]
		_, name, _ := strings.Cut(importPath, "/")
		if slices.Contains(coldPackages, name) || !hasBenchmarks(dir, strings.Fields(fields[2])) {
			continue
		}
		args = append(args, importPath)
		binaries = append(binaries, testBinary{name: name, dir: dir,
			path: filepath.Join(folder, path.Base(importPath)+".test")})
	}
	if output, err := goCommand(ctx, args...).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("cannot build the benchmarks: %w\n%s",
			cmp.Or(context.Cause(ctx), err), output)
	}
	return binaries, nil
}

var benchmarkFunction = regexp.MustCompile(`(?m)^func Benchmark`)

func hasBenchmarks(dir string, files []string) bool {
	return slices.ContainsFunc(files, func(name string) bool {
		text, err := os.ReadFile(filepath.Join(dir, name))
		return err == nil && benchmarkFunction.Match(text)
	})
}

// run runs all benchmarks of a package.
func (b *testBinary) run(ctx context.Context) (output []byte, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, hung, errHung)
	defer cancel()
	cmd := command(ctx, b.path, "-test.run", "^$", "-test.bench", ".", "-test.benchtime",
		operations, "-test.cpu", threads,
		"-test.benchmem", "-test.v")
	cmd.Dir = b.dir
	// A collection empties the pools, which then allocate. So it must be rarer than an iteration.
	cmd.Env = append(cmd.Environ(), "GOGC=off", "GOMEMLIMIT=1GiB")
	output, err = cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("the benchmarks of %s failed: %w\n%s", b.name,
			cmp.Or(context.Cause(ctx), err), output)
	}
	return output, nil
}

// A result line has the name with the number of threads, the operations, and pairs of a count and a
// unit.
var (
	resultLine = regexp.MustCompile(`^Benchmark(\S+)-` + threads + `\s+\d+\s+(\S.*)$`)
	skipLine   = regexp.MustCompile(`^\s*--- SKIP: Benchmark(\S+)`)
	reasonLine = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)
)

// parseBenchmarks returns the figures that do not depend on the machine, and the skipped
// benchmarks.
func parseBenchmarks(pkg string, output []byte) (figures []figure, skips []skip, err error) {
	reason := "no reason given"
	for line := range bytes.Lines(output) {
		line = bytes.TrimRight(line, "\n")
		if m := reasonLine.FindSubmatch(line); m != nil {
			reason = string(m[1])
			continue
		}
		if m := skipLine.FindSubmatch(line); m != nil {
			skips = append(skips, skip{name: pkg + "." + string(m[1]), reason: reason})
			continue
		}
		m := resultLine.FindSubmatch(line)
		if m == nil {
			continue
		}
		fields := strings.Fields(string(m[2]))
		for i := 0; i+1 < len(fields); i += 2 {
			f := figure{name: pkg + "." + string(m[1]), unit: fields[i+1]}
			switch {
			case f.unit == unitAllocations:
			case strings.HasPrefix(f.unit, prefixSyscalls):
				f.tolerance = syscallTolerance
			default:
				continue
			}
			f.value, err = strconv.ParseFloat(fields[i], 64)
			if err != nil {
				return nil, nil, fmt.Errorf("%s: cannot read the benchmark's line %q", pkg, line)
			}
			figures = append(figures, f.settle())
		}
	}
	return figures, skips, nil
}

func goCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := command(ctx, "go", args...)
	// compile the same instructions on every machine
	cmd.Env = append(os.Environ(), "GOAMD64=v1")
	return cmd
}

// command runs a program in its own process group, which the context ends as a whole.
func command(ctx context.Context, program string, args ...string) *exec.Cmd {
	const grace = 5 * time.Second // from SIGTERM to SIGKILL
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = grace
	return cmd
}

// complaint returns the error output of a failed command.
func complaint(err error) string {
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return "\n" + strings.TrimSpace(string(exit.Stderr))
	}
	return ""
}
