//go:build system || long

package bench

import (
	"encoding/binary"
	"slices"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

func vote(from paxos.NodeID, i paxos.Instance) []paxos.Message {
	entry := make([]byte, 16) // WIRE.md, Accepted: first instance, count
	binary.LittleEndian.PutUint64(entry, uint64(i))
	binary.LittleEndian.PutUint32(entry[8:], 1)
	return []paxos.Message{{Kind: paxos.KindAccepted, From: from, Data: entry}}
}

// tracedCluster has the acceptors 1 to 3, the leader 4, the learner 5 and the client 9. Their
// clocks are hours apart.
type tracedCluster map[paxos.NodeID]*StageNotes

func clockOf(id paxos.NodeID, us int64) paxos.Time { return int64(id%4+1)*3600e9 + us*1000 }

func (c tracedCluster) step(id paxos.NodeID, role cluster.Roles, us int64,
	in, out []paxos.Message) {
	if c[id] == nil {
		c[id], _ = NewStageNotes(1, 2)
	}
	now := clockOf(id, us)
	c[id].Observe(&Step{Began: now, Ended: now, Node: id, Role: role, In: in,
		Out: &paxos.Outbox{Now: out}, Held: true})
}

// pass sends a value at some microseconds, of which only the last sending arrives in time. Each
// hop takes 10 µs, the leader 3 and the learner 7. Acceptor 2 completes the quorum.
func (c tracedCluster) pass(sequence uint64, diskUs int64, sentUs ...int64) {
	const client, hop = 0xabc, 10
	batch, i := stageBatch(client, sequence), paxos.Instance(sequence)
	submit := []paxos.Message{{Kind: paxos.KindSubmit, Data: batch}}
	accepts := []paxos.Message{accept(i, 1, batch)}
	for _, us := range sentUs {
		c.step(9, cluster.Client, us, nil, submit)
	}
	us := sentUs[len(sentUs)-1] + hop
	c.step(4, cluster.Proposer, us, submit, nil)
	c.step(4, cluster.Proposer, us+3, nil, accepts)
	us += 3 + hop
	c.step(5, cluster.Learner, us, accepts, nil)
	for k, tookUs := range []int64{1, diskUs, diskUs + 2} {
		id := paxos.NodeID(k + 1)
		c.step(id, cluster.Acceptor, us, accepts, nil)
		c.step(id, cluster.Acceptor, us+1, accepts, nil) // a repetition
		c[id].Voted(clockOf(id, us+tookUs), id, vote(id, i))
		c.step(5, cluster.Learner, us+tookUs+hop, vote(id, i), nil)
	}
	us += diskUs + hop + 7
	reply := []paxos.Message{{Kind: paxos.KindReply, From: 5,
		Data: stageReply(client, sequence, 1, paxos.StatusDelivered)}}
	c.step(5, cluster.Learner, us, nil, reply)
	c.step(9, cluster.Client, us+hop, reply, nil)
}

func (c tracedCluster) breakDown(servers ...paxos.NodeID) *Breakdown {
	return BreakDown(c[9].Notes(), clockOf(9, 1e4), func(query []byte) (all []StageNote) {
		for _, id := range servers {
			all = slices.Concat(all, AnswerQuery(c[id].Notes(), query))
		}
		return all
	})
}

func TestBreakdownNeedsNoCommonClock(t *testing.T) {
	usual := Parts{Values: 10, TotalUs: 150, WireUs: 40, LeaderUs: 3, DiskUs: 100, LearnerUs: 7}
	for name, c := range map[string]struct {
		diskUs  int64
		sentUs  []int64
		servers []paxos.NodeID
		want    Parts
	}{
		"a slow disk": {5000, []int64{2e6}, []paxos.NodeID{1, 2, 3, 4, 5},
			Parts{Values: 1, TotalUs: 5050, WireUs: 40, LeaderUs: 3, DiskUs: 5000, LearnerUs: 7}},
		"a lost frame": {100, []int64{2e6, 2e6 + 900}, []paxos.NodeID{1, 2, 3, 4, 5},
			Parts{Values: 1, TotalUs: 1050, ResendUs: 900, WireUs: 40, LeaderUs: 3, DiskUs: 100,
				LearnerUs: 7}},
		"a dead acceptor": {5000, []int64{2e6}, []paxos.NodeID{1, 3, 4, 5},
			Parts{Values: 1, TotalUs: 5050, LeaderUs: 3, LearnerUs: 7, UnknownUs: 5040}},
	} {
		traced := tracedCluster{}
		traced.pass(1, 9000, 0) // of the warm-up
		for k := range int64(99) {
			traced.pass(uint64(k+2), 100, 1e4*(k+1))
		}
		traced.pass(200, c.diskUs, c.sentUs...)
		b := traced.breakDown(c.servers...)
		if b.Samples != 100 || b.Slowest != c.want {
			t.Errorf("%s: the slowest of %d has %+v, want %+v", name, b.Samples, b.Slowest, c.want)
		}
		if c.want.UnknownUs == 0 && b.Median != usual {
			t.Errorf("%s: the median has %+v, want %+v", name, b.Median, usual)
		}
	}
}

func TestBreakdownBeginsWhenAValueWasDue(t *testing.T) {
	traced := tracedCluster{}
	traced.step(9, cluster.Client, 0, nil, nil)
	traced[9].due(valueID{0xabc, 1}, clockOf(9, 2e4-600))
	traced.pass(1, 100, 2e4)
	if p := traced.breakDown(1, 2, 3, 4, 5).Slowest; p.TotalUs != 750 || p.LateUs != 600 {
		t.Errorf("%+v", p)
	}
}

func TestAnyQueryGetsABoundedAnswer(t *testing.T) {
	notes := slices.Repeat([]StageNote{{HeldNs: 1}}, stageRing)
	for _, size := range []int{0, 15, 16, 17, 9000} {
		if n := len(AnswerQuery(notes, make([]byte, size))); n != min(size/16, 1)*maxAnswer {
			t.Errorf("a query of %d bytes gets %d notes", size, n)
		}
	}
}
