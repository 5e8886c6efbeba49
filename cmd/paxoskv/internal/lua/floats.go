package lua

import (
	"math"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/lua/internal/libm"
)

// elementary returns a function of the "math" library. The version from Go's package math differs
// between CPUs, and is kept only for log entries below feature.LuaFloats.
func elementary(portable, before func(x float64) float64) Native {
	return func(c Call) []Value {
		x := c.number(1)
		if c.Level < feature.LuaFloats {
			return c.one(number(before(x)))
		}
		c.Spend(elementarySteps)
		return c.one(number(portable(x)))
	}
}

// elementarySteps is the cost of a function of package libm.
const elementarySteps = 16

var (
	mathAcos  = elementary(libm.Acos, math.Acos)
	mathAsin  = elementary(libm.Asin, math.Asin)
	mathAtan  = elementary(libm.Atan, math.Atan)
	mathCos   = elementary(libm.Cos, math.Cos)
	mathCosh  = elementary(libm.Cosh, math.Cosh)
	mathExp   = elementary(libm.Exp, math.Exp)
	mathLog   = elementary(libm.Log, math.Log)
	mathLog10 = elementary(libm.Log10, math.Log10)
	mathSin   = elementary(libm.Sin, math.Sin)
	mathSinh  = elementary(libm.Sinh, math.Sinh)
	mathTan   = elementary(libm.Tan, math.Tan)
	mathTanh  = elementary(libm.Tanh, math.Tanh)
)

func (r *Run) atan2(y, x float64) float64 {
	if r.Level < feature.LuaFloats {
		return math.Atan2(y, x)
	}
	r.Spend(elementarySteps)
	return libm.Atan2(y, x)
}

func (r *Run) pow(x, y float64) float64 {
	if r.Level < feature.LuaFloats {
		return math.Pow(x, y)
	}
	r.Spend(elementarySteps)
	return libm.Pow(x, y)
}

// floatBits returns a number as an IEEE 754 value of 4 or 8 bytes. Nothing else shows a script the
// sign and payload of a NaN, which differ between CPUs. So every NaN becomes 0/0 of x86.
func (r *Run) floatBits(f float64, size int) uint64 {
	canonical := math.IsNaN(f) && r.Level >= feature.LuaFloats
	switch {
	case size == 4 && canonical:
		return 0xffc0_0000
	case size == 4:
		return uint64(math.Float32bits(float32(f)))
	case canonical:
		return 0xfff8_0000_0000_0000
	}
	return math.Float64bits(f)
}
