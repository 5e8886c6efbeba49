package main

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/bench/rig"
	"wirepaxos/dataplane"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/seal"
)

// setKeys changes the key files of all processes, and has one after the other read its own.
func (b *bed) setKeys(keys ...seal.Key) {
	b.t.Helper()
	if err := b.WriteKeys(b.Dir, keys); err != nil {
		b.t.Fatal(err)
	}
	for _, k := range b.Processes {
		if status, _, stderr := runProgram(b.t, "key", "reload", k.Socket); status != 0 {
			b.t.Fatalf("%s: %q", k.Name, stderr)
		}
		b.goesOn("a change of keys in " + k.Name)
	}
}

// Encryption is turned on, its key is changed, and it is turned off again, under load. Each
// process changes alone. The client has the key that speaks for it, and the proposer restarts.
func TestLongKeysUnderLoad(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Encrypted: true, Learners: 2})
	if err := b.WriteKeys(b.Dir, seal.Keys{seal.Plain}); err != nil {
		t.Fatal(err)
	}
	b.startAll()
	b.goesOn("the start")
	first, second, proposer := seal.NewKey(), seal.NewKey(), b.File.Proposers()[0].ID
	for i, step := range [][]seal.Key{{seal.Plain, first}, {first, seal.Plain}, {first},
		{first, second}, {second, first}, {second}, {second, seal.Plain}, {seal.Plain, second},
		{seal.Plain}} {
		began := dataplane.Now()
		b.setKeys(step...)
		t.Logf("keys %d: the longest time without a value: %v", i, b.gapSince(began))
		if len(step) > 1 {
			continue
		}
		b.kill(proposer)
		b.start(proposer)
		b.goesOn("a restart of the proposer")
		for _, n := range b.File.Nodes {
			if b.status(n.ID).Encrypted != (step[0] != seal.Plain) {
				t.Errorf("keys %d: node %d is wrong about encryption", i, n.ID)
			}
			for _, s := range b.status(n.ID).Seals {
				if s.Key != "" && s.Key != (seal.Keys(step)).Line(0) || s.Forged+s.Plain > 0 {
					t.Errorf("node %d: %+v", n.ID, s)
				}
			}
		}
	}
	if err := b.EndLoad(); err != nil {
		t.Fatal(err)
	}
	r, err := b.Check(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if r.Unanswered > 0 || len(r.Problems) > 0 || !r.Equal {
		t.Errorf("%d values without an answer, problems %q, equal %t", r.Unanswered, r.Problems,
			r.Equal)
	}
}

// Each fault of a key file and its use is one line that says what to do, and changes nothing.
func TestKeyFaults(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Sealed: true})
	b.startAll()
	b.goesOn("the start")
	clusterKey, clientKey := rig.KeyIn(b.Dir, false), rig.KeyIn(b.Dir, true)
	good, err := os.ReadFile(clusterKey)
	if err != nil {
		t.Fatal(err)
	}
	forClient, err := os.ReadFile(clientKey)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		text string
		mode os.FileMode
		says string
	}{
		{string(good), 0o644, "run `chmod 600 " + clusterKey + "`"},
		{string(good) + string(good), 0o600, `2 lines that begin with "send": keep one`},
		{string(forClient), 0o600, "give a server the cluster's key"},
		{"take plain\n", 0o600, `no line begins with "send": copy the file`},
	} {
		if err := os.WriteFile(clusterKey, []byte(c.text), c.mode); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(clusterKey, c.mode); err != nil {
			t.Fatal(err)
		}
		status, _, stderr := runProgram(t, "key", "reload", b.nodes[1].Socket)
		if status == 0 || strings.Count(stderr, "\n") != 1 || !strings.Contains(stderr, c.says) ||
			!strings.Contains(stderr, "the old keys stay") {
			t.Errorf("status %d, it says %q, want %q", status, stderr, c.says)
		}
	}
	b.signal(1, syscall.SIGHUP)
	b.tells(1, "the old keys stay")
	b.goesOn("reloads that failed")
	if err := os.WriteFile(clusterKey, good, 0o600); err != nil {
		t.Fatal(err)
	}
	b.signal(1, syscall.SIGHUP)
	b.tells(1, "was read again")
	_, err = seal.Load(string(good))
	if err == nil || !strings.Contains(err.Error(), "looks like") {
		t.Errorf("a key in place of its file: %v", err)
	}
	status, stdout, stderr := runProgram(t, "key", "status", b.nodes[1].Socket)
	if status != 0 || !strings.Contains(stdout, "send") {
		t.Errorf("status %d: %q %q", status, stdout, stderr)
	}
}

// New cluster files encrypt unless they are told not to, and say which.
func TestNewClustersEncrypt(t *testing.T) {
	tier.System(t)
	t.Parallel()
	const old = "../../paxos/cluster/testdata/released/cluster.toml"
	for flags, want := range map[string]bool{"": true, "--peers a,b,c": true,
		"--set encrypt=false": false, "--from " + old: true} {
		_, text, stderr := runProgram(t, strings.Fields("cluster new "+flags)...)
		f, _, err := cluster.Parse("cluster.toml", []byte(text))
		if err != nil || f.Encrypt != want || !strings.Contains(text, "\nencrypt") {
			t.Errorf("cluster new %s: %v %s\n%s", flags, err, stderr, text)
		}
	}
}
