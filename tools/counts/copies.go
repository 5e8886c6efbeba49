package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// The bytes that three replicas and a client copy in user space for each byte that they deliver.
// The count is of all calls of runtime.memmove, so the code under test cannot forget a copy.
const (
	unitCopied      = "copied/byte"
	copiedTolerance = 0.1 // the kernel decides where a burst ends
	copiesPackage   = "paxos/node"
	copiesValues    = 64 // of an operation of BenchmarkReplicas
)

// countCopies adds the figure for each size of values.
func countCopies(ctx context.Context, now *counts, binaries []testBinary) error {
	i := slices.IndexFunc(binaries, func(b testBinary) bool { return b.name == copiesPackage })
	if i < 0 {
		return errors.New(copiesPackage + " has no benchmarks: update tools/counts/copies.go")
	}
	for _, size := range []int{1000, 4096, 65536} {
		benchmark := fmt.Sprint("Replicas/", size)
		n, err := copiedBytes(ctx, &binaries[i], pattern(benchmark))
		if errors.Is(err, errNoTrace) {
			now.skips = append(now.skips, skip{unit: unitCopied, reason: err.Error()})
			return nil
		} else if err != nil {
			return fmt.Errorf("the copies of %s cannot be counted: %w", benchmark, err)
		}
		f := figure{name: copiesPackage + "." + benchmark, unit: unitCopied,
			value: float64(n) / float64(copiesValues*size), tolerance: copiedTolerance}
		now.figures = append(now.figures, f.settle())
	}
	return nil
}
