// Command lint checks the project's own style: what gofmt, go vet and staticcheck do not know. It
// runs at the top of the repository, prints each fault as "path:line: text", and exits with status
// 1 if there is one. The test of this package applies the same rules.
//
// With -dense PATH it prints instead what the old files of tools/lint/dense.txt are exempt from.
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	dense := flag.String("dense", "",
		"print the dense forms in the files of "+denseList+" at `PATH`: a file, a folder, or folder/...")
	flag.Parse()
	var faults []fault
	var err error
	if *dense != "" {
		faults, err = listedDense(os.DirFS("."), *dense)
	} else {
		faults, err = check(os.DirFS("."))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "lint:", err)
		os.Exit(2)
	}
	for _, f := range faults {
		fmt.Println(f)
	}
	if len(faults) > 0 {
		os.Exit(1)
	}
}
