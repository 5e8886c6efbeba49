//go:build system || long

package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// checkout makes a repository with files, commits it, and stays in it for the test.
func checkout(t *testing.T, files map[string]string) {
	t.Helper()
	t.Chdir(t.TempDir())
	write(t, files)
	command(t, "init", "-q")
	commit(t)
}

func write(t *testing.T, files map[string]string) {
	t.Helper()
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func commit(t *testing.T) {
	t.Helper()
	command(t, "add", "-A")
	command(t, "-c", "user.name=a", "-c", "user.email=a@localhost", "commit", "-qm", "x")
}

func command(t *testing.T, args ...string) {
	t.Helper()
	if out, err := exec.Command("git", args...).CombinedOutput(); err != nil {
		t.Fatalf("git %v: %v\n%s", args, err, out)
	}
}

func TestTouchedPackages(t *testing.T) {
	checkout(t, map[string]string{"README.md": "a", "one/a.go": "package one",
		"one/testdata/deep/x.txt": "a", "two/b.go": "package two", "docs/c.md": "a",
		"tools/package/p.go": "package main", "gone/g.go": "package gone"})
	expect := func(when, want string) {
		t.Helper()
		if got, err := touched(); err != nil || fmt.Sprint(got) != want {
			t.Errorf("%s: %v, %v, want %s", when, got, err, want)
		}
	}
	expect("after the first commit", "map[.:[./gone ./one ./two] tools/package:[./.]]")
	write(t, map[string]string{"two/b.go": "package two // changed", "docs/c.md": "b"})
	commit(t)
	expect("after a commit", "map[.:[./two]]")
	write(t, map[string]string{"one/testdata/deep/x.txt": "b", "new ö/n.go": "package new"})
	if err := os.RemoveAll("gone"); err != nil {
		t.Fatal(err)
	}
	expect("with changes", "map[.:[./one ./new ö]]")
}

func TestFindTests(t *testing.T) {
	const variants = "() {\n\ttier.Variants(t, 1, 2, 3)\n}\n"
	checkout(t, map[string]string{
		"one/a_test.go":   "package p\nfunc TestRun() { tier.Long(t) }\n",
		"two/b_test.go":   "package p\nfunc TestLongKey() {\n} // no tier.Long(t)\n",
		"three/c_test.go": "package p\nfunc TestBrief() {}\nfunc TestSizes" + variants,
		"three/d_test.go": "package p\nfunc TestRoot() { tier.System(t) }\n",
		"four/e_test.go":  "//go:build system || long\n\npackage p\nfunc FuzzIt() {}\n",
		"tools/package/p_test.go": "package p\nfunc TestLong() { tier.Long(t) }\n" +
			"func TestPack() {}\n"})
	for tag, want := range map[string]string{
		"long":   "map[.:[./one ./three] tools/package:[./.]] ^(TestLong|TestRun|TestSizes)$",
		"system": "map[.:[./four ./three] tools/package:[./.]] ^(FuzzIt|TestPack|TestRoot)$",
	} {
		got, pattern, err := findTests(tag)
		if err != nil || fmt.Sprint(got, " ", pattern) != want {
			t.Errorf("%v %s %v, want %s", got, pattern, err, want)
		}
	}
	write(t, map[string]string{"two/b_test.go": "package p\nfunc (r *rig) helper" + variants})
	if _, _, err := findTests("long"); err == nil {
		t.Error("variants in a helper are accepted, although no long test may run them")
	}
}

func TestAllModulesAreListed(t *testing.T) {
	t.Chdir("../..")
	files, err := git("ls-files", "-z", "*go.mod", ":!*/testdata/*", ":!tools/gotestsum")
	if err != nil {
		t.Skip("needs a git checkout: ", err)
	}
	for _, file := range files {
		if folder := filepath.Dir(file); moduleOf(folder) != folder {
			t.Errorf("no target checks or tests %s: add it to modules", folder)
		}
	}
}
