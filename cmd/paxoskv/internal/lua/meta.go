package lua

import "math"

// metatable returns a value's metatable, or nil.
func (r *Run) metatable(v Value) *Table {
	switch v := v.(type) {
	case *Table:
		return v.meta
	case string:
		return r.env.strings
	}
	return nil
}

// meta returns a metamethod of a value, or nil.
func (r *Run) meta(v Value, event string) Value {
	if t := r.metatable(v); t != nil {
		return t.Get(event)
	}
	return nil
}

// event calls the metamethod of an operator. It reports false if neither operand has one.
func (r *Run) event(event string, x, y Value) (result Value, done bool) {
	handler := r.meta(x, event)
	if handler == nil {
		handler = r.meta(y, event)
	}
	if handler == nil {
		return nil, false
	}
	return first(r.call(handler, []Value{x, y})), true
}

func first(values []Value) Value {
	if len(values) == 0 {
		return nil
	}
	return values[0]
}

// maxLoop bounds a chain of __index or __newindex, as MAXTAGLOOP does.
const maxLoop = 100

// chainSteps is the cost of going from one table of such a chain to the next.
const chainSteps = 3

// index returns the value of a key of any value.
func (r *Run) index(at *site, o, key Value) Value {
	for range maxLoop {
		t, ok := o.(*Table)
		if ok {
			if v := r.get(t, key); v != nil {
				return v
			}
			if t == r.env.globals {
				name, _ := ToString(key)
				r.fail(at, "Script attempted to access nonexistent global variable '%s'", name)
			}
		}
		handler := r.meta(o, "__index")
		switch h := handler.(type) {
		case nil:
			if ok {
				return nil
			}
			r.blame("index", o, at)
		case *Function:
			return first(r.call(h, []Value{o, key}))
		}
		if ok {
			r.charge(chainSteps)
		}
		o = handler
	}
	panic(r.error(1, "loop in gettable"))
}

// setIndex assigns to a key of any value.
func (f *frame) setIndex(at *site, o, key, value Value) {
	for range maxLoop {
		t, ok := o.(*Table)
		var handler Value
		if !ok || t.meta != nil && f.get(t, key) == nil {
			handler = f.meta(o, "__newindex")
		}
		if ok && handler == nil {
			f.site = at
			f.checkKey(key)
			f.setRaw(1, t, key, value)
			return
		}
		if handler == nil {
			f.blame("index", o, at)
		}
		if h, ok := handler.(*Function); ok {
			f.call(h, []Value{o, key, value})
			return
		}
		f.charge(chainSteps)
		o = handler
	}
	panic(f.error(1, "loop in settable"))
}

// setRaw assigns without metamethods, and charges for the memory. level is as in Run.error.
func (r *Run) setRaw(level int, t *Table, key, value Value) {
	if t.readonly {
		panic(r.error(level, "Attempt to modify a readonly table"))
	}
	r.put(t, key, value)
}

// put assigns and charges for it. A new key costs the most.
func (r *Run) put(t *Table, key, value Value) {
	size, length := len(t.pairs), len(t.array)
	r.set(t, key, value)
	if len(t.pairs) > size {
		r.Spend(40)
		r.Allocate(PairBytes)
		return
	}
	r.Spend(4)
	if len(t.array) > length {
		r.Allocate(SlotBytes * (len(t.array) - length))
	}
}

func (r *Run) checkKey(key Value) {
	if key == nil {
		panic(r.error(1, "table index is nil"))
	}
	if n, ok := key.(float64); ok && math.IsNaN(n) {
		panic(r.error(1, "table index is NaN"))
	}
}
