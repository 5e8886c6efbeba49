package lua

import (
	"maps"
	"slices"
)

// Environment has the globals that scripts see. They cannot change them.
type Environment struct {
	globals *Table
	strings *Table // the metatable of strings
	next    *Function
}

// NewEnvironment returns the globals of Redis 7.0, apart from "redis".
func NewEnvironment() *Environment {
	e := &Environment{globals: new(Table)}
	// Scripts can iterate over the globals, in the order in which these were set.
	for _, name := range slices.Sorted(maps.Keys(baseFunctions)) {
		e.Set(name, NewFunction(baseFunctions[name]))
	}
	e.next = e.globals.Get("next").(*Function)
	e.Set("_G", e.globals)
	e.Set("_VERSION", "Lua 5.1")
	for _, name := range slices.Sorted(maps.Keys(libraries)) {
		e.Set(name, NewLibrary(libraries[name], constants[name]))
	}
	e.strings = NewLibrary(nil, map[string]Value{"__index": e.globals.Get("string")})
	e.globals.readonly, e.globals.meta = true, NewLibrary(nil, nil)
	return e
}

// libraries has the functions of the tables among the globals.
var libraries = map[string]map[string]Native{
	"string":   stringFunctions,
	"table":    tableFunctions,
	"math":     mathFunctions,
	"bit":      bitFunctions,
	"cjson":    jsonFunctions,
	"cmsgpack": msgpackFunctions,
	"struct":   structFunctions,
}

// Set sets a global.
func (e *Environment) Set(name string, v Value) { e.globals.Set(name, v) }

// NewRun returns a Run for scripts that were compiled in this environment.
func (e *Environment) NewRun() *Run { return &Run{env: e} }

// NewLibrary returns a table that scripts cannot change.
func NewLibrary(functions map[string]Native, constants map[string]Value) *Table {
	t := new(Table)
	for _, name := range slices.Sorted(maps.Keys(functions)) {
		t.Set(name, NewFunction(functions[name]))
	}
	for _, name := range slices.Sorted(maps.Keys(constants)) {
		t.Set(name, constants[name])
	}
	t.readonly = true
	return t
}
