// Package releasetest lists the releases, and builds their programs from the git history for tests
// of upgrades.
package releasetest

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"wirepaxos/internal/buildtest"
)

type release struct{ version, commit string }

// releases has the oldest first. `make api` reads the last commit from this file.
var releases = []release{
	{"0.1.0", "7d9a248d791a99a38b5cc63bd7ae37f33cdf3d73"},
	{"0.2.0", "47efc6e96bedf2159a99fe9d9c6f4c71a613ec59"},
	{"0.3.0", "6aee49e4411751cba0052f9f1b5421b6592bcd5d"},
	{"0.4.0", "80bd905fed25436f4bf49c75cfef3faea3544b58"},
	{"0.5.0", "60a9acec42404a480e27ac777242c40940a48e7c"},
	{"0.6.0", "ae7a0c49bb63def5ca7dbfe2fd8a9ad55eafae94"},
	{"0.7.0", "9d05dc21a8f667dc7d4bead004ff907cc867dd30"},
	{"0.8.0", "8e898bd44b1b7d3d020b9403199addc26a255a82"},
	{"0.9.0", "865f00cccf50fa0609e6c453b6f91d45fff59dca"},
	{"0.10.0", "f3575cd1d2a5f309647aafa2ebfd55e1daf58613"},
	{"0.11.0", "6905073feb8c0124ebc75c89525f20c6eae23d63"},
}

// Last returns the version of the last release.
func Last() string { return releases[len(releases)-1].version }

// Build builds a program of the last release, "wirepaxos" or "paxoskv", and returns its path. The
// program is removed when the test ends. Build skips the test if the history lacks the release, as
// in a shallow clone.
func Build(t testing.TB, program string) string {
	t.Helper()
	return compile(t, checkOut(t, Last()), "cmd/"+program)
}

// BuildAgainst builds the main package in a folder with the library of a release.
func BuildAgainst(t testing.TB, version, folder string) string {
	t.Helper()
	source, program := checkOut(t, version), filepath.Base(folder)
	if err := os.CopyFS(filepath.Join(source, "cmd", program), os.DirFS(folder)); err != nil {
		t.Fatal(err)
	}
	return compile(t, source, "cmd/"+program)
}

// checkOut returns a folder with the files of a release.
func checkOut(t testing.TB, version string) string {
	t.Helper()
	i := slices.IndexFunc(releases, func(r release) bool { return r.version == version })
	if i < 0 {
		t.Fatalf("there is no release %s", version)
	}
	commit, root := releases[i].commit, buildtest.Root(t)
	git := func(args ...string) *exec.Cmd {
		args = append([]string{"-c", "safe.directory=*", "-C", root}, args...)
		return exec.Command("git", args...)
	}
	out, err := git("cat-file", "-e", commit).CombinedOutput()
	if err != nil {
		t.Skipf("needs a git clone with the released commit %.8s: %v %s", commit, err, out)
	}
	source := t.TempDir()
	unpack := exec.Command("tar", "-x", "-C", source)
	unpack.Stdin = bytes.NewReader(buildtest.Run(t, git("archive", commit)))
	buildtest.Run(t, unpack)
	return source
}

func compile(t testing.TB, source, folder string) string {
	t.Helper()
	// With -trimpath the build cache serves every folder. These are the flags of `make build`, so
	// unchanged packages are not compiled again.
	path := filepath.Join(t.TempDir(), filepath.Base(folder))
	build := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-o", path, "./"+folder)
	build.Dir, build.Env = source, append(os.Environ(), "CGO_ENABLED=0")
	buildtest.Run(t, build)
	return path
}
