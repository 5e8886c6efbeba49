package libm

import (
	"flag"
	"math"
	"testing"

	"wirepaxos/internal/seedtest"
)

var samples = flag.Int("libm.samples", 100_000, "how many arguments TestEstimates draws")

// An estimate stays within half of its bound, so no result differs from that of the series.
func TestEstimates(t *testing.T) {
	random := seedtest.Rand(t)
	near := func(name string, x float64, got, want wide, bound float64) {
		if off := math.Abs(got.sub(want).hi / want.hi); off > bound/2 {
			t.Fatalf("the estimate of %s(%v) is off by 2^%.1f", name, x, math.Log2(off))
		}
	}
	same := func(name string, got, want float64, args ...float64) {
		if math.Float64bits(got) != math.Float64bits(want) {
			t.Fatalf("%s%v = %v, and its series gives %v", name, args, got, want)
		}
	}
	same("log", Log(1), log(1).hi, 1)
	for range *samples {
		x := math.Mod(argument(random, -60, 10), maxExp)
		m, k := exp(wide{hi: x})
		estimate, shift := estimateExp(wide{hi: x})
		near("exp", x, estimate.scale(math.Ldexp(1, shift-k)), m, expError)
		same("exp", Exp(x), math.Ldexp(m.hi, k), x)

		x = math.Abs(argument(random, -1070, 1024))
		if random.IntN(2) == 0 {
			x = 1 + math.Ldexp(random.NormFloat64(), -4-random.IntN(10))
		}
		near("log", x, estimateLog(x), log(x), logError)
		same("log", Log(x), log(x).hi, x)
		same("log10", Log10(x), log(x).mul(log10e).hi, x)

		if y := argument(random, -10, 10) / math.Log(x); y != math.Trunc(y) {
			m, k = exp(log(x).mul(wide{hi: y}))
			same("pow", Pow(x, y), math.Ldexp(m.hi, k), x, y)
		}

		x = math.Abs(argument(random, -30, 18))
		r, n := reduce(x)
		for quarters := range 2 {
			if estimate, ok := estimateSin(x, quarters); ok {
				near("sin", x, estimate, sin(r, n+uint64(quarters)), sinError)
			}
		}
		same("sin", Sin(x), sin(r, n).hi, x)
		same("cos", Cos(x), sin(r, n+1).hi, x)
		same("tan", Tan(x), sin(r, n).div(sin(r, n+1)).hi, x)

		x = argument(random, -20, 0)
		for _, y := range []wide{leg(x), {hi: math.Abs(argument(random, -200, 200))}} {
			series := mirrored(y, wide{hi: x}, lowAngle)
			near("angle", x, mirrored(y, wide{hi: x}, estimateLowAngle), series, angleError)
			same("angle", angle(y, wide{hi: x}), series.hi, y.hi, x)
		}
	}
}
