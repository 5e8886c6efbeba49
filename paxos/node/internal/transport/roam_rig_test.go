package transport

import (
	"fmt"
	"slices"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node/internal/fakeport"
)

// internet runs transports on a fakeport.Internet. Each sends the replicas a heartbeat every 5 ms,
// and replicas answer those of the client.
type internet struct {
	fakeport.Internet[*host]
	starts uint64
}

// host is a transport and its port.
type host struct {
	*Transport
	fakeport.NIC
	heard      map[paxos.Incarnation]int // messages, by sender
	superseded int                       // calls of Config.Superseded
}

func newInternet(t *testing.T, seed uint64, keyed bool, link cluster.Link) *internet {
	f := cluster.New()
	f.Cluster, f.Link = seed, link
	w := &internet{Internet: fakeport.NewInternet[*host](t, f, keyed)}
	w.Cycle = w.cycle
	w.Describe = func(h *host) string {
		return fmt.Sprintf("node %d: %+v", h.id.process, w.status(h).Peers)
	}
	return w
}

// eachSeed runs a test on clusters with a key, some of them with lossy links.
func eachSeed(t *testing.T, test func(t *testing.T, w *internet, h [5]*host)) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			w := newInternet(t, seed+1, true, cluster.LinkUDP4)
			w.Loss = int(seed%2) * 5
			h := w.startAll()
			w.awaitContact(h[1:]...)
			test(t, w, h)
		})
	}
}

// startAll starts the replicas, and the client at address 4.
func (w *internet) startAll() (all [5]*host) {
	for id := uint16(1); id <= 4; id++ {
		all[id] = w.start(id, id)
	}
	return all
}

// start starts the next incarnation of a node, at an address.
func (w *internet) start(id, at uint16) *host {
	h := &host{heard: map[paxos.Incarnation]int{}}
	h.Plug(id, at)
	local, _ := w.File.EndpointOf(id) // the file has it
	c := configOf(w.File, local)
	w.starts++
	c.Incarnation = paxos.Incarnation(w.starts << 32)
	c.Now = w.Now
	c.Draw = w.Random.Uint64
	c.Keys = w.Keys
	c.Confined = paxos.SetOf(4)
	c.Ports = []dataplane.Port{&h.Port}
	c.QueueBytes, c.Superseded = 0, func() { h.superseded++ }
	for _, e := range w.File.Endpoints() {
		if !e.Has(id) {
			c.Ways[e.Key] = Way{Peer: dataplane.Peer(e.Nodes[0].ID)}
		}
	}
	h.Transport = New(c)
	w.Hosts = append(w.Hosts, h)
	return h
}

func (w *internet) cycle(h *host) {
	beat := func(to paxos.NodeID) {
		h.Send(0, &paxos.Message{Kind: wire.KindHeartbeat, To: to, Ballot: wire.MakeBallot(1, 1)})
	}
	h.SetNow(w.Now)
	for _, in := range messagesAt(h.Transport, 0) {
		h.heard[in.Message.FromIncarnation]++
		if in.Roles == cluster.Client {
			beat(in.Message.From)
		}
	}
	// The client alone looks names up: a replica that has moved may have nothing to say to it.
	for _, o := range slices.Backward(w.Hosts) { // of two copies the first counts
		if h.id.process == 4 && w.Now%100e6 == 0 {
			h.SetListed(o.id.process, o.At, w.Now)
		}
	}
	for to := paxos.NodeID(1); to <= 3 && w.Now%5e6 == 0; to++ {
		if to != h.id.process {
			beat(to)
		}
	}
	h.Flush()
}

// awaitContact runs until each of the hosts has got new messages of each other one.
func (w *internet) awaitContact(hosts ...*host) {
	w.T.Helper()
	for _, to := range hosts {
		for _, from := range hosts {
			before := to.heard[from.id.incarnation]
			w.Await(fmt.Sprintf("node %d hears node %d", to.id.process, from.id.process),
				func() bool { return from == to || to.heard[from.id.incarnation] > before+3 })
		}
	}
}

func (w *internet) status(h *host) *control.Status {
	s := &control.Status{MTU: fakeport.MTU}
	h.ReadStatus(s, nil, w.Now)
	return s
}

// link returns what a host knows of a node.
func (w *internet) link(h *host, id paxos.NodeID) control.PeerStatus {
	return h.peerStatus(h.routes[id].link, w.Now)
}
