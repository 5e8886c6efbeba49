package libm

import "math"

// A function first makes an estimate from a table, which is several times as fast as its series. If
// the estimate rounds to the same float64 at both ends of its error bound, so does the series.
// Otherwise the series decides, which is rare. This is Ziv's method.

// Bounds on the relative difference between an estimate and the series. Each is at least twice the
// sum of the rounding errors, of the dropped terms and of the series' own error.
const (
	expError   = 0x1p-59
	logError   = 0x1p-66
	sinError   = 0x1p-62
	angleError = 0x1p-66
)

// rounded returns the float64 nearest to a. ok is false if a relative error could change it.
func (a wide) rounded(bound float64) (nearest float64, ok bool) {
	margin := float64(a.hi * bound)
	nearest = a.hi + (a.lo + margin)
	return nearest, nearest == a.hi+(a.lo-margin)
}

// times is mul for an estimate. It is faster, and its result is not normalized.
func (a wide) times(b wide) wide {
	p := float64(a.hi * b.hi)
	return wide{p, math.FMA(a.hi, b.hi, -p) + (float64(a.hi*b.lo) + float64(a.lo*b.hi))}
}

// steps is how many entries of a table cover a factor of two, a distance of one, or half a turn.
const (
	stepBits = 8
	steps    = 1 << stepBits
)

// ln2Head has so few bits of ln 2 that its product with an integer below 2^20 is exact.
const (
	ln2Head = 0x1.62e42feep-1
	ln2Tail = math.Ln2 - ln2Head
)

// powersOfTwo has 2^(i/steps).
var powersOfTwo = func() (table [steps]wide) {
	for i := range table {
		m, k := exp(ln2.mul(wide{hi: float64(i) / steps}))
		table[i] = m.scale(math.Ldexp(1, k))
	}
	return table
}()

// estimateExp returns e^x as m·2^k, for |x| ≤ maxExp. m is not normalized.
func estimateExp(x wide) (m wide, k int) {
	n := math.RoundToEven(float64(x.hi * (steps * math.Log2E)))
	small := x.lo - float64(n*(ln2Tail/steps))
	r := x.hi - float64(n*(ln2Head/steps)) + small // |r| < 2^-9.5
	rest := 1./6 + float64(r*(1./24+float64(r*(1./120))))
	rest = r + float64(float64(r*r)*(0.5+float64(r*rest))) // e^r - 1
	power := powersOfTwo[int(n)&(steps-1)]
	return wide{power.hi, power.lo + float64(power.hi*rest)}, int(n) >> stepBits
}

// knot is a number near 1, as its inverse and its logarithm.
type knot struct {
	inverse float64
	log     wide
}

// knots has those near i/steps, from √½ to √2.
var knots = func() (table [steps * 3 / 2]knot) {
	for i := steps / 2; i < len(table); i++ {
		inverse := steps / float64(i)
		table[i] = knot{inverse, log(inverse).neg()}
	}
	return table
}()

// estimateLog returns the natural logarithm of a positive, finite x.
func estimateLog(x float64) wide {
	m, k := nearOne(x)
	near := &knots[int(float64(m*steps)+0.5)]
	// The ratio of m to the knot is exactly 1 + u + low, with |u| < 2^-8.4 and |low| ≤ 2^-53.
	ratio := float64(m * near.inverse)
	u, low := ratio-1, math.FMA(m, near.inverse, -ratio)
	square := float64(u * u)
	rest := 1./5 - float64(u*(1./6)) + float64(square*(1./7-float64(u*(1./8))))
	rest = float64(float64(square*u) * (1./3 - float64(u*0.25) + float64(square*rest)))
	fraction := normalize(u, float64(square*-0.5)) // with the next line it is log(1+u+low)
	fraction.lo += low/ratio - float64(math.FMA(u, u, -square)*0.5) + rest
	whole := wide{float64(float64(k) * ln2Head), float64(float64(k) * ln2Tail)}
	return whole.add(near.log).add(fraction)
}

// A step of the table of sines is π/steps. The first two of its three parts have so few bits that
// their products with the steps up to maxTurned are exact.
const (
	piHead    = 0x1.921fb54p+1
	piMiddle  = 0x1.10b4611p-29
	piTail    = math.Pi - piHead - piMiddle
	maxTurned = 1 << 16
)

// sines has sin(i·π/steps) for a whole turn.
var sines = func() (table [2 * steps]wide) {
	const quarter = steps / 2
	for i := range table {
		n := (i + quarter/2) / quarter
		table[i] = sin(pi.mul(wide{hi: float64(i-n*quarter) / steps}), uint64(n))
	}
	return table
}()

// estimateSin returns the sine of x + quarters·π/2, for x ≥ 0. ok is false if x is large, or the
// sine so small that the reduction of x loses too many bits.
func estimateSin(x float64, quarters int) (s wide, ok bool) {
	if x > maxTurned {
		return s, false
	}
	n := math.RoundToEven(float64(x * (steps / math.Pi)))
	r := sum(x-float64(n*(piHead/steps)), float64(n*(-piMiddle/steps)))
	r = sum(r.hi, r.lo-float64(n*(piTail/steps))) // |r| < 2^-7.3
	at := int(n) + quarters*steps/2
	sine, cosine := sines[at%len(sines)], sines[(at+steps/2)%len(sines)]
	square := float64(r.hi * r.hi)
	odd := float64(square * (-1./6 + float64(square*(1./120-float64(square*(1./5040))))))
	even := float64(square * (-0.5 + float64(square*(1./24-float64(square*(1./720))))))
	rise := cosine.times(r)
	rise.lo += float64(rise.hi*odd) + float64(sine.hi*even)
	s = sine.add(rise)
	return s, math.Abs(s.hi) > 0x1p-20
}

// arctangents has atan(i/steps), up to that of 1.
var arctangents = func() (table [steps + 1]wide) {
	for i := range table {
		table[i] = lowAngle(wide{hi: float64(i)}, wide{hi: steps})
	}
	return table
}()

// estimateLowAngle is lowAngle. It turns the point back by an angle of the table.
func estimateLowAngle(y, x wide) wide {
	i := int(float64(y.hi/x.hi*steps) + 0.5)
	slope := wide{hi: float64(i) / steps}
	t := y.sub(x.times(slope)).div(x.add(y.times(slope))) // |t| ≤ 2^-9
	square := float64(t.hi * t.hi)
	odd := float64(square * (-1./3 + float64(square*(1./5-float64(square*(1./7))))))
	t.lo += float64(t.hi * odd)
	return arctangents[i].add(t)
}
