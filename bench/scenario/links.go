package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/internal/wan"
	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
)

// linkCase is a network, a load, and their performance targets.
type linkCase struct {
	name              string // begins with its row
	net               wan.Net
	size, outstanding int
	rate              float64       // values/s of an open loop; 0: a closed one
	padding           uint          // bytes of a snapshot
	etcd              bool          // etcd/raft runs it too
	longer            time.Duration // added to Options.Duration in a steady run
	// during acts on the cluster under load, which ends when it returns; nil: a steady run
	during func(r *linkRun, ctx context.Context) error
	aims   func(t *aimTable)
}

const (
	mbit     = 1e6
	nearRTT  = 2 * time.Millisecond
	etcdName = "-etcd" // ends the name of a point of etcd/raft
)

// Links measures the rows in o.Rows, or all, over emulated links. peers names the program
// wirepaxos-peers; "" is the one beside this program. The error is as that of Run.
func Links(ctx context.Context, o Options, peers string) error {
	fill(&o.Duration, o.Quick, 2*time.Second, 500*time.Millisecond)
	fill(&o.Warmup, o.Quick, time.Second, 300*time.Millisecond)
	fill(&o.Rounds, o.Quick, 1, 1)
	cases, err := o.linkCases()
	if err != nil {
		return err
	}
	if slices.Contains(o.Transports, "mem") {
		return errors.New("transport mem has no links: use afxdp or udp")
	}
	if err := rig.NoLab(); err != nil {
		return fmt.Errorf("transport: only a lab has links: %w", err)
	}
	notes := []string{"The first table's values/s include the wait for the last answers. The " +
		"percentages count the values of the measured time."}
	peers, err = builtPeers(peers)
	if err != nil {
		return err
	}
	if peers == "" {
		alone := peersProgram + " is not beside this program, so wirepaxos runs alone: " +
			"`make peers` builds it"
		notes = append(notes, alone)
		fmt.Fprintln(o.Output, "note: "+alone)
	}
	o.Rows, o.Layout = nil, rig.LayoutReplicas
	return Run(ctx, o, []*Scenario{{
		Name: "links", Title: "three replicas over emulated links, with default settings",
		points: func(o *Options) (points []*point) {
			for _, k := range cases {
				points = append(points, k.points(o, peers)...)
			}
			return points
		},
		notes: func(s *bench.Scenario) []string {
			s.Aims = linkAims(s, cases)
			return notes
		},
	}})
}

// linkCases returns the cases of the rows that were asked for.
func (o *Options) linkCases() ([]linkCase, error) {
	all := slices.Concat(o.farCases(), o.rateCases(), o.faultCases(), o.outstandingCases())
	row := func(k linkCase) string { return strings.Split(k.name, "-")[0] }
	var rows []string
	for _, k := range all {
		if !slices.Contains(rows, row(k)) {
			rows = append(rows, row(k))
		}
	}
	for _, name := range o.Rows {
		if !slices.Contains(rows, name) {
			return nil, fmt.Errorf("rows %s does not exist: %s", name, strings.Join(rows, ", "))
		}
	}
	return slices.DeleteFunc(all, func(k linkCase) bool {
		return o.Rows != nil && !slices.Contains(o.Rows, row(k))
	}), nil
}

// few returns all of a list, or with --quick one of them.
func few[T any](o *Options, one T, all ...T) []T {
	if o.Quick {
		return []T{one}
	}
	return all
}

func (o *Options) farCases() (cases []linkCase) {
	var failovers []linkCase
	for _, ms := range few(o, 30, 1, 30, 80, 300) {
		k := linkCase{name: fmt.Sprintf("rtt-%dms", ms), size: 1024, outstanding: 1, etcd: true}
		k.net.Link.RTT = time.Duration(ms) * time.Millisecond
		k.aims = func(t *aimTable) {
			t.atMost("median write, round trips", 1.1,
				func(r *bench.Run) float64 { return r.LatencyUs.P50 / 1e3 / float64(ms) })
			t.atMost("elections", 0, figure(elections))
		}
		cases = append(cases, k)
		// The timeout in force is at least 3 probe timeouts, each a round trip and a millisecond.
		timeout := max(float64(rig.NewConfig().LeaderTimeout.Milliseconds()), 3*float64(ms+1))
		k.name, k.etcd, k.during = fmt.Sprintf("failover-%dms", ms), false, (*linkRun).stopLeader
		k.aims = func(t *aimTable) {
			t.atMost("ms to the next value", 1.5*timeout+6*float64(ms), figure(gapMs))
		}
		failovers = append(failovers, k)
	}
	return append(append(cases, failovers...), linkCase{
		name: "repeats-80ms", size: 1024, outstanding: 64,
		net: wan.Net{Link: netlab.Link{RTT: 80 * time.Millisecond}},
		aims: func(t *aimTable) {
			t.atMost("% of Accepts repeated", 1, figure(repeatedAccepts))
			t.atMost("% of values submitted again", 1, figure(repeatedValues))
		},
	})
}

func (o *Options) rateCases() (cases []linkCase) {
	// inFlight is several times what a link carries in a round trip.
	inFlight := map[int64]int{20: 256 << 10, 100: 512 << 10, 1000: 1 << 20}
	// share is the percentage of the leader's link that values take, on their way to two followers.
	share := func(k *linkCase) func(*bench.Run) float64 {
		return func(r *bench.Run) float64 {
			bits := 2 * 8 * float64(r.Values) * float64(k.size)
			return 100 * bits / (o.Duration + k.longer).Seconds() / float64(k.net.Link.Rate)
		}
	}
	var flows []linkCase
	for _, rate := range few[int64](o, 100, 20, 100, 1000) {
		for _, depth := range few(o, "shallow", "shallow", "deep") {
			link := netlab.Link{RTT: nearRTT, Rate: rate * mbit, Deep: depth == "deep"}
			for _, v := range []struct{ kib, share int }{{1, 70}, {64, 80}} {
				k := linkCase{name: fmt.Sprintf("rate-%dMbit-%s-%dKiB", rate, depth, v.kib),
					net: wan.Net{Link: link}, size: v.kib << 10, etcd: true,
					outstanding: inFlight[rate] / (v.kib << 10)}
				k.aims = func(t *aimTable) {
					t.atLeast("% of half the link", float64(v.share), share(&k))
					t.overEtcd(0.9, share(&k))
					t.atMost("% dropped", 3, figure(wan.Dropped))
				}
				cases = append(cases, k)
			}
			if rate != 100 {
				continue
			}
			// The values in flight can fill half of the deep queue. The flows need time to settle.
			k := linkCase{name: "cubic-100Mbit-" + depth, net: wan.Net{Link: link, Flow: true},
				size: 1024, outstanding: 512, etcd: true, longer: 3 * o.Duration}
			k.aims = func(t *aimTable) {
				t.atLeast("values, % of the link", 30, share(&k))
				t.atLeast("TCP flow, % of the link", 30, figure(wan.Flow)) // of 100 Mbit/s
			}
			flows = append(flows, k)
		}
	}
	return append(cases, flows...)
}

// faultCases returns the cases that change a link under load.
func (o *Options) faultCases() []linkCase {
	cases := []linkCase{{
		name: "follower-tenth", size: 4096, outstanding: 16, during: (*linkRun).slowFollower,
		net: wan.Net{Link: netlab.Link{RTT: 5 * time.Millisecond}},
		aims: func(t *aimTable) {
			t.atLeast("% of the rate before", 95, figure(keptRate))
			t.atMost("elections", 0, figure(elections))
		},
	}}
	for _, rtt := range few(o, nearRTT, nearRTT, 30*time.Millisecond) {
		k := linkCase{name: fmt.Sprint("snapshot-", rtt), size: 1024, outstanding: 1024, rate: 100,
			padding: uint(snapshotTime * o.Duration.Seconds() * snapshotRate / 8)}
		k.during = func(r *linkRun, ctx context.Context) error { return r.rejoin(ctx, rtt) }
		k.aims = func(t *aimTable) { t.atLeast("% of the link", 80, figure(snapshotShare)) }
		cases = append(cases, k)
		k.name, k.rate = k.name+"-writes", snapshotRate/2/8/1024
		k.aims = func(t *aimTable) {
			t.atMost("s to catch up", catchUpBound*o.Duration.Seconds(), figure(catchUpS))
		}
		cases = append(cases, k)
	}
	k := linkCase{name: "mtu-shrinks", size: 3900, outstanding: 16, during: (*linkRun).narrowPath,
		net:  wan.Net{Link: netlab.Link{RTT: nearRTT}},
		aims: func(t *aimTable) { t.atMost("ms without a value", 1000, figure(gapMs)) }}
	cases = append(cases, k)
	k.name, k.net.Link.MTU = fmt.Sprint("mtu-", narrowMTU), narrowMTU
	return append(cases, k)
}

func (o *Options) outstandingCases() (cases []linkCase) {
	loads := []int{16, 64, 256, 1024}
	// All runs measure equally long. Their Rate includes a last wait that grows with the load.
	values := func(r *bench.Run) float64 { return float64(r.Values) }
	for i, n := range loads {
		k := linkCase{name: fmt.Sprint("outstanding-", n), size: 4096, outstanding: n,
			etcd: !o.Quick}
		k.aims = func(t *aimTable) {
			best := 0.0
			for _, fewer := range loads[:i] {
				p := t.point(fmt.Sprintf("outstanding-%d-%s", fewer, t.transport))
				best = max(best, p.Over(values).Median)
			}
			if best > 0 {
				t.atLeast("% of the best rate with fewer", 90,
					func(r *bench.Run) float64 { return 100 * values(r) / best })
				t.aims[len(t.aims)-1].Other = nil // best is our own rate: no base for etcd/raft
			}
		}
		cases = append(cases, k)
	}
	return cases
}

// aimTable collects the targets of the cases over one transport.
type aimTable struct {
	scenario        *bench.Scenario
	name, transport string // of the current case
	aims            []bench.Aim
}

// linkAims returns the targets of all cases that were run.
func linkAims(s *bench.Scenario, cases []linkCase) []bench.Aim {
	t := &aimTable{scenario: s}
	for _, k := range cases {
		for _, t.transport = range Transports {
			t.name = k.name
			if t.point(k.name+"-"+t.transport).Name != "" {
				k.aims(t)
			}
		}
	}
	return t.aims
}

func (t *aimTable) point(name string) *bench.Point { return sound(t.scenario, name) }

func (t *aimTable) atLeast(what string, bound float64, of func(*bench.Run) float64) {
	t.atMost(what, bound, of)
	t.aims[len(t.aims)-1].IsLeast = true
}

func (t *aimTable) atMost(what string, bound float64, of func(*bench.Run) float64) {
	name := t.name + "-" + t.transport
	a := bench.Aim{What: name + ": " + what, Bound: bound, Measured: t.point(name).Over(of)}
	if other := t.point(t.name + etcdName); len(other.Runs) > 0 {
		a.Other = new(other.Over(of))
	}
	t.aims = append(t.aims, a)
}

// overEtcd adds a target for the minimum ratio of our figure to that of etcd/raft, if that ran.
func (t *aimTable) overEtcd(bound float64, of func(*bench.Run) float64) {
	name := t.name + "-" + t.transport
	if other := t.point(t.name + etcdName); other.Name != "" {
		t.aims = append(t.aims, bench.Aim{What: name + ": over " + etcdTitle, Bound: bound,
			IsLeast: true, Measured: bench.Ratio(t.point(name), other, of)})
	}
}

func figure(name string) func(*bench.Run) float64 {
	return func(r *bench.Run) float64 { return r.Figures[name] }
}
