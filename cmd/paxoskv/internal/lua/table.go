package lua

import (
	"iter"
	"math"
)

// Table maps keys to values. It iterates over 1, 2, 3 and so on, then in insertion order.
type Table struct {
	array  []Value // the values of 1, 2, 3 and so on; the last is not nil
	pairs  []pair  // the others
	places map[Value]int32
	gone   int // pairs without a value
	meta   *Table

	keySteps int32  // what it costs to hash the keys of all pairs
	readonly bool   // for scripts
	mark     uint16 // of the last census
}

// pair is a key and its value. A removed pair stays as a tombstone for running iterations.
type pair struct{ key, value Value }

// NewList returns a table with the values of 1, 2, 3 and so on.
func NewList(values []Value) *Table {
	t := new(Table)
	t.fill(values)
	return t
}

// linear is the largest number of pairs that are searched without a map.
const linear = 8

// arrayIndex returns a key's index in the array, or -1 if it cannot be there.
func arrayIndex(key Value) int {
	if f, ok := key.(float64); ok && f >= 1 && f <= math.MaxInt32 && f == math.Trunc(f) {
		return int(f) - 1
	}
	return -1
}

func (t *Table) place(key Value) int {
	if t.places == nil {
		for i := range t.pairs {
			if t.pairs[i].key == key {
				return i
			}
		}
		return -1
	}
	if i, ok := t.places[key]; ok {
		return int(i)
	}
	return -1
}

// Get returns the value of a key, or nil, without metamethods.
func (t *Table) Get(key Value) Value {
	if i := arrayIndex(key); i >= 0 && i < len(t.array) {
		return t.array[i]
	}
	if i := t.place(key); i >= 0 {
		return t.pairs[i].value
	}
	return nil
}

// Set gives a key a value, without metamethods. The key is neither nil nor NaN.
func (t *Table) Set(key, value Value) {
	if i := arrayIndex(key); i >= 0 && i <= len(t.array) {
		t.setArray(i, value)
		return
	}
	i := t.place(key)
	switch {
	case i < 0 && value == nil:
	case i < 0:
		t.add(key, value)
	default:
		if t.pairs[i].value == nil {
			t.gone--
		}
		if value == nil {
			t.gone++
		}
		t.pairs[i].value = value
	}
}

func (t *Table) setArray(i int, value Value) {
	if i < len(t.array) {
		t.array[i] = value
		for n := len(t.array); n > 0 && t.array[n-1] == nil; n-- {
			t.array = t.array[:n-1]
		}
		return
	}
	if value != nil {
		t.array = append(t.array, value)
		t.forget(len(t.array))
		t.gather()
	}
}

// gather moves the pairs that continue the array into it.
func (t *Table) gather() {
	for len(t.pairs) > t.gone {
		i := t.place(float64(len(t.array) + 1))
		if i < 0 || t.pairs[i].value == nil {
			return
		}
		t.array = append(t.array, t.pairs[i].value)
		t.forget(len(t.array))
	}
}

// fill sets the values of 1, 2, 3 and so on.
func (t *Table) fill(values []Value) {
	for len(values) > 0 && values[len(values)-1] == nil {
		values = values[:len(values)-1]
	}
	if len(t.array) > len(values) {
		copy(t.array, values)
	} else {
		t.array = append(t.array[:0], values...)
	}
	for i := 0; i < len(values) && len(t.pairs) > 0; i++ {
		t.forget(i + 1)
	}
	t.gather()
}

// forget removes the pair of a key that went to the array.
func (t *Table) forget(n int) {
	if len(t.pairs) == 0 {
		return
	}
	key := Value(float64(n))
	if i := t.place(key); i >= 0 {
		if t.pairs[i].value != nil {
			t.gone++
		}
		t.pairs[i] = pair{}
		delete(t.places, key)
	}
}

// add appends a pair. It first drops those without a value if they are more than half.
func (t *Table) add(key, value Value) {
	if len(t.pairs) == cap(t.pairs) && t.gone > len(t.pairs)/2 {
		kept := t.pairs[:0]
		for _, p := range t.pairs {
			if p.value != nil {
				kept = append(kept, p)
			} else {
				t.keySteps -= int32(keySteps(p.key))
			}
		}
		clear(t.pairs[len(kept):])
		t.pairs, t.gone, t.places = kept, 0, nil
	}
	t.pairs = append(t.pairs, pair{key, value})
	t.keySteps += int32(keySteps(key))
	if len(t.pairs) <= linear {
		return
	}
	if t.places == nil {
		t.places = make(map[Value]int32, 2*linear)
		for i, p := range t.pairs {
			t.places[p.key] = int32(i)
		}
	}
	t.places[key] = int32(len(t.pairs) - 1)
}

// Len returns a border: an integer n with a value whose successor has none. If there are several,
// Redis may find another one. That depends on how the keys collided in its table.
func (t *Table) Len() int { return len(t.array) }

// next returns the pair after key, or nils at the end, and the number of slots visited. It reports
// false if the table does not have the key.
func (t *Table) next(key Value) (k, v Value, looked int, ok bool) {
	i := 0
	if key != nil {
		index, place := arrayIndex(key), t.place(key)
		switch {
		case index >= 0 && index < len(t.array):
			i = index + 1
		case place >= 0:
			i = len(t.array) + place + 1
		case index >= 0: // the array became shorter since
			i = len(t.array)
		default:
			return nil, nil, 0, false
		}
	}
	for start := i; ; i++ {
		switch j := i - len(t.array); {
		case j < 0:
			if t.array[i] != nil {
				return number(float64(i + 1)), t.array[i], i - start, true
			}
		case j >= len(t.pairs):
			return nil, nil, i - start, true
		case t.pairs[j].value != nil:
			return t.pairs[j].key, t.pairs[j].value, i - start, true
		}
	}
}

// All iterates over the pairs that have a value. The table may not change meanwhile.
func (t *Table) All() iter.Seq2[Value, Value] {
	return func(yield func(k, v Value) bool) {
		for i, v := range t.array {
			if v != nil && !yield(number(float64(i+1)), v) {
				return
			}
		}
		for _, p := range t.pairs {
			if p.value != nil && !yield(p.key, p.value) {
				return
			}
		}
	}
}

// Count returns how many pairs have a value.
func (t *Table) Count() (n int) {
	for range t.All() {
		n++
	}
	return n
}
