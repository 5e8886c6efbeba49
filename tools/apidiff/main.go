// Command apidiff fails if a name of documented.txt is incompatible with that of an earlier commit.
// It skips the check in a clone without that commit.
//
//	apidiff ROOT COMMIT
package main

import (
	_ "embed"
	"errors"
	"fmt"
	"go/types"
	"log"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

//go:embed documented.txt
var documented string

// mayChange lists the constants whose value is no promise, since it grows with each release.
var mayChange = []string{"wirepaxos/paxos LibraryLevel", "wirepaxos/paxos NumEvents"}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal("usage: apidiff ROOT COMMIT")
	}
	if err := run(os.Args[1], os.Args[2]); err != nil {
		log.Fatalf("apidiff against %s:\n%v", os.Args[2], err)
	}
}

func run(root, commit string) error {
	git := func(args ...string) *exec.Cmd {
		args = append([]string{"-c", "safe.directory=*", "-C", root}, args...)
		return exec.Command("git", args...)
	}
	if err := git("cat-file", "-e", commit).Run(); err != nil {
		fmt.Printf("apidiff: skipped: it needs a git clone with commit %s (%v)\n", commit, err)
		return nil
	}
	dir, err := os.MkdirTemp("", "apidiff")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	for _, c := range []*exec.Cmd{git("archive", "-o", dir+"/source.tar", commit),
		exec.Command("tar", "-xf", dir+"/source.tar", "-C", dir)} {
		if out, err := c.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", c, err, out)
		}
	}
	return compare(dir, root, strings.Split(documented, "\n"))
}

// compare returns an error with a line for each incompatible change of a promised name between two
// modules. promised has the lines of documented.txt.
func compare(oldDir, newDir string, promised []string) error {
	before, err := load(oldDir, promised)
	if err != nil {
		return err
	}
	after, err := load(newDir, promised)
	if err != nil {
		return err
	}
	for _, path := range promised {
		if before[path] == nil {
			continue
		}
		if after[path] == nil {
			err = errors.Join(err, fmt.Errorf("%s: removed", path))
			continue
		}
		for _, c := range apidiff.Changes(before[path], after[path]).Changes {
			name, change := describe(c)
			name = path + " " + name
			grew := slices.Contains(mayChange, name) && strings.HasPrefix(change, "value changed")
			if !c.Compatible && !grew && slices.Contains(promised, name) {
				err = errors.Join(err, fmt.Errorf("%s: %s", path, c.Message))
			}
		}
	}
	return err
}

// decoration matches the parts of apidiff's names that documented.txt omits: packages, pointer
// receivers, type parameters and method sets.
var decoration = regexp.MustCompile(`(wirepaxos|\./)[\w/]*\.|[(*)]|\[.*\]|, .*`)

// describe returns the name that a change concerns, as documented.txt writes it, and the change.
func describe(c apidiff.Change) (name, change string) {
	name, change, _ = strings.Cut(c.Message, ": ")
	name = decoration.ReplaceAllString(name, "")
	if strings.HasPrefix(change, "added") { // a new method breaks its interface
		name, _, _ = strings.Cut(name, ".")
	}
	return name, change
}

// load type-checks a module, and returns its promised packages by import path.
func load(dir string, promised []string) (map[string]*types.Package, error) {
	// With NeedDeps the types come from the source, and nothing is compiled.
	const mode = packages.NeedName | packages.NeedTypes | packages.NeedImports | packages.NeedDeps
	all, err := packages.Load(&packages.Config{Dir: dir, Env: append(os.Environ(), "CGO_ENABLED=0"),
		Mode: mode}, "./...")
	byPath := map[string]*types.Package{}
	for _, p := range all {
		if len(p.Errors) > 0 {
			return nil, p.Errors[0]
		}
		if slices.Contains(promised, p.PkgPath) {
			adoptAliased(p.Types, promised)
			byPath[p.PkgPath] = p.Types
		}
	}
	return byPath, err
}

// adoptAliased gives each internal type the package and name of its promised alias. apidiff then
// compares its fields and methods, wherever it is declared.
func adoptAliased(p *types.Package, promised []string) {
	for _, name := range p.Scope().Names() {
		alias, _ := p.Scope().Lookup(name).(*types.TypeName)
		if alias == nil || !alias.IsAlias() || !slices.Contains(promised, p.Path()+" "+name) {
			continue
		}
		target, ok := types.Unalias(alias.Type()).(*types.Named)
		if ok && strings.Contains(target.String(), "/internal/") {
			*target.Obj() = *types.NewTypeName(alias.Pos(), p, name, target.Origin())
		}
	}
}
