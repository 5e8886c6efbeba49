package client

import (
	"encoding/binary"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// rig drives a client by hand: a test reads its outbox and writes the messages of its next step.
type rig struct {
	t        *testing.T
	c        *Client
	now      paxos.Time
	out      *paxos.Outbox
	in       []paxos.Message
	outcomes []Outcome
}

const (
	rigRetry  paxos.Time = 16e6
	rigLease  paxos.Time = 800e6
	rigMTU               = 1500
	rigNode              = paxos.NodeID(9)
	proposerA            = paxos.NodeID(1)
	proposerB            = paxos.NodeID(2)
	learnerA             = paxos.NodeID(5)
	learnerB             = paxos.NodeID(6)
)

func rigConfig() Config {
	return Config{
		Node: rigNode, Proposers: []paxos.NodeID{proposerA, proposerB},
		Learners: []paxos.NodeID{learnerA, learnerB}, Sessions: 2,
		Outstanding: 4, MaxValue: 64, MTU: rigMTU, Retry: rigRetry, Lease: rigLease, Seed: 7,
	}
}

// newRig returns a client whose sessions are open, in generation 1, and have delivered nothing.
func newRig(t *testing.T, change func(*Config)) *rig {
	t.Helper()
	r := newUnopened(t, change)
	r.step()
	for i := range r.c.sessions {
		r.session(i, paxos.StatusOpened, 1, 1)
	}
	r.step()
	return r
}

// newUnopened returns a client that has not stepped yet.
func newUnopened(t *testing.T, change func(*Config)) *rig {
	t.Helper()
	r := &rig{t: t, out: paxos.NewOutbox(), now: 1e9}
	cfg := rigConfig()
	cfg.Done = func(_ paxos.Time, o *Outcome) { r.outcomes = append(r.outcomes, *o) }
	if change != nil {
		change(&cfg)
	}
	c, err := New(cfg, r.now)
	if err != nil {
		t.Fatal(err)
	}
	r.c = c
	return r
}

// id returns the client id of session s.
func (r *rig) id(s int) paxos.ClientID { return r.c.sessions[s].id }

// step steps the client with the messages in r.in, and submits values.
func (r *rig) step(values ...string) {
	r.t.Helper()
	r.out.Reset()
	r.c.Step(r.now, r.in, r.out)
	r.in = nil
	for _, v := range values {
		if !r.c.Submit(0, []byte(v)) {
			r.t.Fatalf("value %q was refused", v)
		}
	}
	r.c.End()
}

// after runs steps for a time, and returns the values that were sent.
func (r *rig) after(d paxos.Time) (sent []paxos.Value) {
	r.t.Helper()
	for end := r.now + d; r.now < end; {
		r.now = min(end, r.now+250e3)
		r.step()
		sent = append(sent, r.values()...)
	}
	return sent
}

// sent returns the messages of a kind that the last step sent.
func (r *rig) sent(kind paxos.Kind) (list []paxos.Message) {
	for _, m := range r.out.Now {
		if m.Kind == kind {
			list = append(list, m)
		}
	}
	return list
}

// values returns the values that the last step sent.
func (r *rig) values() (list []paxos.Value) {
	r.t.Helper()
	for _, m := range r.sent(wire.KindSubmit) {
		if size := paxos.FrameHeaderSize + paxos.EncodedSize(&m); size > rigMTU {
			r.t.Fatalf("a Submit of %d bytes does not fit a frame of %d", size, rigMTU)
		}
		var v paxos.Value
		for rest := m.Data; len(rest) > 0; {
			var ok bool
			if rest, ok = paxos.NextValue(rest, &v); !ok {
				r.t.Fatal("a Submit that cannot be read")
			}
			one := v
			one.Data = append([]byte(nil), v.Data...)
			list = append(list, one)
		}
	}
	return list
}

// reply adds a Reply to the next step: about sequences [first, first+count) of session 0.
func (r *rig) reply(from paxos.NodeID, first uint64, count uint32, status paxos.Status) {
	r.in = append(r.in, paxos.Message{Kind: wire.KindReply, From: from,
		Data: replyData(r.id(0), first, count, status)})
}

func replyData(id paxos.ClientID, first uint64, count uint32, status paxos.Status) []byte {
	return replyOf(id, 1, first, count, status)
}

func replyOf(id paxos.ClientID, generation uint32, first uint64, count uint32,
	status paxos.Status) []byte {
	return putReply(nil, id, generation, first, count, status)
}

// putReply appends a range to the data of a Reply, as PROTOCOL.md lays it out.
func putReply(b []byte, id paxos.ClientID, generation uint32, first uint64, count uint32,
	status paxos.Status) []byte {
	b = binary.LittleEndian.AppendUint64(b, uint64(id))
	b = binary.LittleEndian.AppendUint64(b, first)
	b = binary.LittleEndian.AppendUint32(b, count|uint32(status)<<16)
	return binary.LittleEndian.AppendUint32(b, generation)
}

// session adds an answer to the open of session s to the next step.
func (r *rig) session(s int, status paxos.Status, generation uint32, next uint64) {
	e := &r.c.sessions[s]
	r.in = append(r.in, paxos.Message{
		Kind: wire.KindSession, From: learnerA, Client: e.id, Token: e.own.token,
		Status: status, Generation: generation, Sequence: next,
	})
}

// busy adds a refusal to the next step.
func (r *rig) busy(from paxos.NodeID, reason wire.Reason, leader paxos.NodeID) {
	r.in = append(r.in, paxos.Message{Kind: wire.KindBusy, From: from, Reason: reason,
		Leader: leader})
}

// ok adds the answer to a registration to the next step.
func (r *rig) ok(from paxos.NodeID) {
	r.in = append(r.in, paxos.Message{Kind: wire.KindOK, From: from, Flags: wire.FlagClient})
}

// sequences returns the sequences of values.
func sequences(list []paxos.Value) []uint64 {
	s := make([]uint64, len(list))
	for i := range list {
		s[i] = list[i].Sequence
	}
	return s
}
