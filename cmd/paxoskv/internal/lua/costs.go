package lua

import (
	"fmt"
	"math"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// Extra costs from feature level 4 on. A step is at most some tens of nanoseconds, or 4 retained
// bytes. Costs decide whether a script completes, so changing them needs a new feature level. Short
// strings and few arguments are free here, since the statement's steps cover them.
const (
	scannedPerStep = 32 // bytes that are compared, hashed or searched
	parsedPerStep  = 2  // bytes that are read one by one
	writtenPerStep = 2  // bytes appended to a growing buffer, to cover reallocation
	freeValues     = 8  // arguments or results of a call
	fractionSteps  = 8  // for formatting a non-integer
)

// charge calls Spend from feature.LuaCosts on, and does nothing at lower levels.
func (r *Run) charge(steps int) {
	if r.Level >= feature.LuaCosts {
		r.Spend(steps)
	}
}

func (r *Run) chargeScan(bytes int)  { r.charge(bytes / scannedPerStep) }
func (r *Run) chargeParse(bytes int) { r.charge(bytes / parsedPerStep) }

func (r *Run) chargeWrite(bytes int) {
	r.charge(bytes / writtenPerStep)
	r.Allocate(bytes)
}

// chargeValues pays for going through a list of arguments, results or variables.
func (r *Run) chargeValues(n int) {
	if n > freeValues {
		r.charge(n - freeValues)
	}
}

// keySteps returns what it costs to look a key up.
func keySteps(key Value) int {
	s, _ := key.(string)
	return len(s) / scannedPerStep
}

func (r *Run) chargeKey(key Value) {
	if steps := keySteps(key); steps > 0 {
		r.charge(steps)
	}
}

// get is Table.Get for a key of a script.
func (r *Run) get(t *Table, key Value) Value {
	r.chargeKey(key)
	return t.Get(key)
}

// set is Table.Set for a key of a script. A table hashes all of its keys again when it grows or
// drops removed ones. Each new key pays its share of that in advance.
func (r *Run) set(t *Table, key, value Value) {
	r.chargeKey(key)
	size := len(t.pairs)
	t.Set(key, value)
	if len(t.pairs) > size && t.keySteps > 0 {
		r.charge(4 * int(t.keySteps) / len(t.pairs))
	}
}

// Count is Table.Count for a script. It pays for a pass over the table, which also looks at the
// pairs that were removed.
func (r *Run) Count(t *Table) int {
	r.charge((len(t.array) + len(t.pairs)) / 4)
	return t.Count()
}

// same reports whether two values are equal, without metamethods.
func (r *Run) same(x, y Value) bool {
	a, _ := x.(string)
	if b, _ := y.(string); len(a) >= scannedPerStep && len(a) == len(b) {
		r.chargeScan(len(a))
	}
	return x == y
}

// toString is ToString for a value of a script.
func (r *Run) toString(v Value) (s string, ok bool) {
	if f, ok := v.(float64); ok && !isShortInteger(f) {
		r.charge(fractionSteps)
	}
	return ToString(v)
}

// toNumber is ToNumber for a value of a script.
func (r *Run) toNumber(v Value) (f float64, ok bool) {
	if s, ok := v.(string); ok {
		return r.parseNumber(s)
	}
	return ToNumber(v)
}

func (r *Run) parseNumber(s string) (f float64, ok bool) {
	r.chargeParse(4 + len(s))
	f, ok = parseNumber(s)
	// Package strconv has a fast path for up to 19 digits and a normal result. The slow path takes
	// some tens of microseconds at most, so it can be paid for afterwards.
	size := math.Abs(f)
	slow := len(s) > 19 || size < 0x1p-1022 || size > math.MaxFloat64
	if ok && slow && strings.ContainsAny(s, "123456789") {
		r.chargeDecimal(min(max(size, math.SmallestNonzeroFloat64), math.MaxFloat64), len(s))
	}
	return f, ok
}

// chargeDecimal pays for an exact conversion between a number and its decimal digits. That
// shifts all digits, of which strconv keeps up to 800, by the binary exponent.
func (r *Run) chargeDecimal(f float64, digits int) {
	_, exponent := math.Frexp(f)
	shift := max(exponent, -exponent)
	r.charge(min(digits+shift, 800) * (shift + 64) / 256)
}

// sprintf formats the text of an error, which may quote strings of the script.
func (r *Run) sprintf(format string, args ...any) string {
	for _, arg := range args {
		s, _ := arg.(string)
		r.chargeWrite(len(s))
	}
	return fmt.Sprintf(format, args...)
}
