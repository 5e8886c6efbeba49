package core

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
)

const (
	minMTU, maxMTU = 1280, 9000

	// A round has roundBytes of values, within these bounds, and at least the outstanding ones.
	roundBytes      = 1 << 20
	minRoundValues  = 256
	maxRoundWindows = 16 // times the outstanding values

	// wireOverhead is what a packet takes of an Ethernet besides its payload: preamble, header,
	// checksum and gap.
	wireOverhead = 8 + 14 + 4 + 12
)

// Point is one configuration.
type Point struct {
	Size        int  `json:"value_size"`
	Key         bool `json:"key"` // frames are authenticated and encrypted
	Log         bool `json:"log"` // the replicas have a log, on a disk that takes no time
	Outstanding int  `json:"outstanding"`
	MTU         int  `json:"mtu"`
}

// Check returns an error that begins with the name of the flag that is out of range.
func (p Point) Check() error {
	switch {
	case p.Size < numberBytes || p.Size > paxos.MaxValueBytes:
		return fmt.Errorf("size %d: want %d to %d", p.Size, numberBytes, paxos.MaxValueBytes)
	case p.Outstanding < 1 || p.Outstanding > paxos.SessionSpan:
		return fmt.Errorf("outstanding %d: want 1 to %d", p.Outstanding, paxos.SessionSpan)
	case p.MTU < minMTU || p.MTU > maxMTU:
		return fmt.Errorf("mtu %d: want %d to %d", p.MTU, minMTU, maxMTU)
	}
	return nil
}

// roundValues returns the number of values in a round, a multiple of the outstanding ones.
func (p Point) roundValues() int {
	values := min(roundBytes/p.Size, max(maxRoundWindows*p.Outstanding, minRoundValues))
	return max(values/p.Outstanding, 1) * p.Outstanding
}

// Traffic is one direction of a node's port.
type Traffic struct {
	Packets float64 `json:"packets_per_value"`
	Bytes   float64 `json:"bytes_per_value"` // on the wire, with Ethernet's overhead
	Gbits   float64 `json:"gbit_per_s"`      // if the node's core is never idle
}

// Cost is what a value costs one node.
type Cost struct {
	Ns  float64 `json:"ns_per_value"`
	In  Traffic `json:"in"`
	Out Traffic `json:"out"`
}

// Result has the figures of a Point.
type Result struct {
	Point
	Values   int     `json:"values"` // of all timed rounds
	Leader   Cost    `json:"leader"`
	Follower Cost    `json:"follower"` // the busier one
	Client   Cost    `json:"client"`
	FloorNs  float64 `json:"floor_ns_per_value"`
	Ratio    float64 `json:"leader_to_floor"`
	Dropped  uint64  `json:"dropped_packets"` // by full ports
	Path     *Path   `json:"path,omitempty"`  // only with one outstanding value
}

// Measure runs warmup rounds and then times rounds, at least one of each. The Point must pass
// Check. In a CPU profile the samples have the labels size, key and role.
func Measure(ctx context.Context, p Point, m *Memory, warmup, rounds int) (r Result, err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer pprof.SetGoroutineLabels(ctx)
	ctx = pprof.WithLabels(ctx, pprof.Labels("size", strconv.Itoa(p.Size),
		"key", strconv.FormatBool(p.Key), "role", "setup"))
	pprof.SetGoroutineLabels(ctx)
	t, err := newTestbed(ctx, p, m)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, t.close()) }()
	if err := t.warmUp(ctx, p, warmup); err != nil {
		return r, err
	}
	if r, err = t.measure(ctx, p, rounds); err != nil {
		return r, err
	}
	t.label(ctx, -1)
	return r, t.verify()
}

// warmUp elects a leader and opens the links' windows. The replicas check every byte meanwhile.
func (t *testbed) warmUp(ctx context.Context, p Point, rounds int) (err error) {
	for _, h := range t.hosts {
		h.checker.allBytes = true
	}
	for i := 0; i < rounds && err == nil; i++ {
		err = errors.Join(ctx.Err(), t.round(p.roundValues()))
	}
	for _, h := range t.hosts {
		h.checker.allBytes = false
	}
	return err
}

func withRole(ctx context.Context, role string) context.Context {
	return pprof.WithLabels(ctx, pprof.Labels("role", role))
}

// label gives the hosts their roles in a CPU profile. Without a leader all have the labels of ctx.
func (t *testbed) label(ctx context.Context, leader int) {
	t.labels = ctx
	for _, h := range t.hosts {
		h.labels = ctx
	}
	if leader < 0 {
		return
	}
	t.labels = withRole(ctx, "nic")
	for _, h := range t.hosts {
		h.labels = withRole(ctx, "follower")
	}
	t.hosts[leader].labels = withRole(ctx, "leader")
	t.hosts[replicas].labels = withRole(ctx, "client")
}

func (t *testbed) measure(ctx context.Context, p Point, rounds int) (Result, error) {
	f := newFloor()
	leader, values, floorLabels := t.leader(), p.roundValues(), withRole(ctx, "floor")
	t.label(ctx, leader)
	var before [replicas + 1]dataplane.Counters
	for i, h := range t.hosts {
		before[i], h.spentNs = h.port.counters, 0
	}
	var ns [replicas + 1][]float64
	var floorNs []float64
	var path []*host
	if p.Outstanding == 1 {
		path = t.followPath(leader)
	}
	for range rounds {
		if err := errors.Join(ctx.Err(), t.round(values)); err != nil {
			return Result{}, err
		}
		for i, h := range t.hosts {
			ns[i], h.spentNs = append(ns[i], float64(h.spentNs)/float64(values)), 0
		}
		for _, h := range path {
			h.endRound(t.now - t.turnNs)
		}
		pprof.SetGoroutineLabels(floorLabels)
		floorNs = append(floorNs, f.measure()*float64(p.Size))
	}
	if leader < 0 || t.leader() != leader {
		return Result{}, bench.Failed("the leader changed during the run")
	}
	r := Result{Point: p, Values: rounds * values, FloorNs: lowerQuartile(floorNs)}
	packets := 0.0
	for i, h := range t.hosts {
		c := costOf(lowerQuartile(ns[i]), &before[i], &h.port.counters, r.Values)
		packets += c.Out.Packets
		r.Dropped += h.port.counters.RxDropped - before[i].RxDropped
		switch {
		case i == leader:
			r.Leader, r.Ratio = c, c.Ns/r.FloorNs
		case i == replicas:
			r.Client = c
		case c.Ns >= r.Follower.Ns:
			r.Follower = c
		}
	}
	r.Path = pathOf(path, packets)
	return r, nil
}

func lowerQuartile(list []float64) float64 { return quantile(list, 4) }

// quantile sorts a list, and returns the element that follows the lowest of so many parts.
func quantile(list []float64, parts int) float64 {
	slices.Sort(list)
	return list[len(list)/parts]
}

func costOf(ns float64, from, to *dataplane.Counters, values int) Cost {
	traffic := func(packets, payload uint64) Traffic {
		t := Traffic{Packets: float64(packets) / float64(values),
			Bytes: float64(payload+packets*wireOverhead) / float64(values)}
		if ns > 0 {
			t.Gbits = 8 * t.Bytes / ns
		}
		return t
	}
	return Cost{Ns: ns, In: traffic(to.RxFrames-from.RxFrames, to.RxBytes-from.RxBytes),
		Out: traffic(to.TxFrames-from.TxFrames, to.TxBytes-from.TxBytes)}
}
