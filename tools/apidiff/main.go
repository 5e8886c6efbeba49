// Command apidiff fails if the module's exported API is incompatible with that of an earlier
// commit. It skips the check in a clone without that commit.
//
//	apidiff ROOT COMMIT
package main

import (
	"errors"
	"fmt"
	"go/types"
	"log"
	"os"
	"os/exec"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

// mayChange lists the constants whose value is no promise: texts for people, and numbers that grow
// with each release.
var mayChange = []string{
	"./bench.PeerAimsNote", "./dataplane/nic.InterfaceFields", "./paxos/control.LostText",
	"./cmd/paxoskv/store.Level", "./paxos.LibraryLevel", "./paxos.NumEvents",
}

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
	return compare(dir, root)
}

// compare returns an error with a line for each incompatible change between two modules.
func compare(oldDir, newDir string) error {
	before, err := load(oldDir)
	if err != nil {
		return err
	}
	after, err := load(newDir)
	if err != nil {
		return err
	}
	for _, old := range before.Packages {
		for _, now := range after.Packages {
			if old.Path() == now.Path() {
				undoMoves(old, now)
			}
		}
	}
	for _, c := range apidiff.ModuleChanges(before, after).Changes {
		name, _, _ := strings.Cut(c.Message, ": value changed ")
		if !c.Compatible && !slices.Contains(mayChange, name) {
			err = errors.Join(err, errors.New(c.Message))
		}
	}
	return err
}

// load type-checks the packages of a module that other modules can import.
func load(dir string) (*apidiff.Module, error) {
	all, err := packages.Load(&packages.Config{Dir: dir, Env: append(os.Environ(), "CGO_ENABLED=0"),
		BuildFlags: []string{"-trimpath", "-buildvcs=false"}, // shares the cache of `make build`
		Mode:       packages.NeedName | packages.NeedTypes | packages.NeedImports}, "./...")
	m := &apidiff.Module{Path: "wirepaxos"}
	for _, p := range all {
		if len(p.Errors) > 0 {
			return nil, p.Errors[0]
		}
		isEmpty := p.Types.Scope().Len() == 0 // a folder with only tests
		if !isEmpty && p.Name != "main" && !strings.Contains(p.PkgPath+"/", "/internal/") {
			m.Packages = append(m.Packages, p.Types)
		}
	}
	return m, err
}

// undoMoves gives each type that has moved behind an alias its old package and name. apidiff then
// compares its fields and methods; otherwise it would take it for another type.
func undoMoves(old, now *types.Package) {
	for _, name := range old.Scope().Names() {
		was, _ := old.Scope().Lookup(name).(*types.TypeName)
		is, _ := now.Scope().Lookup(name).(*types.TypeName)
		if was == nil || is == nil || was.IsAlias() || !is.IsAlias() {
			continue
		}
		if moved, ok := types.Unalias(is.Type()).(*types.Named); ok {
			*moved.Obj() = *types.NewTypeName(is.Pos(), now, name, moved.Origin())
		}
	}
}
