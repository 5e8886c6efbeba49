package main

import (
	"go/types"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// qualified matches replica.Open and replica.Config.Status.
	qualified = regexp.MustCompile(`\b([a-z]+)\.([A-Z]\w*)(?:\.([A-Z]\w*))?`)
	// unqualified matches `Stream.Offer`.
	unqualified = regexp.MustCompile("`([A-Z]\\w*)\\.([A-Z]\\w*)")
)

// linesFor returns the lines of documented.txt that promise a name of a package, and a member of it
// if member is not "". It returns nil if the package has no such thing.
func linesFor(p *types.Package, name, member string) []string {
	object := p.Scope().Lookup(name)
	if object == nil {
		return nil
	}
	lines := []string{p.Path() + " " + name}
	if member == "" {
		return lines
	}
	found, index, _ := types.LookupFieldOrMethod(object.Type(), true, p, member)
	if found == nil {
		return nil
	}
	if len(index) > 1 { // a promoted member is promised by the embedded field
		member = object.Type().Underlying().(*types.Struct).Field(index[0]).Name()
	}
	return append(lines, lines[0]+"."+member)
}

// unpromised returns the names of the packages that a text shows and promised lacks.
func unpromised(text string, packages map[string]*types.Package, promised []string) []string {
	var names []string
	isMissing := func(line string) bool { return !slices.Contains(promised, line) }
	check := func(shown, qualifier, name, member string) {
		exists := false
		for _, p := range packages {
			lines := linesFor(p, name, member)
			if lines == nil || (qualifier != "" && qualifier != path.Base(p.Path())) {
				continue
			}
			if !slices.ContainsFunc(lines, isMissing) {
				return
			}
			exists = true
		}
		if exists { // otherwise it is a variable, or of another library
			names = append(names, shown)
		}
	}
	for _, m := range qualified.FindAllStringSubmatch(text, -1) {
		check(m[0], m[1], m[2], m[3])
	}
	for _, m := range unqualified.FindAllStringSubmatch(text, -1) {
		check(m[0][1:], "", m[1], m[2])
	}
	return names
}

func TestUnpromisedNamesAreFound(t *testing.T) {
	const source = "type T struct{ X, Y int; E }; type E struct{ Z int }; func (*T) N() {}; var V T"
	packages, err := load(module(t, source, ""), promised)
	if err != nil {
		t.Fatal(err)
	}
	const text = "a.T b.F a.T.X `T.X` a.V a.T.Y `T.N` `T.Z` a.Close b.V `Other.X`"
	got := unpromised(text, packages, promised)
	if want := []string{"a.V", "a.T.Y", "T.N", "T.Z"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPagesShowOnlyPromisedNames(t *testing.T) {
	promised := strings.Split(documented, "\n")
	packages, err := load("../..", promised)
	if err != nil {
		t.Fatal(err)
	}
	pages, _ := filepath.Glob("../../docs/*.md") // the pattern is sound
	if len(pages) == 0 || len(packages) == 0 {
		t.Fatalf("%d pages and %d packages", len(pages), len(packages))
	}
	for _, page := range append(pages, "../../README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range unpromised(string(text), packages, promised) {
			t.Errorf("%s shows %s: add it to tools/apidiff/documented.txt", page, name)
		}
	}
}
