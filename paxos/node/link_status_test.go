package node

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/node/internal/fakeport"
)

// trio is three replicas in virtual time, a millisecond apart. The first has a busy client, and the
// cluster file names another client, 4, that never runs.
type trio struct {
	rigs  [3]*rig
	drops func(from, to int, frame []byte) bool // may be nil
}

// bulky keeps a client busy with values of several frames.
type bulky struct {
	idleSource
	value [4000]byte
}

func (b *bulky) Fill(_ paxos.Time, c *client.Client) {
	for c.Submit(0, b.value[:]) {
	}
}

func newTrio(t *testing.T) *trio {
	tier.OneGoroutine(t)
	f := cluster.New()
	f.Transport = cluster.TransportMem
	f.Window = 1 << 10
	f.ValueBytes = 1 << 20
	f.MaxValue = 4000
	for i, roles := range []cluster.Roles{cluster.Replica | cluster.Client, cluster.Replica,
		cluster.Replica, cluster.Client} {
		n := cluster.NewNode(uint16(i+1), roles)
		n.Endpoint = fmt.Sprint(n.ID)
		f.Nodes = append(f.Nodes, n)
	}
	c := &trio{}
	dir := t.TempDir()
	random := rand.New(rand.NewPCG(1, 2))
	for i := range c.rigs {
		r := &rig{t: t, ports: map[string]*fakeport.Port{}, now: 1e9}
		cfg := Config{
			Spec: Spec{File: f, Nodes: []uint16{uint16(i + 1)}},
			Ways: map[string]Way{}, MTU: fakeport.MTU, oneProgram: true, Now: r.now,
			Draw: random.Uint64, WriteState: atOnce, Sizes: UsualSizes(), Memory: offHeap(t),
			Notify: func(Notice) {},
			State: func(id uint16) (*statedir.State, error) {
				return statedir.OpenState(dir, f.Cluster, f.Group, id)
			},
		}
		if i == 0 {
			cfg.Client = &ClientSpec{Sessions: 1, Outstanding: 1, MaxValue: 4000, Source: &bulky{},
				Patient: true}
		}
		for k, e := range f.Endpoints() {
			if port := (&fakeport.Port{}); k != i {
				r.ports[fmt.Sprint(k+1)], cfg.Ways[e.Key] = port, Way{Port: len(cfg.Ports)}
				cfg.Ports = append(cfg.Ports, port)
			}
		}
		n, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		r.Process = &Process{spec: Spec{File: f}, node: n}
		c.rigs[i] = r
	}
	return c
}

func (c *trio) run(ms int) {
	for range ms {
		for _, r := range c.rigs {
			r.now += 1e6
			r.node.Cycle(r.now)
		}
		for from, r := range c.rigs {
			for to, other := range c.rigs {
				if to == from {
					continue
				}
				out, in := r.ports[fmt.Sprint(to+1)], other.ports[fmt.Sprint(from+1)]
				for _, frame := range out.Sent {
					if c.drops == nil || !c.drops(from+1, to+1, frame) {
						in.In = append(in.In, frame)
					}
				}
				out.Sent, out.Peers = nil, nil
			}
		}
	}
}

// status returns the status of the first replica, and its health warnings in one text.
func (c *trio) status() (*control.Status, string) {
	r, s := c.rigs[0], &control.Status{MTU: fakeport.MTU}
	r.node.readStatus(s, nil, r.now)
	r.explain(s)
	return s, strings.Join(s.Trouble, "\n")
}

// Status has the figures of each link. Moderate loss and a stopped client cause no warning.
func TestPeerFigures(t *testing.T) {
	c, random := newTrio(t), rand.New(rand.NewPCG(1, 2))
	c.run(500)
	before, _ := c.status()
	c.drops = func(from, _ int, _ []byte) bool { return from == 1 && random.IntN(10) == 0 }
	c.run(3000)
	s, warning := c.status()
	if len(s.Peers) != 3 || warning != "" || s.Border.Lost() != 0 || s.Learners[0].Delivered < 100 {
		t.Fatalf("%+v\n%s", s, warning)
	}
	for i, p := range s.Peers[:2] {
		if !p.Heard || !p.Acks || p.Silent || p.MinRTTNs != 2e6 || p.RTTNs < 2e6 || p.RTTNs > 4e6 ||
			p.Window == 0 || p.MTU != fakeport.MTU || p.Lost < p.Sent/20 || p.Loss < 0.03 ||
			p.Loss > 0.2 {
			t.Errorf("with a loss of 10%%: %+v", p)
		}
		if p := before.Peers[i]; p.Sent == 0 || p.Lost != 0 || p.Repeated != 0 || p.Loss != 0 {
			t.Errorf("without loss: %+v", p)
		}
	}
	if s.Peers[0].Repeated+s.Peers[1].Repeated == 0 || s.Peers[2] != (control.PeerStatus{Node: 4}) {
		t.Errorf("%+v", s.Peers)
	}
}

// Messages beyond a link's queue are its own count, and no drops of the process.
func TestFullQueueIsNoDrop(t *testing.T) {
	c := newTrio(t)
	c.run(100)
	n := c.rigs[0].node
	m := paxos.Message{Kind: wire.KindAccept, To: 2, Data: make([]byte, 1000)}
	for range 20_000 {
		n.net.Send(0, &m)
	}
	s, _ := c.status()
	if s.Peers[0].QueueFull == 0 || s.Peers[0].Queued == 0 || s.Border.Lost() > 0 {
		t.Errorf("%+v, %+v", s.Peers[0], s.Border)
	}
}

// A role sends only while its link has a budget, so it must step when the link is free again.
func TestFreedLinkWakesTheRoles(t *testing.T) {
	c := newTrio(t)
	c.run(100)
	r := c.rigs[0]
	n, client := r.node, r.node.nodes[0].client
	for n.links.Of(2).Budget() > 0 {
		n.net.Send(0, &paxos.Message{Kind: wire.KindStatePart, To: 2, Data: make([]byte, 1000)})
	}
	n.roles.all = []*localRole{client.localRole} // the others would send more
	n.passes.fromAcceptor = nil
	woken := false
	n.hooks.observe = func(s Stepped) {
		woken = woken || (len(s.In) == 0 && n.links.Of(2).Budget() > 0)
	}
	for range 20 {
		client.due = math.MaxInt64
		c.run(1)
		woken = woken || client.due == 0
	}
	if !woken {
		t.Errorf("no role was woken; the link is %+v", n.links.Of(2))
	}
}

// Health warnings name what is wrong with a path, and end when it works again.
func TestLinkFaultsAreNamed(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, c := range []struct {
		name      string
		healthyMs int
		drops     func(from, to int, frame []byte) bool
		want      string // "": no warning about a link
	}{
		{"alone", 0, func(int, int, []byte) bool { return true },
			"an election takes 2 (node 2 has never been heard; node 3 has never been heard)"},
		{"cut off", 500, func(int, int, []byte) bool { return true },
			"(node 2 has been silent for 3s; node 3 has been silent for 3s)"},
		{"one of three down", 500, func(from, to int, _ []byte) bool {
			return from == 3 ||
				to == 3
		},
			""},
		{"one-way", 500, func(from, to int, _ []byte) bool { return from == 1 && to == 2 },
			"node 2 is heard, but does not hear this node: check"},
		{"one-way from the start", 0, func(from, to int, _ []byte) bool { return from == 1 },
			"(node 2 is heard, but does not hear this node; node 3 is heard, but"},
		{"lossy", 500, func(from, to int, _ []byte) bool {
			return from == 1 && to == 2 && random.IntN(10) < 7
		}, "the path to node 2 loses"},
		{"blocked", 0, func(_, to int, frame []byte) bool { return to == 2 && len(frame) > 1000 },
			"the path to node 2 passes short frames, but none of 1200 bytes"},
		{"narrow", 0, func(_, to int, frame []byte) bool { return to == 2 && len(frame) > 1300 },
			"packets of 1400 bytes do not reach node 2, so it gets packets of up to 1252"},
	} {
		t.Run(c.name, func(t *testing.T) {
			all := newTrio(t)
			all.run(c.healthyMs)
			all.drops = c.drops
			all.run(3000)
			s, warning := all.status()
			if !strings.Contains(warning, c.want) ||
				(c.want == "" && strings.Contains(warning, "node ")) {
				t.Errorf("want %q:\n%s\n%+v", c.want, warning, s.Peers)
			}
			if c.name == "narrow" && !s.Senders[0].Narrow {
				t.Errorf("%+v", s.Senders)
			}
			all.drops = nil
			all.run(6000) // a narrow path is searched each 5 s
			if s, warning := all.status(); strings.Contains(warning, "node ") {
				t.Errorf("afterwards:\n%s\n%+v", warning, s.Peers)
			}
		})
	}
}
