package bootstrap

import (
	"net/netip"
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/seal"
)

// natPort is a port whose only peer is either hidden behind a stale conntrack entry, or not.
type natPort struct {
	port
	listed dataplane.Addr
	reach  dataplane.Peer // frames come from this peer, and those to any other are lost
}

func (p *natPort) PeerAddr(dataplane.Peer) dataplane.Addr { return p.listed }

func (p *natPort) RxBurst(frames []dataplane.Frame) int {
	n := p.port.RxBurst(frames)
	frames[0].Peer = p.reach
	return n
}

func (p *natPort) TxBurst(frames []dataplane.Frame) int {
	if frames[0].Peer == p.reach {
		p.port.TxBurst(frames)
	}
	return 1
}

func founder(t *testing.T, second string, id uint16, p *natPort, g *seal.Guard) *Run {
	r := startNode(t, Config{}, id, "10.0.0.1:7471", second)
	peers := []dataplane.Peer{0, 0}
	peers[id-1] = dataplane.NoPeer
	r.Connect(p, peers, g)
	return r
}

// H6: node 2 cannot be reached at its listed port, and sends from another.
func TestFoundsThroughATranslatedPort(t *testing.T) {
	key := seal.New(seal.Config{Keys: seal.Keys{seal.NewKey()}})
	addr := func(s string) dataplane.Addr { return dataplane.Addr{IP: netip.MustParseAddrPort(s)} }
	for _, c := range []struct {
		listed, own, source string // of node 2: by node 1's list, by its own, and in its frames
		guard               *seal.Guard
		founds              bool
	}{
		{"10.0.0.2:7471", "10.0.0.2:7471", "10.0.0.2:999", nil, true},
		{"192.0.2.2:7471", "192.0.2.2:7471", "192.0.2.2:999", key, true},
		{"192.0.2.2:7471", "192.0.2.2:7471", "192.0.2.2:999", nil, false},
		{"10.0.0.2:7471", "10.0.0.2:7471", "10.0.0.3:999", nil, false},
		{"10.0.0.2:7471", "10.0.0.2:999", "10.0.0.2:999", key, false},
	} {
		a := &natPort{port: port{host: addr(c.source)}, listed: addr(c.listed), reach: unknown}
		b := &natPort{}
		first := founder(t, c.listed, 1, a, c.guard)
		second := founder(t, c.own, 2, b, c.guard)
		for now := paxos.Time(1); now < 5e9; now += AskInterval {
			received := len(a.in)
			for _, r := range []*Run{first, second} {
				for idle := false; !idle; {
					idle, _ = r.Step(now)
				}
			}
			if len(a.out) > received {
				t.Fatalf("%+v: %d frames in return for %d", c, len(a.out), received)
			}
			a.in, b.in, a.out, b.out = b.out, a.out, nil, nil
		}
		if first.Done() != c.founds || second.Done() != c.founds || first.Conflict() != nil ||
			c.founds && !strings.Contains(first.Waits(), "node 2 sends from "+c.source) {
			t.Errorf("%+v: done: %v; %v; %s", c, first.Done(), first.Conflict(), first.Waits())
		}
	}
}
