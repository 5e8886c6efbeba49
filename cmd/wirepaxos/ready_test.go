package main

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"wirepaxos/bench/rig"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// The time of a load begins with the first delivered value: a cluster that comes up later than the
// load would have ended is measured all the same.
func TestLoadWaitsForTheCluster(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Layout: rig.LayoutPacked,
		ClientApart: true}, "--duration", "200ms")
	b.start(b.Client)
	time.Sleep(600 * time.Millisecond)
	for _, q := range b.Processes {
		if q.Nodes[0] != b.Client {
			b.start(q.Nodes[0])
		}
	}
	r, err := b.Check(t.Context())
	if err != nil || r.Values == 0 || r.DurationS < 0.2 {
		t.Errorf("%v, %+v\n%s", err, r, b.describe())
	}
}

// Where no value is delivered at all, a run ends after its bound and says what is not there.
func TestLoadSaysWhatIsNotReady(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Layout: rig.LayoutPacked,
		ClientApart: true}, "--ready", "1500ms")
	b.start(b.File.Proposers()[0].ID, b.Client)
	b.tells(b.Client, "no leader is elected yet")
	if _, err := b.Check(t.Context()); err == nil ||
		!strings.Contains(err.Error(), "no value was delivered") ||
		!strings.Contains(err.Error(), "client 5: no leader is elected yet") ||
		!strings.Contains(err.Error(), "acceptor+learner 1,2,3: ") {
		t.Errorf("%v\n%s", err, b.describe())
	}
}

// A role tells systemd that it runs, and answers then.
func TestRoleTellsSystemd(t *testing.T) {
	tier.System(t)
	dir := shortDir(t)
	systemd, err := net.ListenPacket("unixgram", filepath.Join(dir, "systemd"))
	if err != nil {
		t.Fatal(err)
	}
	defer systemd.Close()
	socket := filepath.Join(dir, "c")
	p := newProgram(t, "acceptor", "--config", loopbackFile(t), "--id", "1", "--state-dir", dir,
		"--control", socket)
	p.Cmd.Env = append(p.Cmd.Env, "NOTIFY_SOCKET="+systemd.LocalAddr().String())
	p.Start()
	message := make([]byte, 64)
	_ = systemd.SetReadDeadline(time.Now().Add(testBound))
	if n, _, err := systemd.ReadFrom(message); err != nil || string(message[:n]) != "READY=1" {
		t.Fatalf("%q, %v\n%s", message[:n], err, p.Stderr.String())
	}
	if err := control.Ask(socket, "status", &control.Status{}); err != nil {
		t.Error(err)
	}
}
