package lua

import (
	"math"
	"math/bits"
	"math/rand/v2"
)

// constants holds the non-function fields of each library.
var constants = map[string]map[string]Value{
	"math":     {"pi": math.Pi, "huge": math.Inf(1)},
	"cjson":    {"null": Null{}, "_NAME": "cjson", "_VERSION": "2.1.0"},
	"cmsgpack": {"_NAME": "cmsgpack", "_VERSION": "lua-cmsgpack 0.4.0"},
}

var mathFunctions = map[string]Native{
	"abs":        function(math.Abs),
	"acos":       mathAcos,
	"asin":       mathAsin,
	"atan":       mathAtan,
	"atan2":      function2((*Run).atan2),
	"ceil":       function(math.Ceil),
	"cos":        mathCos,
	"cosh":       mathCosh,
	"deg":        function(func(x float64) float64 { return x / (math.Pi / 180) }),
	"exp":        mathExp,
	"floor":      function(math.Floor),
	"fmod":       function2((*Run).fmod),
	"frexp":      mathFrexp,
	"ldexp":      mathLdexp,
	"log":        mathLog,
	"log10":      mathLog10,
	"max":        mathMax,
	"min":        mathMin,
	"mod":        function2((*Run).fmod),
	"modf":       mathModf,
	"pow":        function2((*Run).pow),
	"rad":        function(func(x float64) float64 { return float64(x * (math.Pi / 180)) }),
	"random":     mathRandom,
	"randomseed": mathSeed,
	"sin":        mathSin,
	"sinh":       mathSinh,
	"sqrt":       function(math.Sqrt),
	"tan":        mathTan,
	"tanh":       mathTanh,
}

func function(f func(float64) float64) Native {
	return func(c Call) []Value { return c.one(number(f(c.number(1)))) }
}

// function2 wraps a function of two numbers. If both are invalid, the error names the second.
func function2(f func(r *Run, x, y float64) float64) Native {
	return func(c Call) []Value {
		y := c.number(2)
		return c.one(number(f(c.Run, c.number(1), y)))
	}
}

// fmod pays for each bit of the quotient, since math.Mod subtracts once for each.
func (r *Run) fmod(x, y float64) float64 {
	_, high := math.Frexp(x)
	_, low := math.Frexp(y)
	r.charge(max(high-low, 0))
	return math.Mod(x, y)
}

func mathFrexp(c Call) []Value {
	fraction, exponent := math.Frexp(c.number(1))
	return c.two(fraction, number(float64(exponent)))
}

func mathLdexp(c Call) []Value {
	exponent := c.integer(2)
	return c.one(number(math.Ldexp(c.number(1), exponent)))
}

func mathModf(c Call) []Value {
	f := c.number(1)
	if math.IsInf(f, 0) {
		return c.two(f, 0.0)
	}
	whole, fraction := math.Modf(f)
	return c.two(number(whole), fraction)
}

func mathMax(c Call) []Value {
	highest := c.number(1)
	for i := range c.Args {
		if f := c.number(i + 1); f > highest {
			highest = f
		}
	}
	return c.one(number(highest))
}

func mathMin(c Call) []Value {
	lowest := c.number(1)
	for i := range c.Args {
		if f := c.number(i + 1); f < lowest {
			lowest = f
		}
	}
	return c.one(number(lowest))
}

func mathSeed(c Call) []Value {
	c.random = rand.New(rand.NewPCG(uint64(ToInt(c.number(1))), 0))
	return nil
}

func mathRandom(c Call) []Value {
	if c.random == nil {
		c.random = c.Random()
	}
	low, high := 1, 0
	switch len(c.Args) {
	case 0:
		return c.one(c.random.Float64())
	case 1:
		high = c.integer(1)
	case 2:
		low, high = c.integer(1), c.integer(2)
	default:
		c.Fail("wrong number of arguments")
	}
	if low > high {
		c.failArgument(len(c.Args), "interval is empty")
	}
	return c.one(number(float64(low + c.random.IntN(high-low+1))))
}

var bitFunctions = map[string]Native{
	"arshift": shift(func(x uint32, n int) uint32 { return uint32(int32(x) >> n) }),
	"band":    fold(func(x, y uint32) uint32 { return x & y }),
	"bnot":    func(c Call) []Value { return c.signed(^c.bits(1)) },
	"bor":     fold(func(x, y uint32) uint32 { return x | y }),
	"bswap":   func(c Call) []Value { return c.signed(bits.ReverseBytes32(c.bits(1))) },
	"bxor":    fold(func(x, y uint32) uint32 { return x ^ y }),
	"lshift":  shift(func(x uint32, n int) uint32 { return x << n }),
	"rol":     shift(func(x uint32, n int) uint32 { return bits.RotateLeft32(x, n) }),
	"ror":     shift(func(x uint32, n int) uint32 { return bits.RotateLeft32(x, -n) }),
	"rshift":  shift(func(x uint32, n int) uint32 { return x >> n }),
	"tobit":   func(c Call) []Value { return c.signed(c.bits(1)) },
	"tohex":   bitHex,
}

// bits returns the lowest 32 bits of argument i, rounded to the nearest integer with ties to even.
func (c Call) bits(i int) uint32 {
	f := modulo(math.RoundToEven(c.number(i)), 1<<32)
	if math.IsNaN(f) {
		return 0
	}
	return uint32(int64(f))
}

func (c Call) signed(x uint32) []Value { return c.one(number(float64(int32(x)))) }

func shift(f func(x uint32, n int) uint32) Native {
	return func(c Call) []Value { return c.signed(f(c.bits(1), int(c.bits(2)&31))) }
}

func fold(f func(x, y uint32) uint32) Native {
	return func(c Call) []Value {
		x := c.bits(1)
		for i := len(c.Args); i > 1; i-- { // the last wrong argument is the one that Redis names
			x = f(x, c.bits(i))
		}
		return c.signed(x)
	}
}

func bitHex(c Call) []Value {
	x, n := c.bits(1), int32(8)
	if len(c.Args) > 1 {
		n = int32(c.bits(2))
	}
	digits := "0123456789abcdef"
	if n < 0 {
		n, digits = -n, "0123456789ABCDEF"
	}
	b := make([]byte, min(uint32(n), 8))
	for i := len(b) - 1; i >= 0; i-- {
		b[i] = digits[x&15]
		x >>= 4
	}
	return c.text(string(b))
}
