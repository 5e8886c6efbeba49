package lua

import (
	"cmp"
	"math"
	"strings"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/garbage"
)

// From feature level 10 on, the values of a script may hold Run.MaxBytes. Each allocation is added
// to an upper bound. When the bound reaches the limit, a census replaces it with the size of the
// reachable values, so garbage does not count. Go's collector frees that garbage.
//
// The census decides whether a script completes, so it must be deterministic. It counts lengths,
// never capacities. Its roots are the value stack, the frames and the globals. An expression that
// holds a value while it evaluates another one must put it on the stack: see keep.

// maxHeap is the default and the highest limit on the values of a script.
const maxHeap = 512 << 20

// Sizes in bytes. They include the spare capacity of slices and maps. Changing one needs a new
// feature level.
const (
	// SlotBytes is the size of an element of a list, with its number or its string's header.
	SlotBytes = 32
	// TableBytes is the size of an empty table.
	TableBytes = 96
	// PairBytes is the size of a field of a table.
	PairBytes = 128

	closureBytes = 48
	upvalueBytes = 8 + SlotBytes
	codeBytes    = 32  // compiled code, for each byte of its source
	stackCopies  = 2   // Go copies a stack to grow it
	minShared    = 256 // a string of this length counts once, however many values refer to it
	slackShare   = 8   // the bound may grow by this part of the limit between two censuses
	parserBytes  = 256 // see ParserBytes
)

// ParserBytes returns how much memory the parser may need while it compiles a source.
func ParserBytes(length int) int { return parserBytes * min(length, maxText) }

// heap is the memory accounting of a run.
type heap struct {
	bounded  bool // the feature level has the limit
	limit    int  // see Run.MaxBytes
	held     int  // upper bound on the size of all values
	censusAt int  // held may reach this without a census
	retained int  // part of held that no census finds: compiled code and the Go stack
	building int  // part of held that running native functions have allocated
	isNative bool // a native function runs, so its allocations may not be reachable yet
	deepest  int  // high watermark of Run.stack
	mark     uint16
	pacer    garbage.Pacer
}

func (r *Run) newHeap() heap {
	if r.Level < feature.LuaMemory {
		return heap{censusAt: math.MaxInt, deepest: math.MaxInt}
	}
	limit := cmp.Or(min(r.MaxBytes, maxHeap), maxHeap)
	return heap{bounded: true, limit: limit, censusAt: limit}
}

// Allocate counts n bytes that the caller is about to allocate. It ends the script if they do not
// fit.
func (r *Run) Allocate(n int) {
	r.held += n
	if r.isNative {
		r.building += n
	}
	if r.held > r.censusAt {
		r.recount(n)
	}
	r.pacer.Allocate(n)
}

// retain is Allocate for memory that counts until the script ends.
func (r *Run) retain(n int) {
	r.Allocate(n)
	r.retained += n
}

// recount takes a census. pending is the size of the allocation that has caused it.
func (r *Run) recount(pending int) {
	if r.isNative {
		pending = 0 // it is part of building
	}
	found := r.takeCensus()
	r.held = found.bytes + r.retained + r.building + pending
	r.censusAt = max(r.limit, r.held+r.limit/slackShare)
	if r.held > r.limit {
		r.abort("the script's values take too much memory")
	}
	r.Spend(found.visited)
}

// keep puts a value on the stack for the census, until the caller restores r.free.
func (r *Run) keep(v Value) {
	switch v.(type) {
	case string, *Table, *Function:
		if r.bounded {
			r.take(1)[0] = v
		}
	}
}

// after evaluates an expression while the caller holds an earlier operand.
func (f *frame) after(operand Value, e expression) Value {
	free := f.free
	f.keep(operand)
	v := e(f)
	f.free = free
	return v
}

// both evaluates two operands.
func (f *frame) both(left, right expression) (x, y Value) {
	x = left(f)
	return x, f.after(x, right)
}

// detach returns a part of a string as a value. It is a copy, or else the whole string would stay
// in memory uncounted.
func (r *Run) detach(part string) string {
	if !r.bounded {
		return part
	}
	r.chargeScan(len(part))
	r.Allocate(len(part))
	return strings.Clone(part)
}

// chunk is a segment of the value stack.
type chunk struct {
	values []Value
	below  *chunk
}

// newChunk returns n free values. A pointer to their chunk follows them, beyond the slice's length,
// so restoring Run.free also pops chunks.
func newChunk(n int, below *chunk) []Value {
	values := make([]Value, n+1)
	values[n] = &chunk{values[:n], below}
	return values[:n]
}

func chunkOf(free []Value) *chunk { return free[:cap(free)][cap(free)-1].(*chunk) }

// census adds up the sizes of reachable values.
type census struct {
	bytes   int
	visited int // values
	mark    uint16
	strings map[stringID]struct{}
	pending []Value // marked tables and closures whose values were not visited yet
}

func (r *Run) takeCensus() *census {
	r.mark = r.mark%math.MaxUint16 + 1 // new objects have 0
	c := &census{mark: r.mark, strings: map[stringID]struct{}{}}
	r.spare = nil // unused frames still refer to values
	clear(r.Recent[:])
	for _, p := range r.env.globals.pairs {
		c.visit(p.value)
	}
	for at := chunkOf(r.free); at != nil; at = at.below {
		c.visitAll(at.values)
	}
	for f := r.top; f != nil; f = f.below {
		c.visit(f.function)
		c.visitAll(f.args)
	}
	for v := range r.names { // the sums do not depend on the order
		c.bytes += PairBytes
		c.visit(v)
	}
	c.visitAll(r.few[:])
	for len(c.pending) > 0 {
		last := len(c.pending) - 1
		v := c.pending[last]
		c.pending = c.pending[:last]
		c.expand(v)
	}
	return c
}

func (c *census) visitAll(values []Value) {
	c.bytes += SlotBytes * len(values)
	for _, v := range values {
		c.visit(v)
	}
}

// visit counts a string, or queues an object. It marks no object that outlives the run.
func (c *census) visit(v Value) {
	c.visited++
	switch v := v.(type) {
	case string:
		c.visitString(v)
	case *cell:
		c.visit(v.value)
	case *Table:
		if v.mark != c.mark && !v.readonly {
			v.mark = c.mark
			c.pending = append(c.pending, v)
		}
	case *Function:
		if len(v.outer) == 0 {
			c.bytes += closureBytes
		} else if v.mark != c.mark {
			v.mark = c.mark
			c.pending = append(c.pending, v)
		}
	}
}

func (c *census) visitString(s string) {
	if len(s) >= minShared {
		id := idOf(s)
		if _, isCounted := c.strings[id]; isCounted {
			return
		}
		c.strings[id] = struct{}{}
	}
	c.bytes += len(s)
}

// expand counts a table or a closure, and visits its values.
func (c *census) expand(v Value) {
	if f, ok := v.(*Function); ok {
		c.bytes += closureBytes + upvalueBytes*len(f.outer)
		for _, variable := range f.outer {
			c.visit(variable.value)
		}
		return
	}
	t := v.(*Table)
	t.array, t.pairs = trimmed(t.array), trimmed(t.pairs)
	c.bytes += TableBytes + PairBytes*len(t.pairs)
	c.visitAll(t.array)
	for _, p := range t.pairs {
		c.visit(p.key)
		c.visit(p.value)
	}
	if t.meta != nil {
		c.visit(t.meta)
	}
}

// trimmed frees the capacity of a slice that has shrunk, since the census does not count it.
func trimmed[T any](s []T) []T {
	if cap(s) <= 3*len(s)+1 {
		return s
	}
	return append(make([]T, 0, len(s)), s...)
}
