package bench

import (
	"fmt"
	"math"
	"slices"
)

// Performance targets with a WAL.
const (
	aimWrites    = 1.3 // maximum added latency, in disk writes
	aimShare     = 0.4 // of the values/s that the disk or memory allows, whichever is less
	aimLogged    = 1.7 // maximum disk bytes per value byte, on each acceptor
	aimLoggedFor = 256 // minimum outstanding values for aimLogged
)

// DurableAims is the report text that explains these targets.
var DurableAims = fmt.Sprintf("Aims: with one value outstanding, the median latency is at most that "+
	"with storage memory and %g writes. With more, values/s are at least %g times the lesser of two "+
	"rates: that with storage memory, and all outstanding values in the time of one write. With %d, "+
	"at most %g bytes go to disk for a byte of value and acceptor.",
	aimWrites, aimShare, aimLoggedFor, aimLogged)

// diskWriteUs returns how long a durable write took before the run; NaN if that was not measured.
func diskWriteUs(r *Run) float64 {
	if r.DiskWriteUs == 0 {
		return math.NaN()
	}
	return r.DiskWriteUs
}

// logged returns the bytes that each acceptor writes to disk per value byte.
func (p *Point) logged() Spread {
	each := float64(p.Config.ValueSize * p.Config.Acceptors)
	return p.Over(perValue(func(c *Costs) float64 { return known(c.LogBytes) / each }))
}

// aimsOf returns the performance targets of a configuration with a WAL. memory is the same load
// without it.
func aimsOf(p, memory *Point) []Aim {
	n, write := float64(p.Config.Outstanding), p.Over(diskWriteUs).Median
	if n == 1 {
		most := memory.Over(medianUs).Median + aimWrites*write
		return []Aim{{What: "p50 µs", Measured: p.Over(medianUs), Bound: most, format: decimals}}
	}
	least := aimShare * min(n/write*1e6, memory.Over((*Run).Rate).Median)
	aims := []Aim{{What: "values/s", Measured: p.Over((*Run).Rate), Bound: least, IsLeast: true,
		format: grouped}}
	if n >= aimLoggedFor {
		aims = append(aims, Aim{What: "disk bytes", Measured: p.logged(), Bound: aimLogged,
			format: decimals})
	}
	return aims
}

// aimRows returns the table of targets for all WAL configurations whose disk latency was measured.
func (s *Scenario) aimRows() [][]string {
	rows := [][]string{{"", "outstanding", "measured", "aim", ""}}
	points := s.soundPoints()
	for _, p := range points {
		at := slices.IndexFunc(points, func(q *Point) bool {
			return q.Config.Storage == "memory" && q.Config.Transport == p.Config.Transport &&
				q.Config.Outstanding == p.Config.Outstanding
		})
		if at < 0 || math.IsNaN(p.Over(diskWriteUs).Median) {
			continue
		}
		for _, a := range aimsOf(p, points[at]) {
			rows = append(rows, []string{p.Series + ": " + a.What, p.Config.text("outstanding"),
				a.Measured.text(a.format), a.text(), a.verdict()})
		}
	}
	return rows
}
