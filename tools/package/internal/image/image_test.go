package image

import (
	"archive/tar"
	"bytes"
	"debug/elf"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/validate"

	"wirepaxos/internal/tier"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// tinyRepository returns a module with two programs of the right names. The real ones would take
// minutes to compile for another architecture.
func tinyRepository(t *testing.T) string {
	root := t.TempDir()
	const program = "package main\n\nfunc main() {}\n"
	for name, text := range map[string]string{"go.mod": "module m\n", "LICENSE": "license",
		"cmd/wirepaxos/main.go": program, "cmd/paxoskv/main.go": program} {
		must(0, os.MkdirAll(filepath.Dir(root+"/"+name), 0o755))
		must(0, os.WriteFile(root+"/"+name, []byte(text), 0o600))
	}
	return root
}

// The archive is a valid OCI image with both programs and a /tmp for both architectures. It is not
// run by root.
func TestLongImage(t *testing.T) {
	tier.Long(t)
	root, out := tinyRepository(t), t.TempDir()
	must(0, Programs(t.Context(), root, "localhost/wirepaxos:1", out+"/a.tar", "arm64", "amd64"))
	must(0, exec.Command("tar", "-xf", out+"/a.tar", "-C", out).Run())
	top := must(layout.ImageIndexFromPath(out))
	named := must(top.IndexManifest()).Manifests[0]
	if named.Annotations["io.containerd.image.name"] != "localhost/wirepaxos:1" {
		t.Errorf("it is named by %v", named.Annotations)
	}
	index := must(top.ImageIndex(named.Digest))
	must(0, validate.Index(index))
	machines := map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64}
	programs, tmps := 0, 0
	for _, m := range must(index.IndexManifest()).Manifests {
		image := must(index.Image(m.Digest))
		config := must(image.ConfigFile()).Config
		if config.User != "65532:65532" || config.Entrypoint[0] != "/usr/bin/paxoskv" {
			t.Errorf("%v: %+v", m.Platform, config)
		}
		files := tar.NewReader(mutate.Extract(image))
		for h, err := files.Next(); err != io.EOF; h, err = files.Next() {
			must(0, err)
			if (h.Uid == user) != strings.HasPrefix(filepath.Clean(h.Name), "var/lib/") {
				t.Errorf("%s belongs to %d", h.Name, h.Uid)
			}
			if filepath.Clean(h.Name) == "tmp" && h.Mode == 0o1777 {
				tmps++
			}
			if h.Typeflag == tar.TypeReg && h.Mode == 0o755 {
				programs++
				f := must(elf.NewFile(bytes.NewReader(must(io.ReadAll(files)))))
				if f.Machine != machines[m.Platform.Architecture] {
					t.Errorf("%s for %v is for %v", h.Name, m.Platform, f.Machine)
				}
			}
		}
	}
	if programs != 4 || tmps != 2 {
		t.Errorf("%d programs and %d /tmp, want two and one for each architecture", programs, tmps)
	}
}

func TestSameFilesGiveSameBytes(t *testing.T) {
	tree, out := tinyRepository(t), t.TempDir()
	trees := map[string]string{"amd64": tree, "arm64": tree}
	must(0, Write(out+"/a", "localhost/a:1", trees))
	must(0, os.Chtimes(tree+"/LICENSE", time.Unix(1, 0), time.Unix(1, 0)))
	must(0, os.Chmod(tree+"/LICENSE", 0o666))
	must(0, Write(out+"/b", "localhost/a:1", trees))
	if !bytes.Equal(must(os.ReadFile(out+"/a")), must(os.ReadFile(out+"/b"))) {
		t.Error("the archives differ")
	}
	for _, tag := range []string{"localhost/a", "localhost/A b:1"} {
		if Write(out+"/c", tag, trees) == nil {
			t.Errorf("%q is taken for a name", tag)
		}
	}
}
