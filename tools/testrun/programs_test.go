//go:build system || long

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A kept program runs again without being linked, but never after its sources have changed.
func TestProgramsAreKept(t *testing.T) {
	t.Chdir(t.TempDir())
	cache := t.TempDir()
	run := func(body string) (failed int, links bool) {
		t.Helper()
		for name, text := range map[string]string{"go.mod": "module kept\n",
			"a_test.go": "package a\nimport \"testing\"\nfunc TestA(t *testing.T) {" + body + "}"} {
			if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		var out strings.Builder
		r := &results{out: &out, cache: cache}
		r.beside(func(r *results) { r.test(".", "-x", ".") })
		if r.passed+r.failed != 1 {
			t.Fatalf("%d passed, %d failed:\n%s", r.passed, r.failed, out.String())
		}
		return r.failed, strings.Contains(out.String(), "/link -o ")
	}
	if failed, links := run(""); failed != 0 || !links {
		t.Errorf("the first run: %d failed, links: %v", failed, links)
	}
	if failed, links := run(""); failed != 0 || links {
		t.Errorf("the second run: %d failed, links: %v", failed, links)
	}
	if failed, _ := run("t.Fail()"); failed != 1 {
		t.Error("the program of the former sources ran")
	}
}

func TestProgramsHaveOneUser(t *testing.T) {
	cache := t.TempDir()
	keeps := func(cache, module string, args ...string) bool {
		flags, release := keepPrograms(cache, module, args)
		defer release()
		return flags != nil
	}
	_, release := keepPrograms(cache, ".", nil)
	if keeps(cache, ".") {
		t.Error("two runs share their programs")
	}
	if !keeps(cache, ".", "-race") || !keeps(cache, "tools/package") {
		t.Error("runs of other programs keep none")
	}
	release()
	if !keeps(cache, ".") {
		t.Error("the programs stay locked")
	}
	if keeps("", ".") || keeps(filepath.Join(os.DevNull, "cache"), ".") {
		t.Error("programs are kept without a folder")
	}
}
