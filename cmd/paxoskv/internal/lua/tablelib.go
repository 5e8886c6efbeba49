package lua

import (
	"math"
	"slices"
	"sort"
	"strings"
)

var tableFunctions = map[string]Native{
	"concat":   tableConcat,
	"foreach":  tableForeach,
	"foreachi": tableForeachi,
	"getn":     func(c Call) []Value { return c.one(number(float64(c.table(1).Len()))) },
	"insert":   tableInsert,
	"maxn":     tableMaxn,
	"remove":   tableRemove,
	"setn":     func(c Call) []Value { c.Fail("'setn' is obsolete"); return nil },
	"sort":     tableSort,
}

func tableConcat(c Call) []Value {
	separator := ""
	if c.Arg(2) != nil {
		separator = c.string(2)
	}
	t := c.table(1)
	first, last := c.integerOr(3, 1), c.integerOr(4, t.Len())
	var b strings.Builder
	for i := first; i <= last; i++ {
		v := t.Get(float64(i))
		s, ok := c.toString(v)
		if !ok {
			c.Fail("invalid value (%s) at index %d in table for 'concat'", typeName(v), i)
		}
		c.spendBytes(len(s) + len(separator) + 16)
		c.chargeWrite(len(s) + len(separator))
		if i > first {
			b.WriteString(separator)
		}
		b.WriteString(s)
	}
	return c.one(b.String())
}

// nativeCallSteps is the cost of a callback from a native function. Without it a native callback
// would be free, since it runs no Lua statement.
const nativeCallSteps = 4

func tableForeach(c Call) []Value {
	t, function := c.table(1), c.function(2)
	var key Value
	for {
		c.charge(nativeCallSteps + keySteps(key))
		k, v, looked, ok := t.next(key)
		c.Spend(1 + looked/4)
		if !ok {
			c.Raise("invalid key to 'next'")
		}
		if k == nil {
			return nil
		}
		if result := first(c.Call(function, k, v)); result != nil {
			return c.one(result)
		}
		key = k
	}
}

func tableForeachi(c Call) []Value {
	t, function := c.table(1), c.function(2)
	for i := 1; i <= t.Len(); i++ {
		c.charge(nativeCallSteps)
		if result := first(c.Call(function, number(float64(i)), t.Get(float64(i)))); result != nil {
			return c.one(result)
		}
	}
	return nil
}

// writable returns a table that the script may change.
func (c Call) writable() *Table {
	t := c.table(1)
	if t.readonly {
		c.Raise("Attempt to modify a readonly table")
	}
	return t
}

func tableInsert(c Call) []Value {
	t := c.writable()
	end := t.Len() + 1
	place, value := end, c.Arg(2)
	switch len(c.Args) {
	case 2:
	case 3:
		place, value = c.integer(2), c.Args[2]
	default:
		c.Fail("wrong number of arguments to 'insert'")
	}
	if place >= 1 && place < end && value != nil {
		c.Spend(6 + (end-place)/8)
		c.Allocate(SlotBytes)
		t.array = slices.Insert(t.array, place-1, value)
		t.forget(end)
		t.gather()
		return nil
	}
	for i := end; i > place; i-- {
		c.setRaw(0, t, number(float64(i)), t.Get(float64(i-1)))
	}
	c.setRaw(0, t, number(float64(place)), value)
	return nil
}

func tableRemove(c Call) []Value {
	t := c.writable()
	end := t.Len()
	place := c.integerOr(2, end)
	if place < 1 || place > end {
		return nil
	}
	removed := t.array[place-1]
	c.Spend((end - place) / 8)
	copy(t.array[place-1:], t.array[place:])
	t.setArray(end-1, nil)
	return c.one(removed)
}

func tableMaxn(c Call) []Value {
	t := c.table(1)
	highest := float64(t.Len())
	c.Spend(len(t.pairs) / 4)
	for _, p := range t.pairs {
		if n, ok := p.key.(float64); ok && p.value != nil {
			highest = math.Max(highest, n)
		}
	}
	return c.one(number(highest))
}

func tableSort(c Call) []Value {
	t := c.writable()
	before := func(x, y Value) bool { return c.less(nil, x, y) }
	if c.Arg(2) != nil {
		function := c.function(2)
		before = func(x, y Value) bool {
			c.charge(nativeCallSteps)
			return truth(first(c.Call(function, x, y)))
		}
	}
	// A script may change the table meanwhile.
	c.spendBytes(16 * len(t.array))
	values := slices.Clone(t.array)
	sort.Slice(values, func(i, j int) bool {
		c.Spend(2)
		return before(values[i], values[j])
	})
	t.fill(values)
	return nil
}
