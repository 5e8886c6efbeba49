package paxos

import (
	"bytes"
	"testing"

	"wirepaxos/paxos/internal/core/logclock"
	"wirepaxos/paxos/internal/core/wire"
)

// frameOf returns a frame of the bench's cluster and group.
func frameOf(from NodeID, to NodeSet, messages ...Message) []byte {
	var w FrameWriter
	buf := make([]byte, benchMTU)
	h := FrameHeader{Cluster: 7, Incarnation: 9, Group: 1, Sender: from, Seat: FirstEpoch}
	h.SetNodes(to)
	w.Start(buf, h)
	for i := range messages {
		if !w.Append(&messages[i]) {
			panic("the frame is full")
		}
	}
	return buf[:w.Finish()]
}

// samples returns a message of every kind that is not always a fragment.
func samples() []Message {
	batch, _ := parseBatch("9:1:x,9:2:y")
	ranges, _ := parseRanges("0+3,5+4294967295,4611686018427387903+4294967295")
	holds, _ := parseHolds("0@1.4=9:1:x;1@2.5=9:2:y")
	reply := make([]byte, wire.ReplyEntrySize)
	wire.PutReplyRange(reply, wire.ReplyRange{Client: 9, First: 1, Count: 2, Generation: 1})
	b := wire.MakeBallot(3, 4)
	return []Message{
		{Kind: wire.KindSubmit, Data: batch},
		{Kind: wire.KindBusy, Reason: wire.ReasonNotLeader, Leader: 4, Client: 9, Sequence: 1,
			Ballot: b},
		{Kind: wire.KindPrepare, Ballot: b},
		{Kind: wire.KindPromise, Ballot: b, Until: 2, Flags: wire.FlagLast, Data: holds},
		{Kind: wire.KindPreempted, Ballot: b, Promised: b + 1<<16},
		{Kind: wire.KindAccept, Ballot: b, Total: uint32(len(batch)), Data: batch},
		{Kind: wire.KindAccepted, Ballot: b, Data: ranges},
		{Kind: wire.KindHeartbeat, Ballot: b, Low: 1, High: 5},
		{Kind: wire.KindReply, Instance: 3, Data: reply},
		{Kind: wire.KindHi, Instance: 1, Question: 3, LeaseMs: 2000},
		{Kind: wire.KindOK, Low: 1, High: 5},
		{Kind: wire.KindDelete},
		{Kind: wire.KindRepeat, Instance: 0, Until: MaxInstance, Flags: wire.FlagValues},
		{Kind: wire.KindStored, Ballot: b, Total: uint32(len(batch)), Data: batch},
		{Kind: wire.KindTrimmed, Low: 1},
		{Kind: wire.KindRefused, Ballot: b, Reason: wire.ReasonStoreFull},
		{Kind: wire.KindCheckpointPage, Data: ranges}, // reserved
		{Kind: wire.KindSession, Client: 9, Sequence: 1, Token: 7,
			Status: StatusOpened, Generation: 1},
		{Kind: wire.KindStateAsk, Instance: 1, Token: 7, Sequence: 1 << 40, Total: 9,
			Flags: wire.FlagTail},
		{Kind: wire.KindStatePart, Instance: 1, Token: 7, Sequence: 1 << 40, Data: []byte("bytes")},
		{Kind: wire.KindRead, Token: 7},
		{Kind: wire.KindReadMark, High: 5, Token: 7},
		{Kind: wire.KindRecall},
		{Kind: wire.KindWord, Token: 7, Sequence: 5, Generation: 1},
		{Kind: wire.KindPath, Sequence: 9000, Data: []byte{0, 0}},
		{Kind: wire.KindPiece, Sequence: 5, Offset: 1384, Total: 1389, Data: []byte("bytes")},
	}
}

// fragmentSamples returns the fragments of a value as Accept, Stored and SubmitPart.
func fragmentSamples() (all []Message) {
	batch, _ := parseBatch("9:1:x*900")
	for _, k := range []Kind{wire.KindAccept, wire.KindStored, wire.KindSubmitPart} {
		for at := 0; at < len(batch); at += 384 {
			m := Message{Kind: k, Offset: uint32(at), Total: uint32(len(batch)),
				Data: batch[at:min(at+384, len(batch))]}
			if m.Kind == wire.KindSubmitPart {
				m.Client = 9
				m.Sequence = 1
				m.Generation = 1
			} else {
				m.Ballot = wire.MakeBallot(3, 4)
			}
			all = append(all, m)
		}
	}
	return all
}

// No bytes make ParseFrame or Decode panic or read past the frame. What they accept encodes to the
// same bytes again.
func FuzzFrame(f *testing.F) {
	for _, m := range samples() {
		f.Add(frameOf(1, SetOf(4), m))
	}
	f.Add(frameOf(1, SetOf(4), samples()...))
	for _, m := range fragmentSamples() {
		f.Add(frameOf(1, SetOf(4), m))
	}
	for _, nodes := range [][]NodeID{{1, 2, 3}, {2, 18}, {47, 63}, {62, 63}} {
		f.Add(frameOf(4, wire.SetOfAll(nodes), samples()...))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		h, rest, drop := ParseFrame(data, 7, 1)
		if drop != DropNone {
			return
		}
		if again := (FrameHeader{}); h.Nodes().Has(0) || again.SetNodes(h.Nodes()) != 0 ||
			again.Destination != h.Destination || again.Also != h.Also {
			t.Fatalf("destination %d, also %b: nodes %b", h.Destination, h.Also, h.Nodes())
		}
		var w FrameWriter
		buf := make([]byte, len(data))
		w.Start(buf, h)
		for len(rest) > 0 {
			var m Message
			if rest, drop = Decode(rest, &m); drop != DropNone {
				return
			}
			if !w.Append(&m) {
				t.Fatalf("%v of %d bytes does not fit where it was", m.Kind, EncodedSize(&m))
			}
		}
		if n := w.Finish(); !bytes.Equal(buf[:n], data[:n]) {
			t.Fatalf("encoded again it is\n%x, was\n%x", buf[:n], data[:n])
		}
	})
}

// A message that Decode accepts encodes to the same bytes again.
func FuzzMessage(f *testing.F) {
	for _, m := range samples() {
		b := make([]byte, EncodedSize(&m))
		Encode(b, &m)
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var m Message
		rest, drop := Decode(data, &m)
		if drop != DropNone {
			return
		}
		b := make([]byte, EncodedSize(&m))
		Encode(b, &m)
		if !bytes.Equal(b, data[:len(data)-len(rest)]) {
			t.Fatalf("encoded again it is\n%x, was\n%x", b, data)
		}
	})
}

// No messages, from any node and in any order, make a role panic, loop, break its invariants or
// send what does not fit a frame.
func FuzzRoles(f *testing.F) {
	seed := func(messages ...Message) {
		var b []byte
		for i := range messages {
			e := make([]byte, 2+EncodedSize(&messages[i]))
			e[0], e[1] = byte(1+i%7), byte(i)
			Encode(e[2:], &messages[i])
			b = append(b, e...)
		}
		f.Add(b)
	}
	seed(samples()...)
	for _, m := range samples() {
		seed(m, m)
	}
	seed(fragmentSamples()...)
	members := Members{Acceptors: []NodeID{1, 2, 3}, Proposers: []NodeID{4, 5},
		Learners: []NodeID{6, 7}}
	acceptorOut := NewOutbox()
	proposerOut := NewOutbox()
	learnerOut := NewOutbox()
	f.Fuzz(func(t *testing.T, data []byte) {
		a := NewAcceptor(AcceptorConfig{ID: 1, Members: members, Window: 8, ValueBytes: 4096,
			MTU: 512, MaxValue: 900, Aggregate: true, Seat: FirstEpoch, Identity: 1})
		p := NewProposer(ProposerConfig{
			ID: 4, Members: members, Window: 8, ValueBytes: 4096, QueueBytes: 4096, InFlight: 8,
			MTU: 512, MaxValue: 900, SlowAfter: 5e6, DropSlow: true, Heartbeat: 1e6, Retry: 2e6,
			LeaderTimeout: 1e7,
			Lease:         1e8,
		}, 0)
		p.GrantRounds(1, 1000)
		l := fuzzLearner(members)
		roles := []struct {
			stepper
			out *Outbox
		}{{a, acceptorOut}, {p, proposerOut}, {l, learnerOut}}
		var in []Message
		for now := Time(0); len(data) > 2; now += 3e6 {
			in = in[:0]
			m := Message{From: NodeID(data[0]%(MaxNodes-1)) + 1,
				FromIncarnation: Incarnation(data[1] % 4), FromSeat: Epoch(1 + data[1]/4%2), To: 1}
			rest, drop := Decode(data[2:], &m)
			if drop != DropNone {
				return
			}
			data = rest
			in = append(in, m)
			for _, r := range roles {
				r.out.Reset()
				r.Step(now, in, r.out)
				for _, list := range [2][]Message{r.out.Now, r.out.After} {
					for i := range list {
						if n := EncodedSize(&list[i]); n > 512-FrameHeaderSize {
							t.Fatalf("%v of %d bytes", list[i].Kind, n)
						}
					}
				}
			}
			if a.high < a.low || a.high-a.low > a.mask+1 || p.window.Next() < p.window.Low() ||
				p.window.Unchosen() < 0 || p.recovery.Fetches < 0 {
				t.Fatalf("acceptor [%d, %d); proposer [%d, %d), %d unchosen, %d fetches",
					a.low, a.high, p.window.Low(), p.window.Next(), p.window.Unchosen(),
					p.recovery.Fetches)
			}
		}
	})
}

// fuzzLearner returns a learner with a small session table, because fuzzing makes many.
func fuzzLearner(members Members) *Learner {
	l := NewLearner(LearnerConfig{
		ID: 6, Members: members, Window: 8, ValueBytes: 4096, MTU: 512, MaxValue: 900, Lease: 1e8,
		Retry: 2e6, Repair: 1e6, Sessions: 2, SessionIdle: 2,
	}, 0)
	openSession(l, 9)
	return l
}

// A batch that NextValue accepts has valid values, and encodes to the same bytes again.
func FuzzBatch(f *testing.F) {
	for _, text := range []string{"9:1:x,9:2:y", "9:1024:x", "9.4294967295:5/5:",
		"9:open:7,9.1:open:8,9.2:close:"} {
		b, _ := parseBatch(text)
		f.Add(b)
		f.Add(append(b[:len(b):len(b)], 1, 0, 0, uint8(wire.ValueNext)<<6, 'z'))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var v Value
		again := make([]byte, 0, len(data))
		for rest := data; len(rest) > 0; {
			var ok bool
			short := len(rest) >= wire.ShortHeaderSize && wire.HasShortHeader(rest)
			if rest, ok = NextValue(rest, &v); !ok {
				return
			}
			if v.Node == 0 || v.Node >= MaxNodes || v.Kind >= wire.NumValueKinds {
				t.Fatalf("accepted %+v", v)
			}
			if v.Kind == ValueData &&
				(v.Oldest == 0 || v.Oldest > v.Sequence || v.Sequence-v.Oldest >= SessionSpan ||
					v.Generation == 0) {
				t.Fatalf("accepted %+v", v)
			}
			n := len(again)
			again = append(again, make([]byte, ValueOverhead+len(v.Data))...)
			if short {
				again = again[:wire.PutNext(again, n, v.Data)]
			} else {
				PutValue(again, n, &v)
			}
		}
		if !bytes.Equal(again, data) {
			t.Fatalf("encoded again it is\n%x, was\n%x", again, data)
		}
	})
}

// A learner rejects an invalid snapshot. Any other one is usable, and saves and loads again.
func FuzzSessions(f *testing.F) {
	members := Members{Acceptors: []NodeID{1, 2, 3}, Proposers: []NodeID{4},
		Learners: []NodeID{6, 7}}
	l := fuzzLearner(members)
	f.Add(l.State(nil).Sessions)
	l.time = logclock.Learner{Now: 5 * wire.Tick}
	l.time.Begin()
	l.time.Now, l.time.Ballot = 7*wire.Tick, wire.MakeBallot(3, 4)
	l.group.Membership = Membership{Epoch: 9, Since: 8, From: 10}
	wire.AddVoter(&l.group.Membership, wire.Voter{Node: 3, Seat: 1, Before: true})
	wire.AddVoter(&l.group.Membership, wire.Voter{Node: 4, Seat: 9, Identity: 77, Now: true})
	f.Add(l.State(nil).Sessions)
	out := NewOutbox()
	f.Fuzz(func(t *testing.T, data []byte) {
		l, s := fuzzLearner(members), LearnerState{Instance: 20, Generation: 9, Sessions: data}
		if l.Freeze(&s) != nil {
			return
		}
		out.Reset()
		l.Thaw(&s, 7, out)
		if again := l.State(nil); fuzzLearner(members).Freeze(&again) != nil {
			t.Fatalf("%d sessions of %d bytes do not load again", l.Sessions(), len(data))
		}
		v := Value{Client: 9, Sequence: wire.MaxSequence,
			Oldest: wire.MaxSequence - SessionSpan + 1, Generation: 1}
		l.sessions.Apply(&v, MaxInstance)
		v = Value{Client: 10, Kind: ValueOpen, Data: make([]byte, wire.TokenSize)}
		l.sessions.Change(&v, MaxInstance)
	})
}
