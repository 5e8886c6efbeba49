package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// stepped lists the benchmarks whose instructions are counted, and for how many operations: 100,000
// instructions take a second or two. They use b.Loop and one thread, make no system call and
// allocate nothing.
var stepped = []struct {
	pkg, benchmark string
	operations     int
}{
	{"dataplane/header", "Put/ethernet", 20},
	{"dataplane/header", "Parse/ethernet", 20},
	{"dataplane/mem", "Burst/burst-1", 10},
	{"dataplane/mem", "Burst/burst-32", 1},
	{"dataplane/afxdp", "Rings", 1},
	{"paxos", "Accept/burst=1/a-frame=1", 10},
	{"paxos", "AcceptorStep/burst=32", 1},
	{"paxos", "Learner/burst=32", 1},
	{"paxos", "Proposer/instance/submit=16", 1},
	{"paxos", "Apply/clients=64", 1},
	{"paxos", "Codec/decode/accept", 1},
	{"paxos", "Frame/check/168", 1},
	{"paxos", "Group/instance/frames=false", 1},
	{"paxos/node", "Receive/1-messages", 10},
	{"paxos/node", "Receive/8-messages", 2},
	{"paxos/node", "Transmit/1-messages", 5},
	{"paxos/node", "Transmit/8-messages", 1},
	{"paxos/node", "Cycle/mem/1", 1},
	{"paxos/node", "Cycle/mem/64", 1},
	{"paxos/node", "Cycle/spin/1", 1},
	{"paxos/client", "Value/burst-1", 10},
	{"paxos/client", "Value/burst-64", 1},
	{"bench", "Record", 20},
}

// maxTries is how often a count that differs is repeated. The runtime may do work of its own on
// the benchmark's thread.
const maxTries = 2

// tracerDelay lets a test keep a benchmark at its breakpoint, as a busy machine does.
var tracerDelay time.Duration

// errNoTrace says that this machine does not allow ptrace(2).
var errNoTrace = errors.New("no process may trace another here (ptrace)")

// countInstructions adds the instructions of the stepped benchmarks.
func countInstructions(ctx context.Context, now *counts, kept counts, binaries []testBinary,
	progress func(string)) {
	if kept.toolchain != "" && kept.toolchain != now.toolchain {
		now.skips = append(now.skips,
			skip{unit: unitInstructions, reason: fmt.Sprintf("counted with %s, this is %s",
				kept.toolchain, now.toolchain)})
	}
	pkg := ""
	for _, s := range stepped {
		f := figure{name: s.pkg + "." + s.benchmark, unit: unitInstructions,
			tolerance: instructionTolerance}
		if s.pkg != pkg {
			pkg = s.pkg
			progress("instructions of " + pkg)
		}
		i := slices.IndexFunc(binaries, func(b testBinary) bool { return b.name == s.pkg })
		if _, ran := now.find(f.name + " " + unitAllocations); !ran || i < 0 {
			now.problems = append(now.problems,
				f.name+" is no benchmark: update the list in tools/counts/instructions.go")
			continue
		}
		old, _ := kept.find(f.key())
		lowest, err := minInstructions(ctx, &binaries[i], s.benchmark, s.operations, old)
		switch {
		case errors.Is(err, errNoTrace):
			now.skips = append(now.skips, skip{unit: unitInstructions, reason: err.Error()})
			return
		case err != nil:
			now.problems = append(now.problems,
				fmt.Sprintf("the instructions of %s cannot be counted: %v", f.name, err))
			continue
		}
		f.value = lowest
		now.figures = append(now.figures, f)
	}
}

// minInstructions returns the lowest of at most maxTries counts, or the first that is as
// expected.
func minInstructions(ctx context.Context, b *testBinary, benchmark string, operations int,
	kept figure) (lowest float64, err error) {
	for try := range maxTries {
		n, err := steps(ctx, b, pattern(benchmark), operations)
		if err != nil {
			return 0, err
		}
		each := figure{value: float64(n) / float64(operations)}.settle().value
		if try == 0 || each < lowest {
			lowest = each
		}
		if _, differs := judge(kept, lowest); !differs {
			break
		}
	}
	return lowest, nil
}

// pattern returns the -test.bench argument that selects one benchmark.
func pattern(benchmark string) string {
	return "^" + strings.ReplaceAll("Benchmark"+benchmark, "/", "$/^") + "$"
}
