package bench

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// String formats the median with minimum and maximum: "7.46 (6.47–8.01)".
func (s Spread) String() string { return s.text(decimals) }

func (s Spread) text(format func(float64) string) string {
	switch {
	case math.IsNaN(s.Median) || s.N == 0:
		return "-"
	case s.N == 1:
		return format(s.Median)
	}
	return fmt.Sprintf("%s (%s–%s)", format(s.Median), format(s.Min), format(s.Max))
}

// grouped writes a count with a comma at each thousand.
func grouped(x float64) string {
	digits := strconv.FormatFloat(x, 'f', 0, 64)
	var b strings.Builder
	for i, d := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 {
			b.WriteByte(',')
		}
		b.WriteRune(d)
	}
	return b.String()
}

// decimals writes a figure with about three digits.
func decimals(us float64) string {
	switch {
	case us < 10:
		return strconv.FormatFloat(us, 'f', 2, 64)
	case us < 1000:
		return strconv.FormatFloat(us, 'f', 1, 64)
	}
	return grouped(us)
}

// hundredths writes a figure with two decimals.
func hundredths(us float64) string {
	whole := math.Trunc(us + 0.005)
	return grouped(whole) + fmt.Sprintf("%.2f", max(us-whole, 0))[1:]
}

// fine writes a figure with about three digits, also a small one.
func fine(x float64) string {
	switch {
	case x == 0:
		return "0"
	case x < 0.01:
		return strconv.FormatFloat(x, 'f', 5, 64)
	case x < 1:
		return strconv.FormatFloat(x, 'f', 3, 64)
	}
	return decimals(x)
}

func whole(x float64) string { return strconv.FormatFloat(x, 'f', 0, 64) }

func percent(share float64) string { return whole(100*share) + " %" }
