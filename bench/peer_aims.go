package bench

import (
	"fmt"
	"slices"
	"strings"
)

// PeerAimsNote explains the figures of PeerAims, for people.
const PeerAimsNote = "Each cell has the median of the rounds' figures, its aim, and whether that " +
	"is held. A row begins with the outstanding values; \"better\" is the better transport for " +
	"that figure. The open loop offers half of etcd/raft's peak. The aims are for three replicas " +
	"on two cores."

// etcdSeries names the series that the performance targets are relative to.
const etcdSeries = "etcd/raft"

// openLoop is Config.Outstanding of an open loop.
const openLoop = 0

// BeyondFrame is a size of values that just exceeds a packet at an MTU of 1,500.
const BeyondFrame = 1400

// peerFigure is a figure of a run that has a target.
type peerFigure struct {
	of      func(*Run) float64
	isLeast bool // its bound is a minimum
	isTail  bool // stops of the machine can decide it
}

var (
	peerRate = peerFigure{of: (*Run).Rate, isLeast: true}
	peerP50  = peerFigure{of: medianUs}
	peerP99  = peerFigure{of: func(r *Run) float64 { return r.LatencyUs.P99 }, isTail: true}
)

// peerAim is a performance target for three replicas.
type peerAim struct {
	what        string
	figure      peerFigure
	outstanding int
	transport   string // "": the better transport
	versus      string // the figure is a ratio to this system; "": it is in milliseconds
	bounds      bySize
}

// bySize has a bound for each size of a value.
type bySize map[int]float64

// peerAims has the targets of each row of `bench peers`.
var peerAims = map[string][]peerAim{
	"deployed": {
		{"p50 / etcd/raft, better", peerP50, 1, "", etcdSeries, bySize{64: 0.6, 1000: 0.6}},
		{"p99 / etcd/raft, better", peerP99, 1, "", etcdSeries, bySize{1000: 1}},
		{"rate / etcd/raft, better", peerRate, 64, "", etcdSeries,
			bySize{64: 1.8, 1000: 1.5, BeyondFrame: 1.4, 4096: 1.3}},
		{"rate / etcd/raft, AF_XDP", peerRate, 64, "afxdp", etcdSeries, bySize{1000: 1.2}},
		{"rate / etcd/raft, better", peerRate, 1024, "", etcdSeries,
			bySize{64: 1.7, 1000: 1.4, BeyondFrame: 1.4, 4096: 1.4}},
		{"p50 / etcd/raft, better", peerP50, openLoop, "", etcdSeries, bySize{1000: 0.6}},
		{"p99 / etcd/raft, better", peerP99, openLoop, "", etcdSeries, bySize{1000: 1.1}},
	},
	"slow-disk": {{"p50 in ms, better", peerP50, 64, "", "", bySize{64: 1.3}}},
	"mtu1500": {
		{"rate / etcd/raft, better", peerRate, 64, "", etcdSeries,
			bySize{64: 3.5, 1000: 1.7, BeyondFrame: 1.7, 4096: 1.3}},
		// In copy mode each packet costs a softirq, so even the floor is slower than etcd/raft.
		{"rate / floor, AF_XDP", peerRate, 64, "afxdp", FloorSystem, bySize{4096: 0.8}},
	},
	"busy": {{"rate / etcd/raft, AF_XDP", peerRate, 1, "afxdp", etcdSeries, bySize{64: 1.5}}},
	"memory": {
		{"p50 / etcd/raft, AF_XDP", peerP50, 1, "afxdp", etcdSeries,
			bySize{64: 0.2, 1000: 0.22, 4096: 0.35, 65536: 0.8}},
		{"rate / floor, AF_XDP", peerRate, 64, "afxdp", FloorSystem,
			bySize{1000: 0.65, 4096: 0.75, 65536: 0.75}},
		{"rate / floor, UDP", peerRate, 64, "udp", FloorSystem,
			bySize{1000: 0.6, 4096: 0.55, 65536: 0.55}},
		{"rate / etcd/raft, better", peerRate, 64, "", etcdSeries,
			bySize{64: 4, 1000: 2.5, 4096: 1.8, 65536: 1.1}},
		{"rate / etcd/raft, better", peerRate, 1024, "", etcdSeries,
			bySize{64: 4, 1000: 2.5, 4096: 1.8}}, // 64 KiB never runs at this load
	},
}

// HasEchoAim reports whether a comparison measures the baseline latency (Run.Wire) before it runs a
// configuration.
func HasEchoAim(layout string, outstanding, size int) bool {
	return layout == "packed" && outstanding == 1 && size == 64
}

// InPeerAims is InPeerAimsOf for the row "memory".
func (p *Point) InPeerAims() bool { return p.InPeerAimsOf("memory") }

// InPeerAimsOf reports whether PeerAimsOf needs this configuration's results.
func (p *Point) InPeerAimsOf(row string) bool {
	return slices.ContainsFunc(peerAims[row], func(a peerAim) bool { return a.needs(p) })
}

// covers reports whether there is a bound for the load.
func (a *peerAim) covers(c *Config) bool {
	return c.Outstanding == a.outstanding && a.bounds[c.ValueSize] != 0
}

func (a *peerAim) needs(p *Point) bool {
	c := &p.Config
	switch {
	case !a.covers(c):
		return false
	case c.isOurs():
		return c.Layout == "replicas" && (a.transport == "" || c.Transport == a.transport)
	case c.System == FloorSystem:
		return a.versus == FloorSystem && c.Transport == a.transport
	}
	return p.Series == a.versus
}

// PeerAims is PeerAimsOf for the row "memory".
func PeerAims(scenarios []Scenario) []Aim { return PeerAimsOf("memory", scenarios) }

// PeerAimsOf returns the performance targets of a row of `bench peers`. Each scenario has one value
// size.
func PeerAimsOf(name string, scenarios []Scenario) (aims []Aim) {
	for _, row := range peerAims[name] {
		load := grouped(float64(row.outstanding))
		if row.outstanding == openLoop {
			load = "open loop"
		}
		for i := range scenarios {
			s := &scenarios[i]
			if !slices.ContainsFunc(s.Points, func(p Point) bool { return row.covers(&p.Config) }) {
				continue
			}
			size := s.Points[0].Config.ValueSize
			a := Aim{Row: load + ": " + row.what, ValueSize: size, Peer: row.versus,
				Bound: row.bounds[size], IsLeast: row.figure.isLeast}
			a.What = fmt.Sprintf("%d B, outstanding %s", size, a.Row)
			row.measure(&a, s.soundPoints())
			aims = append(aims, a)
		}
	}
	return aims
}

// measure fills in the ratios, if both sides have runs. It leaves out an open loop that did not
// keep up in some round.
func (a *peerAim) measure(aim *Aim, points []*Point) {
	figure := a.figure.of
	points = slices.DeleteFunc(points, func(p *Point) bool { return !a.needs(p) })
	points = slices.DeleteFunc(points, func(p *Point) bool {
		behind := p.roundsBehind() > 0
		if behind {
			aim.Behind = strings.TrimPrefix(aim.Behind+" and "+p.Name, " and ")
		}
		return behind
	})
	other := slices.IndexFunc(points, func(p *Point) bool { return !p.Config.isOurs() })
	aim.UDP = &Spread{}
	for _, p := range points {
		if other < 0 && a.versus != "" || !p.Config.isOurs() {
			continue
		}
		ratio := p.Over(func(r *Run) float64 { return figure(r) / 1e3 })
		if other >= 0 {
			ratio = Ratio(p, points[other], figure)
		}
		if p.Config.Transport == "udp" {
			*aim.UDP = ratio
		}
		if aim.Measured.N == 0 || ratio.N > 0 && ratio.Median > aim.Measured.Median == aim.IsLeast {
			aim.Measured = ratio
			if a.figure.isTail && other >= 0 {
				aim.StealPercent = max(p.Over(steal).Max, points[other].Over(steal).Max)
			}
		}
	}
}

// aimGrid returns the targets as a table with a column for each value size.
func aimGrid(aims []Aim) [][]string {
	var sizes []int
	for _, a := range aims {
		sizes = append(sizes, a.ValueSize)
	}
	slices.Sort(sizes)
	sizes = slices.Compact(sizes)
	rows := [][]string{{"outstanding: ratio"}}
	for _, size := range sizes {
		rows[0] = append(rows[0], grouped(float64(size))+" B")
	}
	for _, a := range aims {
		if a.Row != rows[len(rows)-1][0] {
			rows = append(rows, append([]string{a.Row}, make([]string, len(sizes))...))
		}
		format, sign, cell := decimals, "≤", a.verdict()
		if a.Peer == FloorSystem {
			format = percent
		}
		if a.IsLeast {
			sign = "≥"
		}
		if a.Measured.N > 0 {
			cell = fmt.Sprintf("%s (%s %s) %s%s", format(a.Measured.Median), sign,
				format(a.Bound), cell, stealRemark(a.StealPercent))
		}
		rows[len(rows)-1][1+slices.Index(sizes, a.ValueSize)] = cell
	}
	return rows
}
