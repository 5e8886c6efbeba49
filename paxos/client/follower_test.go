package client

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

// newReplicaRig returns a client of replicas 1 to 3, which uses the first. rtts are the round trips
// to them; -1: the replica is on this host.
func newReplicaRig(t *testing.T, rtts ...paxos.Time) *rig {
	return newRig(t, func(c *Config) {
		c.Proposers, c.Learners = []paxos.NodeID{1, 2, 3}, []paxos.NodeID{1, 2, 3}
		c.Replicas, c.Links = 0b1110, &link.Table{}
		for i, rtt := range rtts {
			if rtt >= 0 {
				c.Links[i+1] = &link.State{RTT: rtt, Recent: rtt}
			}
		}
	})
}

// roundTrip has a value answered under leader 1, and returns who gets a brief registration then.
func (r *rig) roundTrip(latency paxos.Time) (asked paxos.NodeSet) {
	_, sequence := r.c.Next(0)
	r.step("a")
	r.now += latency
	r.reply(r.c.Learner(), sequence, 1, paxos.StatusDelivered)
	r.in[0].Leader, r.in[0].Instance = 1, 10
	r.step()
	for _, m := range r.sent(wire.KindHi) {
		if m.Flags&wire.FlagLast != 0 {
			asked |= paxos.SetOf(m.To)
		}
	}
	return asked
}

func (r *rig) candidate(from, leader paxos.NodeID, watermark paxos.Instance) {
	r.ok(from)
	r.in[0].Leader, r.in[0].Low = leader, watermark
	r.step()
}

func TestWhichFollowerAnswers(t *testing.T) {
	for name, c := range map[string]struct {
		toLeader, toFollower, latency paxos.Time
		leader                        paxos.NodeID
		watermark                     paxos.Instance
		want                          paxos.NodeID
	}{
		"on a LAN":             {20e3, 90e3, 50e3, 1, 10, 2},
		"all equally far":      {30e6, 31e6, 60e6, 1, 10, 2},
		"all on this host":     {-1, -1, 5e3, 1, 10, 2},
		"behind":               {20e3, 20e3, 50e3, 1, 9, 1},
		"under another leader": {20e3, 20e3, 50e3, 3, 10, 1},
		"farther":              {20e3, 900e3, 5e6, 1, 10, 1},
		"far from the quorum":  {30e6, 30e6, 31e6, 1, 10, 1},
		"not measured":         {20e3, 0, 50e3, 1, 10, 1},
		"leader on this host":  {-1, 20e3, 50e3, 1, 10, 1},
	} {
		r := newReplicaRig(t, c.toLeader, c.toFollower)
		r.roundTrip(c.latency)
		r.candidate(2, c.leader, c.watermark)
		if r.c.Learner() != c.want {
			t.Errorf("%s: learner %d answers, want %d", name, r.c.Learner(), c.want)
		}
	}
}

func TestSlowFollowerIsLeft(t *testing.T) {
	r := newReplicaRig(t, 20e3, 20e3, 20e3)
	r.roundTrip(50e3)
	r.candidate(2, 1, 10)
	hi := r.sent(wire.KindHi)
	if len(hi) != 2 || hi[0].To != 1 || hi[0].LeaseMs != 17 || hi[1].LeaseMs != 800 {
		t.Fatalf("want a brief lease at the leader and a whole one at the follower: %+v", hi)
	}
	r.candidate(3, 1, 10)
	for range 100 {
		if r.roundTrip(1e6) != 0 || r.c.Learner() != 2 {
			t.Fatal("the client does not stay with the first follower that answered")
		}
	}
	r.roundTrip(10 * rigRetry)
	r.candidate(1, 1, 10)
	if r.c.Learner() != 1 {
		t.Errorf("learner %d answers, want the leader", r.c.Learner())
	}
}

func TestSearchBacksOff(t *testing.T) {
	r, searches := newReplicaRig(t), 0
	for range 1000 {
		searches += r.roundTrip(rigRetry/2).Len() / 2
	}
	if searches != 9 {
		t.Errorf("dead followers were asked %d times in 500 retry times, want 9", searches)
	}
}
