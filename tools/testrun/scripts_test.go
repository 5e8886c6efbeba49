//go:build system || long

package main

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// withScripts stays in a checkout that has the scripts of .ci, and a make that runs some lines of a
// case statement over its arguments. Any other target passes one test.
func withScripts(t *testing.T, cases string) {
	t.Helper()
	files := map[string]string{
		".gitignore":  "out\n",
		".ci/run":     string(must(os.ReadFile("../../.ci/run"))),
		".ci/release": string(must(os.ReadFile("../../.ci/release"))),
		".ci/install": "#!/bin/sh\necho 'not installed: gcc: no mirror'\n",
		"bin/make": "#!/bin/sh\necho \"made $*.\"\ncase $* in\n" + cases +
			"\n*) echo '1 passed, 0 failed, 0 skipped';;\nesac\n",
	}
	checkout(t, files)
	for name := range files {
		if err := os.Chmod(name, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	commit(t)
	t.Setenv("PATH", must(os.Getwd())+"/bin:"+os.Getenv("PATH"))
}

// script runs a command line, checks its exit status, and returns its output.
func script(t *testing.T, line string, status int) string {
	t.Helper()
	cmd := exec.Command("sh", "-c", "export SCRIPT=$$; exec "+line)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status {
		t.Errorf("%s: %v, want status %d:\n%s", line, err, status, out)
	}
	return string(out)
}

func TestCIEndsWithWhatWentWrong(t *testing.T) {
	withScripts(t, `mutants*) echo '11 caught, 1 survived'; exit 1;;
		*race) echo 'unexpected skip: race: no gcc'; echo '0 passed, 0 failed, 1 skipped';;
		*sim) echo 'slow: 9 s A'; echo 'slow: 10 s B'; echo '! TestB'
			echo '2 passed, 1 failed, 0 skipped'; exit 1;;`)
	_, end, _ := strings.Cut(script(t, ".ci/run all", 1), "\nin all")
	expect(t, end, "! mutants\n", "1 survived", "unexpected skip: race: no gcc", "! TestB\n",
		"no mirror", "\nguests ", "slow: 10 s B\nslow: 9 s A\n",
		"\n10 passed, 2 failed, 1 skipped\n")
	expect(t, script(t, ".ci/run quick long", 0), "\n3 passed, 0 failed, 0 skipped\n")
	script(t, ".ci/run sim", 1)
	expect(t, script(t, "env SEEDS=many .ci/run seeds", 2), "want a number")
	expect(t, script(t, ".ci/run races", 2), "there is no part races")
}

// made returns the sorted arguments of each call of make in a script's output, without seeds.
func made(out string) (calls []string) {
	for _, m := range regexp.MustCompile(`(?m)^made (.*)\.$`).FindAllStringSubmatch(out, -1) {
		call, _, _ := strings.Cut(m[1], " -seed ")
		calls = append(calls, regexp.MustCompile(` FIRST=\d{15}`).ReplaceAllString(call, " fresh"))
	}
	slices.Sort(calls)
	return calls
}

func TestWhatRunsWhen(t *testing.T) {
	withScripts(t, "")
	t.Setenv("SEEDS", "")
	always := []string{"lint", "mutants MUTANTFLAGS=-sample 12", "test", "test-long PART=igb",
		"test-long PART=race", "test-system"}
	nightly := []string{"sim fresh SEEDS=100", "test-long PART=counts", "test-long PART=guests",
		"test-long PART=long", "test-long PART=sim"}
	for line, want := range map[string][]string{".ci/run": always,
		".ci/run all": slices.Concat(always, nightly)} {
		slices.Sort(want)
		if got := made(script(t, line, 0)); !slices.Equal(got, want) {
			t.Errorf("%s makes %q, want %q", line, got, want)
		}
	}
}

// A part that is missing from .ci/release is contained in one of its other steps.
func TestReleaseCheckRunsEachCheckOnce(t *testing.T) {
	withScripts(t, "")
	write(t, map[string]string{"bin/go": "#!/bin/sh\n", "bin/setpriv": "#!/bin/sh\n"})
	for _, stub := range []string{"bin/go", "bin/setpriv"} {
		if err := os.Chmod(stub, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	commit(t)
	out, _ := exec.Command(".ci/release").CombinedOutput() // without root, go-test is skipped
	release := made(string(out))
	if len(slices.Compact(slices.Clone(release))) != len(release) {
		t.Errorf("it repeats a target: %q", release)
	}
	containedIn := map[string]string{
		"test":                           "\n== go-test\n",
		"test-long PART=igb":             "made zerocopy.",
		"test-long PART=guests":          "made kernels.",
		"test-long PART=counts":          "made bench-check.",
		"mutants MUTANTFLAGS=-sample 12": "made mutants.",
	}
	for _, part := range made(script(t, "env SEEDS=2000 .ci/run all", 0)) {
		step, isContained := containedIn[part]
		if slices.Contains(release, part) == isContained || !strings.Contains(string(out), step) {
			t.Errorf("it does not run %q exactly once: %q", part, release)
		}
	}
}

func TestCIStopsAfterTheDefaultTests(t *testing.T) {
	withScripts(t, "test) exit 2;;")
	expect(t, script(t, ".ci/run", 1), "no further part", "\n1 passed, 1 failed")
	expect(t, script(t, ".ci/run --keep-going", 1), "\n5 passed, 1 failed")
}

func TestReleaseCheckResumes(t *testing.T) {
	withScripts(t, `fuzz) [ -e out/well ];;
		zerocopy) echo 'skipped: the NICs of several queues'; echo '9 steps passed';;
		kube) [ -e out/well ] || echo 'skipped: no root';;
		soak) [ -e out/well ] || kill $SCRIPT;;`)
	const line = ".ci/release fuzz image kube soak seeds"
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	expect(t, words(script(t, line, 130)), "fuzz FAILED", "image passed", "kube skipped: no root",
		"soak not run", "seeds not run")
	script(t, ".ci/release kube", 1)
	expect(t, script(t, ".ci/release zerocopy", 1), "skipped in part: the NICs")
	write(t, map[string]string{"out/well": ""})
	out := script(t, line, 0)
	expect(t, out, "made fuzz.", "made kube.", "made soak.", "made sim FIRST=")
	if strings.Contains(out, "made image.") {
		t.Errorf("a step that has passed runs again:\n%s", out)
	}
	write(t, map[string]string{"a.go": ""})
	script(t, line, 2)
	commit(t)
	expect(t, script(t, line, 0), "made image.")
}
