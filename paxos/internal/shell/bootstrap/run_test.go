package bootstrap

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

// port has one unlisted host at its other end.
type port struct {
	dataplane.Port
	host    dataplane.Addr
	in, out [][]byte
}

const unknown = 9

func (p *port) MTU() int                                        { return FrameSize }
func (p *port) Flush()                                          {}
func (p *port) Free([]dataplane.Frame)                          {}
func (p *port) Arm() bool                                       { return true }
func (p *port) AcceptUnknown() dataplane.Peer                   { return unknown }
func (p *port) Source(*dataplane.Frame) dataplane.Addr          { return p.host }
func (p *port) PeerAddr(dataplane.Peer) dataplane.Addr          { return p.host }
func (p *port) SetPeerAddr(dataplane.Peer, dataplane.Addr) bool { return true }

func (p *port) RxBurst(frames []dataplane.Frame) int {
	if len(p.in) == 0 {
		return 0
	}
	frames[0], p.in = dataplane.Frame{Peer: unknown, Data: p.in[0]}, p.in[1:]
	return 1
}

func (p *port) Alloc(frames []dataplane.Frame) int {
	frames[0].Data = make([]byte, FrameSize)
	return 1
}

func (p *port) TxBurst(frames []dataplane.Frame) int {
	p.out = append(p.out, frames[0].Data)
	return 1
}

// grown returns the status of a node in a cluster that 10.0.0.1 founded alone, and that has three.
func grown(id uint16) Status {
	roster := wire.Roster{Version: 5}
	for n := range paxos.NodeID(3) {
		roster = roster.With(wire.Replica{Node: n + 1, Since: 1,
			Address: fmt.Sprintf("10.0.0.%d:7471", n+1)})
	}
	s := Status{Phase: Begun, Identity: 7, Charter: Charter{Cluster: 77,
		Servers: []Server{{ID: 1, Identity: 7}}}}.Adopt(roster)
	s.ID = id
	return s
}

// firstNode starts the founder of that cluster with its first command line.
func firstNode(t *testing.T, c Config) *Run { return startNode(t, c, 1, "10.0.0.1:7471") }

// noPin keeps nothing, since these tests restart no node.
type noPin struct{}

func (noPin) Check() error      { return nil }
func (noPin) Save(Status) error { return nil }

func startNode(t *testing.T, c Config, id uint16, addresses ...string) *Run {
	for i, address := range addresses {
		c.List.Servers = append(c.List.Servers, Server{ID: uint16(i + 1), Address: address})
	}
	c.Address, c.Draw = addresses[id-1], rand.Uint64
	c.Listens, c.Permitted = true, true
	f, err := New(c, nil)
	if err != nil {
		t.Fatal(err)
	}
	return NewRun(f, RunConfig{Group: 1, Node: paxos.NodeID(id), Pin: noPin{}})
}

// A claim under another key, or without a key from a public address, is not believed. It keeps the
// node from founding all the same.
func TestWhoMayClaim(t *testing.T) {
	key := seal.New(seal.Config{Keys: seal.Keys{seal.NewKey()}})
	other := seal.New(seal.Config{Keys: seal.Keys{seal.NewKey()}})
	for _, c := range []struct {
		host       string
		guard, own *seal.Guard
		joins      bool
	}{{"10.0.0.2", nil, nil, true}, {"100.64.0.2", nil, nil, true}, {"fd00::2", nil, nil, true},
		{"192.0.2.2", nil, nil, false}, {"2001:db8::2", nil, nil, false},
		{"192.0.2.2", key, key, true}, {"10.0.0.2", key, other, false},
		{"10.0.0.2", key, nil, false}, {"10.0.0.2", nil, key, false}} {
		r := firstNode(t, Config{})
		p := &port{host: dataplane.Addr{IP: netip.AddrPortFrom(netip.MustParseAddr(c.host), 7471)}}
		r.Connect(p, []dataplane.Peer{dataplane.NoPeer}, c.own)
		send := func(h Header, text []byte) {
			p.in = append(p.in, Write(make([]byte, FrameSize), h, text, c.guard))
		}
		for now := paxos.Time(1); now < 20e9 && !r.Done(); now += AskInterval {
			if now%1e9 == 1 {
				send(Header{Group: 1, Roster: 5, From: 2, To: 1}, nil)
			}
			if _, err := r.Step(now); err != nil {
				t.Fatal(err)
			}
			for ; len(p.out) > 0; p.out = p.out[1:] {
				h, _, _ := Read(p.out[0], 1, c.guard)
				h = h.Reply()
				h.Leadership = Led
				send(h, grown(2).Encode())
			}
		}
		if (r.Status().Cluster == 77) != c.joins || r.Done() != c.joins ||
			strings.Contains(r.Waits(), c.host) == c.joins {
			t.Errorf("%+v: cluster %d, and it says %q", c, r.Status().Cluster, r.Waits())
		}
	}
}

// Frames of a running cluster make a node listen for longer, but not for ever.
func TestListensBeforeItFounds(t *testing.T) {
	var w paxos.FrameWriter
	heartbeat := make([]byte, FrameSize)
	w.Start(heartbeat, paxos.FrameHeader{Cluster: 77, Group: 1, Sender: 2, Destination: 1})
	w.Append(&paxos.Message{Kind: wire.KindPath})
	heartbeat = heartbeat[:w.Finish()]
	for want, frames := range map[paxos.Time][][]byte{listenAlone: nil, listenLong: {heartbeat}} {
		r, p, now := firstNode(t, Config{}), &port{}, paxos.Time(1)
		r.Connect(p, []dataplane.Peer{dataplane.NoPeer}, nil)
		for ; now < 20e9 && !r.Done(); now += AskInterval {
			p.in = frames
			for idle := false; !idle; {
				idle, _ = r.Step(now)
			}
		}
		if now < want || now > want+2*AskInterval {
			t.Errorf("with %d frames it founds after %d ns, want %d", len(frames), now, want)
		}
	}
}

// F5: a node joins a recovered cluster once the old one has been silent for a while.
func TestStoppedClusterIsForgotten(t *testing.T) {
	r := firstNode(t, Config{NoFound: true})
	p := &port{host: dataplane.Addr{IP: netip.MustParseAddrPort("10.0.0.2:7471")}}
	r.Connect(p, []dataplane.Peer{dataplane.NoPeer}, nil)
	old, recovered := grown(3), grown(2)
	old.Leadership, recovered.Leadership = Leaderless, Led
	recovered.Cluster, recovered.Settings = 78, []string{"first=9"}
	const oldStops = 10e9
	now := paxos.Time(1)
	for ; now < 3*oldStops && !r.Done(); now += AskInterval {
		r.Take(Unlisted, r.Nonce(), recovered)
		if now < oldStops {
			r.Take(Unlisted, r.Nonce(), old)
		}
		if _, err := r.Step(now); err != nil {
			t.Fatal(err)
		}
	}
	if now < oldStops || r.Status().Cluster != 78 {
		t.Errorf("after %d ns it is in cluster %d", now, r.Status().Cluster)
	}
}

// F5: of a recovered cluster and a copy of it, both unlisted, a node joins the first.
func TestTornNodeJoinsTheOriginal(t *testing.T) {
	r := firstNode(t, Config{NoFound: true})
	r.Connect(&port{}, []dataplane.Peer{dataplane.NoPeer}, nil)
	original, drill := grown(3), grown(2)
	original.Leadership, original.Settings = Led, []string{"first=5"}
	drill.Leadership, drill.Cluster, drill.Settings = Led, 78, []string{"first=9"}
	for now := paxos.Time(1); now < 20e9 && !r.Done(); now += AskInterval {
		r.Take(Unlisted, r.Nonce(), drill)
		r.Take(Unlisted, r.Nonce(), original)
		if _, err := r.Step(now); err != nil {
			t.Fatal(err)
		}
	}
	if r.Status().Cluster != 77 {
		t.Errorf("it is in cluster %d, and says %q", r.Status().Cluster, r.Waits())
	}
}
