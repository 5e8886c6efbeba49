package main

import (
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"

	"wirepaxos/bench/rig"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
)

// sessionsIn reads a session file, once it holds other generations than before.
func (b *bed) sessionsIn(path string, before []client.SessionID) (ids []client.SessionID) {
	b.t.Helper()
	eventually(b.t, path+" is written", func() bool {
		var err error
		ids, err = rig.ReadSessions(path, b.File)
		if err != nil {
			b.t.Fatal(err)
		}
		return len(ids) > 0 && (len(before) == 0 || ids[0] != before[0])
	}, b.describe)
	return ids
}

// A client that is killed with -9 resumes its sessions and goes on; what it was told in its first
// life and what it sends in the second is delivered once. A file of an earlier generation is
// refused, unless the sessions are to be taken over.
func TestSessionsOutliveTheirClient(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Learners: 2})
	id := b.Client
	k := b.nodes[id]
	path := filepath.Join(b.Dir, "sessions")
	k.Args = append(k.Args, "--clients", "3", "--session-file", path)
	b.startAll()
	b.goesOn("the start")
	first := b.sessionsIn(path, nil)
	old, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b.kill(id)

	b.start(id)
	b.goesOn("the client's return")
	second := b.sessionsIn(path, first)
	for i := range first {
		if len(second) != 3 || second[i].Client != first[i].Client ||
			second[i].Generation <= first[i].Generation {
			t.Fatalf("sessions %v were resumed as %v", first, second)
		}
	}
	if l := b.learners()[0]; l.Sessions != 3 {
		t.Errorf("the learners keep %d sessions, want the same three", l.Sessions)
	}
	b.stop(id) // in good order: they are kept nevertheless

	if err := os.WriteFile(path, old, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := k.Start(); err != nil {
		t.Fatal(err)
	}
	b.gone(id)
	b.tells(id, "was not resumed: another client has it, in generation ")
	b.tells(id, "take the session over with --take-over")

	k.Args = append(k.Args, "--take-over")
	b.start(id)
	b.goesOn("the sessions were taken over")
	third := b.sessionsIn(path, first)
	if third[0].Client != first[0].Client || third[0].Generation <= second[0].Generation {
		t.Errorf("sessions %v were taken over as %v", second, third)
	}
	b.agree()
}

// A client whose terminal closes leaves no session behind.
func TestClientClosesItsSessionsAtHangUp(t *testing.T) {
	tier.System(t)
	if signal.Ignored(syscall.SIGHUP) {
		t.Skip("SIGHUP is ignored, as under nohup")
	}
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Learners: 2})
	b.startAll()
	b.goesOn("the start")
	b.signal(b.Client, syscall.SIGHUP)
	b.gone(b.Client)
	eventually(t, "the sessions are closed", func() bool {
		all := b.learners()
		return len(all) > 0 && all[0].Sessions == 0
	}, b.describe)
}
