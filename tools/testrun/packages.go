package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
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

// inOrder returns packages, beginning with those that are in first.
func inOrder(packages, first []string) []string {
	rank := func(name string) uint { return uint(slices.Index(first, name)) } // -1 comes last
	return slices.SortedStableFunc(slices.Values(packages),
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
	out, err := output("git", args...)
	return strings.FieldsFunc(out, func(r rune) bool { return r == 0 }), err
}

// findTests returns the packages that have tests of the tier "system" or "long", and a pattern for
// -run that matches those tests. The tag alone would run the lower tiers again.
func findTests(tag string) (found byModule, pattern string, err error) {
	found, names := byModule{}, map[string]bool{}
	err = filepath.WalkDir(".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if e.IsDir() && (e.Name() == "testdata" || strings.Contains("._", e.Name()[:1])) {
			return fs.SkipDir
		}
		if !strings.HasSuffix(path, "_test.go") {
			return nil
		}
		tests, err := testsOf(path, tag)
		for _, name := range tests {
			names[name] = true
			found.add(filepath.Dir(path))
		}
		return err
	})
	return found, "^(" + strings.Join(slices.Sorted(maps.Keys(names)), "|") + ")$", err
}

// testName matches the functions that -run chooses from.
var testName = regexp.MustCompile(`^(Test|Fuzz|Example)`)

// testsOf returns the tests of a tier in one file.
func testsOf(path, tag string) (names []string, err error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil,
		parser.SkipObjectResolution|parser.ParseComments)
	if err != nil {
		return nil, err
	}
	tagged := moduleOf(path) != "." || slices.ContainsFunc(file.Comments,
		func(c *ast.CommentGroup) bool { return systemTag.MatchString(c.List[0].Text) })
	for _, decl := range file.Decls {
		system, long := mentions(decl, "tier.System"), mentions(decl, "tier.Long")
		variants := mentions(decl, "tier.Variants")
		f, ok := decl.(*ast.FuncDecl)
		switch {
		case !ok || !testName.MatchString(f.Name.Name):
			if system || long || variants {
				return nil, fmt.Errorf("%s: declare a tier in the test itself", path)
			}
		case tag == "long" && (long || variants), tag == "system" && (system || tagged && !long):
			names = append(names, f.Name.Name)
		}
	}
	return names, nil
}

var systemTag = regexp.MustCompile(`^//go:build .*\bsystem\b`)

func mentions(decl ast.Decl, name string) bool {
	for node := range ast.Preorder(decl) {
		e, ok := node.(*ast.SelectorExpr)
		if ok && types.ExprString(e) == name {
			return true
		}
	}
	return false
}
