// Command testrun runs the checks and tests of a target of the Makefile:
//
//	testrun check|lint|test|test-system|test-long [flags of go test]
//	testrun race|igb|counts|sim|long|guests [flags of go test]   (the parts of test-long)
//
// gotestsum runs the tests, prints them and keeps their logs. testrun adds the nested modules, the
// checks that are no tests, and one summary. That says what was skipped and why, how to repeat each
// failure, and in its last line "N passed, N failed, N skipped". The exit status is 1 if anything
// failed.
//
// .ci/run sets two variables to 1. With TESTRUN_SKIPS_FAIL, a skip that skips.txt does not expect
// is a failure. TESTRUN_SLOWEST lists the slowest tests.
package main

import (
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"

	"wirepaxos/internal/buildtest"
	"wirepaxos/internal/debian"
)

// modules are the folders with a go.mod and packages.
var modules = []string{".", "bench/peers", "tools/apidiff", "tools/kvclients", "tools/lazydisk",
	"tools/package", "paxos/replica/examples/boltstore"}

// racePackages are where goroutines or loops share memory. Those that last longest begin first.
var racePackages = []string{
	"./paxos/node", "./cmd/paxoskv/internal/server", "./paxos/replica", "./paxos/wal",
	"./dataplane/afxdp", "./dataplane", "./dataplane/mem", "./dataplane/udp", "./paxos/client",
	"./paxos/delivery", "./paxos/delivery/relay", "./paxos/control", "./paxos/host",
	"./paxos/child", "./paxos/watch", "./paxos/node/internal/wiring", "./paxos/replica/replicatest",
	"./cmd/paxoskv/internal/sentinel", "./internal/logs", "./internal/wait", "./internal/connlimit",
	"./internal/tier",
}

// longRacePackages run under the race detector only with the long tests. They try every kind of
// command, and the server's tests have the same goroutines.
var longRacePackages = []string{"./cmd/paxoskv/internal/kvcheck", "./cmd/paxoskv/internal/store"}

// longest are the packages whose long tests take minutes. They begin first.
var longest = []string{"./cmd/wirepaxos", "./cmd/paxoskv"}

// simulator is the package whose long tests are a part of their own.
const simulator = "./paxos/sim"

// waiting are the packages whose default tests last longest. They begin first, so that the others
// keep the cores busy until the end.
var waiting = []string{"./cmd/wirepaxos", "./paxos/node", "./dataplane/afxdp", "./cmd/paxoskv",
	"./bench/netlab", "./paxos/replica", "./cmd/paxoskv/internal/server", "./paxos/sim"}

// notRaced matches the tests to skip under the race detector, besides those that call
// tier.OneGoroutine. Some are meaningless there, because it allocates and does not instrument C.
// The rest are slow tests of the store and of the WAL, which have one goroutine or share only
// atomic values.
const notRaced = "^(TestCyclesDoNotAllocate|TestMemoryOfSmallStrings|TestHeader[A-Z].*|" +
	"TestQuestionsAllocateNothing|" +
	"TestRecordedHistories|Test.*AllOrNothing|TestReplicasPayAlike|" +
	"TestSmallCommandsFit|TestFloatsArePortable|TestLargeRepliesAreNotCopied|" +
	"TestFormsOfCollectionsDoNotShow|TestDigestIsCanonical|TestMemoryOfSmallCollections|" +
	"TestRefusedMemoryIsFreed|TestCrashes|TestRot|TestEachBlockDamaged|" +
	"TestWriterRestsForAPause)$"

var targets = map[string]func(*results){"check": quick, "lint": lint, "test": basic,
	"test-system": system, "test-long": allLong,
	"race": race, "igb": igb, "counts": counts, "sim": sim, "long": long, "guests": guests}

func main() {
	log.SetFlags(0)
	if len(os.Args) < 2 || targets[os.Args[1]] == nil {
		log.Fatal("usage: testrun check|lint|test|test-system|test-long|" +
			"race|igb|counts|sim|long|guests [flags of go test]")
	}
	r := &results{out: os.Stdout, flags: os.Args[2:],
		gotestsum: must(buildTool("tools/gotestsum", gotestsum)),
		logs:      must(os.MkdirTemp("", "wirepaxos-"+os.Args[1]+"-"))}
	r.cache, _ = debian.CacheFolder() // without one, every run links all programs
	// Debug symbols double a link's time, also for the programs that tests build.
	os.Setenv("GOFLAGS", "-ldflags=-w "+must(output("go", "env", "GOFLAGS")))
	r.skipsFail = os.Getenv("TESTRUN_SKIPS_FAIL") == "1"
	targets[os.Args[1]](r)
	if os.Getenv("TESTRUN_SLOWEST") == "1" {
		r.reportSlowest()
	}
	r.summarize()
	if r.failed > 0 {
		os.Exit(1)
	}
}

// quick checks and tests the packages that the change touches. Those that import them only get a
// type check: vet and staticcheck would compile them, which takes minutes after a change in paxos.
func quick(r *results) {
	changed := must(touched())
	maps.DeleteFunc(changed, func(module string, _ []string) bool { return !r.canBuild(module) })
	beside(func() {
		for module, packages := range changed {
			r.test(run{module: module, tag: "system", packages: packages}, "-short", "-p=4")
		}
	}, func() { // vet comes last, when the tests' build has compiled what it needs
		r.check("lint", "go", "run", "./tools/lint")
		r.check("types", "env", buildtest.LessGC, "go", "run", "./tools/typecheck")
		for module, packages := range changed {
			if module != "." { // it is small, and has no type check
				packages = []string{"./..."}
			}
			r.vet(module, packages...)
		}
	})
}

func lint(r *results) {
	r.check("lint", "go", "run", "./tools/lint")
	r.vet(".", "./...")
	beside(func() { // a nested module often waits for one large package
		for _, module := range modules[1:] {
			if r.canBuild(module) {
				r.vet(module, "./...")
			}
		}
	}, func() {
		r.check("api", "env", buildtest.LessGC, "make", "-s", "api")
	})
}

// vet runs go vet and staticcheck on packages of a module. With both tags they see every file.
func (r *results) vet(module string, packages ...string) {
	inModule := []string{"env", "-C", module, buildtest.LessGC}
	args := append([]string{"-tags=system,long"}, packages...)
	r.check("vet "+module, slices.Concat(inModule, []string{"go", "vet"}, args)...)
	r.check("staticcheck "+module, slices.Concat(inModule, []string{linter()}, args)...)
}

// Tests wait more than they compute, so two cores have time for five packages. More would cost CPU
// time: a cluster that is slowed down runs longer.
func basic(r *results) {
	const format = `{{if or .TestGoFiles .XTestGoFiles}}.{{slice .Dir (len .Module.Dir)}}{{end}}`
	all := strings.Fields(must(output("go", "list", "-e", "-f", format, "./...")))
	r.test(run{module: ".", packages: inOrder(all, waiting)}, "-p=5")
}

func system(r *results) {
	packages, pattern := r.findTier("system")
	packages["."] = inOrder(packages["."], waiting)
	r.testTier("system", packages, pattern, "-p=5")
}

// findTier is findTests. An error counts as a failure, and finds no test.
func (r *results) findTier(tag string) (packages byModule, pattern string) {
	packages, pattern, err := findTests(tag)
	if err != nil {
		r.fail("the tests of the tier "+tag, err.Error(), err.Error(), "make test-"+tag)
		return byModule{}, "^$"
	}
	return packages, pattern
}

// testTier runs the tests of one tier, those of the nested modules beside the others. flags are for
// the main module.
func (r *results) testTier(tag string, packages byModule, pattern string, flags ...string) {
	beside(func() {
		r.test(run{module: ".", tag: tag, packages: packages["."]},
			append(flags, "-run", pattern)...)
	}, func() {
		for _, module := range modules[1:] {
			if r.canBuild(module) {
				r.test(run{module: module, tag: tag, packages: packages[module]}, "-run", pattern)
			}
		}
	})
}

// allLong runs the race detector and the simulator, which compute, beside the other long tests,
// which mostly wait for clusters. The virtual machines need both cores, and come last.
func allLong(r *results) {
	beside(func() { race(r) }, func() { sim(r) }, func() { long(r) })
	counts(r)
	igb(r)
	guests(r)
}

func race(r *results) { r.races("race", racePackages...) }

func counts(r *results) { r.check("counts", "go", "run", "./tools/counts") }

func sim(r *results) {
	_, pattern := r.findTier("long")
	r.test(run{module: ".", tag: "long", part: "sim", packages: []string{simulator}},
		"-parallel=4", "-run", pattern)
}

func long(r *results) {
	packages, pattern := r.findTier("long")
	packages["."] = slices.DeleteFunc(inOrder(packages["."], longest),
		func(name string) bool { return name == simulator })
	r.testTier("long", packages, pattern, "-p=3", "-parallel=4")
	r.races("long", longRacePackages...)
}

// igb runs a cluster in zero-copy mode, and stops a replica.
func igb(r *results) { r.guest("zerocopy on igb", "-steps=^igb(-stopped)?$") }

// guests runs the other virtual machines side by side.
func guests(r *results) {
	beside(func() { r.guest("zerocopy", "-igb=false") },
		func() { r.guest("oldest kernel", "-kernel=oldest") },
		func() { r.guest("tuning of igb", "-steps=^igb-(readme|retune|napi|udp4)$") })
}

// guest runs vmlab with a flag.
func (r *results) guest(name, flag string) {
	if os.Getenv("WIREPAXOS_VMLAB") == "0" {
		r.skip(name, "switched off by WIREPAXOS_VMLAB=0")
		return
	}
	r.check(name, "go", "run", "./tools/vmlab", flag)
}

// races runs the default and system tests of packages under the race detector. It makes them
// compute more than they wait.
func (r *results) races(part string, packages ...string) {
	compiler, _, _ := strings.Cut(must(output("go", "env", "CC")), " ")
	if _, err := exec.LookPath(compiler); err != nil {
		r.skip("race detector", "needs the C compiler "+compiler)
		return
	}
	r.test(run{module: ".", tag: "system", part: part, race: true, packages: packages},
		"-p=4", fmt.Sprint("-parallel=", runtime.GOMAXPROCS(0)), "-skip", notRaced)
}

// canBuild skips a nested module whose dependencies cannot be fetched. Any other error shows at the
// next go command.
func (r *results) canBuild(module string) bool {
	if module == "." {
		return true
	}
	_, err := output("go", "-C", module, "mod", "download")
	if err != nil && buildtest.CannotFetch(err.Error()) {
		r.skip(module, "its modules cannot be fetched")
		return false
	}
	return true
}

// beside runs jobs concurrently.
func beside(jobs ...func()) {
	var running sync.WaitGroup
	for _, job := range jobs {
		running.Go(job)
	}
	running.Wait()
}

// output returns the standard output of a command, without its last newline.
func output(program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	out, err := cmd.Output()
	if exit, ok := err.(*exec.ExitError); ok {
		err = fmt.Errorf("%v: %w\n%s", cmd, err, exit.Stderr)
	}
	return strings.TrimSuffix(string(out), "\n"), err
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
