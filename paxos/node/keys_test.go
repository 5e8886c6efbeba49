package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/node/internal/fakeport"
	"wirepaxos/paxos/seal"
)

var testKeys = seal.Keys{seal.NewKey()}

// A client with a key of its own may only use sessions that it opened. Others may resume any.
func TestSessionsOfOthers(t *testing.T) {
	resume := []client.SessionID{{Client: wire.MakeClientID(7, 1<<40), Generation: 1}}
	for _, endpoint := range []string{"c", "d"} { // on "d" it is alone
		reason, alone := wire.ReasonNone, endpoint == "d"
		m := openNode(t, func(f *cluster.File, c *Config) {
			c.Keys, f.Nodes[7].Endpoint = testKeys, endpoint
			f.Nodes[6].Roles, f.Nodes[6].Endpoint = cluster.Client, "c"
			c.Observe = func(s Stepped) { reason = s.Out.Now[0].Reason }
		})
		v := paxos.Value{Client: resume[0].Client, Generation: 1, Sequence: 1, Oldest: 1, Node: 8}
		batch, p := make([]byte, paxos.ValueOverhead), m.roleOf(4, cluster.Proposer)
		p.inbox = append(p.inbox, paxos.Message{Kind: wire.KindSubmit, From: 8,
			Data: batch[:paxos.PutValue(batch, 0, &v)]})
		m.node.stepRole(1, p)
		if (reason == wire.ReasonMalformed) != alone {
			t.Errorf("client on %q: the answer is %q", endpoint, reason)
		}
		err := m.node.checkResumed(8, resume)
		if (err != nil) != alone || m.node.checkResumed(7, resume) != nil {
			t.Errorf("client on %q: %v", endpoint, err)
		}
	}
}

func keyFile(t *testing.T, keys seal.Keys) string {
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, []byte(keys.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// With a key the incarnation begins with a restart counter. It is at least the Unix time,
// for nodes that lost their disk. A wrong clock does not exhaust it.
func TestStartsAreCounted(t *testing.T) {
	f := rigFile(t)
	dir := t.TempDir()
	path := keyFile(t, testKeys)
	last := paxos.Incarnation(time.Now().Unix())<<8 - 1
	for range 3 {
		r := newRig(t, f, "m", func(s *Spec) { s.StateDir, s.KeyFile = dir, path })
		got := r.node.incarnation >> 24
		if got <= last {
			t.Errorf("a start has number %d, and the one before %d", got, last)
		}
		last = got
		r.Close()
	}
	m := openNode(t, func(_ *cluster.File, c *Config) {
		c.Keys, c.Started = testKeys, 1<<40
	})
	if got := m.node.incarnation >> 32; got != latestStart {
		t.Errorf("with a wrong clock a start has number %d", got)
	}
}

// Peers drop the frames of a lower incarnation. A node that starts empty twice in one second gets
// the same counter, so the time within that second must decide, whatever the random bits are.
func TestEmptyStartsInOneSecondAreOrdered(t *testing.T) {
	var last paxos.Incarnation
	for i, ms := range []int64{0, 5, 500, 999} {
		m := openNode(t, func(_ *cluster.File, c *Config) {
			c.Keys = testKeys
			c.Started = 1000
			c.startedAt = time.Unix(1000, ms*1e6)
			c.Draw = func() uint64 { return ^uint64(i) }
		})
		got := m.node.incarnation
		if got <= last || got>>32 != 1000 || uint8(got) != ^uint8(i) {
			t.Errorf("the start at %d ms has incarnation %x, the one before %x", ms, got, last)
		}
		last = got
	}
}

// Quick restarts must not take the counter ahead of the clock, on which an empty start relies.
func TestEmptyStartFollowsQuickRestarts(t *testing.T) {
	kept := t.TempDir()
	var last paxos.Incarnation
	for i, dir := range []string{kept, kept, kept, t.TempDir()} {
		var opened []*statedir.State
		m := openNode(t, func(f *cluster.File, c *Config) {
			c.Keys = testKeys
			c.Started = 1000
			c.startedAt = time.Unix(1000, int64(i)*10e6)
			f.Cluster = 7 // names the state files
			c.State = func(id uint16) (*statedir.State, error) {
				s, err := statedir.OpenState(dir, f.Cluster, f.Group, id)
				opened = append(opened, s)
				return s, err
			}
		})
		for _, s := range opened {
			s.Close()
		}
		got := m.node.incarnation
		if got <= last {
			t.Errorf("start %d has incarnation %x, the one before %x", i, got, last)
		}
		last = got
	}
}

// A caller of New gives whole seconds. Only the random half then separates the keys of two copies.
func TestWholeSecondsKeepAllRandomBits(t *testing.T) {
	m := openNode(t, func(_ *cluster.File, c *Config) {
		c.Keys, c.Started = testKeys, 1000
		c.Draw = func() uint64 { return 0xfedcba98 }
	})
	if got := m.node.incarnation; got != 1000<<32|0xfedcba98 {
		t.Errorf("incarnation %x", got)
	}
}

// What is wrong with a key at the start is one line that says what to do.
func TestKeysThatDoNotFit(t *testing.T) {
	f := rigFile(t)
	forClient, err := testKeys.ForClient(client8)
	if err != nil {
		t.Fatal(err)
	}
	forCallers, err := testKeys.ForCallers()
	if err != nil {
		t.Fatal(err)
	}
	damaged := t.TempDir()
	state := statedir.NewState(nil, damaged, f.Cluster, f.Group, uint16(client8)).Base() + ".starts"
	if err := os.WriteFile(filepath.Join(damaged, state), []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		node  paxos.NodeID
		keys  seal.Keys
		state string
		says  string
	}{
		{acceptor1, forClient, t.TempDir(), "give a server the cluster's key"},
		{client6, forClient, t.TempDir(), "`wirepaxos key client`"},
		{acceptor1, forCallers, t.TempDir(), "replica.Dial: give this server the cluster's key"},
		{client8, forCallers, t.TempDir(), "`wirepaxos key client`"},
		{client8, forClient, "", "name it with --state-dir"},
		{client8, forClient, damaged, "must not send authenticated frames: remove it"},
		{client8, forClient, t.TempDir(), ""},
		{client8, testKeys, t.TempDir(), ""},
	} {
		p, err := Open(Spec{File: f, Nodes: []uint16{uint16(c.node)}, StateDir: c.state,
			KeyFile: keyFile(t, c.keys), Links: fakeLinks(f)})
		switch {
		case err == nil:
			p.Close()
			if c.says != "" {
				t.Errorf("node %d starts, want %q", c.node, c.says)
			}
		case c.says == "" || !strings.Contains(err.Error(), c.says) ||
			strings.Contains(err.Error(), "\n"):
			t.Errorf("node %d: %v, want %q", c.node, err, c.says)
		}
	}
}

func fakeLinks(f *cluster.File) map[string]dataplane.Port {
	links := map[string]dataplane.Port{}
	for _, e := range f.Endpoints() {
		links[e.Key] = &fakeport.Port{}
	}
	return links
}
