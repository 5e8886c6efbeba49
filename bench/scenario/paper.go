package scenario

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"wirepaxos/bench/rig"
	"wirepaxos/internal/ratio"
	"wirepaxos/paxos/cluster"
)

// PaperOptions configure the experiment of the Kernel Paxos paper. Zero fields select defaults.
type PaperOptions struct {
	Options        // without the fields about transports, layouts and the store
	Clients []int  // the loads: so many clients with one value in flight each
	Size    int    // bytes of a value
	Batch   string // as the cluster file has it
	Binary  string // as in PeersOptions
}

// These defaults keep the experiment at about five minutes.
const paperDuration, paperWarmup = 250 * time.Millisecond, 200 * time.Millisecond

// loopsOf is the number of loops in each layout, the client's included.
var loopsOf = map[string]int{rig.LayoutProcessPerRole: 6, rig.LayoutReplicas: 4,
	rig.LayoutPacked: 2}

// Paper measures latency against throughput in memory as clients are added. It is the comparison of
// Peers with pinned roles, etcd/raft and libpaxos. Errors are as those of Run.
func Paper(ctx context.Context, o PaperOptions) error {
	c, err := o.comparison()
	if err != nil {
		return err
	}
	var list []listedPeer
	c.program, err = findPeers(ctx, o.Binary, o.Output)
	if err == nil {
		list, err = listPeers(ctx, c.program)
	}
	if err != nil && (o.Binary != "" || ctx.Err() != nil) {
		return cmp.Or(context.Cause(ctx), err)
	}
	if err != nil {
		c.note("etcd/raft and libpaxos are not in the comparison: %v", err)
	}
	s, err := o.scenario(c, list)
	if err != nil {
		return err
	}
	return c.run(ctx, []*Scenario{s})
}

// comparison checks the options, fills in defaults, and returns a comparison on all cores.
func (o *PaperOptions) comparison() (*comparison, error) {
	fill(&o.Rounds, o.Quick, ratio.Rounds, 1)
	fill(&o.Duration, o.Quick, paperDuration, quickDuration)
	fill(&o.Warmup, o.Quick, paperWarmup, quickWarmup)
	o.Batch = cmp.Or(o.Batch, string(cluster.BatchInstance))
	switch cluster.Batch(o.Batch) {
	case cluster.BatchInstance, cluster.BatchFrame, cluster.BatchOff:
	default:
		return nil, fmt.Errorf("batch %s: want instance, frame or off", o.Batch)
	}
	if len(o.Clients) == 0 {
		o.Clients = []int{1, 4, 16, 64, 256}
	}
	for _, n := range o.Clients {
		if n < 1 || n > ownMaxOutstanding {
			return nil, fmt.Errorf("clients %d: want 1 to %d", n, ownMaxOutstanding)
		}
	}
	peers := &PeersOptions{Quick: o.Quick, Rounds: o.Rounds, Duration: o.Duration, Warmup: o.Warmup,
		Outstanding: o.Clients, Sizes: []int{cmp.Or(o.Size, 64)}, MTU: minPeersMTU,
		Points: o.Points, JSON: o.JSON, Out: o.Out, Command: o.Command, Output: o.Output}
	c, sets, err := newComparison(peers)
	if err == nil {
		c.cores = sets[0]
	}
	return c, err
}

// scenario returns the experiment with those of the listed systems that belong to it.
func (o *PaperOptions) scenario(c *comparison, list []listedPeer) (*Scenario, error) {
	err := c.choose(slices.DeleteFunc(list,
		func(p listedPeer) bool { return p.Name != "etcd" && p.Name != "libpaxos" }))
	if err != nil {
		return nil, err
	}
	size, cores, roles := c.Sizes[0], len(c.cores.cores), rig.LayoutProcessPerRole
	if cores < loopsOf[roles] {
		c.note("A pinned process for each role takes %d cores, and this run has %d: the layout "+
			"packed stands in. It has fewer hops than the other systems and the floor.",
			loopsOf[roles], cores)
		roles = rig.LayoutPacked
	}
	c.roles = roles
	points := slices.DeleteFunc(c.points(size, c.outstandingOf(size)),
		func(p *point) bool { return !c.only.MatchString(p.name) })
	if len(points) == 0 {
		return nil, c.noSuchPoint()
	}
	for _, p := range points {
		t := &p.trial
		t.Load.Clients, t.Load.Outstanding = t.Load.Outstanding, 1
		t.Batch = cluster.Batch(o.Batch)
		t.floor = t.Layout == roles && t.Load.Clients == 1
		if err := c.describe(p); err != nil {
			return nil, err
		}
	}
	c.note("Each client has one value outstanding, and all clients share a process. wirepaxos "+
		"has batch %s; --batch off is as in the paper. Other systems are not pinned.", o.Batch)
	c.note(`The floor is a fan-out with no protocol, on the links and cores of the replicas. ` +
		`The column "echo µs" is a bare echo over the hops of that row's layout.`)
	c.noteNetwork()
	return c.withPoints(&Scenario{Name: "paper", x: "outstanding", Title: fmt.Sprintf(
		"latency against throughput as clients are added, in memory%s", c.cores.title)},
		points, nil), nil
}

// describe completes a point's series for the legend, and notes the cores of our own loops.
func (c *comparison) describe(p *point) error {
	if p.system == (floorSystem{}) {
		p.series += " of the replicas"
	}
	plan, err := p.trial.Plan()
	if err != nil || p.system != nil {
		return err
	}
	pinned, how := "pinned", "each loop spins on a core of its own"
	if loops := loopsOf[plan.Layout]; len(c.cores.cores) < loops {
		pinned = "unpinned"
		how = fmt.Sprintf("%d loops share the cores, and sleep when idle", loops)
	}
	p.series = "wirepaxos, " + p.series + ", " + pinned
	c.note("Layout %s: %s: %s.", plan.Layout, how, strings.ReplaceAll(plan.String(), "\n  ", "; "))
	return nil
}
