// Command digest prints a checksum for each group of floating-point results in floats.lua. Tests
// build it for several CPUs, so it imports little.
package main

import (
	_ "embed"
	"fmt"
	"hash/crc64"

	"wirepaxos/cmd/paxoskv/internal/lua"
)

//go:embed floats.lua
var script string

func main() {
	env := lua.NewEnvironment()
	f, err := env.Compile(script, "@floats")
	if err != nil {
		panic(err)
	}
	run := env.NewRun()
	run.Level = 4
	failed := run.Do(f, 1e9, func(results []lua.Value) {
		for ; len(results) > 0; results = results[2:] {
			sum := crc64.Checksum([]byte(results[1].(string)), crc64.MakeTable(crc64.ECMA))
			fmt.Printf("%016x %s\n", sum, results[0])
		}
	})
	if failed != nil {
		panic(failed)
	}
}
