package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

// A suite is named after its target in the Makefile. Each test that is not named TestLong… belongs
// to exactly one suite.
type suite string

const (
	basic  suite = "test"
	system suite = "test-system"
)

var (
	// library matches the folders of the library and the store. All others have system tests.
	library = regexp.MustCompile(`^((paxos|dataplane|internal)(/|$)|cmd/paxoskv/)`)

	// forNICs matches the packages that work on network devices, and so need root.
	forNICs = regexp.MustCompile(`^dataplane/(afxdp|doctor|netdev|nic)$`)

	// smokeTests start the real programs, and are in the basic suite all the same.
	smokeTests = []string{"cmd/wirepaxos TestDemo", "cmd/paxoskv TestKill"}
)

// testsIn returns the suite's tests in a folder below root.
func (s suite) testsIn(root, folder string) (tests []string, err error) {
	u, err := readUses(filepath.Join(root, folder))
	mayBeBasic := library.MatchString(folder) && !forNICs.MatchString(folder) &&
		moduleOf(folder) == "."
	for _, name := range slices.Sorted(maps.Keys(u)) {
		if !testName.MatchString(name) || name == "TestMain" ||
			strings.HasPrefix(name, "TestLong") {
			continue
		}
		isBasic := mayBeBasic && !u.needsSystem(name) ||
			slices.Contains(smokeTests, folder+" "+name)
		if isBasic == (s == basic) {
			tests = append(tests, name)
		}
	}
	return tests, err
}

// walk calls each for every folder that has tests of the suite.
func (s suite) walk(each func(folder string, tests []string)) error {
	return eachFolder(func(folder string) error {
		tests, err := s.testsIn(".", folder)
		if len(tests) > 0 {
			each(folder, tests)
		}
		return err
	})
}

// packages returns the packages that have tests of the suite. No others need to be compiled.
func (s suite) packages() (byModule, error) {
	found := byModule{}
	return found, s.walk(func(folder string, _ []string) { found.add(folder) })
}

// list prints each test with its suite.
func list() error {
	for _, s := range []suite{basic, system} {
		err := s.walk(func(folder string, tests []string) {
			for _, name := range tests {
				fmt.Printf("%s\t%s\t%s\n", s, folder, name)
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// rootVariable tells exec the top folder of the repository.
const rootVariable = "TESTRUN_ROOT"

// execFlag returns the flag with which `go test` starts each test program through exec. Its own
// flag -run cannot tell tests of the same name in two packages apart.
func (s suite) execFlag() (string, error) {
	self, err := os.Executable()
	return fmt.Sprintf(`-exec="%s" exec %s`, self, s), err
}

// exec replaces this process by a test program, which runs only the suite's tests. The working
// directory is the folder of its package.
func (s suite) exec(command []string) error {
	root := os.Getenv(rootVariable)
	here, err := syscall.Getwd() // without symbolic links, as root is
	if err != nil {
		return err
	}
	folder := strings.TrimPrefix(here, root+"/")
	tests, err := s.testsIn(root, folder)
	if err != nil {
		return err
	}
	if len(tests) == 0 {
		return fmt.Errorf("%s has no tests for `make %s`", folder, s)
	}
	only := "-test.run=^(" + strings.Join(tests, "|") + ")$"
	return syscall.Exec(command[0], append(command, only), os.Environ())
}
