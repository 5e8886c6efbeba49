// Command testrun runs the checks and tests of the repository. Its argument says which:
//
//	check   what one runs before a commit: build, vet, staticcheck, the project's own rules, and
//	        the quick tests of the packages that the change touches        (`make check`)
//	test    the tests of the library and the store that run in one process, and a few of the real
//	        programs; the default                                          (`make test`)
//	system  the tests that need processes, root, other programs or a nested module, and those of
//	        the commands, benchmarks and tools                             (`make test-system`)
//	long    what takes long: tests named TestLong…, further variants, the race detector, the
//	        virtual machine, counts; and vet and staticcheck               (`make test-long`)
//	list    print which tests `test` runs, and which `system`
//
// A quick test is one that does not skip itself under -short. What this machine cannot do is
// skipped. The output ends with what was skipped and why, the last lines of what failed, and
//
//	N passed, N failed, N skipped
//
// that counts tests and checks. The exit status is 1 if anything failed.
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"wirepaxos/internal/buildtest"
	"wirepaxos/internal/tier"
	"wirepaxos/tools/debian"
)

const (
	// The timeout aborts hung tests and prints the stacks. A package shares the cores with all
	// others, so on a slow machine it may last as long as the whole run.
	packageTimeout = "-timeout=70m"

	// Tests wait more than they compute, so two cores have time for five packages, and for six
	// parallel tests in each. More would cost CPU time: a cluster that is slowed down runs longer.
	// Jobs that run beside each other take four.
	togetherAlone, parallelAlone = "-p=5", "-parallel=6"
	together, parallel           = "-p=4", "-parallel=4"

	longTests = "^TestLong"
)

// modules are the folders with a go.mod of their own.
var modules = []string{"bench/peers", "tools/apidiff", "tools/kvclients", "tools/lazydisk",
	"tools/package", "paxos/replica/examples/boltstore"}

// racePackages are where goroutines or loops share memory. Those that last longest begin first.
var racePackages = []string{
	"./paxos/node", "./cmd/paxoskv/server", "./paxos/replica", "./paxos/wal",
	"./dataplane/afxdp", "./cmd/paxoskv/store", "./tools/kvcheck",
	"./dataplane", "./dataplane/mem", "./dataplane/udp", "./paxos/client",
	"./paxos/delivery", "./paxos/delivery/relay", "./paxos/control", "./paxos/host",
	"./paxos/child", "./paxos/watch", "./paxos/node/internal/wiring", "./paxos/replica/replicatest",
	"./cmd/paxoskv/internal/sentinel", "./internal/logs", "./internal/wait", "./internal/connlimit",
}

// longest are the packages whose long tests take minutes. They begin first.
var longest = []string{"./cmd/wirepaxos", "./paxos/sim", "./cmd/paxoskv"}

// waiting are the packages whose default tests last longest. They begin first, so that the others
// keep the cores busy until the end.
var waiting = []string{"./cmd/wirepaxos", "./paxos/node", "./dataplane/afxdp", "./cmd/paxoskv",
	"./bench/netlab", "./paxos/replica", "./cmd/paxoskv/server", "./paxos/sim"}

// notRaced matches the tests to skip under the race detector. Some are meaningless there, because
// it allocates and does not instrument C. The rest are slow tests of the store and of the WAL,
// which have one goroutine or share only atomic values.
const notRaced = "^(TestCyclesDoNotAllocate|TestMemoryOfSmallStrings|TestHeader[A-Z].*|" +
	"TestQuestionsAllocateNothing|" +
	"TestRecordedHistories|Test.*AllOrNothing|TestReplicasPayAlike|" +
	"TestSmallCommandsFit|TestFloatsArePortable|TestLargeRepliesAreNotCopied|" +
	"TestFormsOfCollectionsDoNotShow|TestDigestIsCanonical|TestMemoryOfSmallCollections|" +
	"TestRefusedMemoryIsFreed|TestCrashes|TestRot|TestEachBlockDamaged|" +
	"TestWriterRestsForAPause)$"

func main() {
	var err error
	args := os.Args[1:]
	runs := map[string]func(*results){"": basic.run, "test": basic.run, "system": system.run,
		"check": quick, "long": long}
	which := strings.Join(args, " ")
	switch {
	case runs[which] != nil:
		report(runs[which])
	case which == "list":
		err = list()
	case len(args) > 2 && args[0] == "exec":
		err = suite(args[1]).exec(args[2:])
	default:
		err = errors.New("usage: testrun [check|test|system|long|list]")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
}

// report calls run, prints the summary, and exits if anything has failed.
func report(run func(*results)) {
	shareBuilds()
	r := &results{out: os.Stdout}
	r.cache, _ = debian.CacheFolder() // without one, every run links all programs
	run(r)
	r.summarize()
	if r.failed > 0 {
		os.Exit(1)
	}
}

// shareBuilds sets flags for all go commands, also for those that tests run. With -trimpath and
// without cgo, all checkouts, the tests, the mutants and the programs of `make build` share their
// compiled packages. Debug symbols double a link's time.
func shareBuilds() {
	flags := goEnv("GOFLAGS")
	os.Setenv("GOFLAGS", strings.TrimSpace("-ldflags=-w "+flags+" -trimpath"))
	os.Setenv("CGO_ENABLED", "0")
}

func quick(r *results) {
	r.check("go build", "go", "build", "./...")
	r.lint()
	r.check("lint", "go", "run", "./tools/lint")
	changed, err := touched()
	if err != nil {
		r.fail("what the change touches", err)
	}
	for _, module := range changed.names() {
		r.test(module, append([]string{"-short", together, "-skip", longTests},
			changed[module]...)...)
	}
}

// notRun is what a suite says at its end.
var notRun = map[suite]string{
	basic: "  make test-system  tests that need processes, root or other programs, " +
		"such as AF_XDP's;\n" +
		"                    those of the commands, benchmarks, packages and tools\n" + longNotRun,
	system: "  make test         the library and the store in one process\n" + longNotRun,
}

const longNotRun = "  make test-long    the race detector, power cuts, more seeds, " +
	"a virtual machine\n"

func (s suite) run(r *results) {
	packages, errFind := s.packages()
	only, errFlag := s.execFlag()
	root, errRoot := syscall.Getwd()
	if err := errors.Join(errFind, errFlag, errRoot); err != nil {
		r.fail("which tests to run", err)
		return
	}
	os.Setenv(rootVariable, root)
	tier.HideNodes()
	r.notRun = notRun[s]
	r.beside(func(r *results) {
		for _, module := range modules {
			if len(packages[module]) > 0 && r.canBuild(module) {
				r.test(module, append([]string{only}, packages[module]...)...)
			}
		}
	}, func(r *results) {
		r.test(".", append([]string{only, "-tags=system", togetherAlone, parallelAlone},
			packages.inOrder(".", waiting)...)...)
	})
}

// long has three jobs side by side. The first computes; the other two mostly wait for clusters that
// run for a fixed time. The virtual machines need both cores, and come last, side by side.
func long(r *results) {
	packages, pattern, err := findLongTests()
	if err != nil {
		r.fail("which packages have long tests", err)
	}
	asLong := []string{"GOFLAGS=" + os.Getenv("GOFLAGS") + " -tags=long"}
	r.beside(func(r *results) {
		r.lint()
		r.races()
		r.check("counts", "go", "run", "./tools/counts")
	}, func(r *results) {
		r.env = asLong
		r.test(".", append([]string{together, parallel, "-run", pattern},
			packages.inOrder(".", longest)...)...)
	}, func(r *results) {
		r.env = asLong
		for _, module := range modules {
			if !r.canBuild(module) {
				continue
			}
			r.check(module+": go vet", "go", "-C", module, "vet", "./...")
			if len(packages[module]) > 0 {
				r.test(module, append([]string{"-run", pattern}, packages[module]...)...)
			}
		}
	})
	if os.Getenv("WIREPAXOS_VMLAB") == "0" {
		r.skip("zerocopy and kernels", "switched off by WIREPAXOS_VMLAB=0")
		return
	}
	r.beside(func(r *results) {
		r.check("zerocopy", "go", "run", "./tools/vmlab", "-igb=false")
	}, func(r *results) {
		r.check("oldest kernel", "go", "run", "./tools/vmlab", "-kernel=oldest")
	}, func(r *results) {
		r.check("zerocopy on igb", "go", "run", "./tools/vmlab", "-steps=^igb")
	})
}

// races runs the tests of racePackages under the race detector.
func (r *results) races() {
	compiler := goEnv("CC")
	if !isInstalled(compiler) {
		r.skip("race detector", "needs the C compiler "+compiler)
		return
	}
	// The detector needs cgo. The programs that its tests build do not.
	r.env = []string{"CGO_ENABLED=1"}
	r.test(".", append([]string{"-race", "-tags=system", "-exec=env CGO_ENABLED=0", together,
		"-skip", notRaced + "|" + longTests}, racePackages...)...)
}

// lint runs go vet and staticcheck.
func (r *results) lint() {
	r.check("go vet", "go", "vet", "./...")
	if linter, ok := r.prepare("staticcheck", "tool", "-n", "staticcheck"); ok {
		r.check("staticcheck", linter, "./...")
	}
}

// canBuild reports whether the dependencies of a module are available.
func (r *results) canBuild(module string) bool {
	_, ok := r.prepare(module, "-C", module, "mod", "download")
	return ok
}

// prepare runs a go command that a check needs, and returns its last line. The check is skipped if
// modules cannot be fetched, and fails for any other error.
func (r *results) prepare(name string, args ...string) (last string, ok bool) {
	text, err := exec.Command("go", args...).CombinedOutput()
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	last = lines[len(lines)-1]
	if err != nil && buildtest.CannotFetch(string(text)) {
		r.skip(name, "its modules cannot be fetched: "+last)
	} else if err != nil {
		r.fail(name, err, lines...)
	}
	return last, err == nil
}

// goEnv returns a variable of the go command. An error shows at the next go command.
func goEnv(name string) string {
	value, _ := exec.Command("go", "env", name).Output()
	return strings.TrimSpace(string(value))
}

func isInstalled(compiler string) bool {
	program, _, _ := strings.Cut(compiler, " ")
	_, err := exec.LookPath(program)
	return err == nil
}
