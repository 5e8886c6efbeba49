// Command package is `make package`: it packs the programs that `make build` has built, with units
// for systemd, manual pages, completions and the runbook, as a .deb and an .rpm. With -image it is
// `make image`: it compiles both programs for amd64 and arm64, and writes an OCI archive.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"wirepaxos/tools/package/internal/image"
)

func main() {
	root := flag.String("root", "../..", "folder of the repository, with bin")
	out := flag.String("out", "../../out/package", "folder for the packages")
	tag := flag.String("image", "", "write a container image of this name instead of the packages")
	flag.Parse()
	var files []string
	var err error
	if *tag == "" {
		files, err = build(*root, *out)
	} else {
		files = []string{filepath.Join(*out, "wirepaxos.tar")}
		err = image.Programs(context.Background(), *root, *tag, files[0], "amd64", "arm64")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "package:", err)
		os.Exit(1)
	}
	for _, name := range files {
		if path, err := filepath.Abs(name); err == nil {
			name = path
		}
		fmt.Println(name)
	}
}
