package lua

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/internal/tier"
)

// do runs a script and returns what it returned, or its error, as text.
func do(env *Environment, run *Run, text string) string {
	return doSteps(env, run, text, 2_000_000)
}

func doSteps(env *Environment, run *Run, text string, steps int) string {
	f, err := env.Compile(text, "@test")
	if err != nil {
		return "! " + err.Error()
	}
	run.Random = func() *rand.Rand { return rand.New(rand.NewPCG(1, 1)) }
	var shown []string
	failed := run.Do(f, steps, func(results []Value) {
		for _, v := range results {
			shown = append(shown, show(run, v))
		}
	})
	if failed != nil {
		return "! " + failed.Error()
	}
	return strings.Join(shown, " ")
}

// show returns a value as a text. It spends the script's steps, as the store does for a reply,
// since a table may contain itself.
func show(run *Run, v Value) string {
	run.Spend(1)
	t, ok := v.(*Table)
	if !ok {
		switch s, ok := ToString(v); {
		case ok:
			return s
		case typeName(v) == "function": // whose address differs
			return "function"
		}
		return fmt.Sprint(v)
	}
	var pairs []string
	for k, v := range t.All() {
		pairs = append(pairs, show(run, k)+"="+show(run, v))
	}
	return "{" + strings.Join(pairs, " ") + "}"
}

// TestScripts runs the scripts in testdata. A line is a script, "-->" and what it returns, or "!"
// and an error.
func TestScripts(t *testing.T) { atLevels(t, testScripts) }

// Only the result of a whole arithmetic expression is allocated.
func TestArithmeticAllocatesOnce(t *testing.T) {
	const script = "local x = 0.5 for i = 1, 1000 do x = -(x * 0.25 + i / 3 - 0.125) % 7.5 end"
	env := NewEnvironment()
	if n := testing.AllocsPerRun(1, func() { do(env, new(Run), script) }); n > 1500 {
		t.Errorf("1000 rounds allocate %v times", n)
	}
}

// atLevels runs a test at the first and at the latest level.
func atLevels(t *testing.T, test func(t *testing.T, level uint32)) {
	for _, level := range []uint32{0, feature.Highest} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) { test(t, level) })
	}
}

func testScripts(t *testing.T, level uint32) {
	data, err := os.ReadFile("testdata/scripts.lua")
	if err != nil {
		t.Fatal(err)
	}
	env := NewEnvironment()
	run := env.NewRun()
	run.Level = level
	for line := range strings.Lines(string(data)) {
		text, want, ok := strings.Cut(line, " -->")
		if !ok {
			continue
		}
		want = strings.TrimSpace(want)
		if got := strings.TrimSpace(do(env, run, text)); got != want {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

// TestLongHostileScripts has scripts that would run for ever, or take all memory or stack.
func TestLongHostileScripts(t *testing.T) {
	tier.Long(t)
	atLevels(t, testHostileScripts)
}

func testHostileScripts(t *testing.T, level uint32) {
	data, err := os.ReadFile("testdata/hostile.lua")
	if err != nil {
		t.Fatal(err)
	}
	env := NewEnvironment()
	run := env.NewRun()
	run.Level = level
	for line := range strings.Lines(string(data)) {
		text := strings.TrimSpace(line)
		if text == "" || strings.HasPrefix(text, "--") {
			continue
		}
		got := do(env, run, text)
		if !strings.HasPrefix(got, "! ") || strings.Contains(got, "internal error") {
			t.Errorf("%s: got %.100q, want an error", text, got)
		}
		if again := do(env, &Run{env: env, Level: level}, text); again != got {
			t.Errorf("%s: got %.100q, then %.100q", text, got, again)
		}
	}
	if got := do(env, run, "return 1"); got != "1" {
		t.Errorf("afterwards `return 1` returns %q", got)
	}
}

// TestTable compares tables with Go's maps.
func TestTable(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		table, model := new(Table), map[Value]Value{}
		for i := range 300 {
			key := Value(float64(random.IntN(40)))
			if random.IntN(3) == 0 {
				key = fmt.Sprint("k", key)
			}
			value := Value(float64(i))
			if random.IntN(3) == 0 {
				value = nil
				delete(model, key)
			} else {
				model[key] = value
			}
			table.Set(key, value)
			if table.Get(key) != value {
				t.Fatalf("%v is %v, want %v", key, table.Get(key), value)
			}
		}
		checkTable(t, table, model)
	}
}

func checkTable(t *testing.T, table *Table, model map[Value]Value) {
	t.Helper()
	met := 0
	for k, v, _, _ := table.next(nil); k != nil; k, v, _, _ = table.next(k) {
		met++
		if model[k] != v || table.Get(k) != v {
			t.Fatalf("%v is %v, want %v", k, v, model[k])
		}
		table.Set(k, nil) // which a script may do meanwhile
	}
	if met != len(model) {
		t.Fatalf("the table has %d pairs, want %d", met, len(model))
	}
	if n := table.Len(); n != 0 {
		t.Fatalf("an empty table has the length %d", n)
	}
}

// TestNothingStays checks that a script leaves nothing for the next.
func TestNothingStays(t *testing.T) {
	env := NewEnvironment()
	run := env.NewRun()
	for _, text := range []string{"string.x = 1", "_G.x = 1", "getmetatable('').__index = nil",
		"getmetatable(_G).__index = print", "rawset(math, 'x', 1)", "table.insert(string, 1)",
		"math.randomseed(7) cjson.encode_sparse_array(true) return tostring({})"} {
		do(env, run, text)
	}
	const probe = `return math.random(1e9), tostring({}), string.x, math.x, #string,
		pcall(cjson.encode, {[100] = 1})`
	env2 := NewEnvironment()
	if got, want := do(env, run, probe), do(env2, env2.NewRun(), probe); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
