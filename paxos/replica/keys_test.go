package replica

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
	"wirepaxos/paxos/statustext"
)

// callerKeyFile does what `wirepaxos key caller` does.
func callerKeyFile(t *testing.T, clusterKeyFile string) string {
	keys, err := seal.Load(clusterKeyFile)
	must(t, err)
	keys, err = keys.ForCallers()
	must(t, err)
	return writeKeys(t, filepath.Join(t.TempDir(), "key"), keys...)
}

// relabeled returns a key file that passes the callers' secret off as a cluster's key.
func relabeled(t *testing.T, callerKeyFile string) string {
	text, err := os.ReadFile(callerKeyFile)
	must(t, err)
	keys, err := seal.Parse(strings.Replace(string(text), "caller:", "cluster:", 1))
	must(t, err)
	return writeKeys(t, filepath.Join(t.TempDir(), "key"), keys...)
}

func statusOf(t *testing.T, r *Replica) *control.Status {
	s, err := r.Status()
	if err != nil { // a loaded machine; the caller asks again
		t.Log(err)
		return &control.Status{}
	}
	return s
}

// Two of three members are replaced by hosts that have only the callers' key. They elect a leader
// and choose a command. The member takes no ballot and no vote of theirs, and they cannot open its
// frames.
func TestCallersKeyIsNoMember(t *testing.T) {
	d := newDurable(t)
	d.file.Encrypt, d.keyFile = true, newKeyFile(t)
	d.open(0)
	d.keyFile = callerKeyFile(t, d.keyFile)
	err := d.openWith(1, &journal{})
	if err == nil || !strings.Contains(err.Error(), "replica.Dial") {
		t.Fatalf("a replica with the callers' key starts: %v", err)
	}
	d.keyFile = relabeled(t, d.keyFile)
	d.open(1)
	d.open(2)
	until(t, "the two choose a command", func() bool {
		_, err := d.replicas[1].Submit(within(t, time.Minute), []byte("forged"))
		return err == nil
	})
	for i, r := range d.replicas {
		until(t, fmt.Sprint("replica ", i+1, " drops frames of the other side"), func() bool {
			forged := 0
			for _, s := range statusOf(t, r).Seals {
				if (s.Node == 1) == (i == 0) {
					continue
				}
				if s.Key != "" {
					t.Fatalf("replica %d has opened a frame of node %d", i+1, s.Node)
				}
				forged += int(s.Forged)
			}
			return forged > 0
		})
	}
	d.replicas[0].Peek(func() {
		if lines := d.machines[0].lines; len(lines) > 0 || d.replicas[0].Leads() {
			t.Errorf("the member leads, or has applied %q", lines)
		}
	})
}

// openAlone starts a cluster of one replica. It returns that, its address, and a free one.
func openAlone(t *testing.T, keyFile string, m Machine) (r *Replica, address, free string) {
	port, err := cluster.FreePorts(2)
	must(t, err)
	address, free = fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+1)
	f, err := cluster.FromPeers(address, "window=4096")
	must(t, err)
	r, err = OpenContext(within(t, time.Minute), Config{File: f, Node: 1, StateDir: t.TempDir(),
		KeyFile: keyFile, Machine: m, Bootstrap: true})
	must(t, err)
	t.Cleanup(func() { r.Close() })
	return r, address, free
}

// A host with the cluster's key can add itself: see TestClientFollowsTheMembers.
func TestCallersKeyCannotJoin(t *testing.T) {
	t.Parallel()
	key := newKeyFile(t)
	member, address, free := openAlone(t, key, &journal{})
	f, err := cluster.FromPeers(address+","+free, "window=4096")
	must(t, err)
	c := Config{File: f, Node: 2, StateDir: t.TempDir(), Machine: &journal{}, Join: true,
		KeyFile: relabeled(t, callerKeyFile(t, key))}
	ctx, cancel := context.WithCancel(t.Context())
	joined := make(chan bool, 1)
	go func() {
		r, err := OpenContext(ctx, c)
		if err == nil {
			r.Close()
		}
		joined <- err == nil
	}()
	until(t, "the member drops the requests", func() bool {
		return len(joined) > 0 || statusOf(t, member).Border.Dropped[wire.DropSeal] >= 3
	})
	cancel()
	if <-joined || member.Quorum() > 1 {
		t.Error("the host has joined")
	}
}

// The runbook's rotation: `key status` keeps the old key while a caller uses it.
func TestLongCallersFollowAKeyRotation(t *testing.T) {
	tier.Long(t)
	old, next := seal.NewKey(), seal.NewKey()
	key := writeKeys(t, filepath.Join(t.TempDir(), "key"), old)
	r, address, _ := openAlone(t, key, &journal{})
	callerKey := callerKeyFile(t, key)
	c := dial(t, ClientConfig{Peers: address, KeyFile: callerKey})
	says := func(texts ...string) {
		t.Helper()
		until(t, fmt.Sprintf("key status says %q", texts), func() bool {
			var out strings.Builder
			statustext.PrintKeys(&out, []control.ProcessAnswer{{Status: statusOf(t, r)}})
			words := strings.Join(strings.Fields(out.String()), " ")
			return strings.Contains(words, texts[0]) && strings.Contains(words, texts[1])
		})
	}
	writeKeys(t, key, next, old)
	must(t, r.ReloadKeys())
	says("callers 1 in the last minute take", "must stay: a caller")
	must(t, os.Rename(callerKeyFile(t, key), callerKey))
	says("callers 1 in the last minute send", "may go")
	writeKeys(t, key, next)
	must(t, r.ReloadKeys())
	_, err := c.Submit(within(t, time.Minute), nil)
	must(t, err)
}
