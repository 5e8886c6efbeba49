// Command typecheck reports the type errors in the module of the current folder, with the tests of
// all tiers. It reads only the source. After a change in a package that most others import, it thus
// takes far less time than the compiler or go vet. The exit status is 1 after any error.
package main

import (
	"log"
	"os"

	"golang.org/x/tools/go/packages"
)

func main() {
	log.SetFlags(0)
	// With NeedDeps the types of imports come from the source too, and nothing is compiled.
	const mode = packages.NeedName | packages.NeedTypes | packages.NeedSyntax |
		packages.NeedImports | packages.NeedDeps
	config := &packages.Config{Mode: mode, Tests: true, BuildFlags: []string{"-tags=system,long"}}
	all, err := packages.Load(config, "./...")
	if err != nil {
		log.Fatal(err)
	}
	if packages.PrintErrors(all) > 0 {
		os.Exit(1)
	}
}
