package control

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/tier"
)

func init() { socketCheckInterval = 20 * time.Millisecond }

func serveNumber(t *testing.T, path string, number int) *Control {
	t.Helper()
	c, err := Listen(path, map[string]Answer{
		"number": NoWords(func() (any, error) { return number, nil })})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestRemovedSocketComesBack(t *testing.T) {
	dir, number := t.TempDir(), 0
	path := filepath.Join(dir, "s")
	c := serveNumber(t, path, 7)
	for _, removed := range []string{path, dir} {
		if err := os.Rename(removed, filepath.Join(t.TempDir(), "gone")); err != nil {
			t.Fatal(err)
		}
		stalltest.Await(t, "an answer after the removal of "+removed,
			func() bool { return Ask(path, "number", &number) == nil })
		if st, err := os.Stat(path); err != nil || st.Mode().Perm() != 0o600 || number != 7 {
			t.Errorf("the new socket: %v, %v, answer %d", st, err, number)
		}
	}
	c.Close()
	if _, err := os.Stat(path); err == nil {
		t.Error("the new socket stays after Close")
	}
}

func TestSocketOfAnotherProcessStays(t *testing.T) {
	path, number := filepath.Join(t.TempDir(), "s"), 0
	first, err := openSocketFile(path)
	if err != nil {
		t.Fatal(err)
	}
	os.Remove(path)
	serveNumber(t, path, 2)
	first.restore()
	first.Close()
	if err := Ask(path, "number", &number); err != nil || number != 2 {
		t.Errorf("answer %d, %v", number, err)
	}
}

func TestNoSocketInAnotherUsersDirectory(t *testing.T) {
	tier.System(t)
	dir := t.TempDir()
	s, err := openSocketFile(filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	os.Remove(s.path)
	if err := os.Chown(dir, os.Geteuid()+1, -1); err != nil {
		t.Skipf("needs root: %v", err)
	}
	s.restore()
	if _, err := os.Lstat(s.path); err == nil {
		t.Error("the socket is in a directory that another user has made")
	}
}
