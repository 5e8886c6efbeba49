package main

import (
	"bytes"
	"compress/gzip"
	"debug/buildinfo"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb" // registers the format
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm"

	"wirepaxos/internal/version"
)

var programs = []string{"wirepaxos", "paxoskv"}

// folders lists the directories that are packaged, without their Go files and tests.
var folders = []struct{ from, to string }{
	{"docs", "/usr/share/doc/wirepaxos"},
	{"tools/package/systemd", "/usr/lib/systemd/system"},
	{"tools/package/drop-ins", "/usr/share/wirepaxos/systemd"},
	{"tools/package/etc", "/etc/wirepaxos"},
	{"tools/monitoring", "/usr/share/wirepaxos/monitoring"},
	{"tools/dissector", "/usr/share/wirepaxos/dissector"},
}

// documents are files for /usr/share/doc/wirepaxos.
var documents = []string{"LICENSE", "CHANGELOG.md", ".github/SECURITY.md", "paxos/PROTOCOL.md",
	"paxos/WIRE.md", "paxos/wal/FORMAT.md", "paxos/delivery/LAYOUT.md"}

// needs lists what the scripts use, by format. Debian's essential packages are never listed. For
// RPM it names the programs, since their packages differ between distributions.
var needs = map[string][]string{
	"deb": {"passwd"},
	"rpm": {"/bin/sh", "/usr/bin/getent", "/usr/bin/install", "/usr/sbin/useradd"},
}

// builder collects what the packages have.
type builder struct {
	root, stage   string
	version, arch string // of the programs
	contents      files.Contents
}

// build writes both packages into out and returns their paths.
func build(root, out string) ([]string, error) {
	stage, err := os.MkdirTemp("", "wirepaxos-package-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(stage)
	b := &builder{root: root, stage: stage}
	for _, name := range programs {
		if err := b.addProgram(name); err != nil {
			return nil, err
		}
	}
	for _, f := range folders {
		if err := b.addFolder(filepath.Join(root, f.from), f.to); err != nil {
			return nil, err
		}
	}
	for _, name := range documents {
		b.add(filepath.Join(root, name), "/usr/share/doc/wirepaxos/"+filepath.Base(name), 0o644)
	}
	b.add(filepath.Join(root, "paxos/delivery/wirepaxos.h"), "/usr/include/wirepaxos.h", 0o644)
	b.add(filepath.Join(root, "tools/package/needrestart/wirepaxos.conf"),
		"/etc/needrestart/conf.d/wirepaxos.conf", 0o644).Type = files.TypeConfigNoReplace
	if err := b.relink(); err != nil {
		return nil, err
	}
	b.contents = append(b.contents, &files.Content{Destination: "/etc/wirepaxos",
		Type: files.TypeDir, FileInfo: &files.ContentFileInfo{Mode: 0o755}})
	if err := os.MkdirAll(out, 0o755); err != nil {
		return nil, err
	}
	var written []string
	for _, format := range []string{"deb", "rpm"} {
		path, err := b.pack(format, out)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", format, err)
		}
		written = append(written, path)
	}
	return written, nil
}

// label takes the architecture and the version of the packages from a program. In both deb and rpm,
// versions such as 0.3.0~dev+20261224101112.0123456789ab sort by time and before the release.
func (b *builder) label(program string) error {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return fmt.Errorf("%w: run `make build` first", err)
	}
	var arch string
	for _, s := range info.Settings {
		if s.Key == "GOARCH" {
			arch = s.Value
		}
	}
	if b.arch != "" && arch != b.arch {
		return fmt.Errorf("%s is for %s, and %s for %s: run `make build` again", program, arch,
			programs[0], b.arch)
	}
	number := strings.Replace(strings.TrimPrefix(version.Of(info.Main), "v"), "-", "~", 1)
	b.arch, b.version = arch, strings.ReplaceAll(number, "-", ".")
	return nil
}

func (b *builder) add(from, to string, mode fs.FileMode) *files.Content {
	c := &files.Content{Source: from, Destination: to,
		FileInfo: &files.ContentFileInfo{Mode: mode}}
	b.contents = append(b.contents, c)
	return c
}

// addProgram adds a program with its manual pages and completions.
func (b *builder) addProgram(name string) error {
	program, err := filepath.Abs(filepath.Join(b.root, "bin", name))
	if err != nil {
		return err
	}
	if err := b.label(program); err != nil {
		return err
	}
	b.add(program, "/usr/bin/"+name, 0o755)
	share := filepath.Join(b.stage, name)
	c := exec.Command(program, "share", share)
	if b.arch != runtime.GOARCH { // this machine cannot run the program
		c = exec.Command("go", "-C", b.root, "run", "-trimpath", "./cmd/"+name, "share", share)
		c.Env = append(os.Environ(), "GOARCH="+runtime.GOARCH, "CGO_ENABLED=0")
	}
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%s share: %w: %s", name, err, out)
	}
	return filepath.WalkDir(share, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		to := "/usr/share" + strings.TrimPrefix(path, share)
		switch {
		case strings.Contains(to, "/man/"):
			b.add(path+".gz", to+".gz", 0o644)
			return compress(path)
		case strings.Contains(to, "/zsh/"): // Debian's zsh uses another completions directory
			b.add(path, to, 0o644).Packager = "rpm"
			b.add(path, "/usr/share/zsh/vendor-completions/_"+name, 0o644).Packager = "deb"
		default:
			b.add(path, to, 0o644)
		}
		return nil
	})
}

// compress writes a compressed copy beside a file.
func compress(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err = w.Write(text)
	return errors.Join(err, w.Close(), os.WriteFile(path+".gz", packed.Bytes(), 0o644))
}

// addFolder adds the files of a folder but for those that only the repository needs.
func (b *builder) addFolder(from, to string) error {
	return filepath.WalkDir(from, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasSuffix(path, ".go") ||
			strings.Contains(path, "_test.") {
			return err
		}
		b.add(path, to+strings.TrimPrefix(path, from), 0o644)
		return nil
	})
}

// pack writes one package and returns its path.
func (b *builder) pack(format, out string) (string, error) {
	info := nfpm.WithDefaults(&nfpm.Info{
		Name: "wirepaxos", Arch: b.arch, Version: b.version, VersionSchema: "none",
		Section: "net", Maintainer: "The wirepaxos maintainers", License: "Apache-2.0",
		Description: "Multi-Paxos in user space over AF_XDP, and a replicated store",
		Overridables: nfpm.Overridables{Contents: b.contents, Scripts: nfpm.Scripts{
			PostInstall: filepath.Join(b.root, "tools/package/scripts/install.sh"),
			PreRemove:   filepath.Join(b.root, "tools/package/scripts/remove.sh"),
		}},
	})
	info.Depends = needs[format]
	info.RPM.Requires.Post = needs["rpm"] // they must be installed first
	if err := nfpm.PrepareForPackager(info, format); err != nil {
		return "", err
	}
	packager, err := nfpm.Get(format)
	if err != nil {
		return "", err
	}
	path := filepath.Join(out, packager.ConventionalFileName(info))
	f, err := os.Create(path)
	if err != nil {
		return "", err
	}
	if err := packager.Package(info, f); err != nil {
		f.Close()
		return "", err
	}
	return path, f.Close()
}
