package lua

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// Run is the execution state of a script. It can be reused for one script after another.
type Run struct {
	// Host is the embedding program's context for native functions.
	Host any
	// Random returns the source of math.random.
	Random func() *rand.Rand
	// Level is the store's feature level. A script's behaviour must not change within a level.
	Level uint32
	// MaxBytes limits the memory of the script's values, from feature level 10 on. 0: the default.
	MaxBytes int
	// Recent is a cache of strings for the host. A census empties it.
	Recent [8]string

	heap
	env     *Environment
	left    int     // steps; fewer than 0: the script ends
	stack   int     // bytes of the Go stack and of slots in use, roughly
	depth   int     // native functions that call functions
	free    []Value // for slots and arguments
	minFree int     // low watermark of len(free)
	frame   *frame  // of the Lua function that runs; nil: a native function called this one
	spare   *frame  // for the next call
	top     *frame  // the innermost one, also while a native function has called another one

	names  map[Value]int // numbers of objects that were printed
	json   jsonOptions
	random *rand.Rand
	few    [2]Value // results
}

// frame is a call of a Lua function.
type frame struct {
	*Run
	slots   []Value // variables; a *cell has one that an inner function uses
	outer   []*cell
	rest    []Value // of "..."
	results []Value
	self    Value // of the next method call
	body    *body
	site    *site // source position being executed
	caller  *frame

	// For the census:
	function *Function
	args     []Value
	below    *frame // see Run.top
}

// site is a source position, with the name that is called or used there.
type site struct {
	line int
	kind string // local, upvalue, global, field, method, or "" for an expression without a name
	name string
}

// Bounds of a script. They are the same on every replica, since they decide how a script ends.
const (
	maxStack    = 64 << 20 // bytes
	maxDepth    = 200      // as LUAI_MAXCCALLS
	maxValues   = 8000     // arguments and results of a native function, as LUAI_MAXCSTACK
	maxResults  = 7990     // of a native function, at feature level 0
	chunkValues = 4096     // of Run.free
)

// Error is a value that a script raised and did not catch.
type Error struct {
	Value  Value
	Source string // where it was raised: see Environment.Compile
	Line   int

	final bool // it cannot be caught
}

// Error returns the value as a text.
func (e *Error) Error() string {
	if s, ok := toText(e.Value); ok {
		return s
	}
	return typeName(e.Value)
}

// CutOff reports whether the script was aborted by an error that it could not catch.
func (e *Error) CutOff() bool { return e.final }

// Do calls a function and passes its results to use, which may also spend steps and raise errors.
// Both share the budget steps. A step is a few nanoseconds.
func (r *Run) Do(f *Function, steps int, use func(results []Value)) (err *Error) {
	free := r.free
	if free == nil {
		free = newChunk(chunkValues, nil)
	}
	*r = Run{Host: r.Host, Random: r.Random, Level: r.Level, env: r.env, left: steps, free: free,
		minFree: len(free), json: newJSON(), MaxBytes: r.MaxBytes, heap: r.newHeap()}
	defer func() {
		if p := recover(); p != nil {
			err = r.caught(p)
		}
		clear(free[:len(free)-r.minFree])
		*r = Run{Host: r.Host, Random: r.Random, Level: r.Level, MaxBytes: r.MaxBytes, env: r.env,
			left: r.left, free: free}
	}()
	use(r.call(f, nil))
	return nil
}

// caught converts a panic to an error. Any panic but a script's error is a bug in this package. It
// occurs on every replica, and aborts only the script.
func (r *Run) caught(p any) *Error {
	if e, ok := p.(*Error); ok {
		return e
	}
	e := r.error(0, fmt.Sprint("internal error: ", p))
	e.final = true
	return e
}

// Spend takes steps from the script. It ends the script if there are none left.
func (r *Run) Spend(steps int) {
	r.left -= steps
	if r.left < 0 || steps < 0 {
		r.left = -1
		r.abort("the script ran for too long")
	}
}

// abort ends the script with an error that it cannot catch.
func (r *Run) abort(text string) {
	r.censusAt = math.MaxInt // the text needs memory too
	e := r.error(1, text)
	e.final = true
	panic(e)
}

// Left returns the script's remaining steps, also after it has ended, or -1 if it ran out.
func (r *Run) Left() int { return r.left }

// spendBytes charges for allocating n bytes.
func (r *Run) spendBytes(n int) {
	r.Spend(1 + n/4)
	r.Allocate(n)
}

// spendCopy charges for a new string of n bytes that is copied from others.
func (r *Run) spendCopy(n int) {
	r.Spend(1 + CopySteps(r.Level, n))
	r.Allocate(n)
}

// CopySteps returns the cost of copying n bytes into a new string. Below feature level 10 the steps
// are the only limit on memory.
func CopySteps(level uint32, n int) int {
	if level < feature.ExactCosts {
		return n / 4
	}
	return n / scannedPerStep
}

// take allocates n values, valid until the caller restores r.free. They are not cleared, since they
// may hold the results of the last call.
func (r *Run) take(n int) []Value {
	if n > len(r.free) {
		r.Spend(chunkValues)
		r.chargeValues(n)
		r.Allocate(SlotBytes * max(n, chunkValues))
		r.free, r.minFree = newChunk(max(n, chunkValues), chunkOf(r.free)), 0
	}
	values := r.free[:n:n]
	r.free = r.free[n:]
	r.minFree = min(r.minFree, len(r.free))
	return values
}

// resultLimit returns how many values a native function may return, given the number of other
// values on its stack in Redis.
func (r *Run) resultLimit(others int) int {
	if r.Level < feature.LuaResults {
		return maxResults
	}
	return maxValues - others
}

// one returns a single result.
func (r *Run) one(v Value) []Value {
	r.few[0] = v
	return r.few[:1]
}

// call calls a value. The results are valid until the next call.
func (r *Run) call(v Value, args []Value) []Value {
	f, ok := v.(*Function)
	switch {
	case !ok:
		handler := r.meta(v, "__call")
		if _, ok := handler.(*Function); !ok {
			r.blame("call", v, r.site())
		}
		r.chargeValues(2 * len(args))
		return r.call(handler, append([]Value{v}, args...))
	case f.native != nil:
		r.chargeValues(len(args))
		free := r.free
		building, isNative := r.building, r.isNative
		r.isNative = true
		results := f.native(Call{r, args})
		r.free = free
		r.building, r.isNative = building, isNative
		return results
	}
	return r.enter(f, args)
}

// enter calls a Lua function.
func (r *Run) enter(fn *Function, args []Value) []Value {
	b := fn.body
	size := b.stack + 16*len(args)
	if r.stack+size > maxStack {
		panic(r.error(1, "stack overflow"))
	}
	r.chargeValues(b.slots/8 + len(b.parameters)/2)
	r.stack += size
	isNative := r.isNative
	r.isNative = false
	f := r.spare
	if f == nil {
		f = new(frame)
	} else {
		r.spare = f.caller
	}
	free := r.free
	slots := r.take(b.slots)
	n := copy(slots, args[:min(len(args), len(b.parameters))])
	clear(slots[n:])
	*f = frame{Run: r, slots: slots, outer: fn.outer, body: b, caller: r.frame, function: fn,
		args: args, below: r.top}
	if b.rest && len(args) > n {
		f.rest = args[n:]
	}
	for _, p := range b.parameters {
		if p.shared {
			p.set(f, slots[p.slot])
		}
	}
	r.frame, r.top = f, f
	if r.stack > r.deepest {
		r.retain(stackCopies * (r.stack - r.deepest))
		r.deepest = r.stack
	}
	b.run(f)
	r.top, r.isNative = f.below, isNative
	results := f.results
	r.frame, r.free = f.caller, free
	r.stack -= size
	f.caller, r.spare = r.spare, f
	return results
}

// protect calls a function and returns the error that it raised, if any.
func (r *Run) protect(fn Value, args []Value) (results []Value, err *Error) {
	stack, depth, free, frame := r.stack, r.depth, r.free, r.frame
	top, building := r.top, r.building
	isNative := r.isNative
	defer func() {
		if p := recover(); p != nil {
			e, ok := p.(*Error)
			if !ok || e.final {
				panic(p)
			}
			r.Spend(100 + (r.stack-stack)/100) // unwinding takes its time
			r.stack, r.depth, r.free, r.frame = stack, depth, free, frame
			r.top, r.building = top, building
			r.isNative = isNative
			results, err = nil, e
		}
	}()
	return Call{Run: r}.Call(fn, args...), nil
}

// site returns the source position that the running function is executing.
func (r *Run) site() *site {
	if r.frame == nil || r.frame.site == nil {
		return &site{}
	}
	return r.frame.site
}

// error returns an error. Level 1 prefixes a string with the current source position, level 2 with
// the caller's, and so on.
func (r *Run) error(level int, v Value) *Error {
	e := &Error{Value: v}
	if r.frame != nil {
		e.Source, e.Line = r.frame.body.source, r.site().line
	}
	f := r.frame
	for ; level > 1 && f != nil; level-- {
		r.charge(1)
		f = f.caller
	}
	if text, ok := ToString(v); ok && level > 0 && f != nil && f.site != nil {
		if r.left >= 0 { // else this is the error that ends the script
			r.chargeWrite(len(text))
		}
		e.Value = f.body.chunk + ":" + strconv.Itoa(f.site.line) + ": " + text
	}
	return e
}

// fail raises an error at a place of the running function.
func (r *Run) fail(at *site, format string, args ...any) {
	if r.frame != nil {
		r.frame.site = at
	}
	panic(r.error(1, r.sprintf(format, args...)))
}

// blame raises a type error that names the variable at a site.
func (r *Run) blame(action string, v Value, at *site) {
	if at.kind != "" {
		r.fail(at, "attempt to %s %s '%s' (a %s value)", action, at.kind, at.name, typeName(v))
	}
	r.fail(at, "attempt to %s a %s value", action, typeName(v))
}
