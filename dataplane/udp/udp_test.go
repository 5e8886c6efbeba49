package udp

import (
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/porttest"
)

// freshAddr returns one of three billion loopback endpoints. Its port is below those of
// cluster.FreePorts and of the kernel, which other tests may bind on all addresses.
func freshAddr() netip.AddrPort {
	addr := netip.AddrFrom4([4]byte{127, byte(16 + rand.IntN(200)), byte(rand.IntN(256)),
		byte(1 + rand.IntN(250))})
	return netip.AddrPortFrom(addr, uint16(7200+rand.IntN(256)))
}

func mustOpen(t testing.TB, c Config) *Port {
	t.Helper()
	p, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	return p
}

func sendFrom(t *testing.T, to netip.AddrPort) func(payload []byte) error {
	conn, err := net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(to))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return func(payload []byte) error {
		_, err := conn.Write(payload)
		return err
	}
}

func openPair(t *testing.T) *porttest.Pair {
	addrA, addrB := freshAddr(), freshAddr()
	// B is peer 1 of A, and A is peer 0 of B.
	a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{freshAddr(), addrB},
		Frames: 256})
	configB := Config{Listen: addrB, Peers: []netip.AddrPort{addrA}, Frames: 256}
	pair := &porttest.Pair{A: a, B: mustOpen(t, configB), AtoB: 1, BtoA: 0, Lossy: true,
		Tails:    true,
		Stranger: sendFrom(t, addrB)}
	long := make([]byte, defaultMTU+1)
	pair.Malformed = func() error {
		return unix.Sendto(a.fd, long, 0, &unix.SockaddrInet4{Port: int(addrB.Port()),
			Addr: addrB.Addr().As4()})
	}
	pair.KillB = func() { pair.B.Close() }
	pair.ReopenB = func() dataplane.Port { return mustOpen(t, configB) }
	return pair
}

func TestConformance(t *testing.T) { porttest.Run(t, openPair) }

func TestOpenSaysWhatToDo(t *testing.T) {
	taken := mustOpen(t, Config{Listen: freshAddr()})
	loop := netip.MustParseAddrPort("127.0.0.1:0")
	for name, c := range map[string]struct {
		config Config
		want   string
	}{
		"address in use": {Config{Listen: taken.LocalAddr()}, "choose another port"},
		"foreign address": {Config{Listen: netip.MustParseAddrPort("192.0.2.1:7000")},
			"ip addr lists"},
		"no address":         {Config{}, "not an IP address"},
		"MTU too large":      {Config{Listen: loop, MTU: maxMTU + 1}, "give 1 to 65507"},
		"frames not a power": {Config{Listen: loop, Frames: 1000}, "power of two"},
		"peer IPv6": {Config{Listen: loop,
			Peers: []netip.AddrPort{netip.MustParseAddrPort("[::1]:7000")}}, "peer 0"},
		"peer without port": {Config{Listen: loop, Peers: []netip.AddrPort{loop}}, "peer 0"},
		"peer twice": {Config{Listen: loop, Peers: []netip.AddrPort{taken.LocalAddr(),
			taken.LocalAddr()}}, "peers 0 and 1"},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := Open(c.config)
			if err == nil {
				p.Close()
				t.Fatal("opened")
			}
			if text := err.Error(); !strings.Contains(text, c.want) ||
				strings.Contains(text, "\n") {
				t.Fatalf("error %q lacks %q, or is not one line", text, c.want)
			}
		})
	}
}

func TestInfo(t *testing.T) {
	p := mustOpen(t, Config{Listen: netip.MustParseAddrPort("127.0.0.1:0")})
	got := p.Info()
	if got.Transport != "udp" || got.Link != "udp4" || got.Interface != "lo" || got.Mode != "" ||
		p.MTU() != 1472 {
		t.Errorf("Info %+v, MTU %d", got, p.MTU())
	}
	if p.LocalAddr().Port() == 0 {
		t.Errorf("bound to %v", p.LocalAddr())
	}
}

// The port counts receive buffer overflows.
func TestDropsAreCounted(t *testing.T) {
	addrA, addrB := freshAddr(), freshAddr()
	a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{addrB}})
	b := mustOpen(t, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}, SocketBytes: 16 << 10})
	send := func() {
		var one [1]dataplane.Frame
		a.Alloc(one[:])
		one[0].Peer, one[0].Data = 0, one[0].Data[:1000]
		a.TxBurst(one[:])
		a.Flush()
	}
	var frames [8]dataplane.Frame
	got := uint64(0)
	read := func() {
		for start := time.Now(); time.Since(start) < 50*time.Millisecond; {
			n := b.RxBurst(frames[:])
			b.Free(frames[:n])
			got += uint64(n)
		}
	}
	const sent = 500
	for range sent - 1 {
		send()
	}
	read()
	send() // the kernel reports its drops with this one
	read()
	if drops := b.Counters().RxDropped; drops == 0 || got+drops != sent {
		t.Errorf("of %d datagrams %d came and %d were counted as dropped", sent, got, drops)
	}
}

// If the kernel refuses a peer's frames, those of the others are still sent.
func TestRefusedDatagram(t *testing.T) {
	addrA, addrB := freshAddr(), freshAddr()
	broadcast := netip.MustParseAddrPort("255.255.255.255:7000") // EACCES without SO_BROADCAST
	a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{broadcast, addrB}})
	b := mustOpen(t, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}})
	var frames [9]dataplane.Frame
	a.Alloc(frames[:])
	for i := range frames {
		frames[i].Peer, frames[i].Data = dataplane.Peer(i%2), append(frames[i].Data, byte(i))
	}
	if n := a.TxBurst(frames[:]); n != 9 {
		t.Fatalf("took %d", n)
	}
	for range 3 { // the GSO batch is refused, then its first frame, and the rest is sent
		if a.Arm() {
			t.Fatal("Arm allows a sleep while frames are queued")
		}
		a.Flush()
	}
	if a.Counters().TxErrors != 5 || !a.queue.empty() || len(a.txFree) != defaultFrames {
		t.Errorf("TxErrors %d, left %d, free %d", a.Counters().TxErrors, len(a.queue.frames),
			len(a.txFree))
	}
	if came := receiveBytes(t, b, 4); string(came) != "\x01\x03\x05\x07" {
		t.Errorf("came %v", came)
	}
}

// receiveBytes returns the first bytes of the next count frames.
func receiveBytes(t *testing.T, p *Port, count int) (came []byte) {
	t.Helper()
	var frames [9]dataplane.Frame
	for start := time.Now(); len(came) < count; {
		n := p.RxBurst(frames[:])
		for i := range frames[:n] {
			came = append(came, frames[i].Data[0])
		}
		p.Free(frames[:n])
		if time.Since(start) > 5*time.Minute {
			t.Fatalf("of %d frames came %v", count, came)
		}
	}
	return came
}

// A full queue counts as TxFull.
func TestFullQueue(t *testing.T) {
	a := mustOpen(t, Config{Listen: freshAddr(), Peers: []netip.AddrPort{freshAddr()},
		Frames: 2 * maxVector, MTU: 64})
	frames := make([]dataplane.Frame, maxVector+10)
	if n := a.Alloc(frames); n != len(frames) {
		t.Fatalf("Alloc gave %d", n)
	}
	for i := range frames {
		frames[i].Peer, frames[i].Data = 0, append(frames[i].Data, byte(i))
	}
	if n := a.TxBurst(frames); n != maxVector || a.Counters().TxFull != 10 {
		t.Fatalf("took %d, TxFull %d", n, a.Counters().TxFull)
	}
	a.Flush()
	if n := a.TxBurst(frames[maxVector:]); n != 10 {
		t.Fatalf("took %d of the rest", n)
	}
}

// IP_RECVERR makes the kernel report refusals, as it does for connected sockets. A pending error is
// not a datagram.
func TestPeerIsGone(t *testing.T) {
	p := mustOpen(t, Config{Listen: freshAddr(), Peers: []netip.AddrPort{freshAddr()}})
	if err := unix.SetsockoptInt(p.fd, unix.IPPROTO_IP, unix.IP_RECVERR, 1); err != nil {
		t.Fatal(err)
	}
	var one [1]dataplane.Frame
	for range 10 {
		p.Alloc(one[:])
		one[0].Peer, one[0].Data = 0, one[0].Data[:1]
		p.TxBurst(one[:])
		p.Flush()
		if n := p.RxBurst(one[:]); n != 0 {
			t.Fatal("received from a peer that is gone")
		}
	}
	if p.Counters().TxErrors == 0 {
		t.Error("refusals were not counted")
	}
	p.Flush()
	if !p.queue.empty() && len(p.txFree) == defaultFrames {
		t.Error("a queued frame's cell is free as well")
	}
}

func TestErrorsWrap(t *testing.T) {
	taken := mustOpen(t, Config{Listen: freshAddr()})
	if _, err := Open(Config{Listen: taken.LocalAddr()}); !errors.Is(err, unix.EADDRINUSE) {
		t.Errorf("%v does not wrap EADDRINUSE", err)
	}
}
