package main

import "sync"

// The tools that a go.mod pins.
const (
	gotestsum   = "gotest.tools/gotestsum"
	staticcheck = "honnef.co/go/tools/cmd/staticcheck"
)

// linter returns the path of staticcheck, which checks all modules.
var linter = sync.OnceValue(func() string { return must(buildTool(".", staticcheck)) })

// buildTool returns the path of a module's tool in Go's build cache. `go tool` would ignore the
// build flags in GOFLAGS, and compile the standard library a second time.
func buildTool(module, tool string) (path string, err error) {
	args := []string{"-C", module, "run", "-buildvcs=false", "-exec=echo", tool}
	if _, err := output("go", args...); err != nil { // a run that links names a temporary copy
		return "", err
	}
	return output("go", args...)
}
