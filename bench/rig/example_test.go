//go:build system || long

package rig_test

import (
	"context"
	"fmt"

	"wirepaxos/bench/rig"
	"wirepaxos/paxos/cluster"
)

// A whole cluster in this process, without root or a network: three acceptors, a proposer, a
// learner and a client that submits a thousand values.
func Example() {
	ctx := context.Background()
	c := rig.NewConfig()
	c.Transport, c.Idle = cluster.TransportMem, cluster.IdleBlock
	c.Load.Values, c.Load.Duration, c.Load.Warmup = 1000, 0, 0

	r, err := rig.Start(ctx, c)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer r.Stop()
	if err := r.Load(ctx); err != nil {
		fmt.Println(err)
		return
	}
	report, err := r.Check(ctx)
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(report.Values, "values, lost", report.Lost, "problems", report.Problems)
	// Output: 1000 values, lost 0 problems []
}
