package node

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/node/internal/fakeport"
)

// lonePath is three replicas in memory and a client, on loops that spin. A test moves a value from
// hop to hop, and reads what each cycle did in which order.
type lonePath struct {
	idleSource
	nodes  [5]*Node       // by place: 1 leads, 2 answers the client, and 4 is the client
	ports  [5]*tracedPort // by id
	now    paxos.Time
	wanted int // values that the client has yet to submit
	trace  []string
}

// tracedPort delivers at each flush, and records the messages of values. Its peers are node ids.
type tracedPort struct {
	fakeport.Port
	path    *lonePath
	id      dataplane.Peer
	place   int
	senders []dataplane.Peer // of In
}

func (p *tracedPort) RxBurst(frames []dataplane.Frame) int {
	n := p.Port.RxBurst(frames)
	for i := range n {
		frames[i].Peer = p.senders[i]
	}
	p.senders = p.senders[n:]
	return n
}

func (p *tracedPort) Flush() {
	var sent []string
	for i, frame := range p.Sent {
		to := p.path.ports[p.Peers[i]]
		to.In, to.senders = append(to.In, frame), append(to.senders, p.id)
		for _, rest, _ := p.path.nodes[p.id].parse(frame); len(rest) > 0; {
			var m paxos.Message
			rest, _ = paxos.Decode(rest, &m)
			if m.Kind != wire.KindAck && m.Kind != wire.KindHi {
				sent = append(sent, fmt.Sprintf("%v>%d", m.Kind, to.place))
			}
		}
	}
	p.Port.Flush()
	p.Sent, p.Peers = nil, nil
	if sent != nil {
		p.path.trace = append(p.path.trace, fmt.Sprint(sent))
	}
}

func (p *lonePath) Fill(_ paxos.Time, c *client.Client) {
	for p.wanted > 0 && c.Submit(0, []byte("value")) {
		p.wanted--
	}
}

// newLonePath returns a cluster in which a follower answers the client.
func newLonePath(t *testing.T, change func(*Config)) *lonePath {
	tier.OneGoroutine(t)
	f := cluster.New()
	f.Transport = cluster.TransportMem
	f.Window = 1 << 10
	f.ValueBytes = 1 << 20
	for i, roles := range []cluster.Roles{cluster.Replica, cluster.Replica, cluster.Replica,
		cluster.Client} {
		n := cluster.NewNode(uint16(i+1), roles)
		n.Endpoint = fmt.Sprint(n.ID)
		f.Nodes = append(f.Nodes, n)
	}
	p := &lonePath{now: 1e9, wanted: 20}
	dir := t.TempDir()
	random := rand.New(rand.NewPCG(1, 2))
	for _, node := range f.Nodes {
		p.ports[node.ID] = &tracedPort{path: p, id: dataplane.Peer(node.ID)}
		c := Config{
			Spec: Spec{File: f, Nodes: []uint16{node.ID},
				Client:  &ClientSpec{Sessions: 1, Outstanding: 2, MaxValue: 64, Source: p},
				Observe: func(s Stepped) { p.trace = append(p.trace, s.Role.String()) }},
			Ports: []dataplane.Port{p.ports[node.ID]}, Ways: map[string]Way{},
			MTU: fakeport.MTU, oneProgram: true, Now: p.now, Draw: random.Uint64,
			WriteState: atOnce, Sizes: UsualSizes(), Memory: offHeap(t),
			VoteDelay: spinVoteDelay, Notify: func(Notice) {},
			State: func(id uint16) (*statedir.State, error) {
				return statedir.OpenState(dir, f.Cluster, f.Group, id)
			},
		}
		for _, e := range f.Endpoints() {
			if id := e.Nodes[0].ID; id != node.ID {
				c.Ways[e.Key] = Way{Peer: dataplane.Peer(id)}
			}
		}
		change(&c)
		var err error
		if p.nodes[node.ID], err = New(c); err != nil {
			t.Fatal(err)
		}
	}
	for rest := 20; rest > 0 && p.now < 10e9; p.now += spinVoteDelay {
		p.settle()
		if p.wanted == 0 {
			rest--
		}
	}
	p.settle()
	c, byID := p.nodes[4].roles.clients[0], p.nodes
	if c.Proposer() == c.Learner() {
		t.Fatal("the leader answers")
	}
	other := 1 + 2 + 3 - c.Proposer() - c.Learner()
	for i, id := range []paxos.NodeID{c.Proposer(), c.Learner(), other, 4} {
		p.nodes[i+1], p.ports[id].place = byID[id], i+1
	}
	return p
}

// settle runs all nodes while the time stands still.
func (p *lonePath) settle() {
	for i := range 16 {
		p.cycle(1 + i%4)
	}
}

// cycle returns the steps and flushes of a node's next cycle.
func (p *lonePath) cycle(place int) string {
	p.trace = nil
	p.nodes[place].Cycle(p.now)
	return strings.Join(p.trace, " ")
}

func (p *lonePath) submit() {
	p.wanted++
	p.nodes[4].Prompt()
	p.cycle(4)
}

// What a lone value waits for leaves before all else, and six packets answer it.
func TestLoneValueLeavesFirst(t *testing.T) {
	p := newLonePath(t, func(*Config) {})
	p.submit()
	for i, want := range []string{
		"proposer acceptor [accept>2 accepted>2] learner proposer [accept>3 accepted>3]",
		"acceptor learner [reply>4] proposer [accepted>1]",
	} {
		if got := p.cycle(i + 1); got != want {
			t.Errorf("node %d:\n got %s\nwant %s", i+1, got, want)
		}
	}
	p.settle()
	p.now += spinVoteDelay
	if got := p.cycle(2); !strings.Contains(got, "accepted>3") {
		t.Errorf("the other follower does not get the vote later: %s", got)
	}
}

// The leader may need the vote of a follower that answers no client.
func TestVoteLeavesBeforeDelivery(t *testing.T) {
	p := newLonePath(t, func(*Config) {})
	for end := p.now + 50e6; p.now < end; p.now += 1e6 { // its brief registration ends
		p.settle()
	}
	p.settle()
	p.submit()
	p.cycle(1)
	if got := p.cycle(3); !strings.HasPrefix(got, "acceptor [accepted>1") {
		t.Errorf("got %s", got)
	}
}

// A cycle flushes once, at its end, if it has a backlog or its loop does not spin.
func TestOneFlushUnderLoad(t *testing.T) {
	for values, change := range map[int]func(*Config){
		1: func(c *Config) { c.VoteDelay = 0 },
		2: func(*Config) {},
	} {
		p := newLonePath(t, change)
		for range values {
			p.submit()
		}
		port := p.ports[p.nodes[1].here.Least()]
		before := port.Flushes
		got := p.cycle(1)
		if !strings.HasPrefix(got, "proposer acceptor learner proposer [") ||
			port.Flushes > before+1 {
			t.Errorf("%d frames: %s", values, got)
		}
	}
}

// Messages that may wait keep their order, however many there are.
func TestPostponedKeepTheirOrder(t *testing.T) {
	p := newLonePath(t, func(*Config) {})
	n, to := p.nodes[1], p.nodes[3].here.Least()
	var list []paxos.Message
	var want, got []paxos.Instance
	for i := range paxos.Instance(3 * len(n.early.waiting)) {
		list, want = append(list, paxos.Message{Kind: wire.KindAccept, To: to, Instance: i,
			Ballot: wire.MakeBallot(1, 1)}), append(want, i)
	}
	n.early.later = paxos.SetOf(to)
	n.send(n.roles.proposers[0].localRole, list)
	p.cycle(1)
	p.nodes[3].receive(0)
	for _, m := range p.nodes[3].roles.acceptors[0].inbox {
		got = append(got, m.Instance)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the instances arrive as %v", got)
	}
}

// A vote carries the join epoch in which it was cast, also if it has waited.
func TestPostponedKeepTheirJoinEpoch(t *testing.T) {
	p := newLonePath(t, func(*Config) {})
	n, leader := p.nodes[2], p.nodes[1]
	a, to := n.roles.acceptors[0], leader.here.Least()
	castIn := a.Seat() + 1
	n.net.SetJoinEpoch(a.index, castIn)
	n.early.later = leader.here
	n.send(a.localRole, []paxos.Message{{Kind: wire.KindAccepted, To: to,
		Ballot: wire.MakeBallot(1, to)}})
	n.setJoinEpoch(a)
	p.cycle(2)
	leader.receive(0)
	if in := leader.roles.proposers[0].inbox; len(in) != 1 || in[0].FromSeat != castIn {
		t.Errorf("the leader gets %+v, want one vote of epoch %d", in, castIn)
	}
}

// A message points into its sender's outbox. So the receiver steps before the sender does again,
// also if a cycle runs out of passes and the next one brings work for the acceptor.
func TestLeftMessagesAreReadFirst(t *testing.T) {
	p := newLonePath(t, func(*Config) {})
	n := p.nodes[1]
	proposer, acceptor := n.roles.proposers[0].localRole, n.roles.acceptors[0].localRole
	give := func(s *localRole) { s.inbox = append(s.inbox, paxos.Message{}) }
	n.hooks.observe = func(s Stepped) { // the two answer each other without end
		switch s.Role {
		case cluster.Proposer:
			give(acceptor)
		case cluster.Acceptor:
			if len(proposer.inbox) > 0 {
				t.Error("the acceptor has overwritten a message that the proposer has not read")
			}
			give(proposer)
		}
	}
	give(proposer)
	p.cycle(1)
	give(acceptor)
	p.cycle(1)
}
