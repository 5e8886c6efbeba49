package node

import (
	"runtime"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/internal/offheap"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/node/internal/fakeport"
	"wirepaxos/paxos/wal"
)

// Each Open would prefault all memory of the test process, with that of the tests before.
func init() { populateMemory = func() error { return nil } }

func init() { tier.ManyReplicas() }

// Nodes of the rig's cluster: one of each role on endpoint "m", and one of each on an endpoint of
// its own.
const (
	acceptor1 paxos.NodeID = 1 + iota
	acceptor2
	acceptor3
	proposer4
	learner5
	client6
	learner7
	client8
	proposer9
)

var rigNodes = []struct {
	id       paxos.NodeID
	roles    cluster.Roles
	endpoint string
}{
	{acceptor1, cluster.Acceptor, "a"}, {acceptor2, cluster.Acceptor, "b"},
	{acceptor3, cluster.Acceptor, "m"},
	{proposer4, cluster.Proposer, "m"}, {learner5, cluster.Learner, "m"},
	{client6, cluster.Client, "m"},
	{learner7, cluster.Learner, "l"}, {client8, cluster.Client, "c"},
	{proposer9, cluster.Proposer, "p"},
}

func rigFile(t *testing.T) *cluster.File {
	t.Helper()
	f := cluster.New()
	f.Transport = cluster.TransportMem
	f.Window = 1 << 12
	f.ValueBytes = 1 << 20
	for _, r := range rigNodes {
		n := cluster.NewNode(uint16(r.id), r.roles)
		n.Endpoint = r.endpoint
		f.Nodes = append(f.Nodes, n)
	}
	if err := f.Validate(); err != nil {
		t.Fatal(err)
	}
	return f
}

// rig is a process whose cycles a test calls.
type rig struct {
	*Process
	t     *testing.T
	ports map[string]*fakeport.Port // by endpoint name
	now   paxos.Time
}

// newRig opens the process of an endpoint of f, with fake ports to all others.
func newRig(t *testing.T, f *cluster.File, endpoint string, change func(*Spec)) *rig {
	t.Helper()
	r := &rig{t: t, ports: map[string]*fakeport.Port{}}
	s := Spec{File: f, StateDir: t.TempDir(), Core: CoreOfFile, Idle: cluster.IdleYield,
		Links: map[string]dataplane.Port{}}
	for _, e := range f.Endpoints() {
		name := e.Nodes[0].Endpoint
		if name != endpoint {
			r.ports[name] = &fakeport.Port{}
			s.Links[e.Key] = r.ports[name]
			continue
		}
		for _, n := range e.Nodes {
			s.Nodes = append(s.Nodes, n.ID)
			if n.Roles.Has(cluster.Client) {
				s.Client = &ClientSpec{Sessions: 1, Outstanding: 1, MaxValue: 64,
					Source: idleSource{}}
			}
		}
	}
	if err := f.KeepIdentities(s.StateDir); err != nil {
		t.Fatal(err)
	}
	if change != nil {
		change(&s)
	}
	p, err := Open(s)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	p.node.disk.startWrite = atOnce
	r.Process, r.now = p, p.node.now // the roles' start, however long Open took
	return r
}

// atOnce does a state write on the loop.
func atOnce(e *wal.Work) { _ = e.Do() } // the loop looks at the outcome

// idleSource submits nothing.
type idleSource struct{}

func (idleSource) Done(paxos.Time, *client.Outcome) {}
func (idleSource) Fill(paxos.Time, *client.Client)  {}
func (idleSource) Deadline() paxos.Time             { return 1<<63 - 1 }

// frame returns a frame with messages.
func (r *rig) frame(from, to paxos.NodeID, messages ...paxos.Message) []byte {
	r.t.Helper()
	b := make([]byte, fakeport.MTU)
	var w paxos.FrameWriter
	w.Start(b, r.node.header(from, to))
	for i := range messages {
		if !w.Append(&messages[i]) {
			r.t.Fatal("the messages do not fit a frame")
		}
	}
	return b[:w.Finish()]
}

// receive runs a cycle that receives frames from an endpoint.
func (r *rig) receive(endpoint string, frames ...[]byte) {
	r.ports[endpoint].In = append(r.ports[endpoint].In, frames...)
	r.cycle()
}

func (r *rig) cycle() {
	r.now += 1000
	r.node.Cycle(r.now)
}

// roleOf returns a role of a local node.
func (r *rig) roleOf(id paxos.NodeID, kind cluster.Roles) *localRole {
	for _, s := range r.node.roles.all {
		if s.node == id && s.kind == kind {
			return s
		}
	}
	r.t.Helper() // only here, since it walks the stack
	r.t.Fatalf("node %d has no %v here", id, kind)
	return nil
}

// kinds counts the messages that were sent to an endpoint, by kind.
func (r *rig) kinds(endpoint string) map[paxos.Kind]int {
	r.t.Helper()
	kinds := map[paxos.Kind]int{}
	for _, b := range r.ports[endpoint].Sent {
		_, rest, drop := r.node.parse(b)
		for len(rest) > 0 && drop == paxos.DropNone {
			var m paxos.Message
			rest, drop = paxos.Decode(rest, &m)
			if drop == paxos.DropNone {
				kinds[m.Kind]++
			}
		}
		if drop != paxos.DropNone {
			r.t.Fatalf("a frame that this process sent is dropped: %v", drop)
		}
	}
	return kinds
}

// offHeap returns a Config.Memory that lasts as long as the test. The heap would clear every
// buffer, and tests touch little of them.
func offHeap(t testing.TB) func(int) []byte {
	arena := new(offheap.Arena)
	t.Cleanup(func() { runtime.KeepAlive(arena) })
	return arena.Bytes
}

// header returns the header of a frame from one node to another, in the node's cluster.
func (n *Node) header(from, to paxos.NodeID) paxos.FrameHeader {
	f := n.file
	return paxos.FrameHeader{Cluster: paxos.Cluster(f.Cluster), Group: paxos.Group(f.Group),
		Settings: paxos.Settings(f.Settings()), Incarnation: 9, Seat: paxos.FirstEpoch,
		Sender: from, Destination: to}
}

// parse is paxos.ParseFrame in the node's cluster.
func (n *Node) parse(frame []byte) (paxos.FrameHeader, []byte, paxos.Drop) {
	return paxos.ParseFrame(frame, paxos.Cluster(n.file.Cluster), paxos.Group(n.file.Group))
}

// openNode makes the node of the rig's endpoint "m", without ports.
func openNode(t *testing.T, change func(f *cluster.File, c *Config)) *rig {
	t.Helper()
	f := rigFile(t)
	dir := t.TempDir()
	drawn := uint64(0)
	c := Config{
		Spec: Spec{File: f, Nodes: []uint16{3, 4, 5, 6}},
		MTU:  fakeport.MTU, Now: 1, Memory: offHeap(t),
		Draw: func() uint64 { drawn++; return drawn }, WriteState: atOnce,
		Sizes: UsualSizes(), Notify: func(Notice) {}, oneProgram: true,
		State: func(id uint16) (*statedir.State, error) {
			return statedir.OpenState(dir, f.Cluster, f.Group, id)
		},
	}
	change(f, &c)
	n, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	return &rig{Process: &Process{node: n}, t: t}
}
