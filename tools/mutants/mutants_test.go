//go:build system || long

package main

import (
	"go/format"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const root = "../.."

func mustLoad(t *testing.T) []mutant {
	t.Helper()
	all, err := load(os.DirFS("wrong"))
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// Every mutant fits the current code. (`make mutants` checks that it is caught.)
func TestMutantsApply(t *testing.T) {
	all := mustLoad(t)
	if len(all) < 20 {
		t.Errorf("%d mutants are left, want at least 20", len(all))
	}
	for _, m := range all {
		files, err := m.apply(os.DirFS(root))
		if err != nil {
			t.Error(err)
			continue
		}
		if m.test.name != "" && !hasTest(t, m.test) {
			t.Errorf("mutant %s: %s has no %s", m.name, m.test.folder, m.test.name)
		}
		for name, text := range files {
			if _, err := format.Source([]byte(text)); err != nil {
				t.Errorf("mutant %s: %s: %v", m.name, name, err)
			}
		}
	}
}

// hasTest reports whether the package of a test declares its function.
func hasTest(t *testing.T, wanted test) bool {
	t.Helper()
	function, _, _ := strings.Cut(wanted.name, "/")
	files, err := filepath.Glob(filepath.Join(root, wanted.folder, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(files, func(path string) bool {
		text, _ := os.ReadFile(path) // unreadable: it declares nothing
		return strings.Contains(string(text), "\nfunc "+function+"(")
	})
}

// Mutants and the table of known faults name each other.
func TestFaultsHaveMutants(t *testing.T) {
	all := mustLoad(t)
	text, err := os.ReadFile("wrong/README.md")
	if err != nil {
		t.Fatal(err)
	}
	var listed []string // the mutants of each fault
	for line := range strings.Lines(string(text)) {
		if cells := strings.Split(line, "|"); len(cells) == 5 &&
			strings.Trim(cells[1], " 0123456789") == "" && strings.TrimSpace(cells[1]) != "" {
			listed = append(listed, cells[3])
		}
	}
	if len(listed) != 13 {
		t.Fatalf("README.md lists %d faults, not 13", len(listed))
	}
	for i, names := range listed {
		stands := strings.FieldsFunc(names, func(r rune) bool { return r == ' ' || r == ',' })
		for _, m := range all {
			if (m.fault == i+1) != slices.Contains(stands, m.name) {
				t.Errorf("mutant %s names fault %d; README.md names %q for fault %d", m.name,
					m.fault, strings.TrimSpace(names), i+1)
			}
		}
	}
}

const example = `Two of three
are enough.

rule: P9
fault: 3
profiles: calm chaos
seeds: 20

== a/b.go
-- was
	one
-- is
	two
	three
== c.go
-- was
x
-- is
`

func TestParse(t *testing.T) {
	m, err := parse("name", example)
	if err != nil {
		t.Fatal(err)
	}
	if m.what != "Two of three are enough." || m.rule != "P9" || m.fault != 3 || m.seeds != 20 ||
		!slices.Equal(m.profiles, []string{"calm", "chaos"}) {
		t.Errorf("read %+v", m)
	}
	files, err := m.apply(fstest.MapFS{"a/b.go": {Data: []byte("zero\n\tone\nfour\n")},
		"c.go": {Data: []byte("x\ny\n")}})
	if err != nil || files["a/b.go"] != "zero\n\ttwo\n\tthree\nfour\n" || files["c.go"] != "y\n" {
		t.Errorf("made %q (%v)", files, err)
	}
}

func TestApplyWantsTheTextOnce(t *testing.T) {
	m, err := parse("name", example)
	if err != nil {
		t.Fatal(err)
	}
	for want, b := range map[string]string{
		"occur 0 times": "zero\none\n", "occur 2 times": "\tone\n\tone\n",
	} {
		_, err := m.apply(fstest.MapFS{"a/b.go": {Data: []byte(b)}, "c.go": {Data: []byte("x\n")}})
		if err == nil || !strings.Contains(err.Error(), want) ||
			!strings.Contains(err.Error(), "update tools/mutants/wrong/name.txt") {
			t.Errorf("error %v, want %q and what to do", err, want)
		}
	}
	if _, err := m.apply(fstest.MapFS{}); err == nil ||
		!strings.Contains(err.Error(), "mutant name, edit 1") {
		t.Errorf("a file that is gone: %v", err)
	}
}

func TestParseSaysWhatIsWrong(t *testing.T) {
	for text, want := range map[string]string{
		"one line":                           "no empty line",
		"a\n\nrule: x\nseed: 3\n":            `"seed: 3": no such field`,
		"a\n\nseeds: x\n":                    `"seeds: x": write a number`,
		"a\n\nrule: x\n":                     "it needs a rule",
		"a\n\nprofiles: y\nseeds: 3\n\n== f": "it needs a rule",
		"a\n\nrule: x\nprofiles: y\nseeds: 3\ntest: p T\n\n== f":           "either profiles",
		"a\n\nrule: x\nprofiles: y\nseeds: 3\n\n== f\n-- is\n":             "an edit is",
		"a\n\nrule: x\nprofiles: y\nseeds: 3\n\n== f\n-- was\n-- is\ny\n":  "an edit is",
		"a\n\nrule: x\nprofiles: y\nseeds: 3\n\n== /f\n-- was\nx\n-- is\n": "an edit is",
	} {
		if _, err := parse("name", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, lacks %q", text, err, want)
		}
	}
}
