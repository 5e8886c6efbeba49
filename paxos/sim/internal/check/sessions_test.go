package check

import (
	"encoding/binary"
	"errors"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// sessionScript has learners with room for two sessions, which expire after four instances without
// use. Its batches are encoded as on the wire.
type sessionScript struct {
	*script
	next paxos.Instance
}

func newSessionScript() *sessionScript {
	s := newScript()
	c := Cluster{Window: 64, Sessions: 2, SessionIdle: 4, Members: paxos.Members{
		Acceptors: []paxos.NodeID{1, 2, 3}, Proposers: []paxos.NodeID{4, 5},
		Learners: []paxos.NodeID{6, 7},
	}, Now: func() int64 { return s.now }}
	s.Suite = NewSuite(c)
	return &sessionScript{script: s}
}

// wireValue encodes a value of a batch.
func wireValue(client paxos.ClientID, kind paxos.ValueKind, generation uint32,
	sequence, oldest uint64, data string) string {
	b := make([]byte, 24)
	le := binary.LittleEndian
	le.PutUint32(b, uint32(len(data))|8<<24|uint32(kind)<<30)
	le.PutUint32(b[4:], generation)
	le.PutUint64(b[8:], uint64(client))
	le.PutUint64(b[16:], sequence|(sequence-oldest)<<48)
	return string(b) + data
}

// opens makes an open chosen, which carries a token and the expected generation.
func (s *sessionScript) opens(client paxos.ClientID, token byte, expected uint32) {
	s.chooses(wireValue(client, paxos.ValueOpen, expected, 0, 0,
		string([]byte{token, 0, 0, 0, 0, 0, 0, 0})))
}

func (s *sessionScript) closes(client paxos.ClientID, generation uint32) {
	s.chooses(wireValue(client, paxos.ValueClose, generation, 0, 0, ""))
}

func (s *sessionScript) chooses(batch string) paxos.Instance {
	s.choose(ballot(1, 4), s.next, batch)
	s.next++
	return s.next - 1
}

// submitted makes a client submit a value and the cluster choose it.
func (s *sessionScript) submitted(client paxos.ClientID, generation uint32,
	sequence uint64) paxos.Instance {
	s.Suite.Submitted(&Submitted{Client: client, Generation: generation, Sequence: sequence,
		Data: []byte("v")})
	return s.again(client, generation, sequence)
}

func (s *sessionScript) again(client paxos.ClientID, generation uint32,
	sequence uint64) paxos.Instance {
	return s.chooses(wireValue(client, paxos.ValueData, generation, sequence, sequence, "v"))
}

func (s *sessionScript) deliver(position uint64, i paxos.Instance, client paxos.ClientID,
	generation uint32, sequence uint64) {
	s.Delivered(s.actor(6), &paxos.Delivery{
		Instance: i, Position: position, Client: client, Generation: generation, Sequence: sequence,
		Node: 8, Data: []byte("v"),
	})
}

func (s *sessionScript) told(client paxos.ClientID, generation uint32, sequence uint64,
	status paxos.Status) {
	s.Completed(&Outcome{Client: client, Generation: generation, Sequence: sequence,
		Status: status})
}

// replies makes a learner answer a value.
func (s *sessionScript) replies(client paxos.ClientID, generation uint32, sequence uint64,
	status paxos.Status) {
	b := make([]byte, 24)
	le := binary.LittleEndian
	le.PutUint64(b, uint64(client))
	le.PutUint64(b[8:], sequence)
	le.PutUint32(b[16:], 1|uint32(status)<<16)
	le.PutUint32(b[20:], generation)
	s.step(6, nil, paxos.Message{Kind: wire.KindReply, Data: b})
}

// answers makes a learner answer an open or a close.
func (s *sessionScript) answers(client paxos.ClientID, token uint64, status paxos.Status,
	generation uint32, next uint64) {
	s.step(6, nil, paxos.Message{
		Kind: wire.KindSession, Client: client, Token: token, Status: status,
		Generation: generation, Sequence: next,
	})
}

var sessionTests = []struct {
	what, rule string
	play       func(s *sessionScript)
}{
	{"a session is opened, used, resumed and closed", "", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.answers(9, 1, paxos.StatusOpened, 1, 1)
		s.deliver(0, s.submitted(9, 1, 1), 9, 1, 1)
		s.replies(9, 1, 1, paxos.StatusDelivered)
		s.told(9, 1, 1, paxos.StatusDelivered)
		s.opens(9, 2, 1)
		s.answers(9, 2, paxos.StatusOpened, 2, 2)
		s.submitted(9, 1, 2)
		s.again(9, 1, 1)
		s.replies(9, 1, 2, paxos.StatusFenced)
		s.replies(9, 1, 1, paxos.StatusFenced)
		s.told(9, 1, 2, paxos.StatusFenced)
		s.deliver(1, s.submitted(9, 2, 2), 9, 2, 2)
		s.closes(9, 2)
		s.answers(9, 0, paxos.StatusClosed, 2, 0)
	}},
	{"a value that was fenced had been delivered", "", func(s *sessionScript) {
		s.opens(9, 1, 0)
		i := s.submitted(9, 1, 1)
		s.opens(9, 2, 1)
		s.deliver(0, i, 9, 1, 1)
		s.told(9, 1, 1, paxos.StatusFenced)
	}},
	{"a value of before the resume", "sessions", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.opens(9, 2, 1)
		s.deliver(0, s.submitted(9, 1, 1), 9, 1, 1)
	}},
	{"a value of a session that was closed", "sessions", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.closes(9, 1)
		s.deliver(0, s.submitted(9, 1, 1), 9, 1, 1)
	}},
	{"a value of a session that gave way", "sessions", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.opens(10, 2, 0)
		s.again(10, 2, 1)
		s.again(10, 2, 2)
		s.opens(11, 3, 0)
		s.deliver(2, s.submitted(9, 1, 1), 9, 1, 1)
	}},
	{"a value of a session that had no reason to give way", "", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.opens(10, 2, 0)
		s.opens(11, 3, 0)
		s.answers(11, 3, paxos.StatusNoRoom, 0, 0)
		s.deliver(0, s.submitted(9, 1, 1), 9, 1, 1)
	}},
	{"a value twice, by two generations", "sessions", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.deliver(0, s.submitted(9, 1, 1), 9, 1, 1)
		s.opens(9, 2, 1)
		s.deliver(1, s.submitted(9, 2, 1), 9, 2, 1)
	}},
	{"a value twice, by one", "exactly once", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.deliver(0, s.submitted(9, 1, 1), 9, 1, 1)
		s.deliver(1, s.again(9, 1, 1), 9, 1, 1)
	}},
	{"a value is left out", "sessions", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.submitted(9, 1, 1)
		s.deliver(0, s.submitted(9, 1, 2), 9, 1, 2)
	}},
	{"a sequence with other content in one generation", "integrity", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.submitted(9, 1, 1)
		s.submitted(9, 1, 1)
	}},
	{"one client is told delivered of what another sent", "acknowledged", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.Suite.Submitted(&Submitted{Client: 9, Generation: 1, Sequence: 1, Data: []byte("v")})
		s.opens(9, 2, 1)
		s.deliver(0, s.submitted(9, 2, 1), 9, 2, 1)
		s.told(9, 1, 1, paxos.StatusDelivered)
	}},
	{"a learner says delivered of another generation", "sessions", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.submitted(9, 1, 1)
		s.opens(9, 2, 1)
		s.replies(9, 2, 1, paxos.StatusDelivered)
	}},
	{"fenced, and nobody resumed it", "refused", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.submitted(9, 1, 1)
		s.told(9, 1, 1, paxos.StatusFenced)
	}},
	{"a learner says fenced, and nobody resumed it", "sessions", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.submitted(9, 1, 1)
		s.replies(9, 1, 1, paxos.StatusFenced)
	}},
	{"unknown, for it was resumed by another and then closed", "", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.submitted(9, 1, 1)
		s.opens(9, 2, 1)
		s.closes(9, 2)
		s.told(9, 1, 1, paxos.StatusUnknown)
	}},
	{"unknown, and it is there", "refused", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.submitted(9, 1, 1)
		s.told(9, 1, 1, paxos.StatusUnknown)
	}},
	{"no room, and it was opened", "refused", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.opens(10, 2, 0)
		s.opens(11, 3, 0)
		s.submitted(9, 1, 1)
		s.told(9, 1, 1, paxos.StatusNoRoom)
	}},
	{"no room, before it was opened", "", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.opens(10, 2, 0)
		s.opens(11, 3, 0)
		s.told(11, 0, 1, paxos.StatusNoRoom)
	}},
	{"no room, and there was", "sessions", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.answers(9, 1, paxos.StatusNoRoom, 0, 0)
	}},
	{"a generation for two attempts", "sessions", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.answers(9, 5, paxos.StatusOpened, 1, 1)
	}},
	{"a resumed session goes back", "sessions", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.submitted(9, 1, 1)
		s.opens(9, 2, 1)
		s.answers(9, 2, paxos.StatusOpened, 2, 1)
	}},
	{"taken over without the generation", "sessions", func(s *sessionScript) {
		s.opens(9, 1, 0)
		s.opens(9, 2, 7)
		s.answers(9, 2, paxos.StatusOpened, 2, 1)
	}},
	{"a handover to somebody else", "handover",
		func(s *sessionScript) { s.HandoverAsked(&Handover{From: 4, To: 6, FromLeads: true}) }},
	{"a handover by a follower", "handover",
		func(s *sessionScript) { s.HandoverAsked(&Handover{From: 4, To: 5, ToIsProposer: true}) }},
	{"two handovers", "handover", func(s *sessionScript) {
		s.HandoverAsked(&Handover{From: 4, To: 5, FromLeads: true, ToIsProposer: true, Underway: 5})
	}},
	{"a handover that might be is refused", "handover", func(s *sessionScript) {
		s.HandoverAsked(&Handover{From: 4, To: 5, FromLeads: true, ToIsProposer: true,
			Refusal: errors.New("no")})
	}},
	{"a refusal without a reason", "handover", func(s *sessionScript) {
		s.HandoverAsked(&Handover{From: 4, To: 6, FromLeads: true, Refusal: errors.New("")})
	}},
	{"handovers as they should be", "", func(s *sessionScript) {
		s.HandoverAsked(&Handover{From: 4, To: 5, FromLeads: true, ToIsProposer: true})
		s.HandoverAsked(&Handover{From: 4, To: 4, FromLeads: true, ToIsProposer: true,
			Refusal: errors.New("it leads already")})
	}},
}

func TestSessionRules(t *testing.T) {
	for _, a := range sessionTests {
		s := newSessionScript()
		a.play(s)
		got := ""
		if v := s.Violation(); v != nil {
			got = v.Rule
		}
		if got != a.rule {
			t.Errorf("%s: violation %v, want rule %q", a.what, s.Violation(), a.rule)
		}
	}
}
