//go:build system || long

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// fixture is a module with a package for each way in which tests can end.
var fixture = map[string]string{
	"go.mod":      "module wirepaxos\n\ngo 1.26\n",
	"none/a.go":   "package none\n",
	"broken/a.go": "package broken\n\nvar x int = \"text\"\n",
	"broken/a_test.go": `package broken
import "testing"
func TestA(t *testing.T) {}
`,
	"mixed/a_test.go": `package mixed
import "testing"
func TestGood(t *testing.T) { t.Log("chatter") }
func TestBad(t *testing.T) { t.Run("x", func(t *testing.T) { t.Error("x broke") }) }
func TestRoot(t *testing.T) { t.Skip("needs root:\nsudo make test") }
func TestRoots(t *testing.T) { t.Skip("needs root:\nsudo make test") }
`,
	"panics/a_test.go": `package panics
import "testing"
func TestBefore(t *testing.T) {}
func TestPanic(t *testing.T) { panic("out of the window") }
`,
	"dies/a_test.go": `package dies
import ("fmt"; "os"; "testing")
func TestMain(m *testing.M) { m.Run(); fmt.Println("left a link behind"); os.Exit(3) }
func TestA(t *testing.T) {}
`,
	"buries/a_test.go": `package buries
import ("strings"; "testing")
func TestA(t *testing.T) {
	for i := range 20 { t.Cleanup(func() { t.Log(i, strings.Repeat("\nno room", 20)) }) }
	t.Fatal("it never comes true")
}
`,
	"hangs/a_test.go": `package hangs
import "testing"
func TestHang(t *testing.T) { select {} }
`,
}

func TestResults(t *testing.T) {
	root := t.TempDir()
	for name, text := range fixture {
		file := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range []struct {
		folder, want string
		says         []string
	}{
		{"none", "0 passed, 0 failed, 0 skipped", []string{"no test files"}},
		{"broken", "0 passed, 1 failed, 0 skipped", []string{"a.go:3", "FAIL\twirepaxos/broken"}},
		{"mixed", "1 passed, 2 failed, 2 skipped", []string{"x broke", "FAIL\twirepaxos/mixed",
			"\nskipped:\n  mixed TestRoot, mixed TestRoots: needs root: sudo make test\n"}},
		{"panics", "1 passed, 1 failed, 0 skipped", []string{"out of the window"}},
		{"dies", "1 passed, 1 failed, 0 skipped", []string{"left a link behind"}},
		{"buries", "0 passed, 1 failed, 0 skipped", []string{"it never comes true"}},
		{"hangs", "0 passed, 1 failed, 0 skipped", []string{"timed out", "TestHang"}},
		{"nowhere", "0 passed, 1 failed, 0 skipped", []string{"nowhere"}},
	} {
		t.Run(c.folder, func(t *testing.T) {
			var out strings.Builder
			r := &results{out: &out}
			r.test(root, "-timeout=2s", "./"+c.folder)
			r.summarize()
			text := out.String()
			if !strings.HasSuffix(text, "\n\n"+c.want+"\n") || strings.Contains(text, "chatter") {
				t.Errorf("want %s in\n%s", c.want, text)
			}
			for _, part := range c.says {
				if !strings.Contains(text, part) {
					t.Errorf("it does not say %q:\n%s", part, text)
				}
			}
			_, end, _ := strings.Cut(text, "\nfailed:\n")
			if c.folder != "none" && !strings.Contains(end, c.says[0]) {
				t.Errorf("the end does not repeat %q:\n%s", c.says[0], text)
			}
		})
	}
}

func TestChecks(t *testing.T) {
	for _, c := range []struct{ script, want string }{
		{"echo table", "table\nok  \tcheck\n\n1 passed, 0 failed, 0 skipped\n"},
		{"echo 'skipped: a part: no root'; echo table", "table\nok  \tcheck\n" +
			"\nskipped:\n  check: a part: no root\n\n1 passed, 0 failed, 1 skipped\n"},
		{"echo 'skipped: no root'",
			"\nskipped:\n  check: no root\n\n0 passed, 0 failed, 1 skipped\n"},
		{"echo why >&2; exit 1",
			"why\nFAIL\tcheck: exit status 1\n\nfailed:\n! check\n!   why\n!   exit status 1\n" +
				"\n0 passed, 1 failed, 0 skipped\n"},
	} {
		var out strings.Builder
		r := &results{out: &out}
		r.check("check", "sh", "-c", c.script)
		r.summarize()
		if out.String() != c.want {
			t.Errorf("%s: got\n%s\nwant\n%s", c.script, out.String(), c.want)
		}
	}
}

func TestBeside(t *testing.T) {
	var out strings.Builder
	r := &results{out: &out, passed: 1}
	both := make(chan bool)
	r.beside(func(r *results) {
		both <- true // only another one that runs takes it
		r.skip("a", "no root")
		r.check("first", "echo", "one line")
	}, func(r *results) {
		<-both
		r.skip("b", "no root")
		r.fail("second", os.ErrNotExist)
	})
	r.summarize()
	text := out.String()
	if !strings.HasSuffix(text, "no root\n\nfailed:\n! second\n!   file does not exist\n"+
		"\n2 passed, 1 failed, 2 skipped\n") ||
		!strings.Contains(text, "one line\n") || !strings.Contains(text, "FAIL\tsecond") {
		t.Error(text)
	}
}

func TestRepeatsAreBounded(t *testing.T) {
	var out strings.Builder
	r := &results{out: &out}
	log := strings.Repeat(strings.Repeat("x", 1000)+"\n", 100) + "the reason\n"
	for range 20 {
		r.endTest(&event{Action: "fail", Package: "p", Test: "TestA/b"}, log)
	}
	r.endTest(&event{Action: "fail", Package: "p", Test: "TestA"}, "--- FAIL: TestA\n")
	out.Reset()
	r.summarize()
	if text := out.String(); len(text) > 20_000 || !strings.Contains(text, "! and 15 more\n") ||
		strings.Count(text, "!   the reason\n") != maxRepeated {
		t.Error(text)
	}
}
