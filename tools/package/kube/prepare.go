package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"wirepaxos/internal/debian"
	"wirepaxos/tools/package/internal/image"
)

const (
	version   = "1.34"              // of Kubernetes
	catatonit = "usr/bin/catatonit" // a static init, and the pause container
)

// prepare builds the images, and puts links to all that the namespaces need into work.
func prepare(ctx context.Context, root, work, logs string) error {
	conda, err := cached(ctx, "kubernetes-"+version, "bin/kubelet", fetchKubernetes)
	if err != nil {
		return err
	}
	packages, err := cached(ctx, "containers", catatonit, fetchRuntime)
	if err != nil {
		return err
	}
	skopeo, err := debian.Program(ctx, "skopeo", say)
	if err != nil {
		return err
	}
	err = buildImage(ctx, root)
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	pause, err := os.ReadFile(filepath.Join(packages, catatonit))
	for name, target := range map[string]string{"conda": conda, "debian": packages, "source": root,
		"skopeo": skopeo.Path(), "logs": logs, "scratch": work, insideName: self} {
		err = errors.Join(err, os.Symlink(target, filepath.Join(work, name)))
	}
	tree := filepath.Join(work, "pause")
	return errors.Join(err, os.RemoveAll(logs), os.MkdirAll(logs, 0o755),
		write(filepath.Join(tree, catatonit), string(pause)),
		image.Write(tree+".tar", "localhost/pause:1", map[string]string{runtime.GOARCH: tree},
			"/"+catatonit, "-P"))
}

// buildImage runs the guide's first command. It needs Go, which the namespaces lack.
func buildImage(ctx context.Context, root string) error {
	g, err := readGuide(root)
	if err != nil {
		return err
	}
	say("%s", g.build)
	cmd := exec.CommandContext(ctx, "sh", "-c", g.build)
	cmd.Dir = root
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", g.build, err, out)
	}
	return nil
}

// cached returns a folder of the cache. If program is missing from that folder or does not run,
// cached first calls fetch to fill the folder.
func cached(ctx context.Context, name, program string,
	fetch func(ctx context.Context, folder, name string) error) (string, error) {
	cache, err := debian.CacheFolder()
	if err != nil {
		return "", err
	}
	c := debian.Cached{Cache: cache, Name: name, Longest: 20 * time.Minute, Say: say,
		Fill: func(ctx context.Context, folder string) error { return fetch(ctx, folder, name) },
		Sound: func(folder string) bool {
			return exec.Command(filepath.Join(folder, program), "--version").Run() == nil
		}}
	return c.Obtain(ctx)
}

func fetchKubernetes(ctx context.Context, folder, name string) error {
	out, err := exec.CommandContext(ctx, "micromamba", "create", "--yes", "--quiet", "--prefix",
		filepath.Join(folder, name), "--override-channels", "--channel", "conda-forge",
		"kubernetes-server="+version, "kubernetes-node="+version, "kubernetes-client="+version,
		"etcd=3", "kubernetes-helm=4").CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: micromamba must fetch it from conda-forge: %w %s", errCannot, err,
			debian.LastLine(out))
	}
	return nil
}

// fetchRuntime takes runc, because crun refuses hybrid cgroups.
func fetchRuntime(ctx context.Context, folder, name string) error {
	return debian.Fetch(ctx, folder, name, "runc", "containerd", "containernetworking-plugins",
		"catatonit", "iptables")
}

// write writes a file that may be a program, and makes its folder.
func write(path, text string) error {
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755),
		os.WriteFile(path, []byte(text), 0o755))
}
