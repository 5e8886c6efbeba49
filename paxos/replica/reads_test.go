package replica

import (
	"errors"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

// feedReads steps the reads of a replica and its learner by hand.
type feedReads struct {
	reads
	service service
	l       *paxos.Learner
	out     *paxos.Outbox
	now     paxos.Time
	token   uint64 // of the last question
	links   link.Table
}

func newFeedReads() *feedReads {
	return newFeedReadsOf(paxos.Members{Acceptors: []paxos.NodeID{1},
		Proposers: []paxos.NodeID{1}, Learners: []paxos.NodeID{2}}, 0)
}

func newFeedReadsOf(members paxos.Members, leaderTimeout paxos.Time) *feedReads {
	f := &feedReads{now: 1e9, out: paxos.NewOutbox()}
	f.l = paxos.NewLearner(paxos.LearnerConfig{ID: 2, Members: members, Window: 16,
		ValueBytes: 1 << 14, MTU: 536, Lease: 1e9, Retry: 10e6, Repair: 2e6, Seed: 7,
		LeaderTimeout: leaderTimeout, Links: &f.links}, f.now)
	f.queue = &queue{}
	f.applier = &applier{}
	f.retry = 10e6
	f.prompt, f.queue.prompt = func() {}, func() { panic("the loop would wait for a lock") }
	f.applier.init(&journal{}, f.queue)
	f.applier.initEvents(cluster.New())
	f.service = service{feeder: &f.applier.feeder, queue: f.queue, reads: &f.reads}
	return f
}

func (f *feedReads) step(in ...paxos.Message) (due paxos.Time) {
	f.now += 1e6
	f.out.Reset()
	f.l.Step(f.now, in, f.out)
	due = f.service.Read(f.now, f.l, f.out)
	for _, m := range f.out.Now {
		if m.Kind == wire.KindRead {
			f.token = m.Token
		}
	}
	f.applier.drain()
	return due
}

// answer is that of the only acceptor.
func (f *feedReads) answer(high paxos.Instance) paxos.Message {
	return paxos.Message{Kind: wire.KindReadMark, From: 1, FromSeat: 1, FromIncarnation: 1,
		High: high, Token: f.token}
}

// A read waits for its mark. If that may never be chosen, it takes a place among the commands.
func TestReadOutOfReach(t *testing.T) {
	f, ran := newFeedReads(), 0
	f.add(newRead(func() { ran++ }))
	f.step()
	if ran != 0 {
		t.Fatal("a read runs before an acceptor has answered")
	}
	if f.step(f.answer(0)); ran != 1 {
		t.Fatalf("a read runs %d times, and everything is delivered", ran)
	}
	late := newRead(func() { ran++ })
	f.add(late)
	f.step()
	f.step(f.answer(5))
	for f.now += f.timeout - 3e6; f.step() > f.now; {
		if f.queue.first != nil {
			t.Fatal("a read does not wait until it is due")
		}
	}
	if f.queue.first != late || f.first != nil || ran != 1 {
		t.Errorf("the read that waits too long is not among the commands; %d reads ran", ran)
	}
}

// A read whose caller has gone never runs.
func TestGivenUpReadIsDropped(t *testing.T) {
	f := newFeedReads()
	gone, ran := newRead(func() { t.Error("a read runs that was given up") }), false
	f.add(gone)
	f.add(newRead(func() { ran = true }))
	f.step()
	if err := gone.giveUp(); err != ErrNotApplied {
		t.Errorf("to give up a read: %v", err)
	}
	if f.step(f.answer(0)); !ran {
		t.Error("the other read does not run")
	}
}

// While the ring of the applier is full, reads wait: their records need room too.
func TestReadsWaitForRoom(t *testing.T) {
	f, ran := newFeedReads(), false
	f.add(newRead(func() { ran = true }))
	f.step()
	f.applier.feeder.head += ringBytes - reserve + 8
	f.l.Step(f.now, []paxos.Message{f.answer(0)}, f.out)
	if due := f.service.Read(f.now, f.l, f.out); f.first == nil || due != f.now+fillAgainNs {
		t.Errorf("a read goes into a full ring; it is due in %d ns", due-f.now)
	}
	f.applier.feeder.head -= ringBytes - reserve + 8
	if f.step(); !ran {
		t.Error("the read does not run when there is room")
	}
}

// A replica that has stopped for a higher level keeps no reads: programs may go on asking.
func TestOutdatedKeepsNoReads(t *testing.T) {
	f, batch := newFeedReads(), make([]byte, 100)
	rise := paxos.PutValue(batch, 0, &paxos.Value{Data: []byte{4: 1, 7: 0}})
	f.l.Redeliver(&paxos.Record{Data: batch[:rise]}, f.out)
	for range 3 {
		r := newRead(func() { t.Error("a read runs") })
		f.add(r)
		f.step()
		if _, err, _ := r.ended(); !errors.Is(err, ErrNotApplied) ||
			!strings.Contains(err.Error(), "too old") {
			t.Errorf("a read ends with %v", err)
		}
	}
	if f.first != nil || f.arrived.Load() != nil {
		t.Error("reads stay for ever")
	}
}

// A read that waits for a far quorum does not become a write to the log.
func TestReadWaitsForAFarQuorum(t *testing.T) {
	f, ran := newFeedReads(), 0
	f.links[1] = &link.State{RTT: 300e6, PTO: 301e6}
	f.add(newRead(func() { ran++ }))
	for range 300 {
		f.step()
	}
	if f.step(f.answer(0)); ran != 1 || f.queue.first != nil {
		t.Errorf("%d reads ran, and one is among the commands: %v", ran, f.queue.first != nil)
	}
}

// A replica behind a congested link does not blame the cluster, even before it has heard of any
// instance that it lacks.
func TestCongestedReplicaBlamesItsLink(t *testing.T) {
	const trouble = "nobody answers"
	var toLeader link.State
	f := newFeedReads()
	f.links[1] = &toLeader
	f.step(paxos.Message{Kind: wire.KindHeartbeat, From: 1, Ballot: wire.MakeBallot(1, 1)})
	if text := f.service.explain(trouble); text != trouble {
		t.Errorf("over a clear link it says %q", text)
	}
	toLeader.RTT = 1e9
	f.step()
	for _, trouble := range []string{trouble, ""} { // a long round trip delays the client's warning
		if text := f.service.explain(trouble); !strings.Contains(text, "congested link") {
			t.Errorf("behind a queue of a second it says %q", text)
		}
	}
}
