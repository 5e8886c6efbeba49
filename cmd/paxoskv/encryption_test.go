package main

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/dataplane/capture"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/control"
)

// writeKey writes a replica's key file, with extra lines after the key, and returns its path.
func (p *processes) writeKey(i int, more string) string {
	path := filepath.Join(p.state, fmt.Sprint("key", i+1))
	text := "send cluster:" + strings.Repeat("5e", 32) + "\n" + more
	must(p.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// startWithKeys starts all replicas with keys, but without encryption.
func (p *processes) startWithKeys() {
	for i := range p.replicas {
		p.flags[i] = []string{"--key", p.writeKey(i, ""), "--set", "encrypt=false"}
	}
	p.run(0, 1, 2)
}

// reloadKey gives a running replica's key file the line "encrypt", or an empty one.
func (p *processes) reloadKey(i int, line string) {
	p.writeKey(i, line)
	p.replicas[i].Signal(syscall.SIGHUP)
	await(p.t, "the key file is read", func() bool { return p.status(i).Encrypted == (line != "") })
}

func (p *processes) awaitTrouble(i int, text string, want bool) {
	await(p.t, fmt.Sprintf("status says %q: %v", text, want),
		func() bool { return strings.Contains(fmt.Sprint(p.status(i).Trouble), text) == want })
}

// leaks writes values at each replica, and reports whether a capture at the first one has any.
func (p *processes) leaks() bool {
	const secret, long = "top-secret", 2000
	conn, packets, err := control.AskStream(p.control(0), "capture 2000 1", new(capture.Start))
	must(p.t, err)
	defer conn.Close()
	must(p.t, conn.SetDeadline(time.Now().Add(testTimeout)))
	_, err = packets.Read(make([]byte, 1)) // the capture has begun
	must(p.t, err)
	done := make(chan []byte, 1)
	go func() {
		all, _ := io.ReadAll(packets) // its length is checked
		done <- all
	}()
	for i := range p.replicas {
		insist(p.t, p.address(i), "SET short "+secret)
		insist(p.t, p.address(i), "SET long "+strings.Repeat(secret, long))
	}
	insist(p.t, p.address(0), "GET short")
	must(p.t, conn.CloseWrite())
	all := <-done
	if len(all) < len(p.replicas)*long*len(secret) {
		p.t.Fatalf("the capture has only %d bytes", len(all))
	}
	return bytes.Contains(all, []byte(secret))
}

// Replicas begin to encrypt one by one, without a restart.
func TestEncryptionIsSwitchedOn(t *testing.T) {
	tier.System(t)
	p := newCluster(t, leaderTimeout)
	p.startWithKeys()
	if !p.leaks() {
		t.Error("the capture has no value before the switch")
	}
	for i := range p.replicas {
		p.reloadKey(i, "encrypt")
		insist(t, p.address(i), "INCR n")
		p.awaitTrouble(0, "does not encrypt", i < 2)
	}
	if p.leaks() {
		t.Error("the capture has a value")
	}
	p.reloadKey(0, "")
	await(t, "the log says that encryption has ended", func() bool {
		return strings.Contains(p.replicas[0].Said(), "frames are no longer encrypted")
	})
}

func TestEncryptionIsTheDefaultWithPeers(t *testing.T) {
	tier.System(t)
	p := newCluster(t, leaderTimeout)
	peers := p.address(10000) + "," + p.address(10001) + "," + p.address(10002)
	for i := range p.replicas {
		p.replicas[i] = systemtest.Start(t, command("serve", "--peers", peers,
			"--id", fmt.Sprint(i+1), "--bootstrap",
			"--key", p.writeKey(i, ""), "--listen", p.address(i), "--control", p.control(i),
			"--state-dir", filepath.Join(p.state, fmt.Sprint("peer", i+1)), "--set", "window=4096",
			"--set", fmt.Sprint("leader_timeout=", leaderTimeout)))
	}
	for i := range p.replicas {
		p.await(i)
	}
	if p.leaks() {
		t.Error("the capture has a value")
	}
}
