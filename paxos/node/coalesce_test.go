package node

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/thrifty"
	"wirepaxos/paxos/internal/core/wire"
)

// newReplicaRig is replica 1 of three, on a loop that sleeps. Client 4 is elsewhere.
func newReplicaRig(t *testing.T) *rig {
	f := cluster.New()
	f.Transport = cluster.TransportMem
	f.Window = 1 << 12
	f.ValueBytes = 1 << 20
	for id, endpoint := range []string{"a", "b", "c", "client"} {
		n := cluster.NewNode(uint16(id+1), cluster.Replica)
		if endpoint == "client" {
			n.Roles = cluster.Client
		}
		n.Endpoint = endpoint
		f.Nodes = append(f.Nodes, n)
	}
	if err := f.Validate(); err != nil {
		t.Fatal(err)
	}
	return newRig(t, f, "a", func(s *Spec) { s.Idle = cluster.IdleBlock })
}

// say sends a message of this node's proposer or acceptor to the other replicas, and returns to
// which it left at once.
func (r *rig) say(m paxos.Message) (left string) {
	r.t.Helper()
	for _, p := range r.ports {
		p.Sent = nil
	}
	s := r.roleOf(1, cluster.Proposer)
	list := []paxos.Message{m, m}
	list[0].To, list[1].To = 2, 3
	r.now += 1000
	r.node.setNow(r.now)
	r.node.send(s, list)
	r.node.net.Flush()
	for _, at := range []string{"b", "c"} {
		if r.kinds(at)[m.Kind] > 0 {
			left += at
		}
	}
	return left
}

func (r *rig) hear(from paxos.NodeID, m paxos.Message) {
	r.t.Helper()
	r.receive([]string{2: "b", 3: "c", 4: "client"}[from], r.frame(from, 1, m))
}

func TestWhoHearsAtOnce(t *testing.T) {
	r := newReplicaRig(t)
	ballot := wire.MakeBallot(1, 1)
	accept := paxos.Message{Kind: wire.KindAccept, Ballot: ballot}
	vote := paxos.Message{Kind: wire.KindAccepted, Ballot: ballot}
	submit := paxos.Message{Kind: wire.KindSubmit, Leader: 1}
	expect := func(when string, m paxos.Message, want string) {
		t.Helper()
		if left := r.say(m); left != want {
			t.Errorf("%s: a %v left at once for %q, want %q", when, m.Kind, left, want)
		}
		r.now += sleepCoalesceDelay
		r.cycle() // sends the delayed messages
	}

	expect("nobody has voted", accept, "bc")
	r.hear(3, vote)
	expect("the other one is a majority", accept, "c")
	r.hear(2, vote)
	expect("both have voted", accept, "b")
	expect("both have voted", vote, "b")
	expect("anything else", paxos.Message{Kind: wire.KindHeartbeat, Ballot: ballot}, "bc")

	r.node.links[2] = &link.State{RTT: 80_000_000}
	expect("2 is far", accept, "c")
	r.node.links[2] = &link.State{Window: 1000, InFlight: 1000}
	expect("the link to 2 is full", accept, "c")
	r.node.links[2] = nil

	submit.Leader = 3
	r.hear(4, submit)
	expect("a client waits for the answer of 3", accept, "c")
	submit.Leader = 0
	r.hear(4, submit)
	expect("nobody knows who answers a client", accept, "bc")
	r.now += thrifty.Recent
	r.hear(3, vote)
	expect("2 is silent", accept, "c")

	other := paxos.Message{Kind: wire.KindAccepted, Ballot: wire.MakeBallot(2, 2)}
	expect("a vote for 2", other, "b")
}

// Delayed messages are sent together by their deadline, or at shutdown.
func TestPatienceEnds(t *testing.T) {
	r := newReplicaRig(t)
	r.hear(2, paxos.Message{Kind: wire.KindAccepted, Ballot: wire.MakeBallot(1, 1)})
	accept := paxos.Message{Kind: wire.KindAccept, Ballot: wire.MakeBallot(1, 1)}
	for range 2 {
		if left := r.say(accept); left != "b" {
			t.Fatalf("it left at once for %q", left)
		}
	}
	if due := r.node.Deadline(); due > r.now+sleepCoalesceDelay {
		t.Errorf("it is due %d ns from now, want at most %d", due-r.now, sleepCoalesceDelay)
	}
	r.now += sleepCoalesceDelay
	r.cycle()
	if n := r.kinds("c")[wire.KindAccept]; n != 2 || len(r.ports["c"].Sent) != 1 {
		t.Errorf("%d proposals left in %d frames, want 2 in one", n, len(r.ports["c"].Sent))
	}
	r.say(accept)
	r.node.Leave()
	if n := r.kinds("c")[wire.KindAccept]; n != 1 {
		t.Errorf("%d proposals left at the end, want 1", n)
	}
}

// A learner may hear of an instance whose Accept the leader holds back. That is no loss.
func TestLearnerWaitsForWhatIsHeldBack(t *testing.T) {
	r := newReplicaRig(t)
	r.cycle()
	r.hear(2, paxos.Message{Kind: wire.KindOK}) // it tells a round trip
	r.hear(2, paxos.Message{Kind: wire.KindHeartbeat, Ballot: wire.MakeBallot(1, 2), High: 1})
	for _, asks := range []bool{false, true} {
		r.now += sleepCoalesceDelay * 3 / 4
		r.cycle()
		if n := r.kinds("b")[wire.KindRepeat]; (n > 0) != asks {
			t.Errorf("it asked %d times; should it have: %v", n, asks)
		}
	}
}
