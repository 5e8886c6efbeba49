package node

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/seal"
)

// site is machines on 127.0.0.1, numbered from 1, that start from lists without identities.
type site struct {
	t    *testing.T
	port uint16
	root string
	key  string
}

const siteClient = 6 // the machine that is a client, and its node id

func newSite(t *testing.T) *site {
	return &site{t: t, port: freePorts(t, siteClient+1), root: t.TempDir()}
}

func (s *site) dir(machine int) string { return filepath.Join(s.root, fmt.Sprint(machine)) }

func (s *site) writeKey(keys seal.Keys) {
	s.key = filepath.Join(s.t.TempDir(), "key")
	if err := os.WriteFile(s.key, []byte(keys.String()), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// spec describes a machine that is started with a list of machines, whose ids are their places.
func (s *site) spec(machine int, list ...int) Spec {
	f := cluster.New()
	f.Cluster = 0
	f.Transport = cluster.TransportUDP
	f.Storage = cluster.StorageWAL
	f.Window = 64
	f.ValueBytes = 1 << 16
	f.Sessions = 64
	f.Timing.Heartbeat, f.Timing.LeaderTimeout = 10*time.Millisecond, 200*time.Millisecond
	for i, m := range append(slices.Clone(list), siteClient) {
		n := cluster.NewNode(uint16(i+1), cluster.Replica|cluster.Client)
		if m == siteClient {
			n.ID, n.Roles = siteClient, cluster.Client
		}
		n.IP, n.Port = netip.MustParseAddr("127.0.0.1"), s.port+uint16(m)
		f.Nodes = append(f.Nodes, n)
	}
	id := uint16(slices.Index(list, machine) + 1)
	if machine == siteClient {
		id = siteClient
	}
	return Spec{File: f, Nodes: []uint16{id}, StateDir: s.dir(machine), KeyFile: s.key,
		Core: CoreOfFile, Bootstrap: true}
}

// started is a machine that calls Found and then runs. It submits one value.
type started struct {
	spec      Spec
	err       error
	process   *Process
	opened    chan struct{} // closed when the fields above are set
	stop      func()
	said      atomic.Value // all its warnings, a line each
	submitted bool
	answered  atomic.Bool
}

func (m *started) Fill(_ paxos.Time, c *client.Client) {
	m.submitted = m.submitted || c.Submit(0, []byte("value"))
}
func (m *started) Done(paxos.Time, *client.Outcome) { m.answered.Store(true) }
func (m *started) Deadline() paxos.Time             { return 1<<63 - 1 }

func (s *site) start(spec Spec, noFound bool) *started {
	m := &started{opened: make(chan struct{})}
	m.said.Store("")
	var mu sync.Mutex
	spec.Warn = func(format string, args ...any) {
		mu.Lock()
		defer mu.Unlock()
		line := fmt.Sprintf(format, args...)
		m.said.Store(fmt.Sprint(m.said.Load(), line, "\n"))
		s.t.Logf("%s: %s", filepath.Base(spec.StateDir), line)
	}
	spec.Client = &ClientSpec{Sessions: 1, Outstanding: 1, MaxValue: 64, Source: m, Patient: true}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		m.spec, m.err = Found(ctx, spec, noFound)
		if m.err == nil {
			m.process, m.err = Open(m.spec)
		}
		if m.err != nil {
			s.t.Logf("%s: %v", spec.StateDir, m.err)
		}
		close(m.opened)
		if m.err == nil {
			defer m.process.Close()
			context.AfterFunc(ctx, m.process.Stop)
			_ = m.process.Run()
		}
	})
	m.stop = func() { cancel(); running.Wait() }
	s.t.Cleanup(m.stop)
	return m
}

func (s *site) until(what string, done func() bool) {
	s.t.Helper()
	stalltest.Poll{Timeout: 2 * time.Minute}.Await(s.t, what, done)
}

// returned waits until Found and Open have returned.
func (s *site) returned(m *started) error {
	s.t.Helper()
	select {
	case <-m.opened:
	case <-time.After(2 * time.Minute):
		s.t.Fatalf("Found does not return: %s", m.said.Load())
	}
	return m.err
}

// serves waits until the value of each machine is delivered.
func (s *site) serves(machines ...*started) {
	s.t.Helper()
	for _, m := range machines {
		if err := s.returned(m); err != nil {
			s.t.Fatal(err)
		}
		s.until("a value is delivered", m.answered.Load)
	}
}

func (s *site) joinEpoch(m *started) paxos.Epoch { return s.status(m).Acceptors[0].Seat }

func (s *site) status(m *started) *control.Status {
	status, err := m.process.Status()
	if err != nil {
		s.t.Fatal(err)
	}
	return status
}

func (s *site) says(m *started, text string) {
	s.t.Helper()
	s.until("it says "+text, func() bool { return strings.Contains(m.said.Load().(string), text) })
}

func (s *site) foundThree() []*started {
	var all []*started
	for machine := 1; machine <= 3; machine++ {
		all = append(all, s.start(s.spec(machine, 1, 2, 3), false))
	}
	s.serves(all...)
	return all
}

func (s *site) wipe(m *started) {
	m.stop()
	if err := os.RemoveAll(m.spec.StateDir); err != nil {
		s.t.Fatal(err)
	}
}

func TestFoundWaitsForAllAndReadmits(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	key := seal.Keys{seal.NewKey()}
	s.writeKey(key)
	a, b := s.start(s.spec(1, 1, 2, 3), false), s.start(s.spec(2, 1, 2, 3), false)
	s.says(a, fmt.Sprintf("node 3 (127.0.0.1:%d) does not answer", s.port+3))
	c := s.start(s.spec(3, 1, 2, 3), false)
	s.serves(a, b, c)
	id := a.spec.File.Cluster
	if s.joinEpoch(c) != paxos.FirstEpoch {
		t.Errorf("a founder has seat %d", s.joinEpoch(c))
	}

	s.wipe(c)
	c = s.start(s.spec(3, 3, 1, 2), true) // empty, and with another order
	s.serves(c)
	s.until("it is let in again", func() bool { return s.joinEpoch(c) > paxos.FirstEpoch })
	if c.spec.File.Cluster != id || c.spec.Nodes[0] != 3 {
		t.Errorf("it came back as node %d of %x, want 3 of %x", c.spec.Nodes[0],
			c.spec.File.Cluster, id)
	}

	own, _ := key.ForClient(siteClient)
	s.writeKey(own)
	spec := s.spec(siteClient, 2, 3, 1)
	spec.File.Window = 1 << 10 // it learns the right one
	s.serves(s.start(spec, false))
}

// Machines are cloned from one whose node has waited for them.
func TestFoundFromCopiesOfAWaitingNode(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.start(s.spec(1, 1, 2, 3), false).stop()
	for machine := 2; machine <= 3; machine++ {
		err := os.CopyFS(s.dir(machine), os.DirFS(s.dir(1)))
		if err != nil {
			t.Fatal(err)
		}
	}
	s.foundThree()
}

// Only the new machine lists its address. The others keep running.
func TestFoundReplacementAtANewAddress(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.writeKey(seal.Keys{seal.NewKey()})
	s.foundThree()[1].stop()
	m := s.start(s.spec(4, 1, 4, 3), true)
	s.serves(m)
	s.until("it is let in", func() bool { return s.joinEpoch(m) > paxos.FirstEpoch })
}

func TestFoundRestartsAlone(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	var all []*started
	for machine := 1; machine <= 3; machine++ {
		spec := s.spec(machine, 1, 2, 3)
		spec.HoldLevel = true // once there is a roster, the list below means something else
		all = append(all, s.start(spec, false))
	}
	s.serves(all...)
	for _, m := range all {
		m.stop()
	}
	spec, warning := s.spec(1, 4, 3, 1, 5), ""
	spec.File.Window = 128
	spec.Warn = func(format string, args ...any) { warning += fmt.Sprintf(format, args...) }
	spec.File.Nodes[0].ID = 4
	spec.File.Nodes[3].ID = 5
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	got, err := Found(ended, spec, true)
	if err != nil {
		t.Fatal(err)
	}
	if f := all[0].spec.File; got.Nodes[0] != 1 || got.File.Cluster != f.Cluster ||
		got.File.Settings() != f.Settings() || !strings.Contains(warning, "window=128 has no effect") {
		t.Errorf("node %d, warning %q, file:\n%s", got.Nodes[0], warning, got.File.Encode())
	}
	gone, _ := got.File.Node(2)
	added, _ := got.File.Node(5)
	if gone.Roles != cluster.Acceptor || gone.Port != s.port+2 || !added.Spare {
		t.Errorf("the founder that left is %+v, the new node %+v", gone, added)
	}

	spec = s.spec(2, 1, 2, 3)
	spec.StateDir = s.dir(1)
	refuses(t, spec, "it belongs to node 1")
	pin := filepath.Join(s.dir(2), "founded.pin")
	_ = os.WriteFile(pin, fmt.Appendf(nil, "%scrc32c=0x00000000\n", got.File.Charter), 0o600)
	refuses(t, s.spec(2, 1, 2, 3), "founded.pin is damaged")
	for _, pattern := range []string{"founded.pin", "*.state-?", "*.format-2"} {
		s.remove(2, pattern)
	}
	refuses(t, s.spec(2, 1, 2, 3), "has the log of a cluster")
	spec = s.spec(4, 4, 5)
	spec.File.MTU = 1000
	refuses(t, spec, "frames of 1200 bytes")
	refuses(t, s.spec(4, 4, 5), "context canceled while waiting to bootstrap the cluster")
}

func refuses(t *testing.T, spec Spec, want string) {
	t.Helper()
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := Found(ended, spec, false); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error %v, want %q", err, want)
	}
}

func TestFoundersDiffer(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	other := s.spec(2, 1, 2)
	other.File.MaxValue = 4096
	for _, m := range []*started{s.start(s.spec(1, 1, 2), false), s.start(other, false)} {
		err := s.returned(m)
		if err == nil || !strings.Contains(err.Error(), "max_value=4096") {
			t.Errorf("error %v, want one that names max_value", err)
		}
	}
}

func TestFoundersWithOtherKeys(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.writeKey(seal.Keys{seal.NewKey()})
	a, first := s.start(s.spec(1, 1, 2), false), s.key
	s.writeKey(seal.Keys{seal.NewKey()})
	b := s.start(s.spec(2, 1, 2), false)
	s.says(a, "does not answer; frames were dropped (seal)")
	if err := os.Rename(s.key, s.key+".moved"); err != nil {
		t.Fatal(err)
	}
	s.says(b, "the old keys stay")
	if err := os.Link(first, s.key); err != nil { // the corrected key needs no restart
		t.Fatal(err)
	}
	s.serves(a, b)
}

func TestFoundedClusterIsRecovered(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	all := s.foundThree()
	s.until("node 1 has all values",
		func() bool { return s.status(all[0]).Learners[0].Delivered == 3 })
	all[0].stop()
	s.wipe(all[1])
	s.wipe(all[2])
	f, _, err := cluster.Load(filepath.Join(s.dir(1), "founded.toml"))
	if err != nil {
		t.Fatal(err)
	}
	var told strings.Builder
	if err := BeginAnew(f, 77, []string{s.dir(1)}, &told); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(told.String(), "same --peers line") ||
		!strings.Contains(told.String(), "ONCE, for all survivors together") {
		t.Errorf("the recovery says:\n%s", told.String())
	}
	for _, m := range s.foundThree() {
		s.until("old and new values count",
			func() bool { return s.status(m).Learners[0].Delivered == 6 })
		if said := m.said.Load().(string); strings.Contains(said, "no effect") {
			t.Error(said)
		}
		if m.spec.File.Cluster != 77 || m.spec.File.Settings() != f.Settings() {
			t.Errorf("a node runs\n%s\nand the recovery printed\n%s", m.spec.File.Encode(),
				f.Encode())
		}
	}
}
