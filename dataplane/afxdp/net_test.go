//go:build system || long

package afxdp

import (
	"errors"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
	"wirepaxos/internal/vethtest"
)

// waitTimeout is how long a test waits for something that must happen.
const waitTimeout = 5 * time.Minute

const nameA, nameB = vethtest.A, vethtest.B

var (
	macA = header.MAC(vethtest.MACA)
	macB = header.MAC(vethtest.MACB)
	ipA  = netip.MustParseAddr("10.99.0.1")
	ipB  = netip.MustParseAddr("10.99.0.2")
)

// needAFXDP skips a test on a machine, or as a user, without AF_XDP.
func needAFXDP(t testing.TB) {
	t.Helper()
	if _, err := probeAFXDP(); err != nil {
		t.Skipf("needs AF_XDP: %v", err)
	}
}

// newNet moves the calling goroutine to a network namespace with a veth pair (vethtest.New).
func newNet(t testing.TB, queues int) {
	t.Helper()
	needAFXDP(t)
	vethtest.New(t, queues)
}

func byName(t testing.TB, name string) netlink.Link { return vethtest.Link(t, name) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ends returns configurations for the two ends of the pair.
func ends(link string) (a, b Config) {
	a = Config{Interface: nameA, Link: link, Mode: ModeCopy}
	if link == LinkUDP4 {
		a.UDPPort, a.LocalIP = 7000, ipA
	}
	b = a
	b.Interface, b.LocalIP = nameB, ipB
	a.Peers = []PeerAddr{{MAC: macB[:], IP: ipB}}
	b.Peers = []PeerAddr{{MAC: macA[:], IP: ipA}}
	return a, b
}

func openPort(t testing.TB, c Config) *Port {
	t.Helper()
	p, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { must(t, p.Close()) })
	return p
}

// openPair opens both ends of a new pair.
func openPair(t testing.TB, link string) (a, b *Port) {
	t.Helper()
	newNet(t, 1)
	ca, cb := ends(link)
	return openPort(t, ca), openPort(t, cb)
}

// refresh reads all counters that the kernel keeps for a port.
func refresh(t testing.TB, p *Port) {
	t.Helper()
	must(t, p.CheckProgram())
	must(t, p.RefreshDriverCounters())
}

// rawSocket returns a function that sends whole packets over an interface.
func rawSocket(t testing.TB, name string) func(packet []byte) error {
	t.Helper()
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC, 0)
	must(t, err)
	t.Cleanup(func() { unix.Close(fd) })
	to := &unix.SockaddrLinklayer{Ifindex: byName(t, name).Attrs().Index}
	return func(packet []byte) error { return unix.Sendto(fd, packet, 0, to) }
}

// packetTo returns a packet to b from a sender with that address.
func packetTo(t testing.TB, b *Port, from header.Addr, payload []byte) []byte {
	t.Helper()
	l := b.link
	l.MAC, l.IP, l.Port = from.MAC, from.IP, from.Port
	tmpl, err := l.Template(header.Addr{MAC: b.link.MAC, IP: b.link.IP, Port: b.link.Port})
	must(t, err)
	packet := make([]byte, max(tmpl.Len()+len(payload), header.MinPacket))
	copy(packet[tmpl.Len():], payload)
	tmpl.Put(packet, len(payload))
	return packet
}

// kind returns the Kind of an error of Open.
func kind(t testing.TB, err error) error {
	t.Helper()
	var e *Error
	if !errors.As(err, &e) {
		t.Fatalf("%v is no *Error", err)
	}
	return e.Kind
}

// exchange sends a frame from one port to the other, and one back, and waits for each.
func exchange(t testing.TB, a, b dataplane.Port) {
	t.Helper()
	for _, way := range [][2]dataplane.Port{{a, b}, {b, a}} {
		var one [1]dataplane.Frame
		if way[0].Alloc(one[:]) != 1 {
			t.Fatal("no cell")
		}
		one[0].Data, one[0].Peer = one[0].Data[:100], 0
		if way[0].TxBurst(one[:]) != 1 {
			t.Fatal("not taken")
		}
		way[0].Flush()
		for start := time.Now(); way[1].RxBurst(one[:]) == 0; {
			if time.Since(start) > waitTimeout {
				t.Fatalf("the frame did not come: %+v, %+v", way[0].Counters(), way[1].Counters())
			}
			way[0].Flush()
			runtime.Gosched()
		}
		way[1].Free(one[:])
	}
}
