package scenario

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos/cluster"
)

// comparison makes the scenarios of Peers.
type comparison struct {
	*PeersOptions
	program string
	only    *regexp.Regexp
	lab     error // why no lab can be built here; nil: it can
	notes   []string
	roles   string // our layout beside replicas; "": packed

	// of the scenarios that are being made
	row   peerRow
	peers []listedPeer // that can run it
	cores coreSet
}

const linksNote = "Every process has a network namespace and a veth pair of its own, with " +
	"offloads on, and TCP without pacing. A kernel bridge joins the replicas and their " +
	"client; the two processes of packed share one pair. CPU time is that of all processes, the " +
	"client included."

const segmentedNote = "In the rows that are segmented, the batches of TCP and UDP are cut into " +
	"packets of the MTU on their way, and the receiver joins them again (GRO). That charges " +
	"the sender for work that a NIC with segmentation offload does for free."

const floorNote = "The floor is a fan-out of the same bytes with no protocol and no key, over " +
	"the ports and links of the replicas. Packed sends fewer bytes, and can exceed it."

// openOutstanding limits the values in flight of an open loop.
const openOutstanding = 1024

// etcdSeries is the system whose peak sets the rate of the open loop of the aims.
const etcdSeries = "etcd/raft"

func (c *comparison) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.notes, text) {
		c.notes = append(c.notes, text)
	}
}

// noteNetwork notes what joins the processes, and what they check.
func (c *comparison) noteNetwork() {
	if c.lab != nil {
		c.note("all systems are on the loopback, where TCP has segments of 64 KiB and wirepaxos "+
			"packets of the MTU: %v", c.lab)
	} else {
		c.note(linksNote)
	}
	c.note("wirepaxos writes and checks the bytes of one value in %d, and checks the order of "+
		"all. Other systems and the floor check no bytes.", bench.SampleEvery)
}

// plan returns a scenario for each set of cores, row and size. Those with the aims come last.
func (c *comparison) plan(list []listedPeer, sets []coreSet) (all []*Scenario, err error) {
	c.noteNetwork()
	rows, _ := c.rows() // they are checked
	var aims []*Scenario
	for _, c.cores = range sets {
		for _, c.row = range rows {
			if c.row.durable && sys.Volatile(os.TempDir()) {
				err := fmt.Errorf("durable: %s is in memory, where nothing is durable: set TMPDIR "+
					"to a directory on a disk", os.TempDir())
				if !c.Aims || c.Rows != nil {
					return nil, err
				}
				c.note("the aims on disk are left out: --%v", err)
				continue
			}
			if c.row.segmented && c.lab != nil {
				return nil, fmt.Errorf("rows %s: it needs links of its own: %w", c.row.name, c.lab)
			}
			if c.row.segmented {
				c.note(segmentedNote)
			}
			if err := c.choose(list); err != nil {
				return nil, err
			}
			closed, open := c.scenarios()
			all = slices.Concat(all, closed, open)
			if !c.Aims {
				open = nil // their rate is not that of the aims
			}
			aims = append(aims, c.aims(slices.Concat(closed, open))...)
		}
	}
	switch {
	case len(all) == 0 && c.Points != "":
		return nil, c.noSuchPoint()
	case len(all) == 0:
		return nil, errors.New(
			"aims: there is none for this --size and --outstanding: leave them out")
	}
	return append(all, aims...), nil
}

func (c *comparison) noSuchPoint() error {
	return fmt.Errorf("points %s: no point has such a name: they are like "+
		"udp-replicas-64, udp-floor-64 and etcd-64", c.Points)
}

// choose selects the other systems of a row. An unavailable one is noted, or is an error if it was
// requested by name.
func (c *comparison) choose(list []listedPeer) error {
	var names []string
	c.peers = nil
	for _, p := range list {
		names = append(names, p.Name)
		asked, missing := slices.Contains(c.Peers, p.Name), p.Missing
		if c.row.durable && p.Durable == "" {
			missing = cmp.Or(missing, "it is run in memory only")
		}
		if c.row.encrypted && !p.TLS {
			missing = cmp.Or(missing, "it has no TLS")
		}
		switch {
		case len(c.Peers) > 0 && !asked || c.row.writeTime > 0:
		case missing != "" && asked:
			return fmt.Errorf("peers %s: %s", p.Name, missing)
		case missing != "":
			c.note("%s is not in the comparison: %s", p.Title, missing)
		default:
			c.peers = append(c.peers, p)
		}
	}
	for _, name := range c.Peers {
		if !slices.Contains(names, name) {
			return fmt.Errorf("peers %s: no such peer: there are %s", name,
				strings.Join(names, ", "))
		}
	}
	return nil
}

// named returns a scenario of the present row and cores, without points.
func (c *comparison) named(name, title string) *Scenario {
	switch {
	case c.Durable:
		name += "-durable"
	case (c.Aims || c.Rows != nil) && c.row.name != "memory":
		name += "-" + c.row.name
	}
	return &Scenario{Name: name + c.cores.name, Title: fmt.Sprintf("%s, %s, MTU %d%s", title,
		c.row.title, cmp.Or(c.row.mtu, c.MTU), c.cores.title)}
}

// scenarios returns the closed and the open loops of a row, one for each size that has points.
func (c *comparison) scenarios() (closed, open []*Scenario) {
	for _, size := range c.Sizes {
		suffix := ""
		if size != c.Sizes[0] {
			suffix = fmt.Sprint("-", size)
		}
		points := slices.DeleteFunc(c.points(size, c.outstandingOf(size)), func(p *point) bool {
			return !c.only.MatchString(p.name) || c.Aims && !c.inAims(p)
		})
		if len(points) == 0 {
			continue
		}
		if slices.ContainsFunc(points, func(p *point) bool { return p.system == floorSystem{} }) {
			c.note(floorNote)
		}
		s := c.named("peers"+suffix, fmt.Sprintf("%d-byte values, closed loop", size))
		s.x = "outstanding"
		closed = append(closed, c.withPoints(s, points, nil))
		offered := c.openPoints(size, points)
		if c.Open || c.Aims && slices.ContainsFunc(offered, func(p *point) bool {
			return p.series == etcdSeries && c.inAims(p)
		}) {
			s := c.named("peers-open"+suffix, fmt.Sprintf("%d-byte values, open loop", size))
			open = append(open, c.withPoints(s, offered, points))
		}
	}
	return closed, open
}

// inAims reports whether PeersOptions.Aims runs a point. As deployed the floor has no aim, and runs
// under one load only.
func (c *comparison) inAims(p *point) bool {
	load := &p.measured.Config
	return p.measured.InPeerAimsOf(c.row.name) || c.row.name == "deployed" &&
		load.System == bench.FloorSystem && load.Outstanding == 64 && load.ValueSize == 1000
}

// openPoints returns a point for each system of some closed loops. The floor and libpaxos have no
// open loop.
func (c *comparison) openPoints(size int, closed []*point) []*point {
	limit := PeersOptions{Outstanding: []int{openOutstanding}}
	return slices.DeleteFunc(c.points(size, limit.outstandingOf(size)), func(p *point) bool {
		p.name, p.measured.Config.Outstanding = p.name[:strings.LastIndex(p.name, "-")], 0
		return p.system == floorSystem{} || p.name == "libpaxos" ||
			!slices.ContainsFunc(closed, func(q *point) bool { return q.series == p.series })
	})
}

// withPoints completes a scenario. If there are closed loops, its points are offered half of a
// peak of those.
func (c *comparison) withPoints(s *Scenario, points, closed []*point) *Scenario {
	cores := c.cores
	s.points, s.shuffles = func(*Options) []*point { return slices.Clone(points) }, true
	s.run = func(ctx context.Context, r *runner, out *bench.Scenario) error {
		out.Notes = slices.Concat(c.notes, cores.caveats())
		if closed != nil && len(points) > 0 {
			out.Notes = slices.Insert(out.Notes, 0, c.offerHalf(points, closed))
		}
		restore, err := cores.confine()
		if err != nil {
			return err
		}
		out.Points = r.measure(ctx, points, c.Rounds)
		return restore()
	}
	return s
}

// offerHalf sets the rate of the open loops, and returns a note about it. The rate is half of the
// slowest system's peak, or for the aims half of etcd/raft's.
func (c *comparison) offerHalf(open, closed []*point) string {
	peaks := map[string]float64{}
	for _, p := range closed {
		peaks[p.series] = max(peaks[p.series], p.measured.Sound().Over((*bench.Run).Rate).Median)
	}
	base := slices.MinFunc(open,
		func(a, b *point) int { return cmp.Compare(peaks[a.series], peaks[b.series]) }).series
	_, hasEtcd := peaks[etcdSeries]
	if c.Aims && hasEtcd {
		base = etcdSeries
	}
	for _, p := range open {
		p.offer(peaks[base]/2, base+" has no run")
	}
	return fmt.Sprintf("%.0f values/s are due at random times: half of the peak of %s in the "+
		"closed loops above, where each answer frees the next value. All systems get this rate, "+
		"so compare their latencies. A latency counts from when the value was due.",
		peaks[base]/2, base)
}

// aims returns the scenario that judges a row's scenarios, if they have aims.
func (c *comparison) aims(list []*Scenario) []*Scenario {
	row := c.row.name
	judge := func() []bench.Aim {
		measured := make([]bench.Scenario, len(list))
		for i, s := range list {
			for _, p := range s.points(nil) {
				measured[i].Points = append(measured[i].Points, p.measured)
			}
		}
		return bench.PeerAimsOf(row, measured)
	}
	if c.Acceptors != 3 || len(judge()) == 0 {
		return nil
	}
	s := c.named("peers-aims", "three replicas")
	s.run = func(_ context.Context, _ *runner, out *bench.Scenario) error {
		out.Aims, out.Notes = judge(), []string{bench.PeerAimsNote}
		return nil
	}
	return []*Scenario{s}
}

// points returns every system under each load, with values of one size.
func (c *comparison) points(size int, loads []int) (points []*point) {
	add := func(name, series string, y system, config bench.Config) {
		for _, n := range loads {
			t := c.trial(cmp.Or(config.Transport, "udp"), config.Layout, n, size)
			config.Outstanding, config.ValueSize = n, size
			points = append(points, &point{name: fmt.Sprint(name, "-", n), series: series, trial: t,
				system: y, measured: bench.Point{Series: series, Config: config}})
		}
	}
	transports := []string{"afxdp", "udp"}
	if c.lab != nil {
		transports = transports[1:]
	}
	for _, layout := range []string{rig.LayoutReplicas, cmp.Or(c.roles, rig.LayoutPacked)} {
		for _, t := range transports {
			// Packed points keep the names that `bench compare` knows.
			add(strings.TrimSuffix(t+"-"+layout, "-packed"), titles[t]+", "+layout, nil,
				bench.Config{System: "wirepaxos", Transport: t, Layout: layout})
		}
	}
	for _, t := range transports {
		if c.row.writeTime == 0 {
			add(t+"-floor", titles[t]+", floor", floorSystem{},
				bench.Config{System: bench.FloorSystem, Transport: t})
		}
	}
	for _, p := range c.peers {
		y := &peerSystem{program: c.program, name: p.Name}
		if c.lab == nil {
			y.flags = []string{"--mtu", fmt.Sprint(cmp.Or(c.row.mtu, c.MTU))}
		}
		if c.row.segmented {
			y.flags = append(y.flags, "--segmented")
		}
		add(p.Name, p.Title, y, bench.Config{System: p.System})
	}
	return points
}

// trial describes a run of any system. The cluster file of wirepaxos has the defaults, besides the
// mtu and max_value that links and values call for.
func (c *comparison) trial(transport, layout string, outstanding, size int) trial {
	o := Options{Layout: cmp.Or(layout, rig.LayoutReplicas)}
	o.Duration, o.Warmup = c.times(c.row)
	t := o.defaults(transport)
	t.Load.Clients, t.Load.Outstanding, _ = spreadOver(outstanding)
	t.Load.Size, t.Load.Sampled, t.Acceptors = size, true, cmp.Or(c.Acceptors, 3)
	t.MTU, t.Bridge, t.Cores = cmp.Or(c.row.mtu, c.MTU), true, c.cores.cores
	t.Encrypted, t.WriteTime, t.neighbours = c.row.encrypted, c.row.writeTime, c.row.busy
	t.Segmented = c.row.segmented
	if c.row.durable {
		t.Storage = cluster.StorageWAL
	}
	t.floor = !c.row.durable && bench.HasEchoAim(layout, outstanding, size)
	return t
}

// selfContained is a system whose load starts and stops its processes.
type selfContained struct{}

func (selfContained) start(context.Context, *trial) error { return nil }
func (selfContained) stop() error                         { return nil }

// floorSystem is the baseline: a fan-out without the protocol.
type floorSystem struct{ selfContained }

func (floorSystem) load(ctx context.Context, p *point) (*bench.Point, error) {
	plan, err := p.trial.Plan()
	if err != nil {
		return nil, err
	}
	cpu := bench.ReadCPUTimes()
	one, err := plan.Floor(ctx)
	if err != nil {
		return nil, err
	}
	c := &one.Config
	c.Layout, c.Driver, c.Storage = plan.Layout, plan.Driver(), string(p.trial.Storage)
	one.Runs[0].StealPercent = bench.StealSince(cpu)
	if rig.NoLab() == nil {
		c.MTU, c.Joined = p.trial.MTU, bench.JoinedByBridge
		c.Segmented = p.trial.Segmented
	}
	return one, nil
}

// peerSystem is another system, which the program wirepaxos-peers runs.
type peerSystem struct {
	selfContained
	program, name string
	flags         []string // about its network
}

// load returns a run even if it is invalid.
func (y *peerSystem) load(ctx context.Context, p *point) (*bench.Point, error) {
	t, l := &p.trial, &p.trial.Load
	args := strings.Fields(fmt.Sprintf("%s --outstanding %d --size %d --duration %v --warmup %v "+
		"--rate %v --acceptors %d --durable=%v --encrypted=%v", y.name, l.Clients*l.Outstanding,
		l.Size, l.Duration, l.Warmup, l.Rate, t.Acceptors, t.Storage == cluster.StorageWAL,
		t.Encrypted))
	text, failure := rig.Run(ctx, "", y.program, append(args, y.flags...)...)
	one := &bench.Point{}
	if err := json.Unmarshal(text, one); err != nil || len(one.Runs) != 1 {
		return nil, cmp.Or(failure, fmt.Errorf("%s told no run: %w", y.program, err))
	}
	return one, nil
}
