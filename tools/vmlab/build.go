package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"wirepaxos/tools/vmlab/internal/script"
)

// programsOf returns the static programs of a guest, each with the go command that builds it.
func programsOf(s *script.Script) map[string][]string {
	all := map[string][]string{
		"init":          {"build", "./tools/vmlab/guest"},
		"bin/wirepaxos": {"build", "./cmd/wirepaxos"},
	}
	if s.Disk {
		all["bin/paxoskv"] = []string{"build", "./cmd/paxoskv"}
	}
	for _, step := range s.Steps {
		if step.Package != "" {
			all["bin/"+filepath.Base(step.Package)] = []string{"test", "-tags=system", "-c",
				step.Package}
		}
		for name, folder := range step.Programs { // the folder may be a module of its own
			all["bin/"+name] = []string{"-C", folder, "build", "."}
		}
	}
	return all
}

// makeDisk writes an empty ext4 into a sparse file in folder, and returns its path.
func makeDisk(ctx context.Context, folder string) (string, error) {
	const mkfs = "/sbin/mkfs.ext4" // not in every user's PATH
	if _, err := exec.LookPath(mkfs); err != nil {
		return "", missing("its disk needs %s", mkfs)
	}
	disk := filepath.Join(folder, "disk")
	if said, err := exec.CommandContext(ctx, mkfs, "-qF", disk, "8G").CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s: %w: %s", mkfs, err, said)
	}
	return disk, nil
}

// buildInitramfs writes the guest's file system to a file in folder, and returns its path.
func buildInitramfs(ctx context.Context, folder string, k *kit, s *script.Script) (string, error) {
	var b bytes.Buffer
	a := &archive{out: &b}
	for _, name := range []string{"bin", "dev", "etc", "lib", "proc", "run", "sys", "tmp"} {
		a.folder(name)
	}
	a.device("dev/console", 5, 1) // process 1 begins with it as standard input and output
	programs := programsOf(s)
	flags, err := k.lab.buildFlags(folder)
	if err != nil {
		return "", err
	}
	for _, name := range slices.Sorted(maps.Keys(programs)) { // the same image each time
		output := filepath.Join(folder, filepath.Base(name))
		content, err := build(ctx, output, programs[name], flags)
		if err != nil {
			return "", err
		}
		a.file(name, 0o755, content)
	}
	for _, name := range k.modulesIn(k.folder+"/modules", filepath.Base) {
		content, err := os.ReadFile(name)
		if err != nil {
			return "", err
		}
		file := "/lib/" + filepath.Base(name)
		a.file(file[1:], 0o644, content)
		s.Modules = append(s.Modules, file)
	}
	if !k.lab.counts { // their sizes would shift the counts
		if err := addTestFiles(a, folder); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(s)
	if err != nil {
		return "", err
	}
	a.file(script.File[1:], 0o644, text)
	if err := a.close(); err != nil {
		return "", err
	}
	image := filepath.Join(folder, "initramfs")
	return image, os.WriteFile(image, b.Bytes(), 0o644)
}

// addTestFiles adds the files that the tests and the cluster of a guest read.
func addTestFiles(a *archive, folder string) error {
	readme, err := os.ReadFile("README.md")
	if err != nil {
		return err
	}
	a.file("etc/README.md", 0o644, readme)
	a.file("etc/cluster.toml", 0o644, []byte(clusterFile()))
	return addStates(a, folder)
}

// buildFlags returns the flags with which the go command builds the programs of a guest.
func (l *lab) buildFlags(folder string) ([]string, error) {
	flags := []string{"-trimpath", "-ldflags", "-s -w"}
	if !l.counts {
		return flags, nil
	}
	overlay, err := writeCountingOverlay(".", folder)
	// Without the commit in the programs, the same code has the same counts.
	return append(flags, "-buildvcs=false", "-overlay", overlay), err
}

// build builds a program of this module for the guest. The last of args is its package.
func build(ctx context.Context, output string, args, flags []string) ([]byte, error) {
	last := len(args) - 1
	full := slices.Concat(args[:last], flags, []string{"-o", output, args[last]})
	cmd := exec.CommandContext(ctx, "go", full...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH=amd64")
	if said, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("go %s: %w: %s", strings.Join(args, " "), err, said)
	}
	return os.ReadFile(output)
}
