package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/replica"
)

// replicas describes three replicas on this machine, and where each answers.
func replicas(t *testing.T) (f *cluster.File, dir string, sockets []string) {
	t.Helper()
	dir = shortDir(t)
	port, err := cluster.FreePorts(3)
	if err != nil {
		t.Fatal(err)
	}
	f = cluster.New()
	f.Transport, f.Idle = cluster.TransportUDP, cluster.IdleBlock
	for i := range uint16(3) {
		n := cluster.NewNode(i+1, cluster.Replica|cluster.Client)
		n.IP, n.Port = netip.MustParseAddr("127.0.0.1"), port+i
		n.Identity, err = cluster.DrawIdentity(filepath.Join(dir, fmt.Sprint(n.ID)))
		if err != nil {
			t.Fatal(err)
		}
		f.Nodes = append(f.Nodes, n)
		sockets = append(sockets, filepath.Join(dir, fmt.Sprintf("%d.sock", n.ID)))
	}
	if err := cmp.Or(f.Set("storage=memory"), f.Validate()); err != nil {
		t.Fatal(err)
	}
	return f, dir, sockets
}

// watched has every command that asks a running process ask these.
func watched(t *testing.T, sockets []string) {
	t.Helper()
	leads := func() (socket, ballot string) { // "": not all have started
		for _, a := range control.AskProcesses(sockets, 0) {
			switch {
			case a.Status == nil:
				return "", ""
			case a.Status.Proposers[0].Leads && a.Status.Proposers[0].Members.AllVote():
				socket, ballot = a.Socket, ballot+" "+a.Status.Proposers[0].Ballot
			}
		}
		return socket, ballot
	}
	for _, c := range []struct {
		args []string
		says string
	}{
		{[]string{"status", sockets[0]}, `"learners": [`},
		{append([]string{"admin", "status", "--details"}, sockets[:3]...), "leads by ballot"},
		{[]string{"admin", "members", "list", "LEADER"}, "acceptor 3  votes"},
		{[]string{"top", "--once", sockets[0], sockets[1], sockets[2]}, "acceptors vote"},
		{[]string{"capture", sockets[0], "--duration", "100ms", "--out", "-"}, "wirepaxos"},
	} {
		// A stall of the machine causes an election. A command that fails during one runs again.
		eventually(t, "all replicas run, and one leads", func() bool {
			leader, ballot := leads()
			if leader == "" {
				return false
			}
			args := slices.Clone(c.args)
			if i := slices.Index(args, "LEADER"); i >= 0 {
				args[i] = leader
			}
			status, out, said := runProgram(t, args...)
			if status != 0 || !strings.Contains(out, c.says) {
				if _, after := leads(); after != ballot {
					return false
				}
				t.Errorf("%q: exit %d, want %q:\n%.2000s%s", args, status, c.says, out, said)
			}
			return true
		}, func() string { return "" })
	}
}

// All that watches and steers a process works on programs that have a state machine of their own.
func TestReplicasAreWatched(t *testing.T) {
	tier.System(t)
	t.Parallel()
	f, dir, sockets := replicas(t)
	for i, socket := range sockets {
		r, err := replica.Open(replica.Config{File: f, Node: f.Nodes[i].ID, Machine: nothing{},
			StateDir: filepath.Join(dir, fmt.Sprint(i+1)), Control: socket,
			Status: func(s *control.Status) { s.Application = map[string]float64{"answer": 42} }})
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
	}
	watched(t, sockets)
	var s control.Status
	if err := control.Ask(sockets[2], "status", &s); err != nil || s.Application["answer"] != 42 {
		t.Errorf("the application's own number: %v, %v", s.Application, err)
	}
}

// nothing is a state machine without a state.
type nothing struct{}

func (nothing) Apply(replica.Command) []byte      { return nil }
func (nothing) Checkpoint() func(io.Writer) error { return func(io.Writer) error { return nil } }
func (nothing) Restore(io.Reader) error           { return nil }

// So it does on the store, which adds its own numbers, also for Prometheus.
func TestStoreIsWatched(t *testing.T) {
	tier.System(t)
	t.Parallel()
	f, dir, sockets := replicas(t)
	program, file := systemtest.Program(t, "cmd/paxoskv"), filepath.Join(dir, "cluster.toml")
	if err := os.WriteFile(file, f.Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
	for i, socket := range sockets {
		id := fmt.Sprint(f.Nodes[i].ID)
		store := systemtest.Start(t, exec.Command(program, "serve", "--config", file, "--id", id,
			"--storage", "memory", "--state-dir", filepath.Join(dir, id), "--control", socket,
			"--listen", "127.0.0.1:0", "--max-memory", "1mb"))
		defer func() {
			if err := store.Stop(); err != nil {
				t.Error(err)
			}
		}()
	}
	watched(t, sockets)
	// The warning of a stall must end too, unless the machine is so busy that the stalls go on.
	stalls := map[uint64]bool{} // the counts that were seen
	eventually(t, "the store has a quorum, and no warning", func() bool {
		var s control.Status
		err := control.Ask(sockets[0], "status", &s)
		a, long := &s.Loop.Away, len(s.Loop.Away.Others)-1
		stalls[a.Others[long]+a.Host[long]+a.Runtime[long]+a.Cycle[long]] = true
		s.Trouble = slices.DeleteFunc(s.Trouble, func(line string) bool {
			return len(stalls) > 1 && strings.HasPrefix(line, "the loop was away")
		})
		return err == nil && s.Application["quorum"] == 1 && len(s.Trouble) == 0
	}, func() string {
		var s json.RawMessage
		_ = control.Ask(sockets[0], "status", &s)
		return string(s)
	})
	exporter := launch(t, "metrics", "--listen", "127.0.0.1:0", sockets[0])
	page := fetch(t, "http://"+exporter.listening("listening on http://"))
	// This store has no certificate. The server's TestCertificateInTheStatus checks that metric.
	const onlyWithTLS = "wirepaxos_application_certificate_expiry_timestamp_seconds"
	wanted := regexp.MustCompile(`wirepaxos_application_\w+`)
	for _, file := range []string{"alerts.yml", "dashboard.json"} {
		text, err := os.ReadFile("../../tools/monitoring/" + file)
		if err != nil {
			t.Fatal(err)
		}
		names := wanted.FindAllString(string(text), -1)
		for _, name := range names {
			if !strings.Contains(page, "\n"+name+"{") && name != onlyWithTLS {
				t.Errorf("%s asks for %s, and the store does not tell it:\n%s", file, name, page)
			}
		}
		if len(names) == 0 {
			t.Errorf("%s has nothing about the store", file)
		}
	}
	exporter.signal(syscall.SIGTERM)
	if status := exporter.status(); status != 0 {
		t.Errorf("status %d: %s", status, exporter.Stderr.String())
	}
}
