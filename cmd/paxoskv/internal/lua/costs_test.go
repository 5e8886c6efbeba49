package lua

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/internal/tier"
)

// The sizes in testdata/costs.txt.
const (
	large = "local N, M = 262144, 8192"
	small = "local N, M = 1024, 64"
)

// prelude has the functions that the lines of testdata/costs.txt use.
const prelude = `
	local function list(n, f) local t = {} for i = 1, n do t[i] = f(i) end return t end
	local function keys(n, f, v) local t = {} for i = 1, n do t[f(i)] = v or 1 end return t end
	local function emptied(t) for k in pairs(t) do t[k] = nil end return t end
	local function names(n) return table.concat(list(n, function(i) return 'v' .. i end), ',') end
	local function many(values, f) f(unpack(values)) end
	local function chain(event)
		local t = {}
		for i = 1, 98 do
			t = setmetatable(keys(9, function(i) return -i end), {[event] = t})
		end
		return t
	end `

var (
	valueLine   = regexp.MustCompile(`^(\w+): (.*)`)
	placeholder = regexp.MustCompile(`\$\w+`)
)

// costly makes scripts of the operations and values in testdata/costs.txt.
type costly struct {
	t          *testing.T
	env        *Environment
	run        *Run
	sizes      string
	emptyLoop  *Function
	operations []string
	kinds      map[string][]string // expressions
	values     map[string]Value    // by place in an operation and expression
}

func newCostly(t *testing.T, level uint32, sizes string) *costly {
	data, err := os.ReadFile("testdata/costs.txt")
	if err != nil {
		t.Fatal(err)
	}
	c := &costly{t: t, sizes: sizes, env: NewEnvironment(), kinds: map[string][]string{},
		values: map[string]Value{}}
	c.run = c.env.NewRun()
	c.run.Level = level
	c.run.Random = func() *rand.Rand { return rand.New(rand.NewPCG(1, 1)) }
	c.emptyLoop = c.evaluate("return function() while true do end end").(*Function)
	for line := range strings.SplitSeq(string(data), "\n") {
		if m := valueLine.FindStringSubmatch(line); m != nil {
			c.kinds["$"+m[1]] = append(c.kinds["$"+m[1]], m[2])
		} else if line != "" && line[0] != '#' {
			c.operations = append(c.operations, line)
		}
	}
	return c
}

// evaluate returns the first result of a script.
func (c *costly) evaluate(text string) (v Value) {
	f, err := c.env.Compile(c.sizes+prelude+text, "@costs")
	if err != nil {
		c.t.Fatalf("%s: %v", text, err)
	}
	if err := c.run.Do(f, 1e9, func(results []Value) { v = first(results) }); err != nil {
		c.t.Fatalf("%s: %v", text, err)
	}
	return v
}

// each generates operands for an operation, and visits all scripts or a sample of the given size.
// Equal strings do not share memory, which would make comparing them free.
func (c *costly) each(operation string, sample int, visit func(string, *Function)) {
	var kinds []string
	body := placeholder.ReplaceAllStringFunc(operation, func(kind string) string {
		kinds = append(kinds, kind)
		return fmt.Sprint("v", len(kinds))
	})
	f := c.evaluate("return function(v1, v2, v3, v4, v5, v6, v7) " + body + " end")
	combinations := 1
	for _, kind := range kinds {
		combinations = min(combinations*len(c.kinds[kind]), 1<<16)
	}
	order := rand.New(rand.NewPCG(1, 2)).Perm(combinations)
	for _, n := range order[:min(sample, combinations)] {
		name, args := operation, []Value{}
		for place, kind := range kinds {
			expression := c.kinds[kind][n%len(c.kinds[kind])]
			n /= len(c.kinds[kind])
			key := fmt.Sprint(place%2, expression)
			if c.values[key] == nil {
				c.values[key] = c.evaluate("return " + expression)
			}
			name, args = name+"\n\t"+kind+" = "+expression, append(args, c.values[key])
		}
		visit(name, NewFunction(func(call Call) []Value { return call.Call(f, args...) }))
	}
}

// spend runs a script and returns the steps that it took.
func (c *costly) spend(f *Function, steps int) int {
	err := c.run.Do(f, steps, func([]Value) {})
	if err != nil && err.CutOff() && c.run.left >= 0 {
		c.t.Fatal(err)
	}
	return steps - c.run.left
}

// work is what a script paid, and what it did.
type work struct {
	steps     float64
	allocated float64 // bytes, the garbage too
	inLarge   float64 // of these, in objects of more than 18 KB: buffers and their earlier copies
	cpuNs     float64 // of this thread alone, so other processes do not count
}

func threadNs() int64 {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now) // every Linux has this clock
	return now.Nano()
}

func (c *costly) measure(f *Function, steps int) (w work) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	start := threadNs()
	w.steps = float64(c.spend(f, steps))
	w.cpuNs = float64(threadNs() - start)
	runtime.ReadMemStats(&after)
	w.allocated = float64(after.TotalAlloc - before.TotalAlloc)
	w.inLarge = w.allocated
	for i, class := range after.BySize {
		w.inLarge -= float64(uint64(class.Size) * (class.Mallocs - before.BySize[i].Mallocs))
	}
	if after.HeapAlloc > 200<<20 {
		runtime.GC()
	}
	return w
}

// Upper bounds on the work of one step. Time is measured relative to a step of an empty loop on the
// same thread.
const (
	maxBytesPerStep = 32
	maxLargePerStep = 16
	maxLoopsPerStep = 30
)

// check runs a script with a step budget, and reports uncharged work. Noise only adds to a
// measurement, so one good attempt is enough.
func (c *costly) check(name string, f *Function, steps int) (w work) {
	var loops float64
	maxBytes, maxLarge := float64(maxBytesPerStep), float64(maxLargePerStep)
	if c.run.Level >= feature.ExactCosts { // the census bounds the memory, and a copy is cheap
		maxBytes, maxLarge = 2*scannedPerStep, 2*scannedPerStep
	}
	for range 20 {
		w = c.measure(f, steps)
		loop := c.measure(c.emptyLoop, 10_000)
		loops = w.cpuNs / loop.cpuNs * loop.steps
		if w.allocated <= maxBytes*w.steps && w.inLarge <= maxLarge*w.steps &&
			loops <= maxLoopsPerStep*w.steps {
			return w
		}
	}
	c.t.Errorf("%s\n%.0f steps paid for %.0f bytes (%.0f in large objects) and the work of %.0f",
		name, w.steps, w.allocated, w.inLarge, loops)
	return w
}

// repeated calls f, ignoring its errors, until it has used the given steps.
func repeated(f *Function, steps int) *Function {
	return NewFunction(func(c Call) []Value {
		for end := c.left - steps; c.left > end; {
			c.protect(f, nil)
		}
		return nil
	})
}

// TestLongWorkIsPaidFor runs each operation with costly values. A script with too few steps must
// end before it does the work.
func TestLongWorkIsPaidFor(t *testing.T) {
	tier.Long(t)
	const few = 5000
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // measure collects between scripts
	c := newCostly(t, feature.Highest, large)
	for _, operation := range c.operations {
		steps := 300_000
		if strings.Contains(operation, "$source") {
			steps = 8_000_000 // compiling is paid for at once
		}
		c.each(operation, 100, func(name string, f *Function) {
			if w := c.check(name, repeated(f, few), steps); w.steps > 10*few {
				c.check(name, f, few)
			}
		})
	}
}

func TestEveryFunctionHasACostlyCase(t *testing.T) {
	c := newCostly(t, feature.LuaCosts, small)
	all := strings.Join(c.operations, "\n")
	var check func(prefix string, library *Table)
	check = func(prefix string, library *Table) {
		for key, v := range library.All() {
			name := prefix + key.(string)
			switch v := v.(type) {
			case *Table:
				if v != library {
					check(name+".", v)
				}
			case *Function:
				if !regexp.MustCompile(`(^|\s)` + regexp.QuoteMeta(name) + `\(`).MatchString(all) {
					t.Errorf("testdata/costs.txt does not call %s", name)
				}
			}
		}
	}
	check("", c.env.globals)
}

// TestMemoryIsPaidFor bounds what a script can keep. With the garbage collector's factor of two, 5
// bytes a step are 1 GB for the store's 100 million steps.
func TestMemoryIsPaidFor(t *testing.T) {
	const steps, maxKeptPerStep = 500_000, 5
	live := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc)
	}
	c := newCostly(t, feature.LuaCosts, large)
	for _, expression := range c.kinds["$kept"] {
		f := c.evaluate("local t, f = {}, " + expression +
			" return function() for i = 1, 1e9 do t[i] = f(i) end end").(*Function)
		before := live()
		c.spend(f, steps)
		if kept := live() - before; kept > maxKeptPerStep*steps {
			t.Errorf("%s: %d steps paid for %d bytes", expression, steps, kept)
		}
		runtime.KeepAlive(f)
	}
}

// TestStepsOfEachLevel pins the costs of operations, which are fixed for each feature level. The
// checksums may only change together with testdata/costs.txt.
func TestStepsOfEachLevel(t *testing.T) {
	for level, want := range map[uint32]uint32{3: 0x7f5b6f4a, 4: 0x8dbf4b5a, 10: 0x118050f5} {
		c, sum := newCostly(t, level, small), fnv.New32()
		for _, operation := range c.operations {
			c.each(operation, 20, func(_ string, f *Function) {
				fmt.Fprintln(sum, c.spend(f, 30_000))
			})
		}
		if got := sum.Sum32(); got != want {
			t.Errorf("level %d: the checksum is %#x, want %#x", level, got, want)
		}
	}
}
