package lua

import (
	"runtime"
	"strings"
	"testing"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

const testHeap = 2 << 20

// boundedRun returns a run with a small heap. Its scripts may call probe, which records the most
// memory that Go has found alive.
func boundedRun() (env *Environment, run *Run, peak *int) {
	live := func() int {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int(stats.HeapAlloc + stats.StackInuse)
	}
	env, peak = NewEnvironment(), new(int)
	before := live()
	env.Set("probe", NewFunction(func(c Call) []Value {
		*peak = max(*peak, live()-before)
		if *peak > 4*testHeap {
			c.abort("the script has escaped its limit")
		}
		return nil
	}))
	run = env.NewRun()
	run.Level, run.MaxBytes = feature.LuaMemory, testHeap
	return env, run, peak
}

// Wherever a script keeps its values, it ends before they take much more than its limit.
func TestValuesAreBounded(t *testing.T) {
	const prelude = `local function big() probe() return ('x'):rep(250000) end
		local t, f = {} `
	recursions := []string{
		"local s = big() f()", "return big() == f()", "return big() + f()", "return big() .. f()",
		"return ({big()})[f()]", "return {a = big(), b = f()}", "return {[big()] = f()}",
		"return {big(), f()}", "({big()}).a = f()", "t[big()] = f()", "type(big(), f())",
		"for _ in next, {big()} do f() end", "for _ in big():gmatch('x') do f() end",
		"big():len() f()", "big():gsub('x', f)", "for i = big(), f() do end",
		"return (function(s) return function() return s end end)(big())(f())",
		"return setmetatable({big()}, {__add = function(a) a = nil f() end}) + 1",
		"pcall(function(...) f() end, big())", "tostring({big()}) f()",
	}
	var scripts []string
	for _, body := range recursions {
		scripts = append(scripts, "f = function() "+body+" end f()")
	}
	for _, value := range []string{
		"big()", "{[big()] = 1}", "setmetatable({}, {big()})", "big():match('.*')",
		"cjson.decode('[' .. ('0,'):rep(20000) .. '0]')", "loadstring('return 1' .. (' '):rep(5000))",
		"cmsgpack.unpack(cmsgpack.pack({big()}))", "struct.unpack('c250000', big())",
	} {
		scripts = append(scripts, "for i = 1, 1e9 do t[i] = "+value+" probe() end")
	}
	for _, statement := range []string{"t[i] = i", "t[-i] = i", "t = {t}", "table.insert(t, i)",
		"local g = f f = function() return g, i end", "t[i] = i .. ''"} {
		scripts = append(scripts,
			"for i = 1, 1e9 do "+statement+" if i % 20000 == 0 then probe() end end")
	}
	scripts = append(scripts, "f = function(n) if n % 500 == 0 then probe() end f(n + 1) end f(1)",
		"t = {big()} for i = 1, 20 do t = {t, t} end cjson.encode(t)", "pcall(string.rep, 'x', 5e6)")
	for _, script := range scripts {
		env, run, peak := boundedRun()
		got := doSteps(env, run, prelude+script, 1e8)
		if !strings.HasSuffix(got, "take too much memory") || *peak > 3*testHeap/2 {
			t.Errorf("%s: %d bytes, and %.80s", script, *peak, got)
		}
	}
}

// A script may allocate far more than its limit, if it holds little at a time.
func TestGarbageDoesNotCount(t *testing.T) {
	for _, statement := range []string{
		"local s = big .. i", "t[i] = big", "t[i] = (big .. i):sub(1, 100)",
		"t[i] = (big .. i):match('^xx')", "local v = cjson.decode(cjson.encode({big}))",
		"t[i] = struct.unpack('c100', big .. i)", "t[i] = cmsgpack.unpack_one('\\161a' .. big)",
		"pcall(error, big)", "big:gsub('^x', function() return #(big .. i) end)",
		"local u = {} for j = 1, 4000 do u[j] = j end for j = 4000, 1, -1 do u[j] = nil end t[i] = u",
	} {
		env, run, peak := boundedRun()
		got := doSteps(env, run, "local t, big = {}, ('x'):rep(100000) for i = 1, 100 do "+
			statement+" end probe() return 'done'", 1e8)
		if got != "done" || *peak > testHeap {
			t.Errorf("%s: %d bytes, and %.80s", statement, *peak, got)
		}
	}
}

// The census does not depend on the scripts that a replica has run before.
func TestCensusIsDeterministic(t *testing.T) {
	const script = `local t = {} for i = 1, 1e9 do
		local s = ('x'):rep(1000 + i) t[i] = {s:sub(i), s:rep(1), s:match('x+'), string.len} end`
	env, run, _ := boundedRun()
	doSteps(env, run, script, 1e8)
	want := run.Left()
	doSteps(env, run, "local function f(...) return f(('x'):rep(999), ...) end f()", 1e8)
	if doSteps(env, run, script, 1e8); run.Left() != want {
		t.Errorf("%d steps are left, and %d in a new environment", run.Left(), want)
	}
}

// Searches and copies are charged for the bytes that they pass.
func TestStringWorkIsChargedAsDone(t *testing.T) {
	for _, script := range []string{
		"local s, at = ('user:00001,'):rep(2000), 0 while at do at = s:find(',', at + 1, true) end",
		"local s, at = ('user:00001,'):rep(2000), 0 while at do at = s:find(',', at + 1) end",
		"local s = '' for i = 1, 1000 do s = s .. 'some word ' end",
		"local s = ('x'):rep(10000) for i = 1, 1000 do s = s:sub(2) end",
	} {
		for level, fits := range map[uint32]bool{9: false, 10: true} {
			env := NewEnvironment()
			if got := doSteps(env, &Run{env: env, Level: level}, script, 1e6); (got == "") != fits {
				t.Errorf("level %d, %s: %s", level, script, got)
			}
		}
	}
}
