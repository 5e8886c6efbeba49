package libm

import (
	"math"
	"math/big"
	"math/rand/v2"
	"strconv"
	"testing"
)

// Precision of the math/big reference, in bits. Reducing 2^1023 by π takes more.
const (
	precision   = 200
	piPrecision = 1400
)

func exact(x float64) *big.Float     { return new(big.Float).SetPrec(precision).SetFloat64(x) }
func add(a, b *big.Float) *big.Float { return new(big.Float).Add(a, b) }
func sub(a, b *big.Float) *big.Float { return new(big.Float).Sub(a, b) }
func mul(a, b *big.Float) *big.Float { return new(big.Float).Mul(a, b) }
func quo(a, b *big.Float) *big.Float { return new(big.Float).Quo(a, b) }

// bigPi comes from the iteration of Gauss and Legendre.
var bigPi = func() *big.Float {
	a := exact(1).SetPrec(piPrecision)
	b, t := new(big.Float).Sqrt(quo(a, exact(2))), exact(0.25)
	for i := range 11 {
		mean := quo(add(a, b), exact(2))
		t = sub(t, mul(exact(math.Ldexp(1, i)), mul(sub(a, mean), sub(a, mean))))
		a, b = mean, new(big.Float).Sqrt(mul(a, b))
	}
	return quo(mul(a, a), t)
}()

// taylor returns the sums of x^n/n! for n = 0, 1, 2 and 3 modulo 4.
func taylor(x *big.Float) (sums [4]*big.Float) {
	sums = [4]*big.Float{exact(0), exact(0), exact(0), exact(0)}
	term := exact(1)
	for n := 0; n < 4 || term.Sign() != 0 && term.MantExp(nil) > -precision; n++ {
		sums[n%4].Add(sums[n%4], term)
		term.Quo(term.Mul(term, x), exact(float64(n+1)))
	}
	return sums
}

func bigExp(x *big.Float) *big.Float {
	s := taylor(quo(x, exact(1<<16)))
	e := add(add(s[0], s[1]), add(s[2], s[3]))
	for range 16 {
		e.Mul(e, e)
	}
	return e
}

func bigSinCos(x float64) (sin, cos *big.Float) {
	turn := add(bigPi, bigPi)
	turns, _ := quo(exact(x), turn).Int(nil)
	s := taylor(sub(exact(x), mul(turn, new(big.Float).SetInt(turns))).SetPrec(precision))
	return sub(s[1], s[3]), sub(s[0], s[2])
}

// bigLog improves the result of package math by Newton's method.
func bigLog(x float64) *big.Float {
	m, k := math.Frexp(x)
	y := exact(math.Log(m) + float64(k)*math.Ln2)
	for range 2 {
		y = add(y, sub(quo(exact(x), bigExp(y)), exact(1)))
	}
	return y
}

// bigAngle turns the point back by the angle of package math. The rest equals its own tangent.
func bigAngle(y, x *big.Float) *big.Float {
	fy, _ := y.Float64()
	fx, _ := x.Float64()
	guess := math.Copysign(math.Atan2(fy, fx), fy)
	sin, cos := bigSinCos(guess)
	return add(exact(guess), quo(sub(mul(y, cos), mul(x, sin)), add(mul(x, cos), mul(y, sin))))
}

func bigLeg(x float64) *big.Float {
	return new(big.Float).Sqrt(sub(exact(1), mul(exact(x), exact(x))))
}

func bigSinh(x float64) *big.Float {
	return quo(sub(bigExp(exact(x)), bigExp(exact(-x))), exact(2))
}

func bigCosh(x float64) *big.Float {
	return quo(add(bigExp(exact(x)), bigExp(exact(-x))), exact(2))
}

// functions have their counterpart in package math, a reference, and the range of the binary
// exponents of their arguments.
var functions = []struct {
	name      string
	ours, std func(float64) float64
	reference func(float64) *big.Float
	from, to  int
}{
	{"exp", Exp, math.Exp, func(x float64) *big.Float { return bigExp(exact(x)) }, -60, 10},
	{"sinh", Sinh, math.Sinh, bigSinh, -40, 10},
	{"cosh", Cosh, math.Cosh, bigCosh, -40, 10},
	{"tanh", Tanh, math.Tanh,
		func(x float64) *big.Float { return quo(bigSinh(x), bigCosh(x)) }, -40, 10},
	{"log", Log, math.Log, bigLog, -1070, 1024},
	{"log10", Log10, math.Log10,
		func(x float64) *big.Float { return quo(bigLog(x), bigLog(10)) }, -1070, 1024},
	{"sin", Sin, math.Sin,
		func(x float64) *big.Float { s, _ := bigSinCos(x); return s }, -99, 1024},
	{"cos", Cos, math.Cos,
		func(x float64) *big.Float { _, c := bigSinCos(x); return c }, -99, 1024},
	{"tan", Tan, math.Tan, func(x float64) *big.Float { return quo(bigSinCos(x)) }, -99, 1024},
	{"atan", Atan, math.Atan,
		func(x float64) *big.Float { return bigAngle(exact(x), exact(1)) }, -300, 300},
	{"asin", Asin, math.Asin,
		func(x float64) *big.Float { return bigAngle(exact(x), bigLeg(x)) }, -60, 0},
	{"acos", Acos, math.Acos,
		func(x float64) *big.Float { return bigAngle(bigLeg(x), exact(x)) }, -60, 0},
}

// argument returns a number of either sign: near 1, near a multiple of π/2, of a common size, or
// of any size in the range.
func argument(random *rand.Rand, from, to int) float64 {
	x := 0.5 + random.Float64()/2
	switch random.IntN(5) {
	case 0:
		x = 1 - math.Ldexp(x, -random.IntN(52))
	case 1:
		x = math.Mod(float64(1+random.IntN(400))*math.Pi/2, math.Ldexp(1, to))
	case 2:
		x = math.Ldexp(x, min(random.IntN(8)-3, to))
	default:
		x = math.Ldexp(x, from+random.IntN(to-from+1))
	}
	return math.Copysign(x, random.NormFloat64())
}

// isNearest reports whether got is want, rounded. A subnormal result may be off by one.
func isNearest(got float64, want *big.Float) bool {
	nearest, _ := want.Float64()
	return got == nearest ||
		math.Abs(nearest) < 0x1p-1022 && math.Abs(got-nearest) == math.SmallestNonzeroFloat64
}

func TestResultsAreCorrectlyRounded(t *testing.T) {
	const samples = 500
	random := rand.New(rand.NewPCG(1, 2))
	for _, f := range functions {
		for range samples {
			x := argument(random, f.from, f.to)
			if math.IsNaN(f.std(x)) {
				x = -x
			}
			if got, want := f.ours(x), f.reference(x); !isNearest(got, want) {
				t.Errorf("%s(%v) = %v, want %.20g", f.name, x, got, want)
			}
		}
	}
	for i := range 2 * samples {
		y, x := argument(random, -600, 600), argument(random, -600, 600)
		if got, want := Atan2(y, x), bigAngle(exact(y), exact(x)); !isNearest(got, want) {
			t.Errorf("atan2(%v, %v) = %v, want %.20g", y, x, got, want)
		}
		x = math.Abs(x)
		y = argument(random, -10, 10) / math.Log(x) // results of every size
		if i%2 == 0 {
			y = math.Round(y)
		}
		if got, want := Pow(x, y), bigExp(mul(exact(y), bigLog(x))); !isNearest(got, want) {
			t.Errorf("pow(%v, %v) = %v, want %.20g", x, y, got, want)
		}
	}
	const closest = 6381956970095103 * 0x1p797 // of all float64 to a multiple of π/2
	if _, want := bigSinCos(closest); !isNearest(Cos(closest), want) {
		t.Errorf("cos(%v) = %v, want %.20g", closest, Cos(closest), want)
	}
}

func TestExactResults(t *testing.T) {
	check := func(what string, n int, got, want float64) {
		if got != want {
			t.Errorf("%s with n = %d is %v, want %v", what, n, got, want)
		}
	}
	for n := -1074; n <= 1023; n++ {
		check("2^n", n, Pow(2, float64(n)), math.Ldexp(1, n))
	}
	for n := -307; n <= 308; n++ {
		power, _ := strconv.ParseFloat("1e"+strconv.Itoa(n), 64)
		check("10^n", n, Pow(10, float64(n)), power)
		check("log10(10^n)", n, Log10(power), float64(n))
	}
	for n := 1; n < 1000; n++ {
		check("(n²)^0.5", n, Pow(float64(n*n), 0.5), float64(n))
		check("(-n)^5", n, Pow(float64(-n), 5), float64(-n*n*n*n*n))
	}
}

// TestSpecialCases compares zeros, infinities and NaN with package math, which follows C there.
func TestSpecialCases(t *testing.T) {
	values := []float64{math.NaN()}
	for _, x := range []float64{0, 1e-300, 0.5, 1, 2, 3, 1001, 1 << 53, 1e300, math.Inf(1)} {
		values = append(values, x, -x)
	}
	check := func(name string, got, want float64, args ...float64) {
		same := got == want || math.Abs(got/want-1) < 1e-9
		same = same && math.Signbit(got) == math.Signbit(want)
		if !same && !(math.IsNaN(got) && math.IsNaN(want)) {
			t.Errorf("%s%v = %v, want %v", name, args, got, want)
		}
	}
	for _, x := range values {
		for _, f := range functions {
			check(f.name, f.ours(x), f.std(x), x)
		}
		for _, y := range values {
			check("pow", Pow(x, y), math.Pow(x, y), x, y)
			check("atan2", Atan2(y, x), math.Copysign(math.Atan2(y, x), y), y, x)
		}
	}
}
