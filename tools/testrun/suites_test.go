//go:build system || long

package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// TestMain stands in for main when `go test` starts a test program through execFlag.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "exec" {
		main()
	}
	m.Run()
}

const mixedNeeds = `package a
type rig struct{}
type other struct{ start bool }
var table = []func(){start}
func start() { exec.Command("a") }
func newRig() *rig { return nil }
func (*rig) plug() { vethtest.New() }
func (*rig) start() {}
func (other) plug() {}
func TestMain() { start() }
func TestLongRun() {}
func Testimony() {}

func TestByHelper() { start := start() }
func TestByMethod() { newRig().plug() }
func TestByTable() { _ = table }
func TestDirectly() { unix.Unshare(0) }

func Example() {}
func FuzzInput() {}
func TestLocalName() { start := 1; _ = start }
func TestOtherMethod() { newRig().start() }
func TestOtherType() { other{}.plug() }
`

func TestSuitesDivideByNeed(t *testing.T) {
	const inProcess = "Example FuzzInput TestLocalName TestOtherMethod TestOtherType"
	const others = "TestByHelper TestByMethod TestByTable TestDirectly"
	t.Chdir(t.TempDir())
	for folder, want := range map[string]string{"paxos": inProcess, "cmd/paxoskv/a": inProcess,
		"bench": "", "dataplane/afxdp": "", "paxos/replica/examples/boltstore": ""} {
		write(t, map[string]string{folder + "/a_test.go": mixedNeeds})
		first, err := basic.testsIn(".", folder)
		if err != nil || strings.Join(first, " ") != want {
			t.Errorf("%s: %v %v, want %s", folder, first, err, want)
		}
		rest, _ := system.testsIn(".", folder)
		got, all := append(first, rest...), strings.Fields(inProcess+" "+others)
		slices.Sort(got)
		slices.Sort(all)
		if !slices.Equal(got, all) {
			t.Errorf("%s: both suites have %v, want %v", folder, got, all)
		}
	}
}

func TestSmokeTestsExist(t *testing.T) {
	for _, test := range smokeTests {
		folder, name, _ := strings.Cut(test, " ")
		if tests, err := basic.testsIn("../..", folder); !slices.Contains(tests, name) {
			t.Errorf("%s has no %s: %v", folder, name, err)
		}
	}
}

// A test that fails shows that it ran. Its namesake in another package belongs to the other suite.
func TestSuitesRunTheirOwn(t *testing.T) {
	const file = "package a\nimport (\"os/exec\"; \"testing\")\n" +
		"func Test%s(t *testing.T) { t.Fail() }\n" +
		"func Test%s(t *testing.T) { exec.LookPath(\"a\") }\n"
	t.Chdir(t.TempDir())
	write(t, map[string]string{"go.mod": "module wirepaxos\ngo 1.26\n",
		"paxos/a/a_test.go": fmt.Sprintf(file, "X", "Y"),
		"paxos/b/b_test.go": fmt.Sprintf(file, "Y", "X")})
	for s, wants := range map[suite][]string{
		basic:  {"not run:\n  make test-system ", "! paxos/a TestX", "0 passed, 2 failed"},
		system: {"not run:\n  make test ", "2 passed, 0 failed"},
	} {
		var out strings.Builder
		r := &results{out: &out}
		s.run(r)
		r.summarize()
		for _, want := range wants {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%s does not say %q:\n%s", s, want, &out)
			}
		}
	}
}
