// Package lua, which only serves the programs, runs scripts deterministically in the sandbox of
// Redis 7.0.
//
// The life of a script:
//
//  1. An Environment has the globals that all scripts share. No script can change them.
//  2. Environment.Compile parses a source with gopher-lua's parser (compile.go), and compiles each
//     node to a Go closure (statements.go, expressions.go).
//  3. Run.Do calls the Function with a budget of steps (run.go). Everything that takes time is
//     charged, also in the libraries (costs.go), and the memory of its values is counted
//     (memory.go). A script that runs out of either fails with an error that it cannot catch.
//  4. Errors are Go panics that pcall or Run.Do recover.
//
// Nothing depends on a clock, an address, Go's map order or the CPU (floats.go). Tables keep
// insertion order, and objects print serial numbers instead of addresses.
//
// Gopher-lua's VM is not used, since it cannot be bounded from outside: `t[50000000] = 1` is one
// instruction, which took 4.7 GB and 39 s without checking its context.
package lua
