package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"wirepaxos/tools/vmlab/script"
)

// programs are the static programs of the guest, and how each is built.
var programs = []struct {
	name string // in the guest
	args []string
}{
	{"/init", []string{"build", "./tools/vmlab/guest"}},
	{"/bin/nictest", []string{"test", "-c", "./tools/vmlab/nictest"}},
	{"/bin/wirepaxos", []string{"build", "./cmd/wirepaxos"}},
}

// buildInitramfs writes the guest's file system to a file in folder, and returns its path.
func buildInitramfs(ctx context.Context, folder string, k *kit, s *script.Script) (string, error) {
	var b bytes.Buffer
	a := &archive{out: &b}
	for _, name := range []string{"bin", "dev", "etc", "lib", "proc", "run", "sys", "tmp"} {
		a.folder(name)
	}
	a.device("dev/console", 5, 1) // process 1 begins with it as standard input and output
	for _, p := range programs {
		built := filepath.Join(folder, filepath.Base(p.name))
		content, err := build(ctx, built, p.args)
		if err != nil {
			return "", err
		}
		a.file(p.name[1:], 0o755, content)
	}
	for _, name := range k.lab.modules {
		content, err := os.ReadFile(k.module(name))
		if err != nil {
			return "", err
		}
		file := "/lib/" + filepath.Base(k.module(name))
		a.file(file[1:], 0o644, content)
		s.Modules = append(s.Modules, file)
	}
	readme, err := os.ReadFile("README.md")
	if err != nil {
		return "", err
	}
	a.file("etc/README.md", 0o644, readme)
	a.file("etc/cluster.toml", 0o644, []byte(clusterFile()))
	if err := addStates(a, folder); err != nil {
		return "", err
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

// build builds a program of this module for the guest.
func build(ctx context.Context, output string, args []string) ([]byte, error) {
	last := len(args) - 1
	full := append(append([]string{}, args[:last]...), "-trimpath", "-ldflags", "-s -w", "-o",
		output, args[last])
	cmd := exec.CommandContext(ctx, "go", full...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH=amd64")
	if said, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("go %s %s: %w: %s", args[0], args[last], err, said)
	}
	return os.ReadFile(output)
}
