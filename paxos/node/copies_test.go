package node

import (
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// A learner tells proposers whether it can send snapshots of the application.
func TestHiTellsWhatALearnerHolds(t *testing.T) {
	deliver := func(paxos.NodeID, *paxos.Delivery) {}
	states := func(paxos.NodeID) State { return &diary{} }
	for name, c := range map[string]struct {
		change func(*Spec)
		want   uint8
	}{
		"no application": {nil, wire.FlagPlain},
		"no state":       {func(s *Spec) { s.Deliver = deliver }, wire.FlagPlain | wire.FlagLast},
		"gaps": {func(s *Spec) {
			s.Deliver = deliver
			s.States = states
			s.AllowGaps = true
		},
			wire.FlagPlain},
		"a replica": {func(s *Spec) { s.Deliver, s.States = deliver, states }, wire.FlagValues},
	} {
		r := newRig(t, rigFile(t), "l", c.change)
		r.cycle()
		var hi paxos.Message
		_, rest, _ := r.node.parse(r.ports["p"].Sent[0])
		if paxos.Decode(rest, &hi); hi.Kind != wire.KindHi || hi.Flags != c.want {
			t.Errorf("%s: %v with the flags %#x, want %#x", name, hi.Kind, hi.Flags, c.want)
		}
	}
}

// The leader warns if three learners are too few for two copies, because one of them is plain.
func TestStatusWarnsOfFewHolders(t *testing.T) {
	f := rigFile(t)
	f.Storage = cluster.StorageWAL
	for i := range f.Nodes {
		if n := &f.Nodes[i]; n.ID == uint16(acceptor1) {
			n.Roles |= cluster.Learner
		}
	}
	r := newRig(t, f, "p", nil)
	p := r.roleOf(proposer9, cluster.Proposer).owner.proposer
	answer := func(m paxos.Message) {
		r.receive("a", r.frame(acceptor1, proposer9, m))
		r.receive("b", r.frame(acceptor2, proposer9, m))
	}
	for r.kinds("a")[wire.KindProbe] == 0 {
		r.now += int64(f.Timing.Heartbeat)
		r.cycle()
	}
	answer(paxos.Message{Kind: wire.KindProbed, Sent: r.now})
	ballot, _ := p.Leading()
	answer(paxos.Message{Kind: wire.KindPromise, Flags: wire.FlagLast, Ballot: ballot})
	hi := paxos.Message{Kind: wire.KindHi, Flags: wire.FlagValues, LeaseMs: 1000}
	r.receive("a", r.frame(acceptor1, proposer9, hi))
	for _, hi.Flags = range []uint8{wire.FlagValues, wire.FlagPlain} {
		r.receive("l", r.frame(learner7, proposer9, hi))
		s, err := r.statusHere()
		if err != nil {
			t.Fatal(err)
		}
		told := strings.Join(s.Trouble, "\n")
		if strings.Contains(told, "only 2 of the learners") != (hi.Flags == wire.FlagPlain) {
			t.Errorf("after a Hi with the flags %#x it warns: %q", hi.Flags, told)
		}
	}
}
