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
	fresh := newResults(t)
	t.Chdir(t.TempDir())
	cache := t.TempDir()
	try := func(body string) (failed int, links bool) {
		t.Helper()
		for name, text := range map[string]string{"go.mod": "module kept\n",
			"a_test.go": "package a\nimport \"testing\"\nfunc TestA(t *testing.T) {" + body + "}"} {
			if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		r, out := fresh()
		r.cache = cache
		r.test(run{module: ".", packages: []string{"."}}, "-x")
		if r.passed+r.failed != 1 {
			t.Fatalf("%d passed, %d failed:\n%s", r.passed, r.failed, out.String())
		}
		events := must(os.ReadFile(filepath.Join(r.logs, "test.json")))
		return r.failed, strings.Contains(out.String()+string(events), "/link -o ")
	}
	if failed, links := try(""); failed != 0 || !links {
		t.Errorf("the first run: %d failed, links: %v", failed, links)
	}
	if failed, links := try(""); failed != 0 || links {
		t.Errorf("the second run: %d failed, links: %v", failed, links)
	}
	if failed, _ := try("t.Fail()"); failed != 1 {
		t.Error("the program of the former sources ran")
	}
}

func TestProgramsHaveOneUser(t *testing.T) {
	cache := t.TempDir()
	keeps := func(cache string, c run) bool {
		flags, release := keepPrograms(cache, c)
		defer release()
		return flags != nil
	}
	_, release := keepPrograms(cache, run{})
	if keeps(cache, run{}) {
		t.Error("two runs share their programs")
	}
	if !keeps(cache, run{race: true}) || !keeps(cache, run{tag: "long"}) ||
		!keeps(cache, run{module: "tools/package"}) {
		t.Error("runs of other programs keep none")
	}
	release()
	if !keeps(cache, run{}) {
		t.Error("the programs stay locked")
	}
	if keeps("", run{}) || keeps(filepath.Join(os.DevNull, "cache"), run{}) {
		t.Error("programs are kept without a folder")
	}
}
