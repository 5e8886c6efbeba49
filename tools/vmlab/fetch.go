package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"wirepaxos/internal/debian"
)

// errMissing says that this machine cannot run the virtual machine: vmlab skips.
var errMissing = errors.New("no virtual machine here")

func missing(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errMissing, fmt.Sprintf(format, args...))
}

// kit is QEMU, a kernel and its modules in the cache folder.
type kit struct {
	Form     int      `json:"form"` // kitForm of the vmlab that made it
	Kernel   string   `json:"kernel"`
	Packages []string `json:"packages"` // name_version_architecture.deb of each
	folder   string
	lab      *lab
}

// kitForm is increased when the files of a kit change, so that older kits are replaced.
const kitForm = 3

// minKernel is the first kernel whose virtio_net and igb have zero-copy in both directions.
var minKernel = [2]int{6, 14}

func (k *kit) kernelImage() string { return filepath.Join(k.folder, "vmlinuz") }
func (k *kit) root() string        { return filepath.Join(k.folder, "root") }

// modulesIn returns the files of the lab's modules in a folder, compressed or not, in order. A
// module that is built into the kernel has none.
func (k *kit) modulesIn(folder string, place func(string) string) (files []string) {
	for _, module := range k.lab.modules {
		found, _ := filepath.Glob(filepath.Join(folder, place(module)+".ko*"))
		files = append(files, found...)
	}
	return files
}

// obtainKit returns the kit in the cache, and fetches it first if necessary. Other processes wait
// meanwhile.
func (l *lab) obtainKit(ctx context.Context, cache, suite string, longest time.Duration,
	say func(string, ...any)) (*kit, error) {
	c := debian.Cached{Cache: cache, Name: l.name, Longest: longest, Say: say,
		Sound: func(folder string) bool {
			_, err := l.readKit(folder)
			return err == nil
		},
		Fill: func(ctx context.Context, folder string) error {
			return l.fetchKit(ctx, folder, cmp.Or(l.suite, suite), say)
		}}
	folder, err := c.Obtain(ctx)
	if errors.Is(err, debian.ErrMissing) {
		return nil, missing("%v", err)
	}
	if err != nil {
		return nil, err
	}
	return l.readKit(folder)
}

// readKit returns the kit in a folder. A kit is renamed into place, so it is never partial.
func (l *lab) readKit(folder string) (*kit, error) {
	text, err := os.ReadFile(filepath.Join(folder, "kit.json"))
	if err != nil {
		return nil, err
	}
	k := &kit{lab: l}
	if err := json.Unmarshal(text, k); err != nil {
		return nil, err
	}
	if k.Form != kitForm {
		return nil, fmt.Errorf("%s is of another vmlab", folder)
	}
	k.folder = folder
	modules := k.modulesIn(folder+"/modules", filepath.Base)
	if l.name == igbLab.name && len(modules) < len(l.modules) { // that kernel has none built in
		return nil, fmt.Errorf("%s lacks a module", folder)
	}
	if _, err := findQEMU(k); err != nil {
		return nil, err
	}
	return k, nil
}

// fetchKit makes a kit below folder. apt checks the signatures of all packages; nothing is
// installed.
func (l *lab) fetchKit(ctx context.Context, folder, suite string, say func(string, ...any)) error {
	suites := suite
	if base, ok := strings.CutSuffix(suite, "-backports"); ok && l.newQEMU {
		suites += " " + base
	}
	a, err := debian.NewApt(folder, suites)
	if err != nil {
		return err
	}
	if err := a.Update(ctx); err != nil {
		return err
	}
	kernel, packages, err := l.findKernel(ctx, a, suite)
	if err != nil {
		return err
	}
	k := &kit{Form: kitForm, Kernel: kernel, folder: filepath.Join(folder, l.name), lab: l}
	if err := os.MkdirAll(filepath.Join(k.folder, "modules"), 0o755); err != nil {
		return err
	}
	packages, err = l.download(ctx, a, packages, say)
	if err != nil {
		return err
	}
	for _, name := range packages {
		if err := debian.Unpack(ctx, name, k.root()); err != nil {
			return err
		}
		k.Packages = append(k.Packages, strings.ReplaceAll(filepath.Base(name), "%3a", ":"))
	}
	if err := k.takeKernel(); err != nil {
		return err
	}
	text, err := json.MarshalIndent(k, "", "\t")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(k.folder, "kit.json"), text, 0o644)
}

// takeKernel keeps the kernel and the modules that the guest needs, and removes the others.
func (k *kit) takeKernel() error {
	tree := ""
	for _, lib := range []string{"usr/lib/modules", "lib/modules"} {
		if _, err := os.Stat(filepath.Join(k.root(), lib, k.Kernel)); err == nil {
			tree = filepath.Join(k.root(), lib, k.Kernel)
		}
	}
	if tree == "" {
		return fmt.Errorf("no modules of kernel %s in its packages", k.Kernel)
	}
	for _, image := range []string{filepath.Join(tree, "vmlinuz"), filepath.Join(k.root(), "boot",
		"vmlinuz-"+k.Kernel)} {
		if err := os.Rename(image, k.kernelImage()); err == nil {
			break
		}
	}
	if _, err := os.Stat(k.kernelImage()); err != nil {
		return fmt.Errorf("no kernel in the packages of %s", k.Kernel)
	}
	for _, file := range k.modulesIn(tree+"/kernel", filepath.Clean) {
		if err := os.Rename(file, k.folder+"/modules/"+filepath.Base(file)); err != nil {
			return err
		}
	}
	return os.RemoveAll(tree)
}

// qemu is how to run QEMU.
type qemu struct {
	command []string // the program, after its own loader if it has one
	args    []string // where its firmware is
	env     []string // where its libraries are
}

// findQEMU returns the QEMU of the kit, and checks that it runs.
func findQEMU(k *kit) (*qemu, error) {
	root := k.root()
	libraries := filepath.Join(root, "usr/lib/x86_64-linux-gnu")
	q := &qemu{
		command: []string{filepath.Join(root, "usr/bin/qemu-system-x86_64")},
		args: []string{"-L", filepath.Join(root, "usr/share/seabios"), "-L",
			filepath.Join(root, "usr/share/qemu")},
		env: append(os.Environ(), "LD_LIBRARY_PATH="+libraries+":"+filepath.Join(root,
			"lib/x86_64-linux-gnu"),
			"QEMU_MODULE_DIR="+filepath.Join(libraries, "qemu")),
	}
	for _, folder := range []string{libraries, filepath.Join(root, "lib/x86_64-linux-gnu")} {
		loader := filepath.Join(folder, "ld-linux-x86-64.so.2") // if QEMU has brought its own libc
		if _, err := os.Stat(loader); err == nil && len(q.command) == 1 {
			q.command = []string{loader, q.command[0]}
		}
	}
	cmd := exec.Command(q.command[0], append(q.command[1:], "--version")...)
	cmd.Env = q.env
	if output, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%s --version: %w: %s", q.command, err, output)
	}
	return q, nil
}
