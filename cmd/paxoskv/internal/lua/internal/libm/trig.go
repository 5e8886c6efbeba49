package libm

import (
	"math"
	"math/bits"
)

var (
	pi     = wide{0x1.921fb54442d18p+1, math.Pi - 0x1.921fb54442d18p+1}
	halfPi = pi.scale(0.5)

	// sinSeries is sin(x)/x = 1 - x²/3! + x⁴/5! - … in x², for |x| ≤ π/4.
	sinSeries = newSeries(12, func(i int) (int, int) { return -1, 2 * i * (2*i + 1) })
	// cosSeries is cos(x) = 1 - x²/2! + x⁴/4! - … in x², for |x| ≤ π/4.
	cosSeries = newSeries(12, func(i int) (int, int) { return -1, 2 * i * (2*i - 1) })
)

// twoOverPi is 2/π in binary. The binary point follows the first word.
var twoOverPi = [...]uint64{
	0x0000000000000000, 0xa2f9836e4e441529, 0xfc2757d1f534ddc0, 0xdb6295993c439041,
	0xfe5163abdebbc561, 0xb7246e3a424dd2e0, 0x06492eea09d1921c, 0xfe1deb1cb129a73e,
	0xe88235f52ebb4484, 0xe99c7026b45f7e41, 0x3991d639835339f4, 0x9c845f8bbdf9283b,
	0x1ff897ffde05980f, 0xef2f118b5a0a6d1f, 0x6d367ecf27cb09b7, 0x4f463f669e5fea2d,
	0x7527bac7ebe5f17b, 0x3d0739f78a5292ea, 0x6bfb5fb11f8d5d08, 0x56033046fc7b6bab,
}

// reduce returns r and n with x = r + n·π/2 modulo 2π and |r| ≤ π/4, for a finite x ≥ 0.
//
// It multiplies the mantissa by 192 bits of 2/π. Earlier bits only add whole turns, and later ones
// less than 2^-137.
func reduce(x float64) (r wide, n uint64) {
	if x <= math.Pi/4 {
		return wide{hi: x}, 0
	}
	raw := math.Float64bits(x)
	mantissa, exponent := raw&(1<<52-1)|1<<52, int(raw>>52)-1075
	word, shift := (exponent+62)/64, (exponent+62)%64
	var turns [3]uint64 // the fraction of x/2π, the highest word first
	var carry uint64
	for i := 2; i >= 0; i-- {
		hi, lo := bits.Mul64(mantissa, twoOverPi[word+i]<<shift|twoOverPi[word+i+1]>>(64-shift))
		turns[i], carry = bits.Add64(lo, carry, 0)
		carry += hi
	}
	n = (turns[0] + 1<<61) >> 62
	turns[0] -= n << 62
	sign := uint64(int64(turns[0]) >> 63) // all ones if r is negative
	for i := 2; i >= 0; i-- {
		w := turns[i] ^ sign
		r = r.add(sum(float64(w&^0xffffffff), float64(w&0xffffffff))).scale(0x1p-64)
	}
	if sign != 0 {
		r = r.neg()
	}
	return r.mul(pi.scale(2)), n
}

// sin returns the sine of r + n·π/2.
func sin(r wide, n uint64) wide {
	var s wide
	if n&1 == 0 {
		s = r.mul(sinSeries.at(r.mul(r)))
	} else {
		s = cosSeries.at(r.mul(r))
	}
	if n&2 != 0 {
		return s.neg()
	}
	return s
}

// Sin returns the sine of x.
func Sin(x float64) float64 {
	switch {
	case !isFinite(x):
		return math.NaN()
	case math.Signbit(x):
		return -Sin(-x)
	}
	return shiftedSin(x, 0)
}

// shiftedSin returns the sine of x + quarters·π/2, for a finite x ≥ 0.
func shiftedSin(x float64, quarters int) float64 {
	estimate, usable := estimateSin(x, quarters)
	if s, ok := estimate.rounded(sinError); ok && usable {
		return s
	}
	r, n := reduce(x)
	return sin(r, n+uint64(quarters)).hi
}

// Cos returns the cosine of x.
func Cos(x float64) float64 {
	if !isFinite(x) {
		return math.NaN()
	}
	return shiftedSin(math.Abs(x), 1)
}

// Tan returns the tangent of x.
func Tan(x float64) float64 {
	switch {
	case !isFinite(x):
		return math.NaN()
	case math.Signbit(x):
		return -Tan(-x)
	}
	sine, hasSine := estimateSin(x, 0)
	cosine, hasCosine := estimateSin(x, 1)
	if t, ok := sine.div(cosine).rounded(2 * sinError); ok && hasSine && hasCosine {
		return t
	}
	r, n := reduce(x)
	return sin(r, n).div(sin(r, n+1)).hi
}

// angle returns the angle of the point (x, y), for y ≥ 0. It is not the origin.
func angle(y, x wide) float64 {
	if a, ok := mirrored(y, x, estimateLowAngle).rounded(angleError); ok {
		return a
	}
	return mirrored(y, x, lowAngle).hi
}

// mirrored is angle, by way of a function for the angles up to π/4.
func mirrored(y, x wide, low func(y, x wide) wide) wide {
	switch {
	case x.hi < 0:
		return pi.sub(mirrored(y, x.neg(), low))
	case y.hi > x.hi:
		return halfPi.sub(low(x, y))
	}
	return low(y, x)
}

// lowAngle returns the angle of the point (x, y), for 0 ≤ y ≤ x.
func lowAngle(y, x wide) wide {
	for range 2 { // adding the radius to x halves the angle
		x = x.add(x.mul(x).add(y.mul(y)).sqrt())
	}
	t := y.div(x)
	return t.mul(atanhSeries.at(t.mul(t).neg())).scale(4)
}

// Atan2 returns the angle of the point (x, y), with the special cases of C.
func Atan2(y, x float64) float64 {
	switch {
	case math.IsNaN(x) || math.IsNaN(y):
		return math.NaN()
	case y == 0 && math.Signbit(x):
		return math.Copysign(math.Pi, y)
	case y == 0 || x > 0 && math.Abs(y/x) < 0x1p-60:
		return math.Copysign(y/max(x, math.SmallestNonzeroFloat64), y)
	}
	// Only the ratio matters, and only up to a point. Squares must not overflow.
	my, ky := frexp(math.Abs(y))
	mx, kx := frexp(x)
	my = math.Ldexp(my, max(-200, min(ky-kx, 200)))
	return math.Copysign(angle(wide{hi: my}, wide{hi: mx}), y)
}

// frexp is math.Frexp with a huge power of two for infinity.
func frexp(x float64) (m float64, k int) {
	if math.IsInf(x, 0) {
		return math.Copysign(0.5, x), 1 << 12
	}
	return math.Frexp(x)
}

// Atan returns the arctangent of x.
func Atan(x float64) float64 { return Atan2(x, 1) }

// leg returns √(1-x²).
func leg(x float64) wide { return sum(1, -x).mul(sum(1, x)).sqrt() }

// Asin returns the arcsine of x.
func Asin(x float64) float64 {
	switch {
	case math.Abs(x) > 1 || math.IsNaN(x):
		return math.NaN()
	case isTiny(x):
		return x
	}
	return math.Copysign(angle(wide{hi: math.Abs(x)}, leg(x)), x)
}

// Acos returns the arccosine of x.
func Acos(x float64) float64 {
	if math.Abs(x) > 1 || math.IsNaN(x) {
		return math.NaN()
	}
	return angle(leg(x), wide{hi: x})
}
