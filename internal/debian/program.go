package debian

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// Tree is the unpacked files of a package and of the libraries that the machine lacks.
type Tree struct{ root string }

// programBound is the timeout for fetching a program's packages, typically a few megabytes.
const programBound = 5 * time.Minute

// Program returns the package that has a program of the same name, from the cache. It fetches the
// package first if necessary. The error is ErrMissing if it is unavailable here.
func Program(ctx context.Context, name string, say func(string, ...any)) (*Tree, error) {
	return ProgramOf(ctx, name, name, say)
}

// ProgramOf is Program for a program whose package has another name.
func ProgramOf(ctx context.Context, name, program string,
	say func(string, ...any)) (*Tree, error) {
	cache, err := CacheFolder()
	if err != nil {
		return nil, err
	}
	c := Cached{Cache: cache, Name: name, Longest: programBound, Say: say,
		Sound: func(folder string) bool {
			t := Tree{folder}
			return t.Command(ctx, program, "--version").Run() == nil
		},
		Fill: func(ctx context.Context, folder string) error {
			return Fetch(ctx, folder, name, name)
		}}
	folder, err := c.Obtain(ctx)
	if err != nil {
		return nil, err
	}
	return &Tree{folder}, nil
}

// Fetch unpacks packages and their missing libraries into folder/name, as a Cached's Fill.
func Fetch(ctx context.Context, folder, name string, wanted ...string) error {
	a, err := NewApt(folder, "")
	if err != nil {
		return err
	}
	if err := a.Update(ctx); err != nil {
		return err
	}
	args := append([]string{"-qq", "-y", "--reinstall", "--download-only", "install"}, wanted...)
	output, err := a.Run(ctx, "apt-get", args...)
	if err != nil {
		return missing("%s cannot be fetched: %s", strings.Join(wanted, ", "), LastLine(output))
	}
	packages, err := a.Packages()
	if err != nil {
		return err
	}
	for _, file := range packages {
		if err := Unpack(ctx, file, filepath.Join(folder, name)); err != nil {
			return err
		}
	}
	return relink(filepath.Join(folder, name))
}

// relink makes symbolic links to absolute paths lead into the tree, wherever it is moved.
func relink(root string) error {
	return filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.Type()&fs.ModeSymlink == 0 {
			return err
		}
		target, err := os.Readlink(path)
		if err != nil || !filepath.IsAbs(target) {
			return err
		}
		inside, err := filepath.Rel(filepath.Dir(path), filepath.Join(root, target))
		if err != nil {
			return err
		}
		return errors.Join(os.Remove(path), os.Symlink(inside, path))
	})
}

// Command returns a command that runs a program of the tree with its libraries.
func (t *Tree) Command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, t.Path("usr/bin", program), args...)
	libraries := []string{t.Path("usr/lib"), t.Path("lib")}
	for _, pattern := range []string{"usr/lib/*-linux-gnu", "lib/*-linux-gnu",
		"usr/lib/*-linux-gnu/systemd"} {
		found, _ := filepath.Glob(t.Path(pattern)) // the pattern is valid
		libraries = append(libraries, found...)
	}
	cmd.Env = append(os.Environ(), "LD_LIBRARY_PATH="+strings.Join(libraries, ":"))
	return cmd
}

// Path returns the path of a file of the tree.
func (t *Tree) Path(parts ...string) string {
	return filepath.Join(append([]string{t.root}, parts...)...)
}
