package bench

import (
	"fmt"
	"slices"
)

// PeerAimsNote explains the figures of PeerAims, for people.
const PeerAimsNote = "Each cell has the median of the rounds' ratios, its aim, and whether that " +
	"is held. A row begins with the outstanding values; \"better\" is the better transport. The " +
	"aims are for three replicas on two cores."

// etcdSeries names the series that the performance targets are relative to.
const etcdSeries = "etcd/raft"

// peerAim is a performance target for three replicas, as a ratio to another system. With one value
// outstanding it is a maximum for the median latency, otherwise a minimum for values/s.
type peerAim struct {
	what        string
	outstanding int
	transport   string // "": the faster transport
	versus      string
	bounds      map[int]float64 // by the size of a value
}

var peerAims = []peerAim{
	{"p50 / etcd/raft, AF_XDP", 1, "afxdp", etcdSeries,
		map[int]float64{64: 0.2, 1000: 0.22, 4096: 0.35, 65536: 0.8}},
	{"rate / floor, AF_XDP", 64, "afxdp", FloorSystem,
		map[int]float64{1000: 0.65, 4096: 0.75, 65536: 0.75}},
	{"rate / floor, UDP", 64, "udp", FloorSystem,
		map[int]float64{1000: 0.6, 4096: 0.55, 65536: 0.55}},
	{"rate / etcd/raft, better", 64, "", etcdSeries,
		map[int]float64{64: 4, 1000: 2.5, 4096: 1.8, 65536: 1.1}},
	{"rate / etcd/raft, better", 1024, "", etcdSeries, // 64 KiB values never run at this load
		map[int]float64{64: 4, 1000: 2.5, 4096: 1.8}},
}

// HasEchoAim reports whether a comparison measures the baseline latency (Run.Wire) before it runs a
// configuration.
func HasEchoAim(layout string, outstanding, size int) bool {
	return layout == "packed" && outstanding == 1 && size == 64
}

// InPeerAims reports whether PeerAims needs this configuration's results.
func (p *Point) InPeerAims() bool {
	return slices.ContainsFunc(peerAims, func(a peerAim) bool { return a.needs(p) })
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

// PeerAims returns the performance targets against other systems. Each scenario has one value size.
func PeerAims(scenarios []Scenario) (aims []Aim) {
	for _, row := range peerAims {
		for i := range scenarios {
			s := &scenarios[i]
			if !slices.ContainsFunc(s.Points, func(p Point) bool { return row.covers(&p.Config) }) {
				continue
			}
			size := s.Points[0].Config.ValueSize
			a := Aim{Row: grouped(float64(row.outstanding)) + ": " + row.what, ValueSize: size,
				Peer: row.versus, Bound: row.bounds[size], IsLeast: row.outstanding > 1}
			a.What = fmt.Sprintf("%d B, outstanding %s", size, a.Row)
			row.measure(&a, s.soundPoints())
			aims = append(aims, a)
		}
	}
	return aims
}

// measure fills in the ratios, if both sides have runs.
func (a *peerAim) measure(aim *Aim, points []*Point) {
	figure := (*Run).Rate
	if !aim.IsLeast {
		figure = medianUs
	}
	points = slices.DeleteFunc(points, func(p *Point) bool { return !a.needs(p) })
	other := slices.IndexFunc(points, func(p *Point) bool { return !p.Config.isOurs() })
	aim.UDP = &Spread{}
	for _, p := range points {
		if other < 0 || !p.Config.isOurs() {
			continue
		}
		ratio := Ratio(p, points[other], figure)
		if p.Config.Transport == "udp" {
			*aim.UDP = ratio
		}
		if ratio.Median > aim.Measured.Median {
			aim.Measured = ratio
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
			cell = fmt.Sprintf("%s (%s %s) %s", format(a.Measured.Median), sign,
				format(a.Bound), cell)
		}
		rows[len(rows)-1][1+slices.Index(sizes, a.ValueSize)] = cell
	}
	return rows
}
