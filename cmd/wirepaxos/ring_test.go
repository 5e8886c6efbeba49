package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/delivery"
)

// beginRing starts a cluster of one replica that publishes its log, and opens that.
func beginRing(t *testing.T) (replica *program, ring string, l *delivery.Log) {
	t.Helper()
	notShort(t)
	dir := shortDir(t)
	f, err := cluster.LocalFile(1)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.KeepIdentities(dir); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "cluster.toml")
	if err := os.WriteFile(path, f.Encode(), 0o600); err != nil {
		t.Fatal(err)
	}
	ring = fmt.Sprintf("test-%d", os.Getpid())
	replica = begin(t, "replica", "--config", path, "--id", "1", "--state-dir", dir, "--ring", ring)
	eventually(t, "the ring is there", func() bool {
		l, err = delivery.Open("", ring)
		return err == nil
	}, replica.Stderr.String)
	t.Cleanup(func() { l.Close() })
	return replica, ring, l
}

// A replica publishes its log, others submit to it, tail prints it, and relay serves it.
func TestRing(t *testing.T) {
	tier.System(t)
	t.Parallel()
	replica, ring, l := beginRing(t)
	ctx, cancel := context.WithTimeout(t.Context(), testBound)
	defer cancel()
	for i, text := range []string{"one", "two", "three"} {
		if at, err := l.Submit(ctx, []byte(text)); err != nil || at != uint64(i) {
			t.Fatalf("value %d is at position %d: %v", i, at, err)
		}
	}
	status, out, told := runProgram(t, "tail", ring, "--from", "-2")
	if status != 0 || out != "two\nthree\n" || told != "" {
		t.Errorf("tail: status %d, %q, %q", status, out, told)
	}
	server := begin(t, "relay", "--ring", ring, "--listen", ":0")
	server.shows("listening on 127.0.0.1:")
	_, address, _ := strings.Cut(strings.TrimSpace(server.Stderr.String()), "listening on ")
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprint(c, "XADD log * v four\r\n")
	id := fmt.Sprintf("$18\r\n3-%d\r\n", l.History())
	if got := make([]byte, len(id)); c.SetDeadline(time.Now().Add(testBound)) != nil {
		t.Error("no deadline")
	} else if _, err := io.ReadFull(c, got); err != nil || string(got) != id {
		t.Errorf("the relay answers %q, %v", got, err)
	}
	status, out, told = runProgram(t, "client", "--via", address, "--clients", "3", "--outstanding",
		"2", "--size", "20", "--warmup", "0", "--duration", "200ms")
	if !strings.Contains(out, "3 clients with 2 outstanding values of 20 bytes") || status != 0 {
		t.Errorf("client: status %d, %q, %q", status, out, told)
	}
	if _, next := l.Bounds(); next < 5 {
		t.Errorf("the client has submitted nothing: the log ends at %d", next)
	}
	saved := interrupted(t, "", "client", "--via", address, "--warmup", "0", "--duration", "1h")
	if !hasValues(saved) {
		t.Errorf("Ctrl-C leaves %s", saved)
	}
	server.signal(syscall.SIGINT)
	if status := server.status(); status != 0 {
		t.Errorf("the relay's status is %d:\n%s", status, server.Stderr.String())
	}
	replica.signal(syscall.SIGTERM)
	if status := replica.status(); status != 0 {
		t.Errorf("the replica's status is %d", status)
	}
	status, _, told = runProgram(t, "tail", ring)
	if want := fmt.Sprintf("wirepaxos: ring %q does not exist: start a learner with --ring %[1]s"+
		", or a replica with that name in Config.Events\n", ring); status != 2 || told != want {
		t.Errorf("tail without a learner: status %d, %q", status, told)
	}
}
