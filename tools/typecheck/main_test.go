//go:build system || long

package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"

	"wirepaxos/internal/systemtest"
)

func TestErrorInAnImportersTestIsFound(t *testing.T) {
	program := systemtest.Program(t, "tools/typecheck")
	for function, status := range map[string]int{"F()": 0, "F(int)": 1} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, fstest.MapFS{
			"go.mod": {Data: []byte("module m\ngo 1.26")},
			"a/a.go": {Data: []byte("package a; func " + function + " {}")},
			"b/b_test.go": {Data: []byte("//go:build long\n\n" +
				`package b; import "m/a"; func init() { a.F() }`)},
		}); err != nil {
			t.Fatal(err)
		}
		c := exec.Command(program)
		c.Dir = dir
		p := systemtest.Start(t, c)
		if p.ExitCode() != status || strings.Contains(p.Said(), "b_test.go:3") != (status == 1) {
			t.Errorf("with %s the exit status is %d: %s", function, p.ExitCode(), p.Said())
		}
	}
}
