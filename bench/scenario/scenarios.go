package scenario

import (
	"fmt"
	"slices"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/dataplane"
	"wirepaxos/internal/topology"
	"wirepaxos/paxos/cluster"
)

// All returns every scenario, in the order in which `wirepaxos bench all` runs them.
func All() []*Scenario {
	return []*Scenario{
		latency(), peak(), curve(), sizes(), stages(), hops(), costs(), openLoop(),
		groups(), neighbours(), loss(), durable(), seals(), streams(), failover(), store(), micro(),
	}
}

// titles are the transports' display names.
var titles = map[string]string{"afxdp": "AF_XDP", "udp": "kernel UDP", "mem": "memory"}

// Suffixes for the name and series of a multicast configuration.
const (
	multicastName  = "-multicast"
	multicastTitle = ", multicast"
)

// defaults returns the trial that a scenario's configurations vary.
func (o *Options) defaults(transport string) trial { return trial{Config: o.cluster(transport)} }

// twice returns a configuration and the same with multicast.
func twice(name, series string, t trial) []*point {
	many := t
	many.Multicast = "true"
	return []*point{{name: name, series: series, trial: t},
		{name: name + multicastName, series: series + multicastTitle, trial: many}}
}

// ownFrames returns a configuration with a frame for each acceptor, as separate machines get them.
func ownFrames(name, series string, t trial) *point {
	t.Multicast = string(cluster.CastingApart)
	return &point{name: name + "-own-frames", series: series + ", a frame for each node", trial: t}
}

func latency() *Scenario {
	return &Scenario{
		Name: "latency", layouts: true,
		Title: "how long one value takes, from the client and back to it, with nothing else in flight",
		Short: "How long one value takes with nothing else in flight",
		Long: `One client has one value of 64 bytes in flight. It is measured over each transport, in two layouts:
packed (client and proposer on one loop, acceptors and learner on another), and a process for each
role. Each is measured again with multicast, where a message for several processes is sent once. The
packed layout is also measured with a frame for each acceptor, as separate machines get them.

Before each run an echo sends frames as long as an Accept of that value from loop to loop. It gives
the time of a hop. The floor is that of all hops that a value crosses, and the ratio is the median
latency over the floor.`,
		Example: "  wirepaxos bench latency\n" +
			"  wirepaxos bench latency --quick --transport mem,udp --json latency.json",
		points: func(o *Options) (points []*point) {
			for _, layout := range []string{rig.LayoutPacked, rig.LayoutProcessPerRole} {
				for _, t := range o.over(Transports...) {
					c := o.defaults(t)
					c.Layout, c.floor = layout, true
					name, series := t+"-"+layout, titles[t]+", "+layout
					points = append(points, twice(name, series, c)...)
					if layout == rig.LayoutPacked {
						points = append(points, ownFrames(name, series, c))
					}
				}
			}
			return points
		},
	}
}

func peak() *Scenario {
	return &Scenario{
		Name:  "peak",
		Title: "values/s with 4 clients of 512 outstanding values each, by how values are batched",
		Short: "How many values a second, by how they are batched",
		Long: `Four clients have 512 values of 64 bytes in flight each. There are three ways to batch them: the
values of a burst share an instance (batch instance); each value has its own instance (frame); each
value has its own instance and each message its own frame (off), as in the Kernel Paxos paper. Each is
measured again with multicast, and with a frame for each acceptor, as separate machines get them.`,
		Example: "  wirepaxos bench peak\n  wirepaxos bench peak --points 'afxdp|udp-off'",
		points: func(o *Options) (points []*point) {
			for _, batch := range []cluster.Batch{cluster.BatchInstance, cluster.BatchFrame,
				cluster.BatchOff} {
				for _, t := range o.over(Transports...) {
					c := o.defaults(t)
					c.Batch, c.Load.Clients, c.Load.Outstanding = batch, 4, 512
					name := t + "-" + string(batch)
					series := titles[t] + ", batch " + string(batch)
					points = append(points, twice(name, series, c)...)
					if batch != cluster.BatchOff { // where each has its own frame anyway
						points = append(points, ownFrames(name, series, c))
					}
				}
			}
			return points
		},
	}
}

func curve() *Scenario {
	return &Scenario{
		Name:  "curve",
		Title: "latency against throughput: more and more clients of one outstanding value each",
		x:     "clients", rounds: 3,
		Short: "Latency against throughput, with 1 to 256 clients",
		Long: `1, 2, 4, up to 256 clients have one value in flight each, of 64 and of 1000 bytes, as in figures 4
to 6 of the Kernel Paxos paper. Values of a burst share an instance, or every message has its own frame
as in the paper (batch off). Three runs of each point, unless --rounds says otherwise.`,
		Example: "  wirepaxos bench curve --out curve\n" +
			"  wirepaxos bench curve --quick --transport afxdp --points 64b",
		points: func(o *Options) (points []*point) {
			clients := []int{1, 2, 4, 8, 16, 32, 64, 128, 256}
			if o.Quick {
				clients = []int{1, 16, 256}
			}
			for _, n := range clients {
				for _, size := range []int{64, 1000} {
					for _, batch := range []cluster.Batch{cluster.BatchInstance, cluster.BatchOff} {
						if o.Quick && size == 1000 && batch == cluster.BatchOff {
							continue
						}
						points = append(points, curvePoints(o, n, size, batch)...)
					}
				}
			}
			return points
		},
	}
}

func curvePoints(o *Options, clients, size int, batch cluster.Batch) (points []*point) {
	for _, t := range o.over("afxdp", "udp") {
		c := o.defaults(t)
		c.Batch, c.Load.Clients, c.Load.Size = batch, clients, size
		pair := twice(fmt.Sprintf("%s-%s-%db-c%d", t, batch, size, clients),
			fmt.Sprintf("%s, %d B, batch %s", titles[t], size, batch), c)
		if t != "afxdp" || batch != cluster.BatchInstance {
			pair = pair[:1]
		}
		points = append(points, pair...)
	}
	return points
}

func sizes() *Scenario {
	return &Scenario{
		Name: "sizes", Title: "values of 1 byte to 64 KiB, 64 of them outstanding",
		x: "value_size", rounds: 3,
		Short: "Values of 1 byte to 64 KiB",
		Long: `One client has 64 values in flight, of 1, 64, 256, 1000, 1352, 4096, 16384 and 65536 bytes. Up to
1,372 bytes (1,344 over UDP and memory) a value fits a frame of Ethernet's 1,500; a larger one is sent
in fragments. Three runs of each point, unless --rounds says otherwise.`,
		Example: "  wirepaxos bench sizes\n  wirepaxos bench sizes --transport afxdp --points '1352|4096'",
		points: func(o *Options) (points []*point) {
			sizes := []int{1, 64, 256, 1000, 1352, 4096, 16384, 65536}
			if o.Quick {
				sizes = []int{1, 64, 1000, 1352, 65536}
			}
			for _, size := range sizes {
				for _, t := range o.over(Transports...) {
					c := o.defaults(t)
					c.Load.Outstanding, c.Load.Size = 64, size
					pair := twice(fmt.Sprintf("%s-%db", t, size), titles[t], c)
					if t != "afxdp" {
						pair = pair[:1]
					}
					points = append(points, pair...)
				}
			}
			return points
		},
	}
}

// stageSampling: one value in 16 is traced.
const stageSampling = 16

func stages() *Scenario {
	return &Scenario{
		Name: "stages", Title: "where a value's time goes, from role to role", rounds: 3,
		layouts: true,
		Short:   "Where a value's time goes, from role to role",
		Long: `One client has one value of 64 bytes in flight, in the packed layout and with a process for each
role; and 64 of them in the packed layout. One value in 16 is followed: from the client to the
proposer, which gives it an instance; to the acceptor that completes a quorum; to the learner that
delivers it; and back. Two roles that handle a value in one cycle of a loop do so at the same time.
Three runs of each point, unless --rounds says otherwise.`,
		Example: "  wirepaxos bench stages\n" +
			"  wirepaxos bench stages --transport afxdp --points packed --out stages",
		points: func(o *Options) (points []*point) {
			for _, kind := range []struct {
				layout      string
				outstanding int
			}{{rig.LayoutPacked, 1}, {rig.LayoutProcessPerRole, 1}, {rig.LayoutPacked, 64}} {
				for _, t := range o.over(Transports...) {
					c := o.defaults(t)
					c.Layout, c.Stages, c.Load.Outstanding = kind.layout, stageSampling,
						kind.outstanding
					points = append(points, &point{trial: c,
						name: fmt.Sprintf("%s-%s-o%d", t, kind.layout, kind.outstanding),
						series: fmt.Sprintf("%s, %s, %d outstanding", titles[t], kind.layout,
							kind.outstanding)})
				}
			}
			return points
		},
	}
}

func hops() *Scenario {
	return &Scenario{
		Name: "hops", layouts: true,
		Title: "who shares a process, and how many acceptors: hops and frames of a value, " +
			"and its latency",
		x: "acceptors", rounds: 3,
		Short: "What layouts and acceptors cost: hops, frames and latency",
		Long: `One client has one value of 64 bytes in flight, with 1 to 7 acceptors in each layout: packed;
proposers-apart (client and proposer have a process each); process-per-role; shared-nic (two processes
behind one MAC, AF_XDP only). Hops are the frames in a row from the client and back to it; frames are
all that are sent. Three runs of each point, unless --rounds says otherwise.`,
		Example: "  wirepaxos bench hops\n  wirepaxos bench hops --points 'packed|-a3'",
		points: func(o *Options) (points []*point) {
			acceptors := []int{1, 2, 3, 4, 5, 6, 7}
			if o.Quick {
				acceptors = []int{3, 7}
			}
			for _, n := range acceptors {
				for _, layout := range []string{rig.LayoutPacked, rig.LayoutProposersApart,
					rig.LayoutProcessPerRole, rig.LayoutSharedNIC} {
					points = append(points, hopPoints(o, n, layout)...)
				}
			}
			return points
		},
	}
}

func hopPoints(o *Options, acceptors int, layout string) (points []*point) {
	for _, t := range o.over("afxdp") {
		if layout == rig.LayoutSharedNIC && t != "afxdp" {
			continue
		}
		c := o.defaults(t)
		c.Layout, c.Acceptors = layout, acceptors
		pair := twice(fmt.Sprintf("%s-%s-a%d", t, layout, acceptors), titles[t]+", "+layout, c)
		if layout != rig.LayoutPacked && layout != rig.LayoutProcessPerRole {
			pair = pair[:1]
		}
		points = append(points, pair...)
	}
	return points
}

func costs() *Scenario {
	return &Scenario{
		Name:  "cpu",
		Title: "what values cost: context switches, system calls, CPU time, allocations, collections",
		x:     "clients",
		Short: "Context switches, system calls, CPU time and allocations of values",
		Long: `1, 2, 4 and 8 clients have one value of 64 bytes in flight each, as in the table of the Kernel Paxos
paper, where libpaxos had 7,000 to 12,000 context switches a second and Kernel Paxos about 150. The
counts are of all processes of the cluster and of the client; those of loops are of the threads that
poll.`,
		Example: "  wirepaxos bench cpu\n  wirepaxos bench cpu --idle spin --transport afxdp",
		points: func(o *Options) (points []*point) {
			clients := []int{1, 2, 4, 8}
			if o.Quick {
				clients = []int{1, 8}
			}
			for _, n := range clients {
				for _, t := range o.over(Transports...) {
					c := o.defaults(t)
					c.Load.Clients = n
					points = append(points, &point{name: fmt.Sprintf("%s-c%d", t, n),
						series: titles[t], trial: c})
				}
			}
			return points
		},
	}
}

func loss() *Scenario {
	return &Scenario{
		Name: "loss", Title: "what lost frames cost", x: "drop_percent",
		Short: "What it costs if up to a fifth of the frames are lost",
		Long: `One client has 1 and 64 values of 64 bytes in flight in the packed layout, while the lab's switch
drops 0, 0.1, 1, 5 and 20 % of all frames. With one value in flight the mean latency is the inverse of
the rate. Without root there is no switch, and nothing to measure.`,
		Example: "  wirepaxos bench loss\n  wirepaxos bench loss --transport afxdp --points o64",
		points: func(o *Options) (points []*point) {
			drops := []float64{0, 0.1, 1, 5, 20}
			if o.Quick {
				drops = []float64{0, 1, 5}
			}
			for _, outstanding := range []int{1, 64} {
				for _, drop := range drops {
					for _, t := range o.over("afxdp", "udp") {
						c := o.defaults(t)
						c.Load.Outstanding, c.Drop, c.needsLab = outstanding, drop/100, true
						points = append(points, &point{trial: c,
							name:   fmt.Sprintf("%s-o%d-%g", t, outstanding, drop),
							series: fmt.Sprintf("%s, %d outstanding", titles[t], outstanding)})
					}
				}
			}
			return points
		},
	}
}

func groups() *Scenario {
	return &Scenario{
		Name:  "groups",
		Title: "several groups side by side, each a cluster of its own with 64 outstanding values",
		x:     "groups",
		Short: "Several groups side by side: values/s of all together",
		Long: `1 to 4 groups run at the same time. Each has a client of its own with 64 values of 64 bytes under
way. They are measured in two ways: each group has its own processes and links; or one process runs all
groups, each on a loop with its own queue (AF_XDP) or UDP port. Where there are enough cores each loop
has one. Elsewhere the loops share the cores and sleep when there is nothing to do.`,
		Example: "  wirepaxos bench groups\n  wirepaxos bench groups --transport mem --idle yield",
		points: func(o *Options) (points []*point) {
			groups := []int{1, 2, 3, 4}
			if o.Quick {
				groups = []int{1, 2, 4}
			}
			for _, n := range groups {
				for _, t := range o.over(Transports...) {
					c := o.defaults(t)
					c.Load.Outstanding, c.apart = 64, n
					points = append(points, &point{name: fmt.Sprintf("%s-g%d", t, n),
						series: titles[t], trial: c})
					c.Groups, c.apart = n, 1
					if n > 1 {
						points = append(points, &point{name: fmt.Sprintf("%s-g%d-together", t, n),
							series: titles[t] + ", groups in one process", trial: c})
					}
				}
			}
			return points
		},
		notes: groupNotes,
	}
}

// groupNotes says what the figures of several groups show on this machine, and what they cannot.
func groupNotes(s *bench.Scenario) (notes []string) {
	largest := slices.MaxFunc(append(s.Points, bench.Point{}), func(a, b bench.Point) int {
		return a.Config.Groups - b.Config.Groups
	})
	cores, loops := len(topology.Usable(dataplane.Cores())), len(largest.Cores)
	if loops > cores {
		groups := largest.Config.Groups
		notes = append(notes, fmt.Sprintf("%d groups have %d loops, and there are %d cores: from "+
			"group %d on the loops share cores and sleep between values. So this shows what sharing "+
			"costs, and nothing of what more cores would give.", groups, loops, cores,
			cores*groups/loops+1))
	}
	return append(notes, "The loads of the groups begin some 10 ms after each other; the rate is "+
		"the sum of the rates of all.")
}
