//go:build system || long

package sockets

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"wirepaxos/paxos/control"
	"wirepaxos/paxos/host"
)

// machine puts directories of the test in the place of the machine's. It returns the user's two.
func machine(t *testing.T) (first, second string) {
	root, err := os.MkdirTemp("", "so") // short, for sockets
	must(t, err)
	shared, packaged := sharedDirs, packageDir
	t.Cleanup(func() {
		sharedDirs, packageDir = shared, packaged
		os.RemoveAll(root)
	})
	sharedDirs, packageDir = []string{root + "/tmp", root + "/shm"}, root+"/run"
	for _, dir := range append(sharedDirs, packageDir) {
		must(t, os.Mkdir(dir, 0o755))
	}
	t.Setenv(Variable, "")
	t.Setenv("INVOCATION_ID", "")
	return ownDirs()[0], ownDirs()[1]
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// open opens the socket of a node with these flags.
func open(t *testing.T, flags ...string) *host.Socket {
	t.Helper()
	c := &cobra.Command{Use: "paxoskv"}
	AddFlag(c)
	c.Flags().String("id", "", "")
	c.Flags().String("state-dir", "", "")
	must(t, c.ParseFlags(flags))
	s, err := Open(c, true)
	must(t, err)
	t.Cleanup(s.Close)
	return s
}

// listen opens a socket. Its file stays after Close, as that of a killed process does.
func listen(t *testing.T, path string) net.Listener {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	must(t, err)
	l.SetUnlinkOnClose(false)
	t.Cleanup(func() { l.Close() })
	return l
}

func finds(t *testing.T, want ...string) {
	t.Helper()
	got := Find()
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("found %q, want %q", got, want)
	}
}

func TestNodesAreFoundWhereverTheyStart(t *testing.T) {
	first, second := machine(t)
	byHand, twin := open(t, "--id", "2"), open(t, "--id", "2")
	t.Setenv("INVOCATION_ID", "1")
	service := open(t)
	t.Setenv("INVOCATION_ID", "")
	if filepath.Dir(byHand.Path) != first || filepath.Dir(service.Path) != second {
		t.Errorf("the sockets are %s and %s", byHand.Path, service.Path)
	}
	for path, want := range map[string]os.FileMode{first: 0o700, byHand.Path: 0o600} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: %v, %v", path, info, err)
		}
	}
	unit, pod := packageDir+"/node-3/control", packageDir+"/control"
	listen(t, unit)
	listen(t, pod)
	listen(t, packageDir+"/other.sock")
	must(t, os.Symlink(unit, first+"/paxoskv-abcdef.sock"))
	finds(t, byHand.Path, twin.Path, service.Path, unit, pod)
	for path, want := range map[string]string{byHand.Path: "paxoskv 2", service.Path: "paxoskv ",
		unit: "wirepaxos 3", pod: " "} {
		if program, id := Describe(path); program+" "+id != want {
			t.Errorf("%s is %q %q", path, program, id)
		}
	}
}

func TestStaleSockets(t *testing.T) {
	first, _ := machine(t)
	before := open(t, "--state-dir", "a")
	before.Close()
	listen(t, before.Path).Close()
	again := open(t, "--state-dir", "a")
	if again.Path != before.Path {
		t.Errorf("after a kill %s has become %s", before.Path, again.Path)
	}
	stale, unit := first+"/wirepaxos-1-abcdef.sock", packageDir+"/node-1/control"
	listen(t, stale).Close()
	listen(t, unit).Close()
	unlock, _ := lock(first, 1) // a node is about to listen
	finds(t, again.Path)
	if unlock(); !isSocket(stale) {
		t.Error("a socket was removed while another process had the lock")
	}
	finds(t, again.Path)
	if isSocket(stale) || !isSocket(unit) {
		t.Error("want only the default socket removed")
	}
}

func TestDirectoriesThatAreNotPrivate(t *testing.T) {
	for name, spoil := range map[string]func(dir string) error{
		"open": func(dir string) error { return os.Chmod(dir, 0o777) },
		"a link": func(dir string) error {
			must(t, os.Rename(dir, dir+"x"))
			return os.Symlink(dir+"x", dir)
		},
		"another's": func(dir string) error { return os.Chown(dir, os.Geteuid()+1, -1) },
	} {
		t.Run(name, func(t *testing.T) {
			first, second := machine(t)
			listen(t, first+"/paxoskv-abcdef.sock")
			if err := spoil(first); err != nil {
				t.Skipf("needs root: %v", err)
			}
			s := open(t)
			if filepath.Dir(s.Path) != second {
				t.Errorf("the socket is %s", s.Path)
			}
			finds(t, s.Path)
			must(t, spoil(second))
			if s := open(t); s.Path != "" {
				t.Errorf("the socket is %s", s.Path)
			}
		})
	}
}

func TestTheVariableNamesTheOnlyDirectory(t *testing.T) {
	first, _ := machine(t)
	open(t)
	listen(t, packageDir+"/control")
	for dir, has := range map[string]bool{first + "/a/b": true, None: false,
		first + "/" + strings.Repeat("x", maxPath-len(first)-10): false} {
		t.Setenv(Variable, dir)
		if s := open(t); has {
			finds(t, filepath.Join(dir, filepath.Base(s.Path)))
		} else if finds(t); s.Path != "" {
			t.Errorf("%s: the socket is %s", dir, s.Path)
		}
	}
}

func TestFlagTurnsItOff(t *testing.T) {
	machine(t)
	if path := open(t, "--control", None).Path + open(t, "--control=").Path; path != "" {
		t.Errorf("the socket is %s", path)
	}
	finds(t)
}

// The socket says what the node waits for, except while the node listens on it.
func TestSocketAnswersFromTheStart(t *testing.T) {
	machine(t)
	s := open(t, "--control", packageDir+"/s")
	says := func(want string) {
		t.Helper()
		var got string
		err := control.Ask(s.Path, "status", &got)
		if !strings.Contains(fmt.Sprint(got, err), want) {
			t.Errorf("want %q, got %q, %v", want, got, err)
		}
	}
	s.Waits("node 2 is missing")
	for _, answer := range []string{"replaying", "running"} {
		says(": starting: node 2 is missing")
		node, err := control.Listen(s.Path, map[string]control.Answer{
			"status": func([]string) (any, error) { return answer, nil }})
		must(t, err)
		says(answer)
		if _, err := control.Listen(s.Path, nil); err == nil {
			t.Error("two nodes have one socket")
		}
		must(t, node.Close())
	}
	s.Runs()
	says("stopping")
}
