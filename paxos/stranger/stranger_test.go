package stranger

import (
	"math/rand/v2"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

const (
	acceptor, proposer, learner, client = 1, 11, 21, 31

	clusterID = 7
	group     = 1
)

// say lets the attacker hear a frame with one message.
func say(s *Stranger, from, to paxos.NodeID, m paxos.Message) {
	var w paxos.FrameWriter
	buf := make([]byte, 600)
	h := paxos.FrameHeader{Cluster: clusterID, Group: group, Sender: from, Incarnation: 5,
		Stream: uint32(to)}
	h.SetNodes(paxos.SetOf(to))
	w.Start(buf, h)
	w.Append(&m)
	s.Hear(buf[:w.Finish()])
}

// listening returns an attacker that has seen all frames of one value.
func listening(tricks ...Trick) *Stranger {
	s := New(rand.New(rand.NewPCG(1, 2)).Uint64, tricks...)
	value := paxos.Value{Client: 9, Sequence: 3, Oldest: 3, Generation: 2, Node: client}
	batch := make([]byte, paxos.ValueOverhead)
	paxos.PutValue(batch, 0, &value)
	ballot := wire.MakeBallot(4, proposer)
	say(s, client, proposer, paxos.Message{Kind: wire.KindSubmit, Data: batch})
	say(s, proposer, acceptor, paxos.Message{Kind: wire.KindAccept, Ballot: ballot, Instance: 70,
		Total: uint32(len(batch)), Data: batch})
	say(s, acceptor, learner, paxos.Message{Kind: wire.KindAccepted, Ballot: ballot})
	say(s, learner, client, paxos.Message{Kind: wire.KindReply})
	return s
}

// Each attack builds frames from observed traffic that a cluster without keys accepts.
func TestTricks(t *testing.T) {
	for trick, want := range map[Trick]func(m *paxos.Message) bool{
		Prepare: func(m *paxos.Message) bool {
			return m.Kind == wire.KindPrepare && m.Ballot.Round() == wire.MaxRound
		},
		Heartbeat: func(m *paxos.Message) bool {
			return m.Kind == wire.KindHeartbeat && m.Low == paxos.MaxInstance
		},
		Votes: func(m *paxos.Message) bool {
			return m.Ballot == wire.MakeBallot(5, proposer) && (m.Kind == wire.KindAccepted ||
				m.Kind == wire.KindAccept && m.Instance >= 71 && len(m.Data) == 0)
		},
		Delete: func(m *paxos.Message) bool {
			return m.Kind == wire.KindDelete && m.From == learner
		},
		Open: func(m *paxos.Message) bool {
			var v paxos.Value
			_, ok := paxos.NextValue(m.Data, &v)
			return ok && m.Kind == wire.KindSubmit && v.Kind == paxos.ValueOpen && v.Client == 9 &&
				v.Generation == 2
		},
		Repeat: func(m *paxos.Message) bool { return m.Kind != 0 },
	} {
		s, buf, frames := listening(trick), make([]byte, 600), 0
		for range 1000 {
			f, ok := s.Next(buf)
			if !ok {
				continue
			}
			frames++
			h, rest, drop := paxos.ParseFrame(f.Data, clusterID, group)
			m := paxos.Message{From: h.Sender}
			if drop == paxos.DropNone {
				_, drop = paxos.Decode(rest, &m)
			}
			if drop != paxos.DropNone || f.Trick != trick || h.Sender != f.From ||
				h.Destination != f.To || h.Incarnation != 5 || !want(&m) {
				t.Fatalf("%v: %+v, %+v, dropped for %v", trick, f, m, drop)
			}
		}
		if frames == 0 {
			t.Errorf("%v wrote no frame", trick)
		}
	}
}

// Whatever goes by, the attacker goes on writing frames that fit its buffer.
func TestHearsAnything(t *testing.T) {
	s, random := listening(), rand.New(rand.NewPCG(3, 4))
	buf, written := make([]byte, 600), 0
	for range 50_000 {
		f, ok := s.Next(buf)
		if !ok {
			continue
		}
		written++
		if len(f.Data) > len(buf) {
			t.Fatalf("%v: a frame of %d bytes", f.Trick, len(f.Data))
		}
		f.Data[random.IntN(len(f.Data))] ^= byte(random.Uint32())
		s.Hear(f.Data[:random.IntN(len(f.Data)+1)])
		s.Hear(f.Data)
	}
	if written < 25_000 {
		t.Errorf("only %d of 50,000 calls wrote a frame", written)
	}
}
