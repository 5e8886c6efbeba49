package statedir

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statefile"
)

// byRole has the acceptors 1 to 3.
const byRole = `cluster = "0x0000000000000001"
transport = "mem"
node = [{id = 1, roles = ["replica"]}, {id = 2, roles = ["acceptor"]}, ` +
	`{id = 3, roles = ["acceptor"]}]`

func parsed(t *testing.T, name, text string) *cluster.File {
	t.Helper()
	f, _, err := cluster.Parse(name, []byte(text))
	noErrors(t, err)
	return f
}

// An acceptor may vote if its directory holds the identity that the file names. Otherwise the
// objection names the command that helps.
func TestObjection(t *testing.T) {
	empty, dir, other := t.TempDir(), t.TempDir(), t.TempDir()
	identity, err := cluster.DrawIdentity(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := cluster.DrawIdentity(other); err != nil {
		t.Fatal(err)
	}
	const conf = "acceptor 1 127.0.0.1 1\nproposer 0 127.0.0.1 3\n" // it is node 2
	named := parsed(t, "cluster.toml", byRole)
	unnamed := parsed(t, "cluster.toml", byRole)
	for i := range named.Nodes {
		if named.Nodes[i].ID == 2 {
			named.Nodes[i].Identity = identity
		}
	}
	for i, c := range []struct {
		what string
		f    *cluster.File
		dir  string
		want string // "": it may vote
	}{
		{"it holds what the file names", named, dir, ""},
		{"an empty directory", named, empty, "does not hold identity 0x"},
		{"another identity", named, other, "does not hold identity 0x"},
		{"a file that names none", unnamed, dir,
			"cluster.toml names no identity for node 2: run `wirepaxos acceptor init --state-dir " +
				dir},
		{"a paxos.conf and some identity", parsed(t, "paxos.conf", conf), dir, ""},
		{"a paxos.conf and an empty directory", parsed(t, "paxos.conf", conf), empty,
			"run `wirepaxos acceptor init --state-dir " + empty},
	} {
		t.Run(c.what, func(t *testing.T) {
			n, err := c.f.Node(2)
			if err != nil {
				t.Fatal(err)
			}
			id := uint64(2*i + 1) // of the cluster: directories are used again
			s := open(t, c.dir, id, 1, 2)
			objects := func(want string) {
				t.Helper()
				text, err := s.Objection(c.f, n)
				if err != nil || !strings.Contains(text, want) || want == "" && text != "" ||
					strings.Contains(text, "\n") {
					t.Errorf("%q, %v, want %q", text, err, want)
				}
			}
			objects(c.want)
			if err := s.Mark(); err != nil {
				t.Fatal(err)
			}
			objects("it has run before")
			s.Close()
			s = open(t, c.dir, id+1, 1, 2) // a new cluster
			objects(c.want)
		})
	}
}

// An acceptor with a log is barred if the file says that there is none.
func TestBarred(t *testing.T) {
	const own = "c0000000000000007-g1-n2.log-1"
	for _, c := range []struct {
		storage cluster.Storage
		file    string // in the directory
		want    string // "": it is not
	}{
		{cluster.StorageWAL, own, ""},
		{cluster.StorageMemory, own, `write "wal" there`},
		{cluster.StorageMemory, own + ".damaged", ""},
		{cluster.StorageMemory, "c0000000000000007-g1-n3.log-1", ""},
	} {
		dir, f := t.TempDir(), parsed(t, "cluster.toml", byRole)
		if err := os.WriteFile(filepath.Join(dir, c.file), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		f.Storage = c.storage
		text, err := open(t, dir, 7, 1, 2).Barred(f)
		if err != nil || !strings.Contains(text, c.want) || (c.want == "") != (text == "") ||
			strings.Contains(text, "\n") {
			t.Errorf("%+v: %q, %v", c, text, err)
		}
	}
}

// A spare has no vote of its own, whatever its directory holds.
func TestSpareHasNoVote(t *testing.T) {
	dir, f := t.TempDir(), parsed(t, "cluster.toml", byRole)
	if err := f.KeepIdentities(dir); err != nil {
		t.Fatal(err)
	}
	n, _ := f.Node(2)
	n.Spare = true
	if text, err := open(t, dir, 7, 1, 2).Objection(f, n); !strings.Contains(text,
		"members add 2") {
		t.Errorf("%q, %v", text, err)
	}
}

// An identity that is damaged, renamed or unreadable gives no right to vote.
func TestDamagedIdentity(t *testing.T) {
	for what, damage := range map[string]func(path string) error{
		"cut": func(path string) error { return os.Truncate(path, 20) },
		"renamed": func(path string) error {
			return os.Rename(path, filepath.Join(filepath.Dir(path), "000000000000000a.identity"))
		},
		"not a file": func(path string) error {
			return replaceBy(path, func() error { return os.Mkdir(path, 0o700) })
		},
		"only a pipe": func(path string) error {
			return replaceBy(path, func() error { return unix.Mkfifo(path, 0o600) })
		},
	} {
		t.Run(what, func(t *testing.T) {
			dir, f := t.TempDir(), parsed(t, "cluster.toml", byRole)
			if err := f.KeepIdentities(dir); err != nil {
				t.Fatal(err)
			}
			n, _ := f.Node(2)
			s := open(t, dir, 1, 1, 2)
			if text, err := s.Objection(f, n); text != "" || err != nil {
				t.Fatalf("before: %q, %v", text, err)
			}
			if err := damage(fmt.Sprintf("%s/%016x.identity", dir, n.Identity)); err != nil {
				t.Fatal(err)
			}
			if text, err := s.Objection(f, n); text == "" && err == nil {
				t.Error("it may vote")
			}
		})
	}
}

func replaceBy(path string, put func() error) error {
	if err := os.Remove(path); err != nil {
		return err
	}
	return put()
}

// An acceptor that was started with another directory is told the one that was made with the file.
func TestLocalState(t *testing.T) {
	f := parsed(t, filepath.Join(t.TempDir(), "cluster.toml"), byRole)
	dir := cluster.LocalState(f.Name)
	if got := NeverRan(f); got != "" {
		t.Errorf("NeverRan is %q without such a directory", got)
	}
	if err := f.KeepIdentities(dir); err != nil {
		t.Fatal(err)
	}
	n, _ := f.Node(2)
	text, err := open(t, t.TempDir(), f.Cluster, f.Group, n.ID).Objection(f, n)
	if !strings.HasSuffix(text, "start it with --state-dir "+dir) || NeverRan(f) != dir {
		t.Errorf("%q, %v, NeverRan is %q", text, err, NeverRan(f))
	}
	if err := open(t, dir, f.Cluster, f.Group, n.ID).Mark(); err != nil {
		t.Fatal(err)
	}
	if got := NeverRan(f); got != "" {
		t.Errorf("NeverRan is %q, and an acceptor has run", got)
	}
}

// A bootstrapped cluster has no file that an operator could edit. One lost disk is no reason for
// disaster recovery.
func TestAdviceWithoutAFile(t *testing.T) {
	for _, storage := range []string{"wal", "memory"} {
		f, err := cluster.FromPeers("a,b,c", "storage="+storage)
		if err != nil {
			t.Fatal(err)
		}
		f.Cluster, f.Nodes[0].Identity = 1, 7
		text, err := NewState(statefile.HostDisk{}, t.TempDir(), 1, 1, 1).Objection(f, f.Nodes[0])
		if err != nil || !strings.Contains(text, "start those that are down") ||
			strings.Contains(text, "acceptor init") || strings.Contains(text, "cluster new") {
			t.Errorf("%s: %q, %v", storage, text, err)
		}
	}
}
