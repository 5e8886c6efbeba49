package core

import (
	"context"
	"errors"
	"os"
	"runtime/pprof"
	"slices"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/internal/discard"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
	"wirepaxos/paxos/seal"
	"wirepaxos/paxos/wal"
)

const (
	replicas = 3 // the client is the host after them

	// Virtual times.
	startNs     = 1e9
	turnNs      = 10_000  // in which every node has one turn
	logTurnNs   = 250_000 // the same with a log: as with a real disk, many batches get a timestamp
	voteDelayNs = 50_000  // that of a loop that spins
	timeoutNs   = 10e9    // without a reply or a delivery
)

// host is a node with its port.
type host struct {
	node    *node.Node
	port    *port
	checker checker
	hop     hopTimer
	spentNs int64           // in cycles that had work
	labels  context.Context // of its cycles in a CPU profile
}

// testbed is a cluster on one thread.
type testbed struct {
	hosts  []*host
	ports  []*port // of the hosts
	load   *load
	now    paxos.Time
	turnNs paxos.Time
	drawn  uint64
	labels context.Context // of the time between cycles in a CPU profile

	dir    string
	states []*node.StateFiles
	memory *Memory
}

// clusterFile returns a user's defaults, with a max_value that allows the point's values.
func clusterFile(p Point) (*cluster.File, error) {
	f := cluster.New()
	f.Name, f.Transport, f.Storage = "core", cluster.TransportAFXDP, cluster.StorageMemory
	f.MTU, f.Encrypt = p.MTU, p.Key
	if p.Log {
		f.Storage = cluster.StorageWAL
	}
	if p.Size > paxos.MaxValue(node.MTU(f)) {
		f.MaxValue = int64(p.Size)
	}
	for i := range replicas + 1 {
		n := cluster.NewNode(uint16(i+1), cluster.Acceptor|cluster.Proposer|cluster.Learner)
		if i == replicas {
			n.Roles = cluster.Client
		}
		n.Interface, n.MAC = "ideal", cluster.MAC{2, 0, 0, 0, 0, byte(n.ID)}
		f.Nodes = append(f.Nodes, n)
	}
	return f, f.CheckMTU(p.MTU)
}

// newTestbed builds the cluster. The caller closes it.
func newTestbed(ctx context.Context, p Point, m *Memory) (*testbed, error) {
	f, err := clusterFile(p)
	if err != nil {
		return nil, err
	}
	t := &testbed{load: newLoad(p.Size), now: startNs, turnNs: turnNs, labels: ctx, memory: m}
	if p.Log {
		t.turnNs = logTurnNs
	}
	t.dir, err = os.MkdirTemp("", "wirepaxos-core-")
	if err != nil {
		return nil, err
	}
	var keys seal.Keys
	if p.Key {
		keys = seal.Keys{seal.NewKey()}
	}
	err = f.KeepIdentities(t.dir)
	for i := 0; i < len(f.Nodes) && err == nil; i++ {
		err = t.addHost(f, p, keys)
	}
	if err != nil {
		return nil, errors.Join(err, t.close())
	}
	return t, nil
}

// addHost adds the next node of the file.
func (t *testbed) addHost(f *cluster.File, p Point, keys seal.Keys) (err error) {
	self := len(t.hosts)
	h := &host{port: newPort(p.MTU, t.memory.bytes), labels: t.labels,
		checker: checker{value: t.load.value}}
	c := node.Config{
		Spec: node.Spec{File: f, Nodes: []uint16{f.Nodes[self].ID},
			Deliver: h.checker.deliver,
			Client: &node.ClientSpec{Source: t.load, Sessions: 1, Outstanding: p.Outstanding,
				MaxValue: p.Size}},
		Ports: []dataplane.Port{h.port}, MTU: p.MTU, Ways: map[string]node.Way{},
		Keys: keys, Now: t.now, VoteDelay: voteDelayNs, Sizes: node.UsualSizes(),
		Memory: t.memory.bytes, LibraryLevel: paxos.LibraryLevel,
		Draw: func() uint64 { t.drawn++; return t.drawn }, Notify: func(node.Notice) {},
		State: func(id uint16) (*node.StateFiles, error) {
			s, err := node.OpenState(t.dir, f.Cluster, f.Group, id)
			if err == nil {
				t.states = append(t.states, s)
			}
			return s, err
		},
		WriteState: func(w *wal.Work) { _ = w.Do() }, // the node reads the outcome
	}
	for i, e := range f.Endpoints() {
		if i != self {
			c.Ways[e.Key] = node.Way{Peer: dataplane.Peer(i)}
		}
	}
	if p.Log {
		t.addLog(&c)
	}
	h.node, err = node.New(c)
	t.hosts, t.ports = append(t.hosts, h), append(t.ports, h.port)
	return err
}

// addLog gives a node a log whose disk takes no time. The writer works in the node's cycle.
func (t *testbed) addLog(c *node.Config) {
	c.States = func(paxos.NodeID) node.State { return discard.State{} }
	c.LogStore = func(*node.StateFiles, cluster.Roles) (wal.Store, error) {
		return discard.Store{}, nil
	}
	c.LogWaits = func(l *wal.Log) {
		for op, ok := l.Next(t.now); ok; op, ok = l.Next(t.now) {
			l.Finish(op, t.now, op.Do(discard.Store{}))
		}
	}
}

func (t *testbed) close() (err error) {
	t.memory.release()
	for _, s := range t.states {
		err = errors.Join(err, s.Close())
	}
	return errors.Join(err, os.RemoveAll(t.dir))
}

// round submits values and returns when all are answered.
func (t *testbed) round(values int) error {
	t.load.wanted += uint64(values)
	t.hosts[replicas].node.Prompt()
	if !t.runUntil(&t.load.answered) {
		return bench.Failed("only %d of %d values were answered", t.load.answered, t.load.wanted)
	}
	return nil
}

// runUntil takes turns until count has all wanted values. It reports false if count stalls.
func (t *testbed) runUntil(count *uint64) bool {
	for last, since := *count, t.now; *count < t.load.wanted; t.now += t.turnNs {
		for i, h := range t.hosts {
			pprof.SetGoroutineLabels(h.labels)
			h.turn(t.now)
			pprof.SetGoroutineLabels(t.labels)
			h.port.transmit(t.ports, dataplane.Peer(i))
		}
		if *count != last {
			last, since = *count, t.now
		}
		if t.now-since > timeoutNs {
			return false
		}
	}
	return true
}

// turn cycles until the node has read all packets. An idle poll is not counted: a saturated core
// makes none.
func (h *host) turn(now paxos.Time) {
	received := h.port.counters.RxFrames
	start, work := dataplane.Now(), 0
	for {
		waiting := h.port.waiting()
		work += h.node.Cycle(now)
		if h.port.waiting() == 0 || h.port.waiting() == waiting {
			break
		}
	}
	if work > 0 || h.port.counters.RxFrames > received || len(h.port.tx) > 0 {
		h.spentNs += dataplane.Now() - start
	}
	h.hop.note(start, h.port)
}

// leader returns the index of the host that leads, or -1.
func (t *testbed) leader() int {
	return slices.IndexFunc(t.hosts[:replicas], func(h *host) bool {
		_, leads := roleOf[*paxos.Proposer](h).Leading()
		return leads
	})
}

// roleOf returns a host's role of type T.
func roleOf[T any](h *host) (found T) {
	h.node.Roles(func(_ paxos.NodeID, role any) {
		if r, ok := role.(T); ok {
			found = r
		}
	})
	return found
}

// verify lets the replicas catch up, and fails unless each has delivered exactly the load's values.
func (t *testbed) verify() error {
	if t.load.failed > 0 {
		return bench.Failed("%d of %d values were refused", t.load.failed, t.load.wanted)
	}
	for i, h := range t.hosts {
		if n := h.port.counters.TxErrors; n > 0 {
			return bench.Failed("node %d sent %d invalid packets", i+1, n)
		}
	}
	for i, h := range t.hosts[:replicas] {
		c := &h.checker
		if !t.runUntil(&c.delivered) || c.delivered != t.load.wanted || c.wrong > 0 {
			return bench.Failed("replica %d delivered %d of %d values, %d of them wrong or out of "+
				"order", i+1, c.delivered, t.load.wanted, c.wrong)
		}
	}
	return nil
}
