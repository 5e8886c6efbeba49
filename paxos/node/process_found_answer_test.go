package node

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/seal"
)

// listen opens the socket of a machine that the test plays itself.
func (s *site) listen(machine int) *net.UDPConn {
	c, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(s.address(machine)))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { c.Close() })
	_ = c.SetDeadline(time.Now().Add(2 * time.Minute))
	return c
}

func (s *site) address(machine int) netip.AddrPort {
	return netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), s.port+uint16(machine))
}

// alone opens machine 1 as a cluster of its own. ask sends it a frame from an unlisted address.
func (s *site) alone() (p *Process, unlisted *net.UDPConn, ask func(frame []byte)) {
	spec, err := Found(context.Background(), s.spec(1, 1), false)
	if err != nil {
		s.t.Fatal(err)
	}
	p, err = Open(spec)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(p.Close)
	unlisted = s.listen(2)
	return p, unlisted, func(frame []byte) {
		if _, err := unlisted.WriteToUDPAddrPort(frame, s.address(1)); err != nil {
			s.t.Fatal(err)
		}
		for p.node.receive(0) == 0 {
		}
		p.node.net.Flush()
	}
}

func question(g *seal.Guard) []byte {
	return bootstrap.Write(make([]byte, bootstrap.FrameSize), bootstrap.Header{Nonce: 7, Group: 1},
		nil, g)
}

func TestAnsweringAllocatesNothing(t *testing.T) {
	s, keys := newSite(t), seal.Keys{seal.NewKey()}
	s.writeKey(keys)
	p, unlisted, ask := s.alone()
	g := seal.New(seal.Config{Keys: keys})
	asked, answer := question(g), make([]byte, bootstrap.FrameSize)
	allocations := testing.AllocsPerRun(100, func() {
		ask(asked)
		if _, err := unlisted.Read(answer); err != nil {
			t.Fatal(err)
		}
	})
	h, text, drop := bootstrap.Read(answer, 1, g)
	status, err := bootstrap.Parse(text)
	if allocations != 0 || drop != paxos.DropNone || err != nil || h.Nonce != 7 ||
		status.Cluster != p.spec.File.Cluster {
		t.Errorf("%v allocations; answer %+v, %q, %v", allocations, h, text, drop)
	}
	ask(question(nil))
	ask(question(seal.New(seal.Config{Keys: seal.Keys{seal.NewKey()}})))
	if d := p.node.Counters.Dropped; d[wire.DropPlain] != 1 || d[wire.DropSeal] != 1 {
		t.Errorf("dropped: %v", d)
	}
}

func TestUnlistedAskerNeedsAKey(t *testing.T) {
	p, _, ask := newSite(t).alone()
	ask(question(nil))
	if p.node.Counters.Dropped[wire.DropSource] != 1 || p.ports[0].Counters().TxFrames != 0 {
		t.Errorf("dropped: %v; port: %+v", p.node.Counters.Dropped, p.ports[0].Counters())
	}
}

func TestFounderIgnoresClientKeys(t *testing.T) {
	t.Parallel()
	s, keys := newSite(t), seal.Keys{seal.NewKey()}
	s.writeKey(keys)
	spec, other := s.spec(1, 1, 2), s.listen(2)
	list, _ := config.Charter(spec.File)
	list.Servers[1].Identity = 5
	m, g := s.start(spec, false), seal.New(seal.Config{Keys: keys})
	frame := make([]byte, bootstrap.FrameSize)
	if _, err := other.Read(frame); err != nil {
		t.Fatal(err)
	}
	h, _, _ := bootstrap.Read(frame, 1, g)
	for _, owner := range []paxos.NodeID{siteClient, 0} {
		h.Owner, list.Cluster = owner, 100+uint64(owner)
		text := bootstrap.Status{Phase: bootstrap.Begun, ID: 2, Identity: 5, Charter: list}.Encode()
		_, _ = other.WriteToUDPAddrPort(bootstrap.Write(frame, h.Reply(), text, g), s.address(1))
	}
	if err := s.returned(m); err != nil || m.spec.File.Cluster != 100 {
		t.Errorf("cluster %d, %v", m.spec.File.Cluster, err)
	}
}

func TestFoundWaitsForNames(t *testing.T) {
	s, dns := newSite(t), newFakeDNS(t)
	var all []*started
	for machine := 1; machine <= 2; machine++ {
		spec := s.spec(machine, 1, 2)
		spec.Insecure = true
		for i := range 2 {
			n := &spec.File.Nodes[i]
			n.IP = netip.Addr{}
			n.Address = fmt.Sprintf("kv%d.test", n.ID)
			n.Bind = "127.0.0.1"
		}
		all = append(all, s.start(spec, false))
	}
	s.says(all[0], "kv2.test")
	dns.records.Store("kv1.test", s.address(1).Addr())
	dns.records.Store("kv2.test", s.address(2).Addr())
	s.serves(all...)
}

func TestFoundSeveralGroups(t *testing.T) {
	s := newSite(t)
	spec := s.spec(1, 1)
	spec.File.SetGroups(3, 4)
	got, err := Found(context.Background(), spec, false)
	if err != nil {
		t.Fatal(err)
	}
	again, err := Found(context.Background(), s.spec(1, 1), false) // without the setting
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range append(got.File.Split(), again.File.Split()[1]) {
		if f.Cluster != got.File.Cluster || f.Charter == nil || f.Group < 3 {
			t.Errorf("a group has\n%s", f.Encode())
		}
	}
}

func TestClientTakesTheServersOfTheCharter(t *testing.T) {
	s := newSite(t)
	given := s.spec(siteClient, 1).File
	list, _ := config.Charter(given)
	c := bootstrap.Charter{Cluster: 9, Servers: []bootstrap.Server{{ID: 1, Identity: 5,
		Address: list.Servers[0].Address}}}
	for i, proposers := range []int{2, 3, 4, 5, 6, 7, 1} { // in the end some must have left
		c.Servers = append(c.Servers,
			bootstrap.Server{ID: uint16(10 + i), Address: fmt.Sprint("kv", i)})
		f, err := config.Complete(given, list, bootstrap.Status{Charter: c})
		if err != nil || len(f.Proposers()) != proposers {
			t.Fatalf("%d servers: %v in\n%s", len(c.Servers), err, f.Encode())
		}
	}
}
