package lua

import "cmp"

// Call is a call of a native function.
type Call struct {
	*Run
	Args []Value
}

// Call calls a function from a native function. The results are valid until the next call.
func (c Call) Call(f Value, args ...Value) []Value {
	if c.depth >= maxDepth {
		panic(c.error(1, "C stack overflow"))
	}
	frame, size := c.frame, bytesPerCall
	c.depth++
	c.stack += size
	c.frame = nil
	results := c.Run.call(f, args)
	c.frame = frame
	c.stack -= size
	c.depth--
	return results
}

// bytesPerCall is an upper bound on a native function's Go stack use.
const bytesPerCall = 2000

// Fail raises an error that tells where the function was called.
func (c Call) Fail(format string, args ...any) {
	panic(c.error(1, c.sprintf(format, args...)))
}

// Raise raises a value as it is.
func (c Call) Raise(v Value) { panic(c.error(0, v)) }

// failArgument raises Lua's error about an argument, counted from 1.
func (c Call) failArgument(i int, why string) {
	at := c.site()
	name := cmp.Or(at.name, "?")
	if at.kind == "method" {
		i--
		if i == 0 {
			c.Fail("calling '%s' on bad self (%s)", name, why)
		}
	}
	c.Fail("bad argument #%d to '%s' (%s)", i, name, why)
}

func (c Call) wrongType(i int, want string) {
	got := "no value"
	if i <= len(c.Args) {
		got = typeName(c.Args[i-1])
	}
	c.failArgument(i, want+" expected, got "+got)
}

// Arg returns an argument, counted from 1, or nil.
func (c Call) Arg(i int) Value {
	if i > len(c.Args) {
		return nil
	}
	return c.Args[i-1]
}

// any requires an argument, which may be nil.
func (c Call) any(i int) Value {
	if i > len(c.Args) {
		c.failArgument(i, "value expected")
	}
	return c.Args[i-1]
}

func (c Call) number(i int) float64 {
	f, ok := c.toNumber(c.Arg(i))
	if !ok {
		c.wrongType(i, "number")
	}
	return f
}

// integer returns an argument as C's int: its lowest 32 bits.
func (c Call) integer(i int) int { return int(int32(ToInt(c.number(i)))) }

func (c Call) integerOr(i, otherwise int) int {
	if c.Arg(i) == nil {
		return otherwise
	}
	return c.integer(i)
}

// long returns an argument as C's long, but always safe to add to.
func (c Call) long(i int) int { return int(max(-1<<53, min(1<<53, ToInt(c.number(i))))) }

func (c Call) longOr(i, otherwise int) int {
	if c.Arg(i) == nil {
		return otherwise
	}
	return c.long(i)
}

func (c Call) string(i int) string {
	s, ok := c.toString(c.Arg(i))
	if !ok {
		c.wrongType(i, "string")
	}
	return s
}

// cString returns an argument up to its first zero byte.
func (c Call) cString(i int) string {
	s := c.string(i)
	c.chargeScan(len(s))
	return EndAtZero(s)
}

func (c Call) table(i int) *Table {
	t, ok := c.Arg(i).(*Table)
	if !ok {
		c.wrongType(i, "table")
	}
	return t
}

func (c Call) function(i int) *Function {
	f, ok := c.Arg(i).(*Function)
	if !ok {
		c.wrongType(i, "function")
	}
	return f
}

// text returns a new string as the only result.
func (c Call) text(s string) []Value {
	c.spendBytes(len(s))
	return c.one(s)
}

// all returns several results.
func (c Call) all(values ...Value) []Value { return values }

// two returns two results without an allocation.
func (c Call) two(a, b Value) []Value {
	c.few = [2]Value{a, b}
	return c.few[:]
}
