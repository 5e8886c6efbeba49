package transport

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node/internal/fakeport"
)

// Nodes of a cluster with several routes on one port. The process under test is "m": 4 and 5.
var manyNodes = []struct {
	id       uint16
	roles    cluster.Roles
	endpoint string
}{
	{1, cluster.Acceptor, "a"}, {2, cluster.Acceptor, "a"}, {3, cluster.Acceptor, "b"},
	{4, cluster.Proposer, "m"}, {5, cluster.Acceptor | cluster.Learner, "m"},
	{6, cluster.Learner, "l"},
	{7, cluster.Client, "c"}, {8, cluster.Client, "c"}, {9, cluster.Proposer, "p"},
	{10, cluster.Acceptor, "s"}, {11, cluster.Learner, "s"}, {12, cluster.Learner, "t"},
	{13, cluster.Proposer, "q"}, {14, cluster.Learner, "q"}, {15, cluster.Proposer, "r"},
	{16, cluster.Proposer, "r"},
	{17, cluster.Acceptor, "x"}, {18, cluster.Acceptor, "y"}, {60, cluster.Learner, "z"},
}

// endpointWays are the ways to each endpoint. Port 0 is the NIC; the others are rings to processes
// of the same host ("m", "s" and "t"). "x" and "y" share a MAC. "a", "b", "pt", "q" and "z" receive
// multicast.
var endpointWays = map[string]Way{
	"a": {Peer: 0, Multicast: true}, "b": {Peer: 1, Multicast: true},
	"l": {Peer: 2, Multicast: true}, "q": {Peer: 5, Multicast: true},
	"z": {Peer: 8, Multicast: true},
	"c": {Peer: 3}, "p": {Peer: 4}, "r": {Peer: 6}, "x": {Peer: 7}, "y": {Peer: 7},
	"m": {Port: 1, Forward: true}, "s": {Port: 1, Forward: true}, "t": {Port: 2, Forward: true},
}

const multicastPeer dataplane.Peer = 9

func nodes(ids ...paxos.NodeID) []paxos.NodeID { return ids }

func accept(instance paxos.Instance) paxos.Message {
	return paxos.Message{Kind: wire.KindAccept, Ballot: wire.MakeBallot(1, 4), Instance: instance}
}

// sent returns the frames that left through a port since the last call, sorted: by which peer, for
// whom, and what.
func (m *process) sent(port int) (frames []string) {
	m.t.Helper()
	p := m.ports[port]
	for i, b := range p.Sent {
		h, rest, drop := m.parse(b)
		text := fmt.Sprintf("peer %d for %s:", p.Peers[i], idsOf(h.Nodes()))
		for len(rest) > 0 && drop == paxos.DropNone {
			var got paxos.Message
			rest, drop = paxos.Decode(rest, &got)
			if drop == paxos.DropNone && got.Kind != wire.KindAck {
				text += fmt.Sprintf(" %v %d", got.Kind, got.Instance)
			}
		}
		if drop != paxos.DropNone {
			m.t.Fatalf("a frame that this process sent is dropped: %v", drop)
		}
		frames = append(frames, text)
	}
	p.Sent, p.Peers = nil, nil
	slices.Sort(frames)
	return frames
}

func idsOf(set paxos.NodeSet) string {
	var words []string
	for ; set != 0; set &= set - 1 {
		words = append(words, fmt.Sprint(set.Least()))
	}
	return strings.Join(words, "+")
}

// expect compares the frames that left through a port.
func (m *process) expect(what string, port int, want ...string) {
	m.t.Helper()
	if got := m.sent(port); !slices.Equal(got, want) {
		m.t.Errorf("%s: by port %d left\n\t%q\nwant\n\t%q", what, port, got, want)
	}
}

// noLeaks checks that every frame of a port is free or in port.empty.
func (m *process) noLeaks() {
	m.t.Helper()
	for i, pt := range m.Transport.ports {
		if m.ports[i].Out != len(pt.empty) {
			m.t.Errorf("port %d misses %d frames, %d are in stock", i, m.ports[i].Out,
				len(pt.empty))
		}
	}
}

func setOfNodes(ids ...paxos.NodeID) (s paxos.NodeSet) {
	for _, id := range ids {
		s |= paxos.SetOf(id)
	}
	return s
}

// process is the transport of an endpoint of that cluster. A test is its node.
type process struct {
	*Transport
	t       *testing.T
	ports   []*fakeport.Port
	file    *cluster.File
	got     []Input // since the last call of inbox
	notices []paxos.EventKind
	resumed int // calls of Config.Resume
}

// The senders of the process "m".
const (
	proposer4 = iota
	acceptor5
)

const voteDelay = 50_000

// configOf returns the configuration of an endpoint, without ports and routes.
func configOf(f *cluster.File, e cluster.Endpoint) Config {
	c := Config{File: f, Incarnation: 1, Ways: map[string]Way{}, MTU: fakeport.MTU, Now: 1,
		Draw: rand.New(rand.NewPCG(1, 2)).Uint64, QueueBytes: 1 << 20, Links: new(link.Table),
		Counters: new(control.Counters), Notice: func(paxos.Event) {}, Resume: func() {},
		Superseded: func() {}, Standing: func() Standing { return Standing{} },
		Duplicate: func(Duplicate) {}, Resumed: func(paxos.NodeID, paxos.Time) {},
		Logs: new(fakeLogs)}
	for _, n := range e.Nodes {
		c.Nodes = append(c.Nodes, n.ID)
	}
	return c
}

func newProcess(t *testing.T, endpoint string, change func(f *cluster.File, c *Config)) *process {
	t.Helper()
	f := cluster.New()
	f.Cluster = 7
	f.Transport = cluster.TransportMem
	f.Multicast = true
	for _, r := range manyNodes {
		n := cluster.NewNode(r.id, r.roles)
		n.Endpoint = r.endpoint
		f.Nodes = append(f.Nodes, n)
	}
	m, all := &process{t: t, file: f}, f.Endpoints()
	isLocal := func(e cluster.Endpoint) bool { return e.Nodes[0].Endpoint == endpoint }
	c := configOf(f, all[slices.IndexFunc(all, isLocal)])
	for _, e := range slices.DeleteFunc(all, isLocal) {
		c.Ways[e.Key] = endpointWays[e.Nodes[0].Endpoint]
	}
	for i := range 3 {
		m.ports = append(m.ports, &fakeport.Port{})
		c.Ports = append(c.Ports, m.ports[i])
	}
	c.Multicast, c.Resume = map[int]dataplane.Peer{0: multicastPeer}, func() { m.resumed++ }
	c.Notice = func(e paxos.Event) { m.notices = append(m.notices, e.Kind) }
	if change != nil {
		change(f, &c)
	}
	if err := f.Validate(); err != nil {
		t.Fatal(err)
	}
	m.Transport = New(c)
	return m
}

// say sends each message to each of the nodes, as a node does.
func (m *process) say(sender int, to []paxos.NodeID, messages ...paxos.Message) {
	for _, what := range messages {
		if m.SharesFrames() && len(to) > 1 {
			m.SendMany(sender, &what, setOfNodes(to...))
			continue
		}
		for _, what.To = range to {
			m.Send(sender, &what)
		}
	}
}

func (m *process) parse(frame []byte) (paxos.FrameHeader, []byte, paxos.Drop) {
	return paxos.ParseFrame(frame, m.id.cluster, m.id.group)
}

// header returns the header of a frame of node 9 to several nodes.
func (m *process) header(set paxos.NodeSet) paxos.FrameHeader {
	h := paxos.FrameHeader{Cluster: m.id.cluster, Incarnation: 9, Group: m.id.group, Sender: 9,
		Seat: paxos.FirstEpoch, Settings: m.id.settings}
	h.SetNodes(set)
	return h
}

// frame returns a frame of node 9 to several nodes.
func (m *process) frame(set paxos.NodeSet, messages ...paxos.Message) []byte {
	return frameOf(m.header(set), messages...)
}

func frameOf(h paxos.FrameHeader, messages ...paxos.Message) []byte {
	b := make([]byte, 2*fakeport.MTU)
	var w paxos.FrameWriter
	w.Start(b, h)
	for i := range messages {
		w.Append(&messages[i])
	}
	return b[:w.Finish()]
}

// pull reads frames from a peer of a port.
func (m *process) pull(port int, from dataplane.Peer, frames ...[]byte) {
	p, pt := m.ports[port], m.Transport.ports[port]
	for p.In, p.From = frames, from; len(p.In) > 0; pt.received = 0 {
		m.got = append(m.got, messagesAt(m.Transport, port)...)
		p.Free(pt.rx[:pt.received])
	}
}

// messagesAt returns the messages in the next burst of a port.
func messagesAt(t *Transport, port int) (got []Input) {
	var in Input
	for range t.Poll(port) {
		for kind := t.NextFrame(&in); kind == Messages && t.NextMessage(&in.Message); {
			got = append(got, in)
		}
	}
	return got
}

// receive reads a frame from the address of node 9, and transmits what is forwarded.
func (m *process) receive(frame []byte) {
	m.pull(0, endpointWays["p"].Peer, frame)
	for _, pt := range m.Transport.ports {
		m.transmit(pt)
	}
}

// inbox returns the messages that arrived since the last call, with the local nodes they are for.
func (m *process) inbox() (got []string) {
	for _, in := range m.got {
		got = append(got,
			fmt.Sprintf("%s: %v %d", idsOf(in.To&m.here), in.Message.Kind, in.Message.Instance))
	}
	m.got = nil
	return got
}

func (m *process) status() *control.Status {
	s := &control.Status{}
	m.ReadStatus(s, m.file.Endpoints(), m.now)
	return s
}
