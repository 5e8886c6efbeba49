package bench

import (
	"fmt"
	"slices"
)

// PeerAimsNote explains the figures of PeerAims, for people.
const PeerAimsNote = "A ratio is wirepaxos' figure over that of the best other system in the " +
	"same round. The aims are for AF_XDP on two cores. The echo sends frames as long as an " +
	"Accept over as many hops, with no protocol."

// peerAims bound our figure over that of the best other system: the median latency from above with
// one value outstanding, else values/s from below.
var peerAims = []struct {
	layout      string
	outstanding int
	bounds      [3]float64 // for 64 bytes, for 1,000, and from 4,096 on
}{
	{"replicas", 1, [3]float64{0.5, 0.5, 0.7}},
	{"replicas", 64, [3]float64{3, 2, 1.5}},
	{"replicas", 1024, [3]float64{3, 2, 1.5}},
	{"packed", 64, [3]float64{9, 4, 3}},
	{"packed", 1024, [3]float64{12, 4, 3}},
}

// The aims of the median latency where HasEchoAim says so.
const (
	aimPackedUs   = 7.5
	aimPackedEcho = 1.7
)

// HasEchoAim reports whether the aims of a point need the floor of an echo.
func HasEchoAim(layout string, outstanding, size int) bool {
	return layout == "packed" && outstanding == 1 && size == 64
}

// PeerAims returns the aims of comparisons with other systems, each of values of one size.
func PeerAims(scenarios []Scenario) (aims []Aim) {
	for _, row := range peerAims {
		for i := range scenarios {
			s := &scenarios[i]
			size := s.Points[0].Config.ValueSize
			column := slices.Index([]int{64, 1000, 4096}, min(size, 4096))
			if column < 0 {
				continue
			}
			what, figure, best := "values/s", (*Run).Rate, (*Run).Rate
			if row.outstanding == 1 {
				what, figure, best = "p50", medianUs, perMedianUs
			}
			ours := &Point{Config: Config{Outstanding: row.outstanding}}
			peer := bestPeer(ours, s.soundPoints(), best)
			if peer == nil {
				continue
			}
			a := Aim{What: what + ", ratio", Peer: peer.Series, Bound: row.bounds[column],
				IsLeast: row.outstanding > 1}
			aims = append(aims, s.aimOver(a, row.layout, row.outstanding,
				func(p *Point) Spread { return Ratio(p, peer, figure) }))
		}
	}
	for i := range scenarios {
		s := &scenarios[i]
		if !slices.ContainsFunc(s.Points, func(p Point) bool {
			return HasEchoAim(p.Config.Layout, p.Config.Outstanding, p.Config.ValueSize)
		}) {
			continue
		}
		aims = append(aims, s.aimOver(Aim{What: "p50, µs", Bound: aimPackedUs}, "packed", 1,
			func(p *Point) Spread { return p.Over(medianUs) }),
			s.aimOver(Aim{What: "p50, ratio", Peer: "the echo", Bound: aimPackedEcho}, "packed", 1,
				overEcho))
	}
	return aims
}

// overEcho returns the median latency over the floor, of the runs that have one.
func overEcho(p *Point) Spread {
	var ratios []float64
	for i := range p.Runs {
		if wire := p.Runs[i].Wire; wire != nil {
			ratios = append(ratios, wire.RatioFloor)
		}
	}
	return SpreadOf(ratios)
}

// aimOver completes an aim with a figure of our points in a layout, over both transports.
func (s *Scenario) aimOver(a Aim, layout string, outstanding int, figure func(*Point) Spread) Aim {
	a.What = fmt.Sprintf("%s, %s B, %s outstanding: %s", layout,
		grouped(float64(s.Points[0].Config.ValueSize)), grouped(float64(outstanding)), a.What)
	a.UDP = &Spread{}
	for _, p := range s.soundPoints() {
		switch c := &p.Config; {
		case !c.isOurs() || c.Layout != layout || c.Outstanding != outstanding:
		case c.Transport == "udp":
			*a.UDP = figure(p)
		default:
			a.Measured = figure(p)
		}
	}
	return a
}
