package node

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/seal"
)

// udpCluster is replicas with logs on the kernel's sockets, and the client 4 without an address.
type udpCluster struct {
	t        *testing.T
	dir, key string
	port     uint16
}

// freePorts claims n UDP ports in a row, and returns the first.
func freePorts(t *testing.T, n int) uint16 {
	t.Helper()
	port, err := cluster.FreePorts(n)
	if err != nil {
		t.Fatal(err)
	}
	return port
}

func newUDPCluster(t *testing.T, keyed bool) *udpCluster {
	c := &udpCluster{t: t, dir: t.TempDir(), port: freePorts(t, 3)}
	if keyed {
		c.key = filepath.Join(t.TempDir(), "key")
		err := os.WriteFile(c.key, fmt.Appendf(nil, "send %v\n", seal.NewKey()), 0o600)
		if err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// file parses a cluster file with these addresses. Lines for the node may follow an address.
func (c *udpCluster) file(addresses ...string) *cluster.File {
	c.t.Helper()
	text := fmt.Sprintf("cluster = \"0x0000000000000001\"\ntransport = \"udp\"\nudp_port = %d\n"+
		"storage = \"wal\"\nwindow = 1024\nvalue_bytes = 1048576\n", c.port)
	for i, address := range addresses {
		ip, more, _ := strings.Cut(address, "\n")
		text += fmt.Sprintf("[[node]]\nid = %d\nroles = [\"replica\"]\nidentity = \"0x%016[1]x\"\n"+
			"ip = %q\n%s\n", i+1, ip, more)
	}
	text += "[[node]]\nid = 4\nroles = [\"client\"]"
	f, _, err := cluster.Parse("cluster.toml", []byte(text))
	if err != nil {
		c.t.Fatal(err)
	}
	if entries, _ := os.ReadDir(c.dir); len(entries) == 0 {
		err = f.KeepIdentities(c.dir)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return f
}

func (c *udpCluster) start(f *cluster.File, id uint16) (*Process, func()) {
	c.t.Helper()
	s := Spec{File: f, Nodes: []uint16{id}, StateDir: c.dir, KeyFile: c.key, AllowGaps: true,
		Insecure: true}
	if id == 4 {
		s.Client = &ClientSpec{Sessions: 1, Outstanding: 1, MaxValue: 64, Source: &trickle{},
			Patient: true}
	}
	return runProcess(c.t, s)
}

// awaitLeader waits until a replica follows a leader and hears both others.
func awaitLeader(t *testing.T, p *Process) {
	t.Helper()
	awaitStatus(t, p, "it has a leader", func(s *control.Status) bool {
		return s.Proposers[0].Leader != 0 && s.Peers[0].Acks && s.Peers[1].Acks
	})
}

func TestAddressesOfIPv6(t *testing.T) {
	probe, err := net.ListenPacket("udp6", "[::1]:0")
	if err != nil {
		t.Skipf("this machine has no IPv6: %v", err)
	}
	probe.Close()
	c := newUDPCluster(t, false)
	newFakeDNS(t).records.Store("six.test", netip.IPv6Loopback())
	f := c.file(fmt.Sprint("::1\nport = ", c.port), fmt.Sprint("::1\nport = ", c.port+1),
		fmt.Sprint("six.test\nport = ", c.port+2))
	c.start(f, 1)
	c.start(f, 2)
	third, _ := c.start(f, 3)
	awaitLeader(t, third)
}

// A cloud's public address is on no interface. Nothing is sent to it here.
func TestAddressThatTheHostLacks(t *testing.T) {
	c := newUDPCluster(t, false)
	var warning string
	p, err := Open(Spec{File: c.file("192.0.2.1"), Nodes: []uint16{1}, StateDir: c.dir,
		Core: CoreOfFile, Insecure: true, Warn: func(format string, args ...any) {
			warning += fmt.Sprintf(format, args...)
		}})
	if err != nil {
		t.Fatal(err)
	}
	p.Close()
	if !strings.Contains(warning, "does not have the address 192.0.2.1") {
		t.Errorf("warnings: %s", warning)
	}
}

// A replica comes back at another address that only its own file has. A client has no address.
func TestAddressOfTheOwnFileIsFollowed(t *testing.T) {
	c, dns := newUDPCluster(t, true), newFakeDNS(t)
	one, two := dns.move("1").String(), dns.move("2").String()
	f := c.file(one, two, dns.move("3").String())
	c.start(f, 1)
	c.start(f, 2)
	third, stop := c.start(f, 3)
	awaitLeader(t, third)
	stop()
	f = c.file(one, two, dns.move("3").String())
	third, _ = c.start(f, 3)
	c.start(f, 4)
	awaitStatus(t, third, "values arrive", func(s *control.Status) bool {
		return s.Learners[0].Delivered > 0
	})
}

// Behind a published port both ends see other addresses and ports than the file has.
func TestAddressBehindNAT(t *testing.T) {
	c, dns := newUDPCluster(t, true), newFakeDNS(t)
	published := netip.AddrPortFrom(dns.move("3"), c.port)
	bound := netip.AddrPortFrom(dns.move("3"), c.port+1)
	publish(t, published, bound)
	f := c.file(dns.move("1").String(), dns.move("2").String(),
		fmt.Sprintf("%v\nbind = \"%v\"", published.Addr(), bound))
	c.start(f, 1)
	c.start(f, 2)
	third, _ := c.start(f, 3)
	awaitLeader(t, third)
}

// publish forwards datagrams as Docker's proxy does: from a socket of its own for each sender.
func publish(t *testing.T, at, to netip.AddrPort) {
	front, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(at))
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	t.Cleanup(func() { front.Close(); all.Wait() })
	pump := func(from *net.UDPConn, forward func(b []byte, sender netip.AddrPort)) {
		for b := make([]byte, 2048); ; {
			n, sender, err := from.ReadFromUDPAddrPort(b)
			if errors.Is(err, net.ErrClosed) {
				return
			}
			forward(b[:n], sender)
		}
	}
	all.Go(func() {
		backs := map[netip.AddrPort]*net.UDPConn{}
		pump(front, func(b []byte, sender netip.AddrPort) {
			if backs[sender] == nil {
				back, err := net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(to))
				if err != nil {
					t.Error(err)
					return
				}
				backs[sender] = back
				all.Go(func() {
					pump(back, func(b []byte, _ netip.AddrPort) {
						front.WriteToUDPAddrPort(b, sender)
					})
				})
			}
			backs[sender].Write(b)
		})
		for _, back := range backs {
			back.Close()
		}
	})
}
