package transfer

import (
	"slices"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

const (
	ms    = paxos.Time(1e6)
	part  = 1024
	token = 7
)

// rig is the Transfer of learner 5, with links to learners 1 and 2. Its disk never finishes.
type rig struct {
	*Transfer
	l     *paxos.Learner
	links link.Table
	at    paxos.Time
	out   *paxos.Outbox
}

func newRig(toOthers link.State) *rig {
	r := &rig{at: 1000 * ms, out: paxos.NewOutbox()}
	second := toOthers
	r.links[1], r.links[2] = &toOthers, &second
	members := paxos.Members{Acceptors: []paxos.NodeID{1}, Proposers: []paxos.NodeID{1, 2}}
	r.l = paxos.NewLearner(paxos.LearnerConfig{ID: 5, Members: members, Window: 16,
		ValueBytes: 1 << 14, MTU: 536, Sessions: 4, Lease: 2000 * ms, Retry: 10 * ms}, 0)
	r.Transfer = New(Config{Learner: 5, Others: []paxos.NodeID{1, 2}, MTU: 1472, Retry: 10 * ms,
		Lease: 2000 * ms, Links: &r.links, Start: func(*wal.Work) {}})
	r.sender.part = part
	return r
}

// step lets time pass, and returns what the next step sends.
func (r *rig) step(after paxos.Time, in ...paxos.Message) []paxos.Message {
	r.at += after
	r.out.Reset()
	r.Step(r.at, r.l, in, r.out, Disk{Saved: true})
	return slices.Clone(r.out.Now)
}

// newReceiver returns a rig that has asked learner 2 for a snapshot.
func newReceiver(t *testing.T, toOthers link.State) *rig {
	r := newRig(toOthers)
	r.l.Quarantine()
	r.step(0)
	if asks := r.step(10 * ms); len(asks) != 1 || asks[0].To != 2 {
		t.Fatalf("it sends %v, want a question to learner 2", asks)
	}
	return r
}

func partAt(offset int) paxos.Message {
	return paxos.Message{Kind: wire.KindStatePart, From: 2, Instance: 9, Token: token,
		Sequence: uint64(offset), Data: make([]byte, part)}
}

// The window slides before all of it has come. It asks for no byte twice until the link has had its
// time, and then only for the missing ones.
func TestWindowSlides(t *testing.T) {
	r := newReceiver(t, link.State{RTT: 30 * ms, PTO: 31 * ms, Window: 1 << 20, PeerRepeats: true})
	const lost = 100 * part
	asked := uint64(minWindow)
	for offset := 0; uint64(offset) < asked; offset += part {
		if offset == lost {
			continue
		}
		for _, m := range r.step(ms/10, partAt(offset)) {
			ranDry := offset < lost && asked <= uint64(offset+part)
			if m.Sequence != asked || ranDry {
				t.Fatalf("at offset %d it asks from %d on, after %d", offset, m.Sequence, asked)
			}
			asked += uint64(m.Total)
		}
		if offset == 5*lost {
			break
		}
	}
	if asks := r.step(92 * ms); len(asks) > 0 {
		t.Fatalf("it asks for %v while the link repeats", asks)
	}
	asks := r.step(ms)
	if len(asks) == 0 || asks[0].Sequence != lost || asks[0].Total != part {
		t.Errorf("it asks for %v, want the lost part", asks)
	}
}

// A slow link keeps the window small: the sender serves other learners in the same queue.
func TestWindowFollowsTheRate(t *testing.T) {
	r := newReceiver(t, link.State{RTT: 2 * ms, PTO: 3 * ms, Window: 1 << 20})
	for i := range 500 {
		r.step(ms, partAt(i*part))
	}
	if w := r.receiver.in.window; w > 2*minLinkedWindow {
		t.Errorf("the window has %d bytes at 1 MB/s", w)
	}
}

// The end of the file counts when a part before it comes later.
func TestLastPartOvertakes(t *testing.T) {
	r := newReceiver(t, link.State{})
	last := partAt(part)
	last.Flags = wire.FlagLast
	if r.step(0, last, partAt(0)); !r.receiver.in.last {
		t.Error("it waits for more")
	}
}

func TestLateOfferCounts(t *testing.T) {
	r := newReceiver(t, link.State{})
	for r.step(10 * ms)[0].To == 2 {
	}
	if asks := r.step(0, partAt(0)); len(asks) != 1 || asks[0].To != 2 || asks[0].Token != token {
		t.Errorf("it sends %v, want a question for more of the offer", asks)
	}
}

func TestOnlyLearnerAsksNobody(t *testing.T) {
	r := newRig(link.State{})
	r.receiver.others = nil
	r.l.Quarantine()
	for range 30 {
		if asks := r.step(ms); len(asks) > 0 {
			t.Fatalf("it sends %v", asks)
		}
	}
}

// The learner is behind before it knows the leader.
func TestLeaderIsNotAskedFirst(t *testing.T) {
	for leader := paxos.NodeID(1); leader <= 2; leader++ {
		r := newRig(link.State{})
		r.l.Quarantine()
		asks := r.step(0)
		r.l.Step(r.at, []paxos.Message{{Kind: wire.KindHeartbeat, From: leader,
			Ballot: wire.MakeBallot(1, leader)}}, r.out)
		if asks = append(asks, r.step(10*ms)...); len(asks) != 1 || asks[0].To == leader {
			t.Errorf("with leader %d it sends %v", leader, asks)
		}
	}
}

// newGiver returns a rig that has read six parts for each of the others.
func newGiver(toOthers link.State) *rig {
	r := newRig(toOthers)
	o := &snapshot{token: token, position: 9, askedAt: r.at,
		reading: []request{{to: 1, n: 6 * part}, {to: 2, n: 6 * part}}}
	for i := range o.reading {
		o.answers = append(o.answers, answer{request: &o.reading[i], data: make([]byte, 6*part)})
	}
	r.sender.snapshot = o
	return r
}

func receivers(sent []paxos.Message) (to []paxos.NodeID) {
	for _, m := range sent {
		to = append(to, m.To)
	}
	return to
}

// A full link holds back its own parts only, and a silent one nothing.
func TestGiverLeavesAReserve(t *testing.T) {
	r := newGiver(link.State{RTT: 32 * ms, Window: 32 * part})
	r.links[1].InFlight = 26 * part
	if to := receivers(r.step(0)); !slices.Equal(to, []paxos.NodeID{1, 1, 2, 2, 2, 2, 2, 2}) {
		t.Errorf("parts go to %v", to)
	}
	r.links[1].InFlight = 28 * part
	if sent := r.step(0); len(sent) > 0 || r.sender.due(r.at) != r.at+2*ms {
		t.Errorf("%d parts use the reserve; due in %d ns", len(sent), r.sender.due(r.at)-r.at)
	}
	r.links[1].Silent = true
	if sent := r.step(0); len(sent) > 0 || len(r.sender.snapshot.answers) > 0 {
		t.Errorf("%d parts go to a silent learner, or wait for it", len(sent))
	}
}

func TestGiverAnswersOnceWhatWaits(t *testing.T) {
	r := newGiver(link.State{Window: 32 * part, InFlight: 32 * part})
	ask := paxos.Message{Kind: wire.KindStateAsk, From: 1, Token: token, Total: part}
	if r.step(0, ask); len(r.sender.snapshot.requests) != 0 {
		t.Error("it queues a question for bytes that wait")
	}
	r.links[1].InFlight = 0
	r.step(0)
	if r.step(0, ask); len(r.sender.snapshot.requests) != 1 {
		t.Error("it ignores a question for bytes that were sent")
	}
}
