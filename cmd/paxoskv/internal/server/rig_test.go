package server

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/kvtest"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/replica"
)

func init() { tier.ManyReplicas() }

const testTimeout = stalltest.Timeout

// trio is three servers in this process.
type trio struct {
	t        *testing.T
	servers  []*Server
	ended    []chan error
	controls []string // sockets
	stopped  int

	level         atomic.Uint32
	rise, applied atomic.Uint64 // positions in the log
	unfinished    atomic.Uint64 // results of any replica that have store.Unfinished
}

// machine is a store that uses trio.level from log position trio.rise on.
type machine struct {
	*store.Store
	all *trio
}

func (m machine) Apply(c replica.Command) []byte {
	if c.Position >= m.all.rise.Load() {
		c.Level = m.all.level.Load()
	}
	m.all.applied.Store(max(m.all.applied.Load(), c.Position))
	result := m.Store.Apply(c)
	if result[0]&store.Unfinished != 0 {
		m.all.unfinished.Add(1)
	}
	return result
}

func (m machine) Expire(t replica.Tick) {
	t.Level = m.AppliedLevel()
	m.Store.Expire(t)
}

// start starts a trio at level 0.
func start(t *testing.T, change func(c *Config)) *trio {
	t.Helper()
	return startRising(t, math.MaxUint64, change)
}

func startRising(t *testing.T, rise uint64, change func(c *Config)) *trio {
	t.Helper()
	return startRisingTo(t, store.Level, rise, change)
}

func startRisingTo(t *testing.T, level uint32, rise uint64, change func(c *Config)) *trio {
	t.Helper()
	all := &trio{t: t}
	all.level.Store(level)
	all.rise.Store(rise)
	var listeners []net.Listener
	for i := range 3 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listeners = append(listeners, l)
		c := Config{Node: uint16(i + 1), Quorum: 2, Primary: "mymaster", Address: l.Addr().String(),
			Warn: t.Logf}
		if change != nil {
			change(&c)
		}
		all.servers = append(all.servers, New(c))
	}
	all.setProbeTimeout(testTimeout)
	replicas, err := replica.LocalWith(3, func(c *replica.Config) {
		s := all.servers[c.Node-1]
		loop, err := s.openLoop()
		if err != nil {
			t.Fatal(err)
		}
		c.Machine, c.Guest = machine{s.Store, all}, loop
		c.Memory = new(largeMemory)
		c.File.Timing.Lease = time.Minute // a replica that a busy host starves needs no snapshot
		c.Control = filepath.Join(c.StateDir, "control")
		all.controls = append(all.controls, c.Control)
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, s := range all.servers {
		s.clock.voters = func() []replica.VoterClock {
			return all.skewed(replicas[i].VoterClocks())
		}
		ended := make(chan error, 1)
		all.ended = append(all.ended, ended)
		go func() { ended <- s.Serve(replicas[i], listeners[i]) }()
	}
	t.Cleanup(func() {
		for i := range all.servers {
			all.stop(i)
		}
	})
	for _, s := range all.servers {
		all.await(func() bool { // connections for heartbeats are no clients once they are known
			return s.quorum.lost() == nil && !s.clock.debt.isOwed() && s.heartbeats.Load() >= 2 &&
				s.clients.count() == 0
		})
	}
	return all
}

// skewed gives the clocks in health reports the skew of their servers.
func (c *trio) skewed(clocks []replica.VoterClock) []replica.VoterClock {
	for i := range clocks {
		clocks[i].Showed += time.Duration(c.servers[clocks[i].Node-1].clock.skew.Load())
	}
	return clocks
}

// setProbeTimeout sets how soon the servers give their quorum up. A busy machine can starve a
// replica for seconds, so the real timeout holds only after a test has stopped a majority.
func (c *trio) setProbeTimeout(d time.Duration) {
	for _, s := range c.servers {
		s.quorum.timeout.Store(int64(d))
	}
}

// heavy prepares for requests that take seconds: each replica must finish applying before Close.
func (c *trio) heavy() *trio {
	c.t.Cleanup(c.awaitApplied)
	return c
}

// awaitApplied waits until all replicas have applied every command that was answered.
func (c *trio) awaitApplied() {
	c.t.Helper()
	for _, s := range c.servers {
		c.await(func() bool { return s.read(func() {}) == nil })
	}
}

// stop ends a server and its replica.
func (c *trio) stop(i int) {
	if c.ended[i] == nil {
		return
	}
	c.servers[i].Close()
	select {
	case err := <-c.ended[i]:
		if err != nil {
			c.t.Errorf("server %d: %v", i, err)
		}
	case <-time.After(testTimeout):
		c.t.Fatalf("server %d does not end", i)
	}
	c.ended[i] = nil
	c.stopped++
	if c.stopped == 2 {
		c.setProbeTimeout(probeTimeout)
	}
}

// await waits until something holds.
func (c *trio) await(holds func() bool) {
	c.t.Helper()
	stalltest.Await(c.t, "the condition holds", holds)
}

// client is a connection that shows replies in one line: "\r\n" as a space.
type client struct {
	net.Conn
	t  *testing.T
	in *bufio.Reader
}

func (c *trio) dial(i int) *client {
	c.t.Helper()
	return c.dialAt(c.servers[i].Address, nil)
}

// dialAt connects to an address, with TLS if there is a configuration.
func (c *trio) dialAt(address string, secure *tls.Config) *client {
	c.t.Helper()
	socket, err := net.Dial("tcp", address)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { socket.Close() })
	n := socket
	if secure != nil {
		n = tls.Client(socket, secure)
	}
	return &client{n, c.t, bufio.NewReader(n)}
}

// listen opens another port of a server, and returns its address. Its sockets have small buffers.
func (c *trio) listen(i int, as func(net.Listener) net.Listener) string {
	small := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) {
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 128<<10)
			_ = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_SNDBUF, 128<<10)
		})
	}}
	l, err := small.Listen(c.t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}
	s, l := c.servers[i], as(l)
	to := &s.endpoint
	if _, is := l.(sentinelListener); is {
		to = &s.sentinelPort
	}
	context.AfterFunc(s.ended, func() { l.Close() })
	go s.accept(l, to)
	return l.Addr().String()
}

var clientTLS = &tls.Config{InsecureSkipVerify: true}

// overTLS returns a wrapper for listen, with a new certificate.
func overTLS(t *testing.T) func(net.Listener) net.Listener {
	public, private, _ := ed25519.GenerateKey(nil)
	blank := &x509.Certificate{}
	der, err := x509.CreateCertificate(rand.Reader, blank, blank, public, private)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}
	return func(l net.Listener) net.Listener { return tlsListener{l, config} }
}

// send sends a line of words, of which some may be quoted.
func (c *client) send(line string) {
	c.t.Helper()
	if _, err := fmt.Fprint(c, line+"\r\n"); err != nil {
		c.t.Fatal(err)
	}
}

func (c *client) do(line string) string {
	c.t.Helper()
	c.send(line)
	return c.reply()
}

func (c *client) id() string {
	c.t.Helper()
	return strings.TrimPrefix(c.do("CLIENT ID"), ":")
}

// reply returns the next reply, or "closed".
func (c *client) reply() string {
	c.t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(testTimeout))
	b, _, err := kvtest.ReadReply(c.in)
	if e, slow := err.(net.Error); slow && e.Timeout() {
		c.t.Fatal("no reply in time")
	}
	if err != nil {
		return "closed"
	}
	return b
}

// expect runs lines of the form "command => reply". A trailing "…" matches any suffix.
func (c *client) expect(script string) {
	c.t.Helper()
	for line := range strings.Lines(script) {
		command, want, found := strings.Cut(strings.TrimSpace(line), " => ")
		if command == "" {
			continue
		}
		if !found {
			c.t.Fatalf("the line %q has no reply", command)
		}
		c.check(command, c.do(command), want)
	}
}

// expectReply reads the next replies, as expect does.
func (c *client) expectReply(wants ...string) {
	c.t.Helper()
	for _, want := range wants {
		c.check("the next reply", c.reply(), want)
	}
}

func (c *client) check(what, got, want string) {
	c.t.Helper()
	prefix, open := strings.CutSuffix(want, "…")
	if got != want && !(open && strings.HasPrefix(got, prefix)) {
		c.t.Errorf("%s: got %q, want %q", what, got, want)
	}
}
