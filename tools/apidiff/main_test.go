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

var promised = []string{"wirepaxos/a", "wirepaxos/b", "wirepaxos/a T", "wirepaxos/a T.X",
	"wirepaxos/a T.M", "wirepaxos/a I", "wirepaxos/b F"}

const alias = `import "wirepaxos/internal/w"; type T = w.U`

func TestMovedTypes(t *testing.T) {
	declared := module(t, "type T struct{ X int }; func (*T) M() {}", "func Gone() {}")
	aliased := module(t, alias, "type U struct{ X int }; func (*U) M() {}")
	for moved, want := range map[string]string{
		"type U struct{ X, Y int }; func (*U) M() {}": "<nil>",
		"type U struct{ Y int }; func (*U) M() {}":    "T.X: removed",
		"type U struct{ X int }":                      "M: removed",
	} {
		for _, old := range []string{declared, aliased} {
			err := compare(old, module(t, alias, moved), promised)
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: %v, want %s", moved, err, want)
			}
		}
	}
}

func TestOnlyPromisedNamesCount(t *testing.T) {
	old := module(t, "type T struct{ X, Free int }; type I interface{}; func Free() {}", "")
	for now, want := range map[string]string{
		"type T struct{ X int }; type I interface{}":      "<nil>",
		"type T struct{ X bool }; type I interface{}":     "T.X: changed",
		"type T struct{ X int }; type I interface{ N() }": "I.N: added",
		"type T struct{ X int }":                          "I: removed",
	} {
		err := compare(old, module(t, now, ""), promised)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", now, err, want)
		}
	}
}

func TestSkipsWithoutTheCommit(t *testing.T) {
	if err := run(t.TempDir(), "0123abcd"); err != nil {
		t.Error(err)
	}
}
