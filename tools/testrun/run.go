package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"wirepaxos/internal/buildtest"
	"wirepaxos/internal/tier"
)

// The timeout aborts hung tests and prints the stacks. A package shares the cores with all others,
// so on a slow machine it may last as long as the whole run.
const packageTimeout = "-timeout=70m"

// run is one call of go test.
type run struct {
	module, tag string
	part        string // tells its files from those of a concurrent run with the same build
	race        bool
	packages    []string
}

// args returns the arguments of go test that choose the module and the build.
func (c run) args() (args []string) {
	if c.module != "." {
		args = append(args, "-C", c.module)
	}
	if c.tag != "" {
		args = append(args, "-tags", c.tag)
	}
	if c.race {
		args = append(args, "-race")
	}
	return args
}

// name is for the files of a run, such as "test-tags-system-race".
func (c run) name() string {
	words := strings.TrimSpace(c.command()[len("go "):] + " " + c.part)
	return regexp.MustCompile(`\W+`).ReplaceAllString(words, "-")
}

func (c run) command() string { return strings.Join(append([]string{"go test"}, c.args()...), " ") }

// test runs go test under gotestsum, and reads its log. It leaves vet to the target lint.
func (r *results) test(c run, flags ...string) {
	if len(c.packages) == 0 {
		return
	}
	keep, release := keepPrograms(r.cache, c)
	defer release()
	log := filepath.Join(r.logs, c.name()+".json")
	cmd := exec.Command(r.gotestsum, slices.Concat([]string{"--jsonfile", log,
		"--format-icons=text", "--hide-summary=skipped", "--raw-command", "--", "go", "test"},
		c.args(), []string{"-json", "-count=1", "-vet=off", packageTimeout,
			"-exec=env -u GOGC CGO_ENABLED=0"}, // the variables below are only for the build
		keep, flags, c.packages, r.flags)...)
	cmd.Env = append(cmd.Environ(), buildtest.LessGC)
	if c.race || slices.Contains(r.flags, "-race") {
		cmd.Env = append(cmd.Env, "CGO_ENABLED=1")
	}
	var said strings.Builder
	both := io.MultiWriter(r.out, &said)
	cmd.Stdout, cmd.Stderr = both, both
	errRun := cmd.Run()
	events, errRead := os.ReadFile(log)
	if err := cmp.Or(errRun, errRead); !r.read(c, events) && err != nil {
		fmt.Fprintln(both, err)
		r.fail(c.command(), said.String(), said.String(), c.repeat("./...", "", "", r.flags))
	}
}

// event is a line of `go test -json` (go doc cmd/test2json).
type event struct {
	Action, Package, Test, Output string
	ImportPath                    string  // the package that build output refers to
	FailedBuild                   string  // the ImportPath that kept the package from running
	Elapsed                       float64 // seconds, at the end of a test
}

// noise is what testing adds to the lines that a test logs.
var noise = regexp.MustCompile(`(?m)^(=== |--- |\s+--- ).*|^\s+\S+\.go:\d+: `)

// read counts the tests and subtests in a log, and reports whether any has failed. A test or a
// package that fails with one of its parts does not count again.
func (r *results) read(c run, events []byte) (anyFailed bool) {
	type key struct{ pkg, test string }
	own := map[key][]byte{}    // the output of a test, or of a package outside its tests
	whole := map[key][]byte{}  // of a top-level test with its subtests
	last := map[string]event{} // by package: the last event of any test
	var failed []event
	subtests := map[string]float64{}
	for line := range bytes.Lines(events) {
		var e event
		if json.Unmarshal(line, &e) != nil {
			continue
		}
		r.noteEnd(c, e, subtests)
		k := key{cmp.Or(e.ImportPath, e.Package), e.Test}
		top := key{k.pkg, strings.Split(e.Test, "/")[0]}
		own[k], whole[top] = append(own[k], e.Output...), append(whole[top], e.Output...)
		isPart := func(f event) bool {
			return f.Package == e.Package && (e.Test == "" || strings.HasPrefix(f.Test, e.Test+"/"))
		}
		switch {
		case e.Action == "fail" && e.Test == "" && last[k.pkg].Action == "output":
			failed = append(failed, last[k.pkg]) // it crashed or ran out of time
		case e.Action == "fail" && !slices.ContainsFunc(failed, isPart):
			failed = append(failed, e)
		case e.Test == "":
			continue
		case e.Action == "pass":
			r.count(&r.passed)
		case e.Action == "skip" && runsElsewhere(own[k]):
			r.count(&r.otherTier)
		case e.Action == "skip":
			reason := strings.Fields(noise.ReplaceAllString(string(own[k]), ""))
			r.skip(e.name(), strings.Join(reason, " "))
		}
		last[k.pkg] = e
	}
	for _, e := range failed {
		pkg := cmp.Or(e.FailedBuild, e.Package)
		message := string(own[key{pkg, e.Test}])
		all := string(whole[key{pkg, strings.Split(e.Test, "/")[0]}])
		if e.Test != "" {
			all += string(own[key{pkg, ""}])
		}
		if len(excerpt(message)) == 0 { // a subtest's panic is in the output of its parent
			message = all
		}
		r.fail(e.name(), message, all, c.repeat(e.Package, e.Test, message+all, r.flags))
	}
	return len(failed) > 0
}

// runsElsewhere reports whether the output of a skipped test says that another target runs it.
func runsElsewhere(output []byte) bool {
	return bytes.Contains(output, []byte(tier.Skipped)) ||
		bytes.Contains(output, []byte(tier.SkippedInRace))
}

func (e event) name() string {
	return strings.TrimSpace(strings.TrimPrefix(e.Package, "wirepaxos/") + " " + e.Test)
}

// A test that chooses a seed at random logs the variable or the flag that sets it.
var (
	seedVariable = regexp.MustCompile(`WIREPAXOS_\w+_SEED=\d+`)
	seedFlag     = regexp.MustCompile(` -\w+\.seed=\d+`)
	shuffleSeed  = regexp.MustCompile(`(?m)^-test\.shuffle (\d+)$`)
)

// repeat returns the command that runs a test again, with the first seed in its log. After a
// shuffled run, a second command runs the whole package in the same order.
func (c run) repeat(pkg, test, log string, flags []string) string {
	all := strings.TrimSpace(seedVariable.FindString(log)+" "+c.command()) + " -count=1 " + pkg
	if c.tag == "long" {
		all += " " + packageTimeout
	}
	for _, flag := range flags {
		if !strings.HasPrefix(flag, "-shuffle=") {
			all += " " + quote(flag)
		}
	}
	all += seedFlag.FindString(log)
	text := all
	if test != "" {
		text += " -run " + quote("^"+strings.ReplaceAll(regexp.QuoteMeta(test), "/", "$/^")+"$")
	}
	if seed := shuffleSeed.FindStringSubmatch(log); seed != nil {
		text += "\nin the same order: " + all + " -shuffle=" + seed[1]
	}
	return text
}

func quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
