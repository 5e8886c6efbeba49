package lua

import (
	"math"
	"strconv"
	"strings"
)

// Value is nil, a bool, a float64, a string, a *Table, a *Function or Null.
type Value = any

// Null stands for JSON's null.
type Null struct{}

// Function is a function written in Lua or in Go.
type Function struct {
	native Native
	body   *body
	outer  []*cell // the variables of surrounding functions that it uses
	mark   uint16  // of the last census
}

// Native is a function written in Go. It may not keep the slice of its arguments. Its caller reads
// the results before it calls anything else.
type Native func(c Call) []Value

// NewFunction returns a function for scripts.
func NewFunction(native Native) *Function { return &Function{native: native} }

// cell is a variable that outlives its block or is shared with an inner function.
type cell struct{ value Value }

func typeName(v Value) string {
	switch v.(type) {
	case nil:
		return "nil"
	case bool:
		return "boolean"
	case float64:
		return "number"
	case string:
		return "string"
	case *Table:
		return "table"
	case *Function:
		return "function"
	}
	return "userdata"
}

// smallNumbers spares an allocation for each small integer.
var smallNumbers = func() (small [1024]Value) {
	for i := range small {
		small[i] = float64(i)
	}
	return small
}()

func number(f float64) Value {
	if f > 0 && f < float64(len(smallNumbers)) && f == math.Trunc(f) {
		return smallNumbers[int(f)]
	}
	return f
}

func truth(v Value) bool { return v != nil && v != false }

func isShortInteger(f float64) bool { return f == math.Trunc(f) && math.Abs(f) < 1e14 }

// formatNumber writes a number as C's %.14g does.
func formatNumber(f float64) string {
	if isShortInteger(f) && f != 0 {
		return strconv.FormatInt(int64(f), 10)
	}
	return FormatFloat(f, 'g', 14)
}

// FormatFloat formats a number, with C's spelling of infinity and NaN.
func FormatFloat(f float64, verb byte, precision int) string {
	switch {
	case math.IsNaN(f):
		return "-nan" // as 0/0 on x86; its sign differs between architectures
	case math.IsInf(f, 1):
		return "inf"
	case math.IsInf(f, -1):
		return "-inf"
	}
	return strconv.FormatFloat(f, verb, precision, 64)
}

const spaces = " \t\n\v\f\r"

// parseNumber reads a number as C's strtod does, with spaces around it.
func parseNumber(s string) (f float64, ok bool) {
	s = strings.Trim(s, spaces)
	if s == "" || strings.Contains(s, "_") {
		return 0, false
	}
	if strings.ContainsAny(s, "xX") && !strings.ContainsAny(s, "pP") {
		s += "p0" // Go wants an exponent after hexadecimal digits
	}
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil || math.IsInf(f, 0) // 1e999 is infinite
}

// ToNumber converts as arithmetic does.
func ToNumber(v Value) (f float64, ok bool) {
	switch v := v.(type) {
	case float64:
		return v, true
	case string:
		return parseNumber(v)
	}
	return 0, false
}

// ToString converts as concatenation does.
func ToString(v Value) (s string, ok bool) {
	switch v := v.(type) {
	case string:
		return v, true
	case float64:
		return formatNumber(v), true
	}
	return "", false
}

// toText writes a value as tostring does, if it has no address.
func toText(v Value) (s string, ok bool) {
	switch v := v.(type) {
	case nil:
		return "nil", true
	case bool:
		return strconv.FormatBool(v), true
	case Null:
		return "userdata: (nil)", true
	}
	return ToString(v)
}

// ToInt converts as C does on x86: out-of-range values become the smallest integer.
func ToInt(f float64) int64 {
	if f >= -(1<<63) && f < 1<<63 {
		return int64(f)
	}
	return math.MinInt64
}

// toUnsigned converts to C's unsigned long, as x86 does.
func toUnsigned(f float64) uint64 {
	if f >= 1<<63 {
		return uint64(ToInt(f-1<<63)) + 1<<63
	}
	return uint64(ToInt(f))
}
