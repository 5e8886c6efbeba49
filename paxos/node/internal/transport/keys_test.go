package transport

import (
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node/internal/fakeport"
	"wirepaxos/paxos/seal"
)

var testKeys = seal.Keys{seal.NewKey()}

// newKeyedProcess is newProcess with keys. Only port 0 leads to other hosts.
func newKeyedProcess(t *testing.T, endpoint string) *process {
	return newProcess(t, endpoint, func(f *cluster.File, c *Config) {
		c.Keys = testKeys
		for key, way := range c.Ways {
			way.Ring = way.Port > 0
			c.Ways[key] = way
		}
	})
}

// sealedFrame is like frame, but authenticated and encrypted by node 9.
func (m *process) sealedFrame(number uint64, set paxos.NodeSet) []byte {
	return m.sealedBy(seal.Config{Incarnation: 1 << 32, Keys: testKeys, Encrypt: true}, number, set)
}

// sealedBy is sealedFrame for some start and keys.
func (m *process) sealedBy(c seal.Config, number uint64, set paxos.NodeSet) []byte {
	c.Cluster, c.Group = m.id.cluster, m.id.group
	g := seal.New(c)
	h := m.header(set)
	h.Incarnation, h.Number = c.Incarnation, number
	b := make([]byte, fakeport.MTU)
	var w paxos.FrameWriter
	w.Start(b, h)
	one := accept(3)
	w.Append(&one)
	return b[:g.Finish(&w, b, 9, set)]
}

// Frames to other hosts have an authentication tag. Frames through memory rings have none.
func TestOnlyTheNetworkNeedsSeals(t *testing.T) {
	m := newKeyedProcess(t, "m")
	for _, to := range []paxos.NodeID{9, 10} {
		m.Send(0, &paxos.Message{Kind: wire.KindTrimmed, To: to})
	}
	m.Flush()
	for port, sealed := range []bool{true, false} {
		sent := m.ports[port].Sent
		if len(sent) != 1 || wire.IsSealed(sent[0]) != sealed {
			t.Errorf("port %d: %d frames, want one, sealed: %v", port, len(sent), sealed)
		}
	}
}

// An authenticated frame reaches its nodes once, also if another process of this host forwards it.
// The forwarder does not change it. The receiver drops altered, replayed and untagged frames.
func TestSealedFramesAreForwarded(t *testing.T) {
	m, s := newKeyedProcess(t, "m"), newKeyedProcess(t, "s")
	frame, bad := m.sealedFrame(5, setOfNodes(10, 11)), m.sealedFrame(6, setOfNodes(10, 11))
	bad[len(bad)-1] ^= 1
	m.receive(m.sealedFrame(7, setOfNodes(10, 12))) // of two processes: nobody sends that
	for i, data := range [][]byte{frame, frame, bad, m.frame(setOfNodes(10, 11), accept(3))} {
		m.receive(slices.Clone(data))
		if sent := m.ports[1].Sent; len(sent) != i+1 || string(sent[i]) != string(data) {
			t.Fatalf("%d frames were forwarded of %d, dropped: %v", len(sent), i+1,
				m.counters.Dropped)
		}
		s.receive(m.ports[1].Sent[i])
	}
	drops := &s.counters.Dropped
	if got := s.inbox(); len(got) != 1 || drops[wire.DropReplay] != 1 ||
		drops[wire.DropSeal] != 1 || drops[wire.DropPlain] != 1 {
		t.Errorf("there came in %q, dropped: %v", got, drops)
	}
}

// The key of client 8 is valid for that client only. A frame forged to it with a server's id and a
// future incarnation locks that server out of no other process, nor of one that runs the client
// beside servers.
func TestClientKeyShutsNobodyOut(t *testing.T) {
	keys, err := testKeys.ForClient(8)
	if err != nil {
		t.Fatal(err)
	}
	for _, endpoint := range []string{"d", "m"} {
		m := newProcess(t, "m", func(f *cluster.File, c *Config) {
			c.Keys, f.Nodes[7].Endpoint = testKeys, endpoint
			if endpoint == "m" {
				c.Nodes = append(c.Nodes, 8)
			} else {
				c.Confined = setOfNodes(8)
			}
		})
		for _, h := range []struct {
			start paxos.Incarnation
			keys  seal.Keys
			to    paxos.NodeID
		}{{99 << 32, keys, 8}, {1 << 32, testKeys, 5}} {
			m.receive(m.sealedBy(seal.Config{Incarnation: h.start, Clients: setOfNodes(8),
				Keys: h.keys}, 0, setOfNodes(h.to)))
		}
		if got := m.inbox(); len(got) != 1 {
			t.Errorf("client 8 on %q: node 5 got %q, dropped: %v", endpoint, got,
				m.counters.Dropped)
		}
	}
}

// A process with a client's key forwards frames for others behind its NIC. It cannot verify them.
func TestClientForwardsSealedFrames(t *testing.T) {
	m := newProcess(t, "c", func(f *cluster.File, c *Config) {
		f.Nodes[6].Endpoint, c.Nodes = "d", []uint16{8}
		c.Confined = setOfNodes(8)
		var err error
		c.Keys, err = testKeys.ForClient(8)
		if err != nil {
			t.Fatal(err)
		}
	})
	frame := m.sealedFrame(5, setOfNodes(10, 11))
	m.receive(frame)
	if sent := m.ports[1].Sent; len(sent) != 1 || string(sent[0]) != string(frame) {
		t.Errorf("%d frames were forwarded, dropped: %v", len(sent), m.counters.Dropped)
	}
}

// Status names the nodes whose frames are plain, forged or of an earlier start, with their address.
func TestSealTrouble(t *testing.T) {
	m := newKeyedProcess(t, "m")
	warning := func() []string {
		s := m.status()
		return control.Trouble(m.file, "the.key", &control.Status{Keys: s.Keys, Seals: s.Seals})
	}
	if got := warning(); len(got) > 0 {
		t.Errorf("before any frame: %q", got)
	}
	m.receive(m.frame(setOfNodes(5), accept(3)))
	if got := warning(); len(got) != 1 || !strings.Contains(got[0], "still sends plain frames") {
		t.Errorf("after a plain frame: %q", got)
	}
	bad := m.sealedFrame(6, setOfNodes(5))
	bad[len(bad)-1] ^= 1
	m.receive(bad)
	m.receive(m.sealedFrame(6, setOfNodes(5)))
	early := m.sealedFrame(7, setOfNodes(5))
	early[32]--
	early[36] = 0
	m.receive(early)
	got := warning()
	want := []string{"it has the key now", "no key in the.key matches their authentication tag",
		"from another run"}
	for i, text := range want {
		if len(got) != len(want) || !strings.Contains(got[i], text) ||
			!strings.Contains(got[i], "node 9 (") {
			t.Fatalf("trouble %q, want %q", got, want)
		}
	}
}
