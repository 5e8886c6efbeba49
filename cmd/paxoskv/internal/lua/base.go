package lua

import (
	"fmt"
	"strconv"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// baseFunctions are the global functions. As in Redis, there are none that read files or change a
// function's environment.
var baseFunctions = map[string]Native{
	"assert":         luaAssert,
	"collectgarbage": luaCollect,
	"error":          luaError,
	"gcinfo":         func(c Call) []Value { return c.one(number(0)) },
	"getmetatable":   luaGetMetatable,
	"ipairs":         luaIpairs,
	"load":           luaLoad,
	"loadstring":     luaLoadString,
	"next":           luaNext,
	"pairs":          luaPairs,
	"pcall":          luaPcall,
	"rawequal":       func(c Call) []Value { return c.one(c.same(c.any(1), c.any(2))) },
	"rawget":         func(c Call) []Value { return c.one(c.get(c.table(1), c.any(2))) },
	"rawset":         luaRawSet,
	"select":         luaSelect,
	"setmetatable":   luaSetMetatable,
	"tonumber":       luaToNumber,
	"tostring":       luaToString,
	"type":           func(c Call) []Value { return c.one(typeName(c.any(1))) },
	"unpack":         luaUnpack,
	"xpcall":         luaXpcall,
}

func luaAssert(c Call) []Value {
	if truth(c.any(1)) {
		return c.Args
	}
	message := "assertion failed!"
	if c.Arg(2) != nil {
		message = c.cString(2)
	}
	c.Fail("%s", message)
	return nil
}

// luaCollect does nothing: how much memory is in use differs between replicas.
func luaCollect(c Call) []Value {
	if c.Arg(1) != nil {
		switch option := c.string(1); option {
		case "collect", "stop", "restart", "count", "step", "setpause", "setstepmul":
		default:
			c.failArgument(1, c.sprintf("invalid option '%s'", option))
		}
	}
	return c.one(number(0))
}

func luaError(c Call) []Value {
	panic(c.error(c.integerOr(2, 1), c.Arg(1)))
}

func luaGetMetatable(c Call) []Value {
	c.any(1)
	t := c.metatable(c.Args[0])
	if t == nil {
		return c.one(nil)
	}
	if hidden := t.Get("__metatable"); hidden != nil {
		return c.one(hidden)
	}
	return c.one(t)
}

func luaSetMetatable(c Call) []Value {
	t := c.table(1)
	meta, ok := c.Arg(2).(*Table)
	switch {
	case !ok && (len(c.Args) < 2 || c.Args[1] != nil):
		c.failArgument(2, "nil or table expected")
	case t.meta != nil && t.meta.Get("__metatable") != nil:
		c.Fail("cannot change a protected metatable")
	case t.readonly:
		c.Raise("Attempt to modify a readonly table")
	}
	t.meta = meta
	return c.one(t)
}

func luaRawSet(c Call) []Value {
	t, key, value := c.table(1), c.any(2), c.any(3)
	c.checkKey(key)
	c.setRaw(0, t, key, value)
	return c.one(t)
}

func luaNext(c Call) []Value {
	t := c.table(1)
	c.chargeKey(c.Arg(2))
	if t.places != nil {
		c.charge(4) // for a cache miss
	}
	k, v, looked, ok := t.next(c.Arg(2))
	c.Spend(looked / 4)
	if !ok {
		c.Raise("invalid key to 'next'")
	}
	if k == nil {
		return c.one(nil)
	}
	return c.two(k, v)
}

func luaPairs(c Call) []Value { return c.all(c.env.next, c.table(1), nil) }

var ipairsStep = NewFunction(func(c Call) []Value {
	i := c.integer(2) + 1
	v := c.table(1).Get(float64(i))
	if v == nil {
		return c.one(nil)
	}
	return c.two(number(float64(i)), v)
})

func luaIpairs(c Call) []Value { return c.all(ipairsStep, c.table(1), number(0)) }

func luaPcall(c Call) []Value {
	function := c.any(1)
	results, err := c.protect(function, c.Args[1:])
	if err == nil {
		return c.prepend(true, results)
	}
	if t, ok := err.Value.(*Table); ok { // Redis returns its own errors as strings
		if text := t.Get("err"); text != nil {
			return c.all(false, text)
		}
	}
	return c.all(false, err.Value)
}

func luaXpcall(c Call) []Value {
	handler := c.any(2)
	results, err := c.protect(c.Args[0], nil)
	if err == nil {
		return c.prepend(true, results)
	}
	results, err = c.protect(handler, []Value{err.Value})
	if err != nil {
		return c.all(false, err.Value)
	}
	return c.prepend(false, results)
}

// prepend returns the results of a protected call.
func (c Call) prepend(ok bool, results []Value) []Value {
	c.chargeValues(len(results))
	return append(c.all(ok), results...)
}

func luaSelect(c Call) []Value {
	if c.Arg(1) == "#" {
		return c.one(number(float64(len(c.Args) - 1)))
	}
	n := c.integer(1)
	if n < 0 {
		n += len(c.Args)
	}
	if n < 1 {
		c.failArgument(1, "index out of range")
	}
	return c.Args[min(n, len(c.Args)):]
}

func luaUnpack(c Call) []Value {
	t, first := c.table(1), c.integerOr(2, 1)
	last := c.integerOr(3, t.Len())
	if first > last {
		return nil
	}
	if last-first >= c.resultLimit(len(c.Args)) {
		c.Fail("too many results to unpack")
	}
	c.Spend((last - first) / 2)
	c.chargeValues(last - first)
	values := c.take(last - first + 1)
	for i := range values {
		values[i] = t.Get(float64(first + i))
	}
	return values
}

func luaToNumber(c Call) []Value {
	base := c.integerOr(2, 10)
	if base == 10 {
		if f, ok := c.toNumber(c.any(1)); ok {
			return c.one(number(f))
		}
		return c.one(nil)
	}
	s := c.string(1)
	c.chargeParse(len(s))
	s = strings.Trim(s, spaces)
	if base < 2 || base > 36 {
		c.failArgument(2, "base out of range")
	}
	if base == 16 && len(s) > 2 && s[0] == '0' && s[1]|0x20 == 'x' {
		s = s[2:]
	}
	n, err := strconv.ParseUint(strings.TrimPrefix(s, "-"), base, 64)
	if err != nil {
		return c.one(nil)
	}
	if strings.HasPrefix(s, "-") {
		n = -n
	}
	return c.one(number(float64(n)))
}

func luaToString(c Call) []Value {
	v := c.any(1)
	if handler := c.meta(v, "__tostring"); handler != nil {
		return c.Call(handler, v)
	}
	if s, ok := c.toString(v); ok {
		return c.one(s)
	}
	if s, ok := toText(v); ok {
		return c.one(s)
	}
	return c.text(typeName(v) + ": " + c.address(v))
}

// address returns a deterministic stand-in for an object's address, numbered by first use.
func (r *Run) address(v Value) string {
	n, ok := r.names[v]
	if !ok {
		if r.names == nil {
			r.names = map[Value]int{}
		}
		n = len(r.names) + 1
		r.names[v] = n
		r.Spend(40)
		r.Allocate(PairBytes)
	}
	return fmt.Sprintf("0x%012x", 16*n)
}

func luaLoadString(c Call) []Value {
	source := c.string(1)
	name := source
	if c.Arg(2) != nil {
		name = c.string(2)
	}
	return c.load(source, name)
}

func luaLoad(c Call) []Value {
	function := c.function(1)
	name := "=(load)"
	if c.Arg(2) != nil {
		name = c.string(2)
	}
	var source strings.Builder
	for {
		switch part := first(c.Call(function)).(type) {
		case nil:
			return c.load(source.String(), name)
		case string:
			if part == "" {
				return c.load(source.String(), name)
			}
			c.spendBytes(len(part))
			c.chargeWrite(len(part))
			source.WriteString(part)
		default:
			return c.all(nil, "reader function must return a string")
		}
	}
}

// maxChunkName bounds the name that every error of a loaded source repeats, as LUA_IDSIZE does.
const maxChunkName = 60

// load compiles a source while a script runs. Compiling takes about a microsecond for 10 bytes.
func (c Call) load(source, name string) []Value {
	c.Spend(1000 + 40*len(source))
	c.charge(30*len(source) + len(name)/scannedPerStep) // for the parser's stack, and closures
	isLong := len(name) > maxChunkName && (name[0] == '=' || name[0] == '@')
	if isLong && c.Level >= feature.LuaCosts {
		name = name[:maxChunkName]
	}
	c.retain(codeBytes*min(len(source), maxText) + len(name))
	c.Allocate(ParserBytes(len(source)))
	f, err := c.env.Compile(source, name)
	if err != nil {
		return c.all(nil, err.Error())
	}
	return c.one(f)
}
