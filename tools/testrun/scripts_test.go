//go:build system || long

package main

import (
	"os"
	"os/exec"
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
	_, end, _ := strings.Cut(script(t, ".ci/run", 1), "\nin all")
	expect(t, end, "! mutants\n", "1 survived", "unexpected skip: race: no gcc", "! TestB\n",
		"no mirror", "\nguests ", "slow: 10 s B\nslow: 9 s A\n", "\n7 passed, 2 failed, 1 skipped\n")
	expect(t, script(t, ".ci/run quick long", 0), "\n3 passed, 0 failed, 0 skipped\n")
	script(t, ".ci/run sim", 1)
	expect(t, script(t, ".ci/run races", 2), "there is no part races")
}

func TestCIStopsAfterTheDefaultTests(t *testing.T) {
	withScripts(t, "test) exit 2;;")
	expect(t, script(t, ".ci/run", 1), "no further part", "\n1 passed, 1 failed")
	expect(t, script(t, ".ci/run --keep-going", 1), "\n7 passed, 1 failed")
}

func TestReleaseCheckResumes(t *testing.T) {
	withScripts(t, `fuzz) [ -e out/well ];;
		kube) [ -e out/well ] || echo 'skipped: no root';;
		soak) [ -e out/well ] || kill $SCRIPT;;`)
	const line = ".ci/release fuzz model kube soak sim"
	words := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	expect(t, words(script(t, line, 130)), "fuzz FAILED", "model passed", "kube skipped: no root",
		"soak not run", "sim not run")
	script(t, ".ci/release kube", 1)
	write(t, map[string]string{"out/well": ""})
	out := script(t, line, 0)
	expect(t, out, "made fuzz.", "made kube.", "made soak.", "made sim FIRST=")
	if strings.Contains(out, "made model.") {
		t.Errorf("a step that has passed runs again:\n%s", out)
	}
	write(t, map[string]string{"a.go": ""})
	script(t, line, 2)
	commit(t)
	expect(t, script(t, line, 0), "made model.")
}
