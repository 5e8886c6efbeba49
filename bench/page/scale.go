package page

import (
	"math"
	"slices"
	"strconv"
)

// scale maps data values to coordinates along an axis.
type scale struct {
	logarithmic bool
	lo, hi      float64 // data range
	from, to    float64 // coordinates of lo and hi
	ticks       []float64
	label       func(float64) string
}

// at returns the coordinate of v, clamped to the axis.
func (s *scale) at(v float64) float64 {
	share := (v - s.lo) / (s.hi - s.lo)
	if s.logarithmic {
		share = math.Log(max(v, s.lo)/s.lo) / math.Log(s.hi/s.lo)
	}
	return s.from + (s.to-s.from)*max(0, min(1, share))
}

// newScale returns a scale with round ends: logarithmic if the figures span more than a factor of
// 12, else linear from 0.
func newScale(figures []float64) *scale {
	lo, hi := math.Inf(1), 0.0
	for _, v := range figures {
		if v > 0 {
			lo, hi = min(lo, v), max(hi, v)
		}
	}
	s := &scale{logarithmic: hi > 12*lo, label: tick}
	switch {
	case hi == 0:
		s.hi, s.ticks = 1, []float64{0, 1}
	case s.logarithmic:
		steps := []float64{1, 2, 5}
		if hi > 1e4*lo {
			steps = steps[:1]
		}
		for e := math.Floor(math.Log10(lo)); s.hi < hi; e++ {
			for _, m := range steps {
				if v := m * math.Pow(10, e); s.hi < hi {
					s.hi = v
					s.ticks = append(s.ticks, v)
				}
			}
		}
		for len(s.ticks) > 1 && s.ticks[1] <= lo {
			s.ticks = s.ticks[1:]
		}
		s.lo = s.ticks[0]
	default:
		step := math.Pow(10, math.Floor(math.Log10(hi)))
		for _, m := range []float64{.2, .5, 1} {
			if hi <= 5*m*step {
				step *= m
				break
			}
		}
		if hi > 5*step {
			step *= 2
		}
		for s.hi < hi*(1-1e-9) {
			s.ticks = append(s.ticks, s.hi)
			s.hi += step
		}
		s.ticks = append(s.ticks, s.hi)
	}
	return s
}

// spanScale returns a logarithmic scale from exactly lo to hi, which are positive and differ.
func spanScale(lo, hi float64) *scale {
	s := &scale{logarithmic: true, lo: lo, hi: hi, label: tick}
	ticks := newScale([]float64{lo, max(hi, 13*lo)}).ticks
	if hi < 6*lo {
		step := newScale([]float64{(hi - lo) * 0.7}).ticks[1]
		ticks = nil
		for n := math.Ceil(lo / step); n*step <= hi; n++ {
			ticks = append(ticks, n*step)
		}
	}
	s.ticks = slices.DeleteFunc(ticks, func(v float64) bool { return v < lo || v > hi })
	return s
}

// percentileScale gives each further nine the same width: 1 is 90 %, 2 is 99 %.
func percentileScale(nines int) *scale {
	s := &scale{hi: float64(nines), label: percent}
	for n := range nines + 1 {
		s.ticks = append(s.ticks, float64(n))
	}
	return s
}

// percent writes 3 nines as "99.9 %".
func percent(nines float64) string {
	return strconv.FormatFloat(100-100*math.Pow(10, -nines), 'f', max(0, int(nines)-2), 64) + " %"
}

// tick writes a round figure: "50", "250k", "1.5M".
func tick(v float64) string {
	switch {
	case v >= 1e6:
		return strconv.FormatFloat(v/1e6, 'g', 4, 64) + "M"
	case v >= 1e4:
		return strconv.FormatFloat(v/1e3, 'g', 4, 64) + "k"
	}
	return strconv.FormatFloat(v, 'g', 4, 64)
}

// timeTick writes a round number of µs with its unit: "50 µs", "500 ms".
func timeTick(us float64) string {
	switch {
	case us == 0:
		return "0"
	case us >= 1e6:
		return tick(us/1e6) + " s"
	case us >= 1e3:
		return tick(us/1e3) + " ms"
	}
	return tick(us) + " µs"
}
