package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
)

// someone is a user who does not run this test.
const someone = 12345

// trust has git read the checkouts of all users, or as few as it does for somebody new.
func trust(t *testing.T, all bool) {
	t.Helper()
	path := os.DevNull
	if all {
		path = filepath.Join(t.TempDir(), "config")
		must(t, os.WriteFile(path, []byte("[safe]\n\tdirectory = *\n"), 0o644))
	}
	t.Setenv("GIT_CONFIG_GLOBAL", path)
}

// `make install` builds a checkout that belongs to another user, and its programs name their
// commit. `make uninstall` leaves nothing.
func TestLongMakeInstall(t *testing.T) {
	tier.Long(t)
	trust(t, true)
	source, prefix := filepath.Join(t.TempDir(), "wirepaxos"), t.TempDir()
	run(t, "git", "clone", "--quiet", "../..", source)
	changed := run(t, "git", "-C", "../..", "diff", "--binary", "HEAD")
	apply := exec.Command("git", "-C", source, "apply", "--allow-empty")
	apply.Stdin = strings.NewReader(changed)
	if out, err := apply.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	commit := strings.TrimSpace(run(t, "git", "-C", source, "rev-parse", "HEAD"))
	must(t, filepath.WalkDir(source, func(path string, _ os.DirEntry, err error) error {
		if err == nil && os.Geteuid() == 0 { // others have no checkout of another user to build
			err = os.Lchown(path, someone, someone)
		}
		return err
	}))
	trust(t, false)
	run(t, "make", "-C", source, "install", "PREFIX="+prefix)
	version := run(t, prefix+"/bin/wirepaxos", "--version")
	if !strings.Contains(version, commit[:12]) {
		t.Errorf("%q does not name commit %s", version, commit)
	}
	for _, path := range []string{"bin/paxoskv", "share/man/man1/wirepaxos-nic-attach.1",
		"share/man/man1/paxoskv-local.1", "share/bash-completion/completions/wirepaxos"} {
		if _, err := os.Stat(filepath.Join(prefix, path)); err != nil {
			t.Error(err)
		}
	}
	run(t, "make", "-C", source, "uninstall", "PREFIX="+prefix)
	if left := run(t, "find", prefix, "-type", "f"); left != "" {
		t.Errorf("it leaves\n%s", left)
	}
}

// Both programs install from a git server, and the library's guide runs as printed, without a
// checkout. The server is a folder here, and other modules come from the cache.
func TestLongGuideFromGit(t *testing.T) {
	tier.Long(t)
	trust(t, true)
	server, module := t.TempDir(), t.TempDir()
	run(t, "git", "clone", "--quiet", "--bare", "../..", server+"/wirepaxos.git")
	run(t, "git", "-C", server+"/wirepaxos.git", "update-ref", "refs/heads/main", "HEAD")
	known := strings.Fields(run(t, "go", "env", "GOMODCACHE", "GOPROXY"))
	flags := strings.TrimSpace(run(t, "go", "env", "GOFLAGS")) // to share compiled packages
	script := exec.CommandContext(t.Context(), "bash", "-ec", guideScript(t))
	script.Dir = module
	script.Env = append(os.Environ(), "GOBIN="+module+"/bin", "CGO_ENABLED=0",
		"PATH="+module+"/bin:"+os.Getenv("PATH"),
		"GOFLAGS="+flags+" -trimpath -modcacherw -vet=off -ldflags=-w", "GOMODCACHE="+t.TempDir(),
		"GOSUMDB=off",
		"GOPROXY=file://"+known[0]+"/cache/download,"+known[1], "GOPRIVATE=git.invalid",
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+server+"/.insteadOf",
		"GIT_CONFIG_VALUE_0=https://git.invalid/")
	if out, err := script.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
