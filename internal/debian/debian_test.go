//go:build system || long

package debian

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// aptSources are files of apt, by name.
var aptSources = map[string]string{
	"sources.list": `# deb http://old.example/debian bookworm main
deb http://one.example/debian/ bookworm main contrib # the mirror
deb-src http://one.example/debian bookworm main
deb [arch=amd64 signed-by=/usr/share/keyrings/x.gpg] https://two.example/sub/debian bookworm-updates main
deb [signed-by=/x.gpg http://broken.example/debian bookworm main
deb https://other.example/apt stable main
`,
	"sources.list.d/debian.sources": `Types: deb deb-src
# a remark
URIs: http://three.example/debian
Suites: trixie trixie-updates
Components: main
Signed-By: /usr/share/keyrings/debian.gpg

Types: deb-src
URIs: http://four.example/debian
Suites: trixie
Components: main

Enabled: no
Types: deb
URIs: http://five.example/debian
Suites: trixie
Components: main

Types: deb
URIs: http://six.example/debian-security
Suites: trixie-security
Components: main
Signed-By:
 -----BEGIN PGP PUBLIC KEY BLOCK-----
`,
	"sources.list.d/notes.txt": "deb http://seven.example/debian x main\n",
}

// The entries of Debian's archive are copied as they are, and the first once more for a suite.
func TestSources(t *testing.T) {
	folder := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.Mkdir(filepath.Join(folder, "sources.list.d"), 0o755))
	for name, text := range aptSources {
		must(os.WriteFile(filepath.Join(folder, name), []byte(text), 0o644))
	}
	copied := func(suite string) string {
		t.Helper()
		to := t.TempDir()
		if found, err := copySources(folder, to, suite); err != nil || found == 0 {
			t.Errorf("%d found, %v", found, err)
		}
		list, _ := os.ReadFile(filepath.Join(to, "sources.list"))
		stanzas, err := os.ReadFile(filepath.Join(to, "debian.sources"))
		must(err)
		return string(list) + string(stanzas)
	}
	const stanza = `Types: deb deb-src
# a remark
URIs: http://three.example/debian
Suites: trixie trixie-updates
Components: main
Signed-By: /usr/share/keyrings/debian.gpg
`
	const one = "deb http://one.example/debian/ bookworm main contrib # the mirror\n"
	const two = "deb [arch=amd64 signed-by=/usr/share/keyrings/x.gpg] https://two.example/sub/debian bookworm-updates main\n"
	if got := copied(""); got != one+two+stanza {
		t.Errorf("copied:\n%s", got)
	}
	more := strings.Replace(one, "bookworm", "trixie-backports", 1)
	if got := copied("trixie-backports"); got != one+more+two+stanza {
		t.Errorf("copied with a suite:\n%s", got)
	}
	must(os.Remove(filepath.Join(folder, "sources.list")))
	more = strings.Replace(stanza, "trixie trixie-updates", "trixie-backports", 1)
	if got := copied("trixie-backports"); got != stanza+"\n"+more {
		t.Errorf("copied without the first file:\n%s", got)
	}
	if found, err := copySources(t.TempDir(), t.TempDir(), ""); err != nil || found != 0 {
		t.Errorf("no sources at all: %v, %v", found, err)
	}
}

// A folder of the cache is made once. One that could not be filled leaves nothing behind.
func TestObtain(t *testing.T) {
	cache, fills := t.TempDir(), 0
	broken := errors.New("no disk")
	file := func(folder string) string { return filepath.Join(folder, "whole") }
	c := Cached{Cache: cache, Name: "tool", Longest: time.Minute, Say: t.Logf,
		Sound: func(folder string) bool {
			_, err := os.Stat(file(folder))
			return err == nil
		},
		Fill: func(_ context.Context, folder string) error {
			fills++
			if fills == 1 {
				return broken
			}
			made := filepath.Join(folder, "tool")
			return errors.Join(os.Mkdir(made, 0o755), os.WriteFile(file(made), nil, 0o644))
		}}
	if _, err := c.Obtain(t.Context()); !errors.Is(err, broken) {
		t.Fatalf("a folder that could not be filled: %v", err)
	}
	for range 2 {
		if folder, err := c.Obtain(t.Context()); err != nil || !c.Sound(folder) {
			t.Fatalf("%s: %v", folder, err)
		}
	}
	if left, _ := filepath.Glob(filepath.Join(cache, "tool-*")); fills != 2 || len(left) > 0 {
		t.Errorf("filled %d times, left behind: %v", fills, left)
	}
	c.Longest, c.Name = time.Millisecond, "slow"
	c.Fill = func(ctx context.Context, _ string) error {
		<-ctx.Done()
		return ctx.Err()
	}
	if _, err := c.Obtain(t.Context()); !errors.Is(err, ErrMissing) {
		t.Errorf("a folder that takes too long: %v", err)
	}
}

// Without apt a program is missing, and no other error.
func TestNoApt(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	t.Setenv("WIREPAXOS_CACHE", t.TempDir())
	if _, err := Program(t.Context(), "tshark", t.Logf); !errors.Is(err, ErrMissing) {
		t.Errorf("%v", err)
	}
}

// A link to an absolute path leads into the tree, also after the tree has moved.
func TestRelink(t *testing.T) {
	made, moved := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
	if err := errors.Join(os.MkdirAll(filepath.Join(made, "usr/share"), 0o755),
		os.Mkdir(filepath.Join(made, "etc"), 0o755),
		os.WriteFile(filepath.Join(made, "etc/settings"), []byte("text"), 0o644),
		os.Symlink("/etc/settings", filepath.Join(made, "usr/share/settings")),
		os.Symlink("settings", filepath.Join(made, "usr/share/other")),
		relink(made), os.Rename(made, moved)); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"settings", "other"} {
		if text, err := os.ReadFile(filepath.Join(moved, "usr/share", name)); string(text) != "text" {
			t.Errorf("%s: %q, %v", name, text, err)
		}
	}
}
