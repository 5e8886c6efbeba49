// Package libm has the elementary functions of C, with the same results on every CPU.
//
// Those of package math differ in the last bit between CPUs: some are in assembly, and in the
// others the compiler fuses x*y+z where the CPU can. The functions here use only operations that
// IEEE 754 defines exactly, and round every product by a conversion, which forbids fusing.
//
// A function reduces its argument, sums a Taylor series in double-double arithmetic to about 75
// bits, and rounds once. So the result is nearly always the nearest float64, and exact results are
// exact. Subnormal results are rounded twice. The sign and payload of a NaN are not defined. Most
// calls get the same bits sooner: see estimate.go.
//
// The results are part of the store's feature level 4. Changing any bit needs a new feature level.
package libm

import "math"

// wide is the double-double number hi+lo, of which hi is the nearest float64. Its operations are
// accurate to about 104 bits, for magnitudes below 2^996.
type wide struct{ hi, lo float64 }

var one = wide{hi: 1}

// sum returns a+b exactly.
func sum(a, b float64) wide {
	s := a + b
	fromB := s - a
	return wide{s, (a - (s - fromB)) + (b - fromB)}
}

// normalize is sum for a small b.
func normalize(a, b float64) wide {
	s := a + b
	return wide{s, b - (s - a)}
}

// split returns two halves of a, of 26 bits each.
func split(a float64) (hi, lo float64) {
	t := float64(a * (1<<27 + 1))
	hi = t - (t - a)
	return hi, a - hi
}

// product returns a*b exactly.
func product(a, b float64) wide {
	p := float64(a * b)
	a1, a0 := split(a)
	b1, b0 := split(b)
	return wide{p, float64(a1*b1) - p + float64(a1*b0) + float64(a0*b1) + float64(a0*b0)}
}

func (a wide) neg() wide { return wide{-a.hi, -a.lo} }

func (a wide) add(b wide) wide {
	s := sum(a.hi, b.hi)
	return normalize(s.hi, s.lo+(a.lo+b.lo))
}

func (a wide) sub(b wide) wide { return a.add(b.neg()) }

func (a wide) mul(b wide) wide {
	p := product(a.hi, b.hi)
	return normalize(p.hi, p.lo+(float64(a.hi*b.lo)+float64(a.lo*b.hi)))
}

// scale multiplies by a power of two.
func (a wide) scale(by float64) wide { return wide{float64(a.hi * by), float64(a.lo * by)} }

func (a wide) div(b wide) wide {
	q := a.hi / b.hi
	return normalize(q, a.sub(b.mul(wide{hi: q})).hi/b.hi)
}

func (a wide) sqrt() wide {
	if a.hi == 0 {
		return a
	}
	root := math.Sqrt(a.hi)
	return normalize(root, a.sub(product(root, root)).hi/(root+root))
}

// series has the coefficients of a power series, the constant first.
type series []wide

// newSeries returns n coefficients. The first is 1, and ratio gives each from the one before.
func newSeries(n int, ratio func(i int) (numerator, denominator int)) series {
	s := series{one}
	for i := 1; i < n; i++ {
		p, q := ratio(i)
		s = append(s, s[i-1].mul(wide{hi: float64(p)}).div(wide{hi: float64(q)}))
	}
	return s
}

// wideTerms is how many terms of a series need double-double arithmetic. The rest is below 2^-22
// of the sum.
const wideTerms = 6

// at sums the series by Horner's rule.
func (s series) at(x wide) wide {
	var total wide
	for i := len(s) - 1; i >= wideTerms; i-- {
		total.hi = float64(total.hi*x.hi) + s[i].hi
	}
	for i := wideTerms - 1; i >= 0; i-- {
		total = total.mul(x).add(s[i])
	}
	return total
}

// isTiny reports whether x is so small that x+x³/3 rounds to x.
func isTiny(x float64) bool { return math.Abs(x) < 0x1p-28 }

func isFinite(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }
