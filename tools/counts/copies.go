package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// The passes that three replicas and a client make in user space over each byte that they deliver.
// The count is of all calls of runtime.memmove, the cipher, the checksum and the hash, so the code
// under test cannot forget one.
const (
	unitCopied      = "copied/byte"
	unitPasses      = "passes/byte"
	copiedTolerance = 0.1  // the kernel decides where a burst ends
	passesTolerance = 0.04 // less than half a pass
	copiesPackage   = "paxos/node"
	copiesValues    = 64 // of an operation of BenchmarkReplicas and BenchmarkDeployed
)

// pass is a reason to read bytes.
type pass int

const (
	copyPass pass = iota
	cipherPass
	checksumPass
	hashPass
	numPasses
)

// roles are in the order of roleOf in the tests of copiesPackage.
var roles = [...]struct {
	name  string
	nodes int
}{{"leader", 1}, {"follower", 2}, {"client", 1}}

// touched counts bytes by role and pass.
type touched [len(roles)][numPasses]int

// countCopies adds the copies of a cluster with jumbo frames, and the passes of each role of a
// cluster as deployed.
func countCopies(ctx context.Context, now *counts, binaries []testBinary) error {
	i := slices.IndexFunc(binaries, func(b testBinary) bool { return b.name == copiesPackage })
	if i < 0 {
		return errors.New(copiesPackage + " has no benchmarks: update tools/counts/copies.go")
	}
	for _, b := range []struct {
		name    string
		sizes   []int
		figures func(name string, n *touched, bytes int) []figure
	}{
		{"Replicas", []int{1000, 4096, 65536}, copiesOfAll},
		{"Deployed", []int{1000, 4096}, passesOfEach},
	} {
		for _, size := range b.sizes {
			benchmark := fmt.Sprint(b.name, "/", size)
			n, err := touchedBytes(ctx, &binaries[i], pattern(benchmark))
			if errors.Is(err, errNoTrace) {
				now.skips = append(now.skips, skip{unit: unitCopied, reason: err.Error()},
					skip{unit: unitPasses, reason: err.Error()})
				return nil
			} else if err != nil {
				return fmt.Errorf("the passes of %s cannot be counted: %w", benchmark, err)
			}
			now.figures = append(now.figures,
				b.figures(copiesPackage+"."+benchmark, &n, copiesValues*size)...)
		}
	}
	return nil
}

func copiesOfAll(name string, n *touched, bytes int) []figure {
	f := figure{name: name, unit: unitCopied, tolerance: copiedTolerance}
	for role := range roles {
		f.value += float64(n[role][copyPass]) / float64(bytes)
	}
	return []figure{f.settle()}
}

// passesOfEach returns for each role its passes, and the copies among them.
func passesOfEach(name string, n *touched, bytes int) (list []figure) {
	for role, r := range roles {
		all := figure{name: name + "/" + r.name, unit: unitPasses, tolerance: passesTolerance}
		for _, count := range n[role] {
			all.value += float64(count) / float64(bytes*r.nodes)
		}
		copies := figure{name: all.name, unit: unitCopied, tolerance: copiedTolerance,
			value: float64(n[role][copyPass]) / float64(bytes*r.nodes)}
		list = append(list, copies.settle(), all.settle())
	}
	return list
}
