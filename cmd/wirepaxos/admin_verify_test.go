package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/replica"
)

// cell is a machine with one byte of state.
type cell [1]byte

func (c *cell) Apply(replica.Command) []byte { return nil }

func (c *cell) Checkpoint() func(io.Writer) error {
	frozen := *c
	return func(w io.Writer) error {
		_, err := w.Write(frozen[:])
		return err
	}
}

func (c *cell) Restore(r io.Reader) error {
	_, err := io.ReadFull(r, c[:])
	return err
}

type verifiedCell struct{ *cell }

func (c verifiedCell) Digest() func(io.Writer) error { return c.Checkpoint() }

// startCells starts three replicas, and returns a function that runs `admin verify` at the first.
func startCells(t *testing.T, machine func(i int) replica.Machine) (all []*replica.Replica,
	verify func(flags ...string) (status int, text string)) {
	socket := filepath.Join(shortDir(t), "control")
	all, err := replica.LocalWith(3, func(c *replica.Config) {
		c.Machine = machine(int(c.Node) - 1)
		if c.Node == 1 {
			c.Control = socket
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range all {
		t.Cleanup(func() { r.Close() })
		if _, err := r.Submit(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
	}
	return all, func(flags ...string) (int, string) {
		args := append([]string{"admin", "verify", socket}, flags...)
		status, out, errors := runProgram(t, args...)
		return status, out + errors
	}
}

// awaitVerified runs `admin verify` until it ends with a status and says something.
func awaitVerified(t *testing.T, verify func(...string) (int, string), status int, want string) {
	t.Helper()
	var got int
	var text string
	eventually(t, "admin verify says "+want, func() bool {
		got, text = verify()
		return got == status && strings.Contains(text, want) && !strings.Contains(text, "copy")
	}, func() string { return text })
}

func TestAdminVerify(t *testing.T) {
	tier.System(t)
	t.Parallel()
	var cells [3]cell
	all, verify := startCells(t, func(i int) replica.Machine { return verifiedCell{&cells[i]} })
	awaitVerified(t, verify, 0, "replicas [1 2 3] have the same state")
	all[2].Peek(func() { cells[2][0]++ })
	if status, text := verify(); status != 1 ||
		!strings.Contains(text, "replicas [3] differed from [1 2]") {
		t.Errorf("with a wrong byte: status %d\n%s", status, text)
	}
	awaitVerified(t, verify, 0, "replicas [1 2 3] have the same state")
	if status, text := verify("--keep", "9"); status == 0 ||
		!strings.Contains(text, "the learners are [1 2 3]") {
		t.Errorf("--keep 9: status %d\n%s", status, text)
	}
	if status, text := verify("--json"); status != 0 || !strings.Contains(text, `"matches"`) {
		t.Errorf("--json: status %d\n%s", status, text)
	}
	all[1].Close()
	awaitVerified(t, verify, 1, "replicas [2] sent no digest")
}

func TestAdminVerifyWithoutDigests(t *testing.T) {
	tier.System(t)
	_, verify := startCells(t, func(int) replica.Machine { return new(cell) })
	awaitVerified(t, verify, 0, "all learners have the same log")
}

func TestAdminVerifyPrintsTheScrub(t *testing.T) {
	tier.System(t)
	t.Parallel()
	dir, f := shortDir(t), cluster.New()
	f.Transport, f.Storage = cluster.TransportMem, cluster.StorageWAL
	f.Nodes = []cluster.Node{cluster.NewNode(1, cluster.Replica|cluster.Client)}
	socket := filepath.Join(dir, "control")
	r, err := replica.Open(replica.Config{File: f, Node: 1, StateDir: dir, Control: socket,
		Machine: new(cell), Warn: t.Logf})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if _, err := r.Submit(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	paths, _ := filepath.Glob(filepath.Join(dir, "*n1.log-1"))
	if err := os.Remove(paths[0]); err != nil {
		t.Fatal(err)
	}
	status, text, _ := runProgram(t, "admin", "verify", socket)
	if status != 0 || !strings.Contains(text, "node 1 has scrubbed its files: they are intact") ||
		!strings.Contains(text, paths[0]+" is missing; healed: the node") {
		t.Errorf("status %d\n%s", status, text)
	}
}
