// Package image writes container images as OCI archives, without a daemon or a registry. The same
// files give the same bytes.
package image

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// user is the uid and gid of the processes. It is a number, so that Kubernetes can see that it is
// not root.
const user = 65532

// writable lists the directories that belong to the user: the programs' default state directories.
var writable = map[string]bool{"var/lib/paxoskv": true, "var/lib/wirepaxos": true}

// Programs compiles the repository at root for each architecture, and writes the image to path.
func Programs(ctx context.Context, root, tag, path string, architectures ...string) error {
	stage, err := os.MkdirTemp("", "wirepaxos-image-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(stage)
	license, err := os.ReadFile(filepath.Join(root, "LICENSE"))
	if err != nil {
		return err
	}
	trees := map[string]string{}
	for _, arch := range architectures {
		tree := filepath.Join(stage, arch)
		trees[arch] = tree
		for folder := range writable {
			err = errors.Join(err, os.MkdirAll(filepath.Join(tree, folder), 0o755))
		}
		err = errors.Join(err, os.Mkdir(filepath.Join(tree, "tmp"), 0o755),
			os.WriteFile(filepath.Join(tree, "LICENSE"), license, 0o644))
		if err != nil {
			return err
		}
		build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-o", tree+"/usr/bin/",
			"./cmd/wirepaxos", "./cmd/paxoskv")
		build.Dir = root
		build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH="+arch)
		out, err := build.CombinedOutput()
		if err != nil {
			return fmt.Errorf("go build for %s: %w\n%s", arch, err, out)
		}
	}
	return Write(path, tag, trees, "/usr/bin/paxoskv")
}

// Write writes an image that has nothing but one directory tree for each architecture.
func Write(path, tag string, trees map[string]string, entrypoint ...string) error {
	parsed, err := name.NewTag(tag, name.WithDefaultTag(""))
	if err != nil || parsed.TagStr() == "" {
		return fmt.Errorf("%q is no name of an image: write one such as HOST/wirepaxos:1", tag)
	}
	var index v1.ImageIndex = empty.Index
	for _, arch := range slices.Sorted(maps.Keys(trees)) {
		image, err := fromTree(trees[arch], arch, entrypoint)
		if err != nil {
			return err
		}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image,
			Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}}})
	}
	stage, err := os.MkdirTemp("", "wirepaxos-layout-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(stage)
	folder, err := layout.Write(stage, empty.Index)
	if err != nil {
		return err
	}
	err = folder.AppendIndex(index, layout.WithAnnotations(map[string]string{
		"io.containerd.image.name": tag, "org.opencontainers.image.ref.name": parsed.TagStr()}))
	if err != nil {
		return err
	}
	packed, err := archive(stage)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o755)
	}
	if err != nil {
		return err
	}
	return os.WriteFile(path, packed, 0o644)
}

// fromTree returns the image of one architecture.
func fromTree(tree, arch string, entrypoint []string) (v1.Image, error) {
	packed, err := archive(tree)
	if err != nil {
		return nil, err
	}
	layer, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(packed)), nil
	}, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1),
		types.OCIConfigJSON)
	image, err := mutate.ConfigFile(base, &v1.ConfigFile{OS: "linux", Architecture: arch,
		RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{User: fmt.Sprintf("%d:%d", user, user), Entrypoint: entrypoint,
			Env: []string{"PATH=/usr/bin"}}})
	if err != nil {
		return nil, err
	}
	return mutate.AppendLayers(image, layer)
}

// archive returns a tar file of a directory. Times, owners and the umask do not show in it.
func archive(folder string) ([]byte, error) {
	var packed bytes.Buffer
	w, tree := tar.NewWriter(&packed), os.DirFS(folder)
	err := fs.WalkDir(tree, ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if e.IsDir() {
			h := &tar.Header{Typeflag: tar.TypeDir, Name: path + "/", Mode: 0o755}
			if writable[path] {
				h.Uid, h.Gid, h.Mode = user, user, 0o700
			} else if path == "tmp" {
				h.Mode = 0o1777
			}
			return w.WriteHeader(h)
		}
		content, err := fs.ReadFile(tree, path)
		if err != nil {
			return err
		}
		h := &tar.Header{Name: path, Mode: 0o644, Size: int64(len(content))}
		if filepath.Dir(path) == "usr/bin" {
			h.Mode = 0o755
		}
		err = w.WriteHeader(h)
		if err == nil {
			_, err = w.Write(content)
		}
		return err
	})
	err = errors.Join(err, w.Close())
	return packed.Bytes(), err
}
