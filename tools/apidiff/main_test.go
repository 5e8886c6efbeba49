package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// module writes a module with package a, an internal package, and a package that uses a.T.
func module(t *testing.T, a, internal string) string {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":          {Data: []byte("module wirepaxos\ngo 1.26")},
		"a/a.go":          {Data: []byte("package a;" + a)},
		"b/b.go":          {Data: []byte(`package b; import "wirepaxos/a"; func F(a.T) {}`)},
		"internal/w/w.go": {Data: []byte("package w;" + internal)},
	}); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestMovedTypes(t *testing.T) {
	old := module(t, "type T struct{ X int }; func (T) M() {}", "func Gone() {}")
	for moved, want := range map[string]string{
		"type U struct{ X, Y int }; func (U) M() {}": "<nil>",
		"type U struct{ Y int }; func (U) M() {}":    "T.X: removed",
		"type U struct{ X int }":                     "T.M: removed",
	} {
		err := compare(old, module(t, `import "wirepaxos/internal/w"; type T = w.U`, moved))
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", moved, err, want)
		}
	}
}

func TestSkipsWithoutTheCommit(t *testing.T) {
	if err := run(t.TempDir(), "0123abcd"); err != nil {
		t.Error(err)
	}
}
