package node

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"sync"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/node/internal/wiring"
)

// fakeDNS replaces the lookups of a test.
type fakeDNS struct{ records sync.Map }

func newFakeDNS(t *testing.T) *fakeDNS {
	d, before := &fakeDNS{}, wiring.LookupHost
	wiring.LookupHost = func(_ context.Context, name string) ([]netip.Addr, error) {
		addr, ok := d.records.Load(name)
		if !ok {
			return nil, errors.New("no such host")
		}
		return []netip.Addr{addr.(netip.Addr)}, nil
	}
	t.Cleanup(func() { wiring.LookupHost = before })
	return d
}

// move gives a name a random address of the loopback network.
func (d *fakeDNS) move(name string) netip.Addr {
	addr := netip.AddrFrom4([4]byte{127, byte(16 + rand.IntN(200)), byte(rand.IntN(256)),
		byte(1 + rand.IntN(250))})
	d.records.Store(name, addr)
	return addr
}

// runProcess runs a node until the test ends or stop is called.
func runProcess(t *testing.T, s Spec) (p *Process, stop func()) {
	t.Helper()
	s.Core = dataplane.NoCore
	p, err := Open(s)
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = p.Run() })
	stop = func() { p.Stop(); running.Wait(); p.Close() }
	t.Cleanup(stop)
	return p, stop
}

func awaitStatus(t *testing.T, p *Process, what string, ok func(s *control.Status) bool) {
	t.Helper()
	stalltest.Poll{Pause: 20 * time.Millisecond, Timeout: time.Minute}.Await(t, what, func() bool {
		s, err := p.Status()
		return err == nil && ok(s)
	}, func() string { return describeStatus(p) })
}

func describeStatus(p *Process) string {
	s, err := p.Status()
	return fmt.Sprintf("%+v, %v", s, err)
}

// A name that does not resolve is a silent peer. One that moves is found again, without a key. The
// replica there has an empty disk, and gets a vote again.
func TestNamesAreLookedUpAgain(t *testing.T) {
	dns := newFakeDNS(t)
	f := cluster.New()
	dir := t.TempDir()
	f.Transport = cluster.TransportUDP
	f.Window = 1 << 10
	f.ValueBytes = 1 << 20
	f.Storage, f.UDPPort = cluster.StorageWAL, freePorts(t, 1)
	for id := range uint16(3) {
		n := cluster.NewNode(id+1, cluster.Replica)
		n.Address, n.Identity = fmt.Sprintf("kv%d.test", id+1), uint64(id+1)
		f.Nodes = append(f.Nodes, n)
	}
	if err := errors.Join(f.Validate(), f.KeepIdentities(dir)); err != nil {
		t.Fatal(err)
	}
	start := func(id uint16, dir string) (*Process, func()) {
		return runProcess(t, Spec{File: f, Nodes: []uint16{id}, StateDir: dir, AllowGaps: true,
			Insecure: true})
	}
	dns.move("kv1.test")
	dns.move("kv2.test")
	first, _ := start(1, dir)
	start(2, dir)
	dns.move("kv3.test")
	_, stop := start(3, dir)
	awaitStatus(t, first, "node 3 is heard", func(s *control.Status) bool {
		return s.Peers[1].Heard
	})
	stop()
	dns.move("kv3.test")
	third, _ := start(3, t.TempDir())
	awaitStatus(t, third, "node 3 votes again", func(s *control.Status) bool {
		return s.Acceptors[0].Votes && s.Acceptors[0].Seat > 1
	})
}

// Replicas on wildcard sockets hear each other without a key, though the kernel would send from
// 127.0.0.1.
func TestWildcardSendsFromTheListedAddress(t *testing.T) {
	dns := newFakeDNS(t)
	f := cluster.New()
	dir := t.TempDir()
	f.Transport = cluster.TransportUDP
	f.Window = 1 << 10
	f.ValueBytes = 1 << 20
	base, err := cluster.FreePorts(2)
	if err != nil {
		t.Fatal(err)
	}
	for id := range uint16(2) {
		n := cluster.NewNode(id+1, cluster.Replica)
		n.Address, n.Port = fmt.Sprintf("kv%d.test", id+1), base+id
		n.Identity, n.Bind = uint64(id+1), "0.0.0.0"
		f.Nodes = append(f.Nodes, n)
		dns.move(n.Address)
	}
	if err := errors.Join(f.Validate(), f.KeepIdentities(dir)); err != nil {
		t.Fatal(err)
	}
	runProcess(t, Spec{File: f, Nodes: []uint16{2}, StateDir: dir, AllowGaps: true,
		Insecure: true})
	first, _ := runProcess(t, Spec{File: f, Nodes: []uint16{1}, StateDir: dir, AllowGaps: true,
		Insecure: true})
	awaitStatus(t, first, "node 2 is heard", func(s *control.Status) bool {
		return s.Peers[0].Heard
	})
}
