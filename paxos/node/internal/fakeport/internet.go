package fakeport

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

// Internet simulates hosts with addresses, in virtual time and a millisecond apart. The cluster has
// the replicas 1 to 3 at addresses 1 to 3, and the client 4 without an address.
type Internet[H Host] struct {
	T      *testing.T
	File   *cluster.File
	Keys   seal.Keys
	Random *rand.Rand
	Now    paxos.Time
	Hosts  []H
	Loss   int                                 // percent
	Filter func(from, to H, frame []byte) bool // reports whether it passes; may be nil

	Cycle    func(H)        // runs a host once
	Describe func(H) string // returns its state, for a test that fails

	nonces map[paxos.FrameHeader]bool
}

// Host is a pointer to a struct that embeds a NIC.
type Host interface {
	comparable
	nic() *NIC
}

// NIC connects a host to an Internet.
type NIC struct {
	Port       Roamer         // its peers are the node ids
	At, Source dataplane.Addr // where it receives, and what its frames come from
}

func (n *NIC) nic() *NIC { return n }

// Plug gives the NIC of a node an address, and the listed addresses of the other nodes.
func (n *NIC) Plug(id, at uint16) {
	n.At, n.Source = Addr(at), Addr(at)
	n.Port.Addrs = []dataplane.Addr{{}, Addr(1), Addr(2), Addr(3), {}}
	n.Port.Addrs[id] = dataplane.Addr{}
}

// NewInternet adds the nodes to f, whose cluster id is the seed. The caller sets Cycle and
// Describe.
func NewInternet[H Host](t *testing.T, f *cluster.File, keyed bool) Internet[H] {
	w := Internet[H]{T: t, File: f, Random: rand.New(rand.NewPCG(f.Cluster, 1)), Now: 1e9,
		nonces: map[paxos.FrameHeader]bool{}}
	for id := range uint16(3) {
		n, a := cluster.NewNode(id+1, cluster.Replica), Addr(id+1)
		n.MAC = a.MAC
		n.IP = a.IP.Addr()
		n.Identity = uint64(id + 1)
		f.Nodes = append(f.Nodes, n)
	}
	f.Nodes = append(f.Nodes, cluster.NewNode(4, cluster.Client))
	if err := f.Validate(); err != nil {
		t.Fatal(err)
	}
	if keyed {
		w.Keys, f.Encrypt = seal.Keys{seal.NewKey()}, f.Cluster%4 < 2
	}
	return w
}

// Stop takes a host off the network.
func (w *Internet[H]) Stop(h H) {
	w.Hosts = slices.DeleteFunc(w.Hosts, func(o H) bool { return o == h })
}

// Run runs all hosts for some milliseconds, and checks that no sender uses a nonce twice.
func (w *Internet[H]) Run(ms int) {
	for range ms {
		w.Now += 1e6
		for _, h := range w.Hosts {
			w.Cycle(h)
		}
		for _, from := range w.Hosts {
			from.nic().Port.Take(func(frame []byte, at dataplane.Addr) { w.carry(from, frame, at) })
		}
	}
}

func (w *Internet[H]) carry(from H, frame []byte, at dataplane.Addr) {
	w.checkNonce(frame)
	for _, to := range w.Hosts {
		if to.nic().At == at && w.Random.IntN(100) >= w.Loss &&
			(w.Filter == nil || w.Filter(from, to, frame)) {
			to.nic().Port.Inject(frame, from.nic().Source)
		}
	}
}

func (w *Internet[H]) checkNonce(frame []byte) {
	h, _, drop := wire.ParseSealed(frame, paxos.Cluster(w.File.Cluster), 1)
	nonce := paxos.FrameHeader{Incarnation: h.Incarnation, Stream: h.Stream, Number: h.Number}
	if drop == paxos.DropNone && w.nonces[nonce] {
		w.T.Fatalf("node %d uses a nonce twice: %+v", h.Sender, nonce)
	}
	w.nonces[nonce] = true
}

// Await runs until a condition holds, for 10 s at most.
func (w *Internet[H]) Await(what string, ok func() bool) {
	w.T.Helper()
	for end := w.Now + 10e9; !ok(); w.Run(5) {
		if w.Now > end {
			var text []string
			for _, h := range w.Hosts {
				text = append(text, w.Describe(h))
			}
			w.T.Fatalf("not so after 10 s: %s\n%s", what, strings.Join(text, "\n"))
		}
	}
}
