package libm

import "math"

var (
	ln2    = wide{0x1.62e42fefa39efp-1, math.Ln2 - 0x1.62e42fefa39efp-1}
	log10e = wide{0x1.bcb7b1526e50ep-2, math.Log10E - 0x1.bcb7b1526e50ep-2}

	// expSeries is (e^x-1)/x = 1 + x/2! + x²/3! + …, for |x| < 0.35.
	expSeries = newSeries(18, func(i int) (int, int) { return 1, i + 1 })
	// atanhSeries is atanh(x)/x = 1 + x²/3 + x⁴/5 + … in x², for |x| < 0.2.
	atanhSeries = newSeries(17, func(i int) (int, int) { return 2*i - 1, 2*i + 1 })
)

// maxExp is an argument beyond which e^x and e^-x are far outside of float64.
const maxExp = 800

// exp returns e^x as m·2^k, with m between √½ and √2. x is not NaN.
func exp(x wide) (m wide, k int) {
	if math.Abs(x.hi) > maxExp {
		x = wide{hi: math.Copysign(maxExp, x.hi)}
	}
	n := math.RoundToEven(float64(x.hi * math.Log2E))
	r := x.sub(ln2.mul(wide{hi: n}))
	return one.add(r.mul(expSeries.at(r))), int(n)
}

// Exp returns e^x.
func Exp(x float64) float64 {
	if math.IsNaN(x) {
		return x
	}
	if e, ok := quickExp(wide{hi: x}, 0); ok {
		return e
	}
	m, k := exp(wide{hi: x})
	return math.Ldexp(m.hi, k)
}

// quickExp returns e^x if its estimate is good enough. xError bounds the relative error of x.
func quickExp(x wide, xError float64) (e float64, ok bool) {
	size := math.Abs(x.hi)
	if size > maxExp || math.IsNaN(size) {
		return 0, false
	}
	m, k := estimateExp(x)
	e, ok = m.rounded(expError + float64(size*xError))
	return math.Ldexp(e, k), ok
}

// nearOne returns a positive, finite x as m·2^k, with m between √½ and √2.
func nearOne(x float64) (m float64, k int) {
	m, k = math.Frexp(x)
	if m < math.Sqrt2/2 {
		return m + m, k - 1
	}
	return m, k
}

// log returns the natural logarithm of a positive, finite x. With x = m·2^k that is
// k·ln 2 + 2·atanh((m-1)/(m+1)).
func log(x float64) wide {
	m, k := nearOne(x)
	s := wide{hi: m - 1}.div(sum(m, 1))
	return ln2.mul(wide{hi: float64(k)}).add(s.mul(atanhSeries.at(s.mul(s))).scale(2))
}

// Log returns the natural logarithm of x.
func Log(x float64) float64 { return logTimes(x, one) }

// Log10 returns the decimal logarithm of x.
func Log10(x float64) float64 { return logTimes(x, log10e) }

func logTimes(x float64, factor wide) float64 {
	switch {
	case x == 0:
		return math.Inf(-1)
	case x < 0:
		return math.NaN()
	case !isFinite(x):
		return x
	}
	if l, ok := estimateLog(x).times(factor).rounded(logError); ok {
		return l
	}
	return log(x).mul(factor).hi
}

// Pow returns x^y, with the special cases of C.
func Pow(x, y float64) float64 {
	switch {
	case y == 0 || x == 1:
		return 1
	case math.IsNaN(x) || math.IsNaN(y) || x < 0 && isFinite(x) && y != math.Trunc(y):
		return math.NaN()
	}
	p := power(math.Abs(x), y)
	if half := float64(y / 2); y == math.Trunc(y) && half != math.Trunc(half) { // y is odd
		return math.Copysign(p, x)
	}
	return p
}

// power returns x^y for x ≥ 0 and y ≠ 0.
func power(x, y float64) float64 {
	switch {
	case x == 1:
		return 1
	case x == 0 || !isFinite(x) || math.Abs(y) > 0x1p70:
		if (x > 1) == (y > 0) {
			return math.Inf(1)
		}
		return 0
	case y == math.Trunc(y) && math.Abs(y) <= 64:
		return integerPower(x, int(y))
	}
	if p, ok := quickExp(estimateLog(x).times(wide{hi: y}), logError); ok {
		return p
	}
	m, k := exp(log(x).mul(wide{hi: y}))
	return math.Ldexp(m.hi, k)
}

// integerPower returns x^n by squaring. That is faster, and exact for a result such as 10^23, which
// lies halfway between two float64.
func integerPower(x float64, n int) float64 {
	m, k := math.Frexp(x)
	p, square := one, wide{hi: m}
	for bits := max(n, -n); bits > 0; bits >>= 1 {
		if bits&1 != 0 {
			p = p.mul(square)
		}
		square = square.mul(square)
	}
	if n < 0 {
		p = one.div(p)
	}
	return math.Ldexp(p.hi, k*n)
}

// hyperbolic returns sinh |x| and cosh x, both divided by 2^k.
func hyperbolic(x float64) (sinh, cosh wide, k int) {
	up, k := exp(wide{hi: math.Abs(x)})
	down := one.div(up).scale(math.Ldexp(1, -2*k))
	return up.sub(down), up.add(down), k - 1
}

// Sinh returns the hyperbolic sine of x.
func Sinh(x float64) float64 {
	if isTiny(x) || math.IsNaN(x) {
		return x
	}
	sinh, _, k := hyperbolic(x)
	return math.Copysign(math.Ldexp(sinh.hi, k), x)
}

// Cosh returns the hyperbolic cosine of x.
func Cosh(x float64) float64 {
	if math.IsNaN(x) {
		return x
	}
	_, cosh, k := hyperbolic(x)
	return math.Ldexp(cosh.hi, k)
}

// Tanh returns the hyperbolic tangent of x.
func Tanh(x float64) float64 {
	if isTiny(x) || math.IsNaN(x) {
		return x
	}
	sinh, cosh, _ := hyperbolic(x)
	return math.Copysign(sinh.div(cosh).hi, x)
}
