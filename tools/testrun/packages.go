package main

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// byModule lists packages as go test takes them, by the folder of their module.
type byModule map[string][]string

// add adds the package of a folder, if there is one.
func (b byModule) add(folder string) {
	if files, _ := filepath.Glob(filepath.Join(folder, "*.go")); len(files) == 0 {
		return
	}
	module := moduleOf(folder)
	inside, _ := filepath.Rel(module, folder) // both are below the same folder
	if name := "./" + inside; !slices.Contains(b[module], name) {
		b[module] = append(b[module], name)
	}
}

// moduleOf returns the folder of the module that a folder belongs to.
func moduleOf(folder string) string {
	for _, m := range modules {
		if folder == m || strings.HasPrefix(folder, m+"/") {
			return m
		}
	}
	return "."
}

// inOrder returns the packages of a module, beginning with those that are in first.
func (b byModule) inOrder(module string, first []string) []string {
	rank := func(name string) uint { return uint(slices.Index(first, name)) } // -1 comes last
	return slices.SortedStableFunc(slices.Values(b[module]),
		func(x, y string) int { return cmp.Compare(rank(x), rank(y)) })
}

// touched returns the packages with uncommitted changes or, if there are none, those of the last
// commit. A file of test data belongs to the package above it.
func touched() (byModule, error) {
	changed, err := git("status", "-z", "--untracked-files=all", "--no-renames")
	for i, line := range changed {
		changed[i] = line[3:] // after the two letters of its state
	}
	if err == nil && len(changed) == 0 {
		changed, err = git("diff-tree", "-z", "--root", "-r", "--no-commit-id", "--name-only", "HEAD")
	}
	found := byModule{}
	for _, file := range changed {
		folder := filepath.Dir(file)
		if above, _, isData := strings.Cut(folder+"/", "/testdata/"); isData {
			folder = above
		}
		found.add(folder)
	}
	return found, err
}

// git runs a git command and returns the NUL-separated entries of its output. args must include -z,
// which also keeps git from quoting file names.
func git(args ...string) (lines []string, err error) {
	out, err := exec.Command("git", args...).Output()
	if err != nil {
		return nil, fmt.Errorf("git %s: %w", args[0], err)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 }), nil
}

// findLongTests returns the packages that have long tests, and a pattern for `go test -run` that
// matches those tests. Building the other packages' tests would take minutes.
func findLongTests() (found byModule, pattern string, err error) {
	found, names := byModule{}, map[string]bool{}
	err = eachFolder(func(folder string) error {
		u, err := readUses(folder)
		for name, used := range u {
			hasVariants := slices.Contains(used, "tier.Variants")
			switch {
			case !testName.MatchString(name):
				if hasVariants {
					return fmt.Errorf("%s: call tier.Variants in a test, not in %s",
						folder, name)
				}
			case strings.HasPrefix(name, "TestLong"), hasVariants,
				slices.Contains(used, "tier.IsLong"):
				names[name] = true
				found.add(folder)
			}
		}
		return err
	})
	return found, "^(" + strings.Join(slices.Sorted(maps.Keys(names)), "|") + ")$", err
}

// eachFolder visits the folders in which the go command looks for packages.
func eachFolder(visit func(folder string) error) error {
	return filepath.WalkDir(".", func(folder string, e fs.DirEntry, err error) error {
		if err != nil || !e.IsDir() {
			return err
		}
		name := e.Name()
		if name == "testdata" || folder != "." && strings.Contains("._", name[:1]) {
			return fs.SkipDir
		}
		return visit(folder)
	})
}

// names returns the modules that have packages, in a fixed order.
func (b byModule) names() []string { return slices.Sorted(maps.Keys(b)) }
