package node

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/node/internal/fakeport"
	"wirepaxos/paxos/wal"
)

// internet runs whole nodes on a fakeport.Internet. The replicas have logs.
type internet struct {
	fakeport.Internet[*roamingHost]
	change func(*Config) // of each host that starts; may be nil
}

// roamingHost is a process and its port.
type roamingHost struct {
	fakeport.NIC
	*Process
	id      uint16
	ahead   uint64 // its wall clock, at its next start
	dir     string
	logs    map[cluster.Roles]*memoryStore
	stepped map[paxos.Incarnation]bool // whose messages its roles got
}

func newInternet(t *testing.T, seed uint64, keyed bool, link cluster.Link) *internet {
	tier.OneGoroutine(t)
	f := cluster.New()
	f.Cluster = seed
	f.Link = link
	f.Storage = cluster.StorageWAL
	f.Window = 1 << 10
	f.ValueBytes = 1 << 18
	f.MaxValue = 4000
	f.Sessions = 16
	w := &internet{Internet: fakeport.NewInternet[*roamingHost](t, f, keyed)}
	w.Cycle = w.cycle
	w.Describe = func(h *roamingHost) string {
		return fmt.Sprintf("node %d: %q %v", h.id, w.status(h).Trouble, h.Port.Addrs)
	}
	return w
}

// disk returns a host that has not started, with an empty disk.
func (w *internet) disk(id uint16) *roamingHost {
	dir, err := os.MkdirTemp("/dev/shm", "wirepaxos-test-") // syncs cost nothing there
	if err != nil {
		dir = w.T.TempDir()
	}
	w.T.Cleanup(func() { os.RemoveAll(dir) })
	return &roamingHost{id: id, dir: dir,
		logs: map[cluster.Roles]*memoryStore{cluster.Acceptor: {}, cluster.Learner: {}}}
}

// copyOf returns a host that has not started, with a copy of another's disk.
func (w *internet) copyOf(h *roamingHost) *roamingHost {
	c := w.disk(h.id)
	if err := os.CopyFS(c.dir, os.DirFS(h.dir)); err != nil {
		w.T.Fatal(err)
	}
	for role, store := range h.logs {
		for number, segment := range *store {
			(*c.logs[role])[number] = bytes.Clone(segment)
		}
	}
	return c
}

// startAll starts the replicas, and the client at address 4.
func (w *internet) startAll() (all [5]*roamingHost) {
	for id := uint16(1); id <= 4; id++ {
		h := w.disk(id)
		if err := w.File.KeepIdentities(h.dir); err != nil {
			w.T.Fatal(err)
		}
		all[id] = w.start(h, id)
	}
	return all
}

func (w *internet) start(h *roamingHost, at uint16) *roamingHost {
	h.stepped = map[paxos.Incarnation]bool{}
	h.Plug(h.id, at)
	c := Config{
		Spec: Spec{File: w.File, Nodes: []uint16{h.id}, AllowGaps: true,
			Observe: func(s Stepped) {
				for i := range s.In {
					h.stepped[s.In[i].FromIncarnation] = true
				}
			}},
		Ports: []dataplane.Port{&h.Port}, Ways: map[string]Way{}, MTU: fakeport.MTU,
		Now: w.Now, Draw: w.Random.Uint64, Keys: w.Keys,
		Started: uint64(w.Now/1e6) + h.ahead, WriteState: atOnce, Notify: func(Notice) {},
		Memory: offHeap(w.T),
		Sizes: Sizes{Inbox: 256, Outbox: 1024, Arena: 1 << 18, Queue: 1 << 16, Rounds: 1 << 12,
			ProposerBytes: 1 << 17, LogMemory: 1 << 17, LogSegment: segmentBytes},
		LogWaits: func(*wal.Log) {},
		LogStore: func(_ *statedir.State, r cluster.Roles) (wal.Store, error) {
			return h.logs[r], nil
		},
		State: func(id uint16) (*statedir.State, error) {
			s, err := statedir.OpenState(h.dir, w.File.Cluster, w.File.Group, id)
			if err == nil {
				w.T.Cleanup(func() { s.Close() })
			}
			return s, err
		},
	}
	if h.id == 4 {
		c.Client = &ClientSpec{Sessions: 1, Outstanding: 1, MaxValue: 4000, Source: &trickle{},
			Patient: true}
	}
	for _, e := range w.File.Endpoints() {
		if !e.Has(h.id) {
			c.Ways[e.Key] = Way{Peer: dataplane.Peer(e.Nodes[0].ID)}
		}
	}
	if w.change != nil {
		w.change(&c)
	}
	n, err := New(c)
	if err != nil {
		w.T.Fatal(err)
	}
	h.Process = &Process{spec: Spec{File: w.File}, node: n}
	w.Hosts = append(w.Hosts, h)
	return h
}

func (w *internet) cycle(h *roamingHost) {
	if h.id == 4 && w.Now%100e6 == 0 {
		w.lookUpNames(h.node)
	}
	h.node.Cycle(w.Now)
	h.node.Logs(func(l *wal.Log, s wal.Store) {
		for op, ok := l.Next(w.Now); ok; op, ok = l.Next(w.Now) {
			l.Done(w.Now, op.Do(s))
		}
	})
}

// lookUpNames is for the client alone: a replica that has moved may have nothing to say to it.
func (w *internet) lookUpNames(n *Node) {
	for _, h := range slices.Backward(w.Hosts) { // of two copies the first counts
		n.net.SetListed(paxos.NodeID(h.id), h.At, w.Now)
	}
}

// awaitValues runs until each of the replicas has delivered more values.
func (w *internet) awaitValues(hosts ...*roamingHost) {
	w.T.Helper()
	var most uint64
	for _, h := range hosts {
		most = max(most, w.status(h).Learners[0].Delivered)
	}
	for _, h := range hosts {
		w.Await(fmt.Sprintf("node %d delivers", h.id), func() bool {
			return w.status(h).Learners[0].Delivered > most+10
		})
	}
}

func (w *internet) status(h *roamingHost) *control.Status {
	s := &control.Status{MTU: fakeport.MTU}
	h.node.readStatus(s, nil, w.Now)
	h.explain(s)
	return s
}

// link returns what a host knows of a node.
func (w *internet) link(h *roamingHost, id paxos.NodeID) control.PeerStatus {
	var s control.Status
	h.node.net.ReadStatus(&s, nil, w.Now)
	i := slices.IndexFunc(s.Peers, func(p control.PeerStatus) bool { return p.Node == id })
	return s.Peers[i]
}

// trickle keeps a client busy with small values.
type trickle struct{ idleSource }

func (*trickle) Fill(_ paxos.Time, c *client.Client) {
	for c.Submit(0, []byte("value")) {
	}
}

const segmentBytes = 1 << 20

// memoryStore is a wal.Store.
type memoryStore map[int][]byte

func (s *memoryStore) Segments() ([]int, error)   { return slices.Sorted(maps.Keys(*s)), nil }
func (s *memoryStore) Read(n int, b []byte) error { copy(b, (*s)[n]); return nil }
func (s *memoryStore) Sync() error                { return nil }
func (s *memoryStore) SetAside() error            { clear(*s); return nil }

func (s *memoryStore) Create(n int) error {
	(*s)[n] = make([]byte, segmentBytes)
	return nil
}

func (s *memoryStore) Write(n int, offset int64, b []byte) error {
	copy((*s)[n][offset:], b)
	return nil
}
