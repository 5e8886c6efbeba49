package replica

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/internal/core/wire"
)

// feed steps a queue and its client by hand.
type feed struct {
	t   *testing.T
	q   *queue
	c   *client.Client
	out *paxos.Outbox
	now paxos.Time
}

func newFeed(t *testing.T) *feed {
	c := newCallee(&journal{})
	c.applier.pace.cost.Store(1)
	return newFeedOf(t, &c.queue)
}

func newFeedOf(t *testing.T, q *queue) *feed {
	f := &feed{t: t, q: q, out: paxos.NewOutbox(), now: 1e9}
	f.q.prompt = func() {}
	f.q.caughtUp.Store(true)
	var err error
	f.c, err = client.New(client.Config{Node: 1, Proposers: []paxos.NodeID{1},
		Learners: []paxos.NodeID{1, 2}, MTU: 1472, Retry: 16e6, Lease: 800e6, Seed: 7, Sessions: 1,
		Outstanding: outstanding, MaxValue: 60_000, ClusterMax: 60_000, Reopen: true,
		Done: f.q.Done}, f.now)
	if err != nil {
		t.Fatal(err)
	}
	f.step()
	return f
}

func (f *feed) step(in ...paxos.Message) {
	f.now += 1e6
	f.out.Reset()
	f.c.Step(f.now, in, f.out)
	f.q.Fill(f.now, f.c)
	f.c.End()
}

// open answers the open that the client has just sent.
func (f *feed) open(generation uint32) client.SessionID {
	f.t.Helper()
	for _, m := range f.out.Now {
		var v paxos.Value
		if m.Kind != wire.KindSubmit {
			continue
		}
		if _, ok := paxos.NextValue(m.Data, &v); ok && v.Kind == paxos.ValueOpen {
			f.step(paxos.Message{Kind: wire.KindSession, From: 2, Client: v.Client, Sequence: 1,
				Token: binary.LittleEndian.Uint64(v.Data), Generation: generation,
				Status: paxos.StatusOpened})
			return client.SessionID{Client: v.Client, Generation: generation}
		}
	}
	f.t.Fatal("the client opens no session")
	return client.SessionID{}
}

// reply is what learner 2 says about some values.
func reply(id client.SessionID, first uint64, n uint32, status paxos.Status) paxos.Message {
	b := binary.LittleEndian.AppendUint64(nil, uint64(id.Client))
	b = binary.LittleEndian.AppendUint64(b, first)
	b = binary.LittleEndian.AppendUint32(b, n|uint32(status)<<16)
	return paxos.Message{Kind: wire.KindReply, From: 2,
		Data: binary.LittleEndian.AppendUint32(b, id.Generation)}
}

// deliver returns the request of a value that the learner here delivers.
func (f *feed) deliver(id client.SessionID, sequence uint64) *request {
	slot := f.q.delivered(&paxos.Delivery{Client: id.Client, Generation: id.Generation,
		Sequence: sequence})
	if slot == notOurs {
		return nil
	}
	return f.q.requests[slot].Swap(nil)
}

// Another learner may answer long before the one here delivers. The session may be lost meanwhile,
// and the next one in use: the result still finds its submitter, and its slot is free again.
func TestResultOfLostSession(t *testing.T) {
	f := newFeed(t)
	first := f.open(1)
	var r [4]*request
	for i := range r {
		r[i] = newRequest(kindCommand, nil)
	}
	f.q.add(r[0])
	f.q.add(r[1])
	f.step()
	if f.deliver(first, 1) != r[0] {
		t.Fatal("the first value finds no request")
	}
	f.step(reply(first, 1, 2, paxos.StatusDelivered))
	f.q.add(r[2])
	f.step()
	f.step(reply(first, 3, 1, paxos.StatusUnknown)) // it has expired
	second := f.open(2)
	f.q.add(r[3])
	f.step()
	if f.deliver(first, 2) != r[1] {
		t.Error("a value of the session before finds no request")
	}
	if f.deliver(second, 1) != r[3] {
		t.Error("a value of the new session finds no request")
	}
}

// A replica that installed a snapshot abandons the commands in that state, and no others.
func TestStateHasSomeCommands(t *testing.T) {
	f, reads := newFeed(t), newFeedReads()
	reads.queue, reads.service.queue = f.q, f.q
	instance := paxos.Instance(0)
	deliver := func() { // what the client has just sent
		for _, m := range f.out.Now {
			if m.Kind == wire.KindSubmit {
				reads.l.Redeliver(&paxos.Record{Instance: instance, Data: m.Data}, reads.out)
				instance++
			}
		}
	}
	deliver()
	id := f.open(1)
	there, later := newRequest(kindCommand, nil), newRequest(kindCommand, nil)
	f.q.add(there)
	f.step()
	deliver()
	f.q.add(later)
	f.step()
	f.q.jumped.Store(true)
	reads.service.Read(f.now, reads.l, f.out)
	if there.err != errLost || later.err != nil {
		t.Errorf("a command in the state: %v; one behind it: %v", there.err, later.err)
	}
	if f.deliver(id, 2) != later {
		t.Error("the value behind the state finds no request")
	}
}

// Without a session nothing is sent. Requests whose callers have gone do not pile up.
func TestGivenUpLeave(t *testing.T) {
	f := newFeed(t)
	for range 10 {
		r := newRequest(kindCommand, nil)
		f.q.add(r)
		f.step()
		if err := r.giveUp(); err != ErrNotApplied {
			t.Fatalf("a command that was not sent: %v", err)
		}
	}
	if f.step(); f.q.first != nil {
		t.Error("the queue keeps requests that nobody waits for")
	}
}

// While the client takes no more, the first request goes back and forth between waiting and sent.
// The caller of a read can leave at any time.
func TestGiveUpRead(t *testing.T) {
	r := newRead(func() {})
	var over atomic.Bool
	var running sync.WaitGroup
	for range 3 {
		running.Go(func() {
			for !over.Load() {
				r.state.CompareAndSwap(waiting, sent)
				r.state.CompareAndSwap(sent, waiting)
			}
		})
	}
	for end := time.Now().Add(time.Second); time.Now().Before(end); {
		if err := r.giveUp(); err != ErrNotApplied {
			t.Errorf("a read that does not run keeps its caller: %v", err)
			break
		}
		r.state.Store(sent)
	}
	over.Store(true)
	running.Wait()
}

// A client that has turned to another learner comes back once this replica delivers in time.
func TestClientReturnsToOwnLearner(t *testing.T) {
	f := newFeed(t)
	id := f.open(1)
	f.q.retry = 16e6
	f.q.add(newRequest(kindCommand, nil))
	for f.c.Learner() == 1 { // which answers nothing
		f.step()
	}
	f.deliver(id, 1)
	f.q.add(newRequest(kindCommand, nil))
	if f.step(); f.c.Learner() != 2 {
		t.Error("it has returned to a learner that delivers late")
	}
	f.deliver(id, 2)
	if f.step(); f.c.Learner() != 1 {
		t.Error("it stays with the other learner")
	}
}

// While the client's window is full, a command waits behind one part of a large command, not all.
func TestCommandPassesParts(t *testing.T) {
	f := newFeed(t)
	id := f.open(1)
	var kinds []byte
	f.q.onSend = func(_ client.SessionID, _ uint64, v []byte) { kinds = append(kinds, v[0]) }
	const parts, partBytes = 60, 50_000
	s := submission{queue: f.q, command: make([]byte, parts*partBytes), partBytes: partBytes}
	s.next()
	f.step()
	f.q.add(newRequest(kindCommand, nil))
	f.step()
	command := uint64(len(kinds))
	if command > parts/2 || kinds[command-1] != kindCommand || f.c.Waits(0, command-2) {
		t.Fatalf("the client has got values of the kinds %v", kinds)
	}
	for sequence := range uint64(parts + 1) {
		r := f.deliver(id, sequence+1)
		if sequence+1 != command {
			if r != s.waiting[0] {
				t.Fatalf("value %d is not the next part", sequence+1)
			}
			s.answered(nil)
		}
		f.step(reply(id, sequence+1, 1, paxos.StatusDelivered))
	}
}
