//go:build system || long

package main

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"wirepaxos/internal/buildtest"
	"wirepaxos/internal/tier"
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
func TestOtherTier(t *testing.T) { t.Skip("` + tier.Skipped + `long") }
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
	"seeded/a_test.go": `//go:build system
package seeded
import ("os"; "testing")
func TestOther(t *testing.T) { t.Log("chatter") }
func TestA(t *testing.T) {
	defer t.Log("words of a process")
	t.Run("good", func(t *testing.T) { t.Log("WIREPAXOS_X_SEED=6") })
	t.Run("it's (a+b)", func(t *testing.T) {
		t.Fatal("WIREPAXOS_X_SEED=7 brings it back; given:", os.Getenv("WIREPAXOS_X_SEED"))
	})
}
`,
	"hangs/a_test.go": `package hangs
import "testing"
func TestHang(t *testing.T) { select {} }
`,
}

// newResults returns a function that makes empty results. Call it before leaving this folder.
func newResults(t *testing.T) func() (*results, *strings.Builder) {
	buildtest.Run(t, exec.Command("go", "-C", "../gotestsum", "mod", "download"))
	path := must(buildTool("../gotestsum", gotestsum))
	return func() (*results, *strings.Builder) {
		out := &strings.Builder{}
		return &results{out: out, gotestsum: path, logs: t.TempDir()}, out
	}
}

func summary(r *results) string {
	var out strings.Builder
	r.out = &out
	r.summarize()
	return out.String()
}

func expect(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) || strings.Contains(text, "chatter") {
			t.Errorf("want %q and no chatter in\n%s", part, text)
		}
	}
}

func TestResults(t *testing.T) {
	fresh := newResults(t)
	t.Chdir(t.TempDir())
	write(t, fixture)
	for args, want := range map[string][]string{
		"none":   {"\n0 passed, 0 failed, 0 skipped\n"},
		"broken": {"\n0 passed, 1 failed, 0 skipped\n", "a.go:3"},
		"mixed": {"\n1 passed, 1 failed, 2 skipped\n", "! mixed TestBad/x\n", "x broke",
			"unexpected skip: mixed TestRoot, mixed TestRoots: needs root: sudo make test\n"},
		"panics": {"\n1 passed, 1 failed, 0 skipped\n", "out of the window"},
		"dies":   {"\n1 passed, 1 failed, 0 skipped\n", "left a link behind"},
		"buries": {"\n0 passed, 1 failed, 0 skipped\n", "it never comes true"},
		"hangs -timeout=2s": {"\n0 passed, 1 failed, 0 skipped\n", "timed out", "TestHang",
			"a_test.go:3"},
		"nowhere":        {"\n0 passed, 1 failed, 0 skipped\n", "nowhere"},
		"mixed -count=x": {"\n0 passed, 1 failed, 0 skipped\n", "invalid value"},
	} {
		r, _ := fresh()
		words := strings.Fields("./" + args)
		r.flags = words[1:]
		r.test(run{module: ".", packages: words[:1]})
		expect(t, summary(r), want...)
	}
}

func TestFailureLeavesEvidence(t *testing.T) {
	r, _ := newResults(t)()
	t.Chdir(t.TempDir())
	write(t, fixture)
	r.flags = []string{"-shuffle=on"}
	r.test(run{module: ".", tag: "system", packages: []string{"./seeded"}})
	lines := regexp.MustCompile(`repeat: (.*)\n.*order: (.* -shuffle=\d+)\n.*output: (.*)`).
		FindStringSubmatch(summary(r))
	if lines == nil {
		t.Fatal(summary(r))
	}
	for _, command := range lines[1:3] {
		said, _ := exec.Command("sh", "-c", command).CombinedOutput()
		expect(t, string(said), "given: 7")
	}
	kept, _ := os.ReadFile(lines[3])
	expect(t, string(kept), "brings it back", "words of a process")
}

func TestChecks(t *testing.T) {
	fresh := newResults(t)
	for script, want := range map[string][]string{
		"echo table": {"1 passed, 0 failed, 0 skipped"},
		"echo 'skipped: a part: no root'; echo table": {"skip: check: a part: no root\n",
			"1 passed, 0 failed, 1 skipped"},
		"echo 'skipped: no root'": {"0 passed, 0 failed, 1 skipped"},
		"echo why >&2; exit 1":    {"! check\n!   why\n", "0 passed, 1 failed, 0 skipped"},
	} {
		r, _ := fresh()
		r.check("check", "sh", "-c", script)
		expect(t, summary(r), want...)
	}
}

func TestSummaryIsBounded(t *testing.T) {
	r := &results{logs: t.TempDir()}
	log := strings.Repeat(strings.Repeat("x", 1000)+"\n", 100) + "the reason\n"
	for range maxNamed + 7 {
		r.fail("p TestA", log, log, "go test")
	}
	if text := summary(r); len(text) > 25_000 || !strings.Contains(text, "! and 7 more") ||
		strings.Count(text, "!   the reason\n") != maxQuoted {
		t.Error(text)
	}
}

func TestOnlyUnexpectedSkipsFail(t *testing.T) {
	t.Setenv("CC", "hidden")
	r := &results{logs: t.TempDir(), skipsFail: true}
	race(r)
	r.skip("p TestA", "a log line needs Linux 6.4")
	expect(t, summary(r), "! race detector: needs the C compiler hidden\n",
		"\nskipped: p TestA: a log line needs Linux 6.4\n", "0 passed, 1 failed, 1 skipped")
}

func TestSlowestTests(t *testing.T) {
	var out strings.Builder
	r := &results{out: &out}
	r.read(run{}, []byte(`{"Action":"pass","Package":"p","Test":"TestA","Elapsed":2}
		{"Action":"pass","Package":"p","Test":"TestB/chatter","Elapsed":7}
		{"Action":"pass","Package":"p","Test":"TestB/parallel","Elapsed":1}
		{"Action":"pass","Package":"p","Test":"TestB","Elapsed":0}
		{"Action":"pass","Package":"chatter","Elapsed":10}`))
	r.reportSlowest()
	expect(t, out.String(), "slow:     8 s  p TestB\nslow:     2 s  p TestA\n")
}
