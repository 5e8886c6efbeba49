package scenario

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/paxos/cluster"
)

// on runs all systems on a set of cores. It returns a scenario for each size, and one with the
// targets.
func (c *contest) on(ctx context.Context, set coreSet) (list []bench.Scenario, err error) {
	restore, err := set.confine()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, restore()) }()
	c.cores = set
	aims := bench.Scenario{Name: "peers-aims" + set.name, Command: c.Command,
		Title: "three replicas against etcd/raft and the floor" + set.title,
		Notes: []string{bench.PeerAimsNote}}
	for _, size := range c.Sizes {
		s, err := c.scenario(ctx, size)
		if err != nil {
			return nil, err
		}
		if len(s.Points) > 0 {
			list, aims.TookS = append(list, *s), aims.TookS+s.TookS
		}
	}
	aims.Aims = bench.PeerAims(list)
	if len(aims.Aims) > 0 && !c.Durable && !c.Encrypted && c.Acceptors == 3 {
		list = append(list, aims)
	}
	return list, nil
}

// scenario runs all systems with values of one size, round by round.
func (c *contest) scenario(ctx context.Context, size int) (*bench.Scenario, error) {
	s := &bench.Scenario{
		Name: "peers", X: "outstanding",
		Title:   fmt.Sprintf("wirepaxos and others in turn, %d-byte values, closed loop", size),
		Command: fmt.Sprintf("wirepaxos bench peers --size %d --mtu %d", size, c.MTU),
		Notes:   c.notes,
	}
	if size != c.Sizes[0] {
		s.Name = fmt.Sprintf("peers-%d", size)
	}
	if c.Durable {
		s.Name += "-durable"
		s.Command += " --durable"
	}
	if c.Aims {
		s.Command += " --aims"
	}
	s.Name, s.Title = s.Name+c.cores.name, s.Title+c.cores.title
	loads := c.outstandingOf(size)
	if !slices.Equal(loads, c.Outstanding) {
		s.Notes = append(slices.Clone(s.Notes),
			fmt.Sprintf("At most %d MiB of values are outstanding.", PeersMostBytes>>20))
	}
	began := time.Now()
	points, entrants := c.points(size)
	for round := 1; round <= c.Rounds; round++ {
		for _, i := range shuffled(points) {
			c.turn(ctx, entrants[i], &points[i], round)
			if err := context.Cause(ctx); err != nil {
				return nil, err
			}
			c.tellRun(&points[i], round)
		}
	}
	s.Points = points
	s.TookS = time.Since(began).Seconds()
	return s, nil
}

// points returns the configurations to measure with values of one size, and the entrant of each.
func (c *contest) points(size int) (points []bench.Point, entrants []*entrant) {
	for i := range c.entrants {
		e := &c.entrants[i]
		for _, outstanding := range c.outstandingOf(size) {
			p := bench.Point{Name: fmt.Sprintf("%s-%d", e.name, outstanding), Series: e.series,
				Config: e.config}
			p.Config.Outstanding, p.Config.ValueSize = outstanding, size
			if c.only.MatchString(p.Name) && (!c.Aims || p.InPeerAims()) {
				points, entrants = append(points, p), append(entrants, e)
			}
		}
	}
	return points, entrants
}

// shuffled returns a random order for a round. Points of one load stay together, since ratios are
// taken between them.
func shuffled(points []bench.Point) []int {
	order := rand.Perm(len(points))
	slices.SortStableFunc(order, func(a, b int) int {
		return points[a].Config.Outstanding - points[b].Config.Outstanding
	})
	return order
}

// turn performs one run and records its result or failure in the point.
func (c *contest) turn(ctx context.Context, e *entrant, p *bench.Point, round int) {
	c.made++
	one, err := e.run(ctx, p.Config.Outstanding, p.Config.ValueSize)
	if err != nil {
		c.failures++
		p.Failed = fmt.Sprintf("round %d: %v", round, err)
		return
	}
	run := one.Runs[0]
	run.Round = round
	if len(run.Problems) > 0 {
		c.failures++
	}
	p.Config, p.Unlike, p.Cores, p.Sockets = one.Config, one.Unlike, one.Cores, one.Sockets
	p.Runs = append(p.Runs, run)
}

// tellRun prints a progress line.
func (c *contest) tellRun(p *bench.Point, round int) {
	left := time.Duration(float64(time.Since(c.began)) / float64(c.made) * float64(c.of-c.made))
	what := "failed: " + p.Failed
	if n := len(p.Runs); n > 0 && p.Runs[n-1].Round == round {
		r := &p.Runs[n-1]
		what = r.Line()
		if len(r.Problems) > 0 {
			what += "; invalid: " + strings.Join(r.Problems, "; ")
		}
	}
	fmt.Fprintf(c.Output, "%3d of %d, %4.0f s left  round %d  %5d B  %-20s %5d outstanding  %s\n",
		c.made, c.of, left.Seconds(), round, p.Config.ValueSize, p.Series, p.Config.Outstanding,
		what)
}

// ownTrial is a run of wirepaxos. Its cluster file has the defaults, besides the mtu and max_value
// that links and values call for.
func (c *contest) ownTrial(transport, layout string, outstanding, size int) trial {
	o := Options{Duration: c.Duration, Warmup: c.Warmup, Layout: layout}
	t := o.defaults(transport)
	t.Load.Clients, t.Load.Outstanding, _ = spreadOver(outstanding)
	t.Load.Size, t.MTU, t.Bridge, t.Cores = size, c.MTU, true, c.cores.cores
	t.Load.Sampled, t.Encrypted, t.Acceptors = true, c.Encrypted, cmp.Or(c.Acceptors, 3)
	if c.Durable {
		t.Storage = cluster.StorageWAL
	}
	t.floor = !c.Durable && bench.HasEchoAim(layout, outstanding, size)
	return t
}

// own returns the entrant for wirepaxos on a transport, in a layout.
func (c *contest) own(transport, layout string) entrant {
	e := entrant{name: transport, series: titles[transport] + ", " + layout,
		config: bench.Config{System: "wirepaxos", Transport: transport, Layout: layout}}
	if layout != rig.LayoutPacked { // packed points keep the names that `bench compare` knows
		e.name += "-" + layout
	}
	e.run = func(ctx context.Context, outstanding, size int) (*bench.Point, error) {
		t := c.ownTrial(transport, layout, outstanding, size)
		r, err := t.try(ctx)
		if err != nil {
			return nil, err
		}
		return &bench.Point{Config: r.config, Runs: []bench.Run{r.run}, Cores: r.cores,
			Sockets: r.sockets}, nil
	}
	return e
}

// floor returns the baseline entrant: a fan-out over a transport, without the protocol.
func (c *contest) floor(transport string) entrant {
	e := entrant{name: transport + "-floor", series: titles[transport] + ", floor",
		config: bench.Config{System: bench.FloorSystem, Transport: transport}}
	e.run = func(ctx context.Context, outstanding, size int) (*bench.Point, error) {
		plan, err := c.ownTrial(transport, rig.LayoutReplicas, outstanding, size).Plan()
		if err != nil {
			return nil, err
		}
		cpu := bench.ReadCPUTimes()
		p, err := plan.Floor(ctx)
		if err != nil {
			return nil, err
		}
		p.Config.Layout, p.Config.Driver = plan.Layout, plan.Driver()
		p.Runs[0].StealPercent = bench.StealSince(cpu)
		if c.lab == nil {
			p.Config.MTU, p.Config.Joined = c.MTU, bench.JoinedByBridge
		}
		return p, nil
	}
	return e
}

// other returns the entrant for another system.
func (c *contest) other(program string, p listedPeer) entrant {
	return entrant{name: p.Name, series: p.Title, config: bench.Config{System: p.System},
		run: func(ctx context.Context, outstanding, size int) (*bench.Point, error) {
			args := []string{
				p.Name, "--outstanding", strconv.Itoa(outstanding), "--size", strconv.Itoa(size),
				"--duration", c.Duration.String(), "--warmup", c.Warmup.String(),
			}
			if c.lab == nil {
				args = append(args, "--mtu", strconv.Itoa(c.MTU))
			}
			if c.Durable {
				args = append(args, "--durable")
			}
			if c.Encrypted {
				args = append(args, "--encrypted")
			}
			args = append(args, "--acceptors", strconv.Itoa(c.Acceptors))
			return runPeer(ctx, program, args...)
		}}
}

// runPeer returns a point with one run, even if the run is invalid.
func runPeer(ctx context.Context, program string, args ...string) (*bench.Point, error) {
	text, failure := rig.Run(ctx, "", program, args...)
	var point bench.Point
	if err := json.Unmarshal(text, &point); err != nil || len(point.Runs) != 1 {
		if failure == nil {
			failure = fmt.Errorf("%s told no run: %w", program, err)
		}
		return nil, failure
	}
	return &point, nil
}
