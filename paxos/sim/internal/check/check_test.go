package check

import (
	"encoding/binary"
	"testing"

	"github.com/cespare/xxhash/v2"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// script is a suite and a cluster whose messages the test makes up: acceptors 1 to 3, proposers 4
// and 5, learners 6 and 7.
type script struct {
	*Suite
	starts map[paxos.NodeID]int
	now    int64
}

func newScript() *script {
	return newScriptOf(paxos.Members{Acceptors: []paxos.NodeID{1, 2, 3},
		Proposers: []paxos.NodeID{4, 5}, Learners: []paxos.NodeID{6, 7}})
}

func newScriptOf(m paxos.Members) *script {
	s := &script{starts: map[paxos.NodeID]int{}}
	s.Suite = NewSuite(Cluster{Window: 8, Lease: 1000, LeaderTimeout: 100,
		Now: func() int64 { return s.now }, Members: m})
	return s
}

func (s *script) actor(id paxos.NodeID) *Actor {
	role := cluster.Acceptor
	if id >= 6 {
		role = cluster.Learner
	} else if id >= 4 {
		role = cluster.Proposer
	}
	return &Actor{Node: id, Role: role, Seat: paxos.FirstEpoch, Epoch: paxos.FirstEpoch,
		Incarnation: paxos.Incarnation(100*int(id) + s.starts[id]),
		Start:       s.starts[id]}
}

func (s *script) restart(id paxos.NodeID) {
	s.starts[id]++
	s.Started(s.actor(id))
}

// step is a step that receives in and sends out.
func (s *script) step(id paxos.NodeID, in []paxos.Message, out ...paxos.Message) {
	for i := range in {
		in[i].FromSeat = paxos.FirstEpoch
	}
	s.Stepped(s.actor(id), in, &paxos.Outbox{After: out}, false)
}

func (s *script) event(id paxos.NodeID, e paxos.Event) {
	s.Stepped(s.actor(id), nil, &paxos.Outbox{Events: []paxos.Event{e}}, false)
}

func ballot(round uint64, id paxos.NodeID) paxos.Ballot { return wire.MakeBallot(round, id) }

func accept(b paxos.Ballot, i paxos.Instance, value string) paxos.Message {
	return paxos.Message{Kind: wire.KindAccept, From: b.Proposer(), To: 1, Ballot: b, Instance: i,
		Total: uint32(len(value)), Data: []byte(value)}
}

func accepted(b paxos.Ballot, i paxos.Instance) paxos.Message {
	data := make([]byte, 16)
	binary.LittleEndian.PutUint64(data, uint64(i))
	data[8] = 1
	return paxos.Message{Kind: wire.KindAccepted, Ballot: b, Data: data}
}

// letIn returns the batch of a change that gives a node another join epoch.
func letIn(epoch paxos.Epoch, id paxos.NodeID, identity uint64) string {
	b := make([]byte, 40)
	b[0], b[24], b[28], b[30] = 16, byte(epoch), byte(id), byte(id)
	binary.LittleEndian.PutUint64(b[32:], identity)
	return string(b)
}

func prepare(b paxos.Ballot) paxos.Message {
	return paxos.Message{Kind: wire.KindPrepare, From: b.Proposer(), Ballot: b}
}

// promise returns a last page that reports one instance, or none if value is empty.
func promise(b paxos.Ballot, i paxos.Instance, at paxos.Ballot, value string) paxos.Message {
	m := paxos.Message{Kind: wire.KindPromise, To: b.Proposer(), Ballot: b, Until: 8,
		Flags: wire.FlagLast}
	if value != "" {
		m.Data = make([]byte, 32)
		le := binary.LittleEndian
		le.PutUint64(m.Data, uint64(i))
		le.PutUint64(m.Data[8:], uint64(at))
		le.PutUint64(m.Data[16:], xxhash.Sum64String(value))
		le.PutUint32(m.Data[24:], uint32(len(value)))
	}
	return m
}

// votes makes an acceptor receive an Accept and vote for it.
func (s *script) votes(id paxos.NodeID, m paxos.Message) {
	s.step(id, []paxos.Message{m}, accepted(m.Ballot, m.Instance))
}

// overflows makes an acceptor receive a message in a step whose answers its outbox drops.
func (s *script) overflows(id paxos.NodeID, m paxos.Message) {
	s.Stepped(s.actor(id), []paxos.Message{m}, &paxos.Outbox{Dropped: 1}, false)
}

// choose makes the ballot's proposer propose and acceptors 1 and 2 vote.
func (s *script) choose(b paxos.Ballot, i paxos.Instance, value string) {
	m := accept(b, i, value)
	s.step(b.Proposer(), nil, m)
	s.votes(1, m)
	s.votes(2, m)
}

func (s *script) delivers(id paxos.NodeID, position uint64, i paxos.Instance, sequence uint64,
	value string) {
	s.Delivered(s.actor(id), &paxos.Delivery{Instance: i, Position: position, Client: 9,
		Sequence: sequence, Node: 8, Data: []byte(value)})
	s.Stepped(s.actor(id), nil, &paxos.Outbox{}, false)
}

func (s *script) submits(sequence uint64, value string) {
	s.Suite.Submitted(&Submitted{Client: 9, Sequence: sequence, Data: []byte(value)})
}

func (s *script) hears(id paxos.NodeID, low paxos.Instance) {
	s.step(id, []paxos.Message{{Kind: wire.KindHeartbeat, Low: low}})
}

func (s *script) hi(id paxos.NodeID, delivered paxos.Instance) {
	s.step(id, nil, paxos.Message{Kind: wire.KindHi, Instance: delivered})
}

func (s *script) beats(id paxos.NodeID, b paxos.Ballot, low paxos.Instance) {
	s.step(id, nil, paxos.Message{Kind: wire.KindHeartbeat, Ballot: b, Low: low})
}

// answers makes an acceptor answer a heartbeat.
func (s *script) answers(id paxos.NodeID, b paxos.Ballot) {
	s.step(id, nil, paxos.Message{Kind: wire.KindHeard, Ballot: b})
}

// ruleTests break each rule, and show similar cases that are right.
var ruleTests = []struct {
	what, rule string
	play       func(s *script)
}{
	{"all is well", "", func(s *script) {
		s.submits(1, "a")
		s.choose(ballot(1, 4), 0, "a")
		s.delivers(6, 0, 0, 1, "a")
		s.Completed(&Outcome{Client: 9, Sequence: 1})
		s.delivers(7, 0, 0, 1, "a")
		s.Ended(&End{Learners: []LearnerEnd{{6, 1, 1, 5}, {7, 1, 1, 5}}})
	}},
	{"a ballot names two values", "ballot", func(s *script) {
		s.step(4, nil, accept(ballot(1, 4), 0, "a"))
		s.step(4, nil, accept(ballot(1, 4), 0, "b"))
	}},
	{"a vote for nothing", "votes", func(s *script) { s.votes(1, accept(ballot(1, 4), 0, "a")) }},
	{"two values are chosen", "agreement", func(s *script) {
		s.step(5, nil, accept(ballot(2, 5), 0, "b"))
		s.choose(ballot(1, 4), 0, "a")
	}},
	{"a higher ballot proposes another value than the chosen one", "agreement", func(s *script) {
		s.choose(ballot(1, 4), 0, "a")
		s.step(5, nil, accept(ballot(2, 5), 0, "b"))
	}},
	{"a higher ballot proposes the chosen value", "", func(s *script) {
		s.choose(ballot(1, 4), 0, "a")
		s.choose(ballot(2, 5), 0, "a")
	}},
	{"an acceptor is let in twice", "seat", func(s *script) {
		s.choose(ballot(1, 4), 0, letIn(2, 3, 7))
		s.choose(ballot(1, 4), 1, letIn(3, 3, 7))
	}},
	{"an acceptor is let in again by another identity", "", func(s *script) {
		s.choose(ballot(1, 4), 0, letIn(2, 3, 7))
		s.choose(ballot(1, 4), 1, letIn(3, 3, 8))
	}},
	{"a promise goes back", "promise", func(s *script) {
		s.step(1, []paxos.Message{prepare(ballot(2, 5))}, promise(ballot(2, 5), 0, 0, ""))
		s.step(1, []paxos.Message{prepare(ballot(1, 4))}, promise(ballot(1, 4), 0, 0, ""))
	}},
	{"a vote below the promise", "vote", func(s *script) {
		s.step(4, nil, accept(ballot(1, 4), 0, "a"))
		s.step(1, []paxos.Message{prepare(ballot(2, 5))}, promise(ballot(2, 5), 0, 0, ""))
		s.votes(1, accept(ballot(1, 4), 0, "a"))
	}},
	{"a vote and then a promise in one step", "", func(s *script) {
		m := accept(ballot(1, 4), 0, "a")
		s.step(4, nil, m)
		s.step(1, []paxos.Message{m, prepare(ballot(2, 5))}, promise(ballot(2, 5), 0, ballot(1, 4),
			"a"), accepted(ballot(1, 4), 0))
	}},
	{"a vote for several nodes, then a promise, then the accept again", "", func(s *script) {
		m, told := accept(ballot(1, 4), 0, "a"), accepted(ballot(1, 4), 0)
		s.step(4, nil, m)
		s.step(1, []paxos.Message{m, prepare(ballot(2, 5)), m}, told, told,
			promise(ballot(2, 5), 0, ballot(1, 4), "a"))
	}},
	{"a vote told twice, then a higher ballot's, then the accept again", "", func(s *script) {
		low, high := accept(ballot(1, 4), 0, "a"), accept(ballot(2, 5), 0, "a")
		s.step(4, nil, low)
		s.step(5, nil, high)
		told := accepted(ballot(1, 4), 0)
		page := promise(ballot(2, 5), 0, ballot(1, 4), "a")
		s.step(1, []paxos.Message{low, {Kind: wire.KindRepeat}, prepare(ballot(2, 5)), high, low},
			told, accepted(ballot(1, 4), 0), page, accepted(ballot(2, 5), 0))
	}},
	{"a refusal, a promise and then a vote for the accept that comes again", "", func(s *script) {
		m := accept(ballot(2, 5), 0, "a")
		s.step(5, nil, m)
		s.step(1, []paxos.Message{m, prepare(ballot(2, 5)), m}, promise(ballot(2, 5), 0, 0, ""),
			accepted(ballot(2, 5), 0))
	}},
	{"a vote that nobody asked for", "vote", func(s *script) {
		s.step(4, nil, accept(ballot(1, 4), 0, "a"))
		s.step(1, nil, accepted(ballot(1, 4), 0))
	}},
	{"a promise leaves out a vote", "report", func(s *script) {
		s.choose(ballot(1, 4), 0, "a")
		s.step(1, []paxos.Message{prepare(ballot(2, 5))}, promise(ballot(2, 5), 0, 0, ""))
	}},
	{"a promise reports another value", "report", func(s *script) {
		s.choose(ballot(1, 4), 0, "a")
		s.step(1, []paxos.Message{prepare(ballot(2, 5))},
			promise(ballot(2, 5), 0, ballot(1, 4), "x"))
	}},
	{"a promise reports the vote", "", func(s *script) {
		s.choose(ballot(1, 4), 0, "a")
		s.step(1, []paxos.Message{prepare(ballot(2, 5))},
			promise(ballot(2, 5), 0, ballot(1, 4), "a"))
	}},
	{"a vote after a restart", "amnesia", func(s *script) {
		s.choose(ballot(1, 4), 0, "a")
		s.restart(1)
		s.choose(ballot(1, 4), 1, "b")
	}},
	{"a first vote after a restart", "", func(s *script) {
		s.restart(1)
		s.choose(ballot(1, 4), 0, "a")
	}},
	{"a refusal without the promise", "preempted", func(s *script) {
		s.step(1, nil, paxos.Message{Kind: wire.KindPreempted, Ballot: ballot(1, 4),
			Promised: ballot(1, 4)})
	}},
	{"a refusal for a promise", "", func(s *script) {
		s.step(1, nil, paxos.Message{Kind: wire.KindPreempted, Ballot: ballot(1, 4),
			Promised: ballot(2, 5)})
	}},
	{"a vote beyond the window", "window", func(s *script) { s.choose(ballot(1, 4), 8, "a") }},
	{"a vote at the end of the window", "", func(s *script) {
		s.hears(1, 1)
		s.hears(2, 1)
		s.choose(ballot(1, 4), 8, "a")
	}},
	{"a vote for what is trimmed", "window", func(s *script) {
		s.hears(1, 1)
		s.choose(ballot(1, 4), 0, "a")
	}},
	{"a dropped vote that is repeated after a trim", "", func(s *script) {
		s.overflows(1, accept(ballot(1, 4), 0, "a"))
		s.step(1, []paxos.Message{{Kind: wire.KindHeartbeat, From: 4, Ballot: ballot(1, 4),
			Low: 1}})
		s.choose(ballot(1, 4), 0, "a")
	}},
	{"a dropped vote for what is trimmed", "window", func(s *script) {
		s.hears(1, 1)
		s.overflows(1, accept(ballot(1, 4), 0, "a"))
		s.choose(ballot(1, 4), 0, "a")
	}},
	{"another's ballot", "ballot owner", func(s *script) { s.beats(4, ballot(1, 5), 0) }},
	{"a ballot after a restart", "ballot reused", func(s *script) {
		s.beats(4, ballot(1, 4), 0)
		s.restart(4)
		s.beats(4, ballot(1, 4), 0)
	}},
	{"trim before a quorum has answered", "kept", func(s *script) {
		s.hi(6, 5)
		s.hi(7, 5)
		s.answers(1, ballot(1, 4))
		s.answers(2, ballot(1, 5))
		s.beats(4, ballot(1, 4), 5)
	}},
	{"trim past a learner", "trim", func(s *script) {
		s.hi(6, 5)
		s.hi(7, 2)
		s.answers(1, ballot(1, 4))
		s.answers(2, ballot(1, 4))
		s.beats(4, ballot(1, 4), 5)
	}},
	{"trim past a learner whose lease ended", "", func(s *script) {
		s.hi(6, 5)
		s.hi(7, 2)
		s.answers(1, ballot(1, 4))
		s.answers(2, ballot(1, 4))
		s.event(4, paxos.Event{Kind: paxos.EventLeaseExpired, Node: 7})
		s.beats(4, ballot(1, 4), 5)
	}},
	{"trim past all learners", "trim", func(s *script) {
		s.hi(6, 5)
		s.answers(1, ballot(1, 4))
		s.answers(2, ballot(1, 4))
		s.event(4, paxos.Event{Kind: paxos.EventLeaseExpired, Node: 6})
		s.event(4, paxos.Event{Kind: paxos.EventLeaseExpired, Node: 7})
		s.beats(4, ballot(1, 4), 6)
	}},
	{"a position is left out", "position", func(s *script) {
		s.submits(1, "a")
		s.choose(ballot(1, 4), 0, "a")
		s.delivers(6, 1, 0, 1, "a")
	}},
	{"a position after another learner's state", "", func(s *script) {
		s.submits(1, "a")
		s.choose(ballot(1, 4), 0, "a")
		s.event(6, paxos.Event{Kind: paxos.EventRestored})
		s.delivers(6, 1, 0, 1, "a")
	}},
	{"two orders", "order", func(s *script) {
		s.submits(1, "a")
		s.submits(2, "b")
		s.choose(ballot(1, 4), 0, "ab")
		s.delivers(6, 0, 0, 1, "a")
		s.delivers(7, 0, 0, 2, "b")
	}},
	{"a value twice", "exactly once", func(s *script) {
		s.submits(1, "a")
		s.choose(ballot(1, 4), 0, "a")
		s.choose(ballot(1, 4), 1, "a")
		s.delivers(6, 0, 0, 1, "a")
		s.delivers(6, 1, 1, 1, "a")
	}},
	{"what is not chosen", "chosen", func(s *script) {
		s.submits(1, "a")
		s.step(4, nil, accept(ballot(1, 4), 0, "a"))
		s.votes(1, accept(ballot(1, 4), 0, "a"))
		s.delivers(6, 0, 0, 1, "a")
	}},
	{"learners end apart", "equal",
		func(s *script) { s.Ended(&End{Learners: []LearnerEnd{{6, 1, 1, 5}, {7, 1, 1, 6}}}) }},
	{"what nobody submitted", "integrity", func(s *script) {
		s.choose(ballot(1, 4), 0, "a")
		s.delivers(6, 0, 0, 1, "a")
	}},
	{"other bytes", "integrity", func(s *script) {
		s.submits(1, "b")
		s.choose(ballot(1, 4), 0, "a")
		s.delivers(6, 0, 0, 1, "a")
	}},
	{"an answer before delivery", "acknowledged", func(s *script) {
		s.submits(1, "a")
		s.Completed(&Outcome{Client: 9, Sequence: 1})
	}},
	{"an acknowledged value is lost", "acknowledged", func(s *script) {
		s.submits(1, "a")
		s.choose(ballot(1, 4), 0, "a")
		s.delivers(6, 0, 0, 1, "a")
		s.Completed(&Outcome{Client: 9, Sequence: 1})
		s.Ended(&End{Learners: []LearnerEnd{{6, 1, 0, 5}}})
	}},
	{"a refusal", "refused", func(s *script) {
		s.submits(1, "a")
		s.Completed(&Outcome{Client: 9, Sequence: 1, Status: paxos.StatusNoRoom})
	}},
	{"a read of the past", "linearizable", func(s *script) {
		s.Linearizable([]Done{
			{Op: Op{Kind: OpPut, Argument: 7}, Call: 0, End: 1},
			{Op: Op{Kind: OpGet}, Call: 2, End: 3, Before: Register{0, 0}},
		})
	}},
	{"a read of a learner that is behind", "linearizable", func(s *script) {
		s.Linearizable([]Done{
			{Op: Op{Kind: OpPut, Argument: 7}, Call: 0, End: 1},
			{Op: Op{Kind: OpRead}, Call: 2, End: 3, Before: Register{0, 0}},
		})
	}},
	{"a read goes back", "linearizable", func(s *script) {
		s.Linearizable([]Done{
			{Op: Op{Kind: OpPut, Argument: 7}, Call: 0, End: 9},
			{Op: Op{Kind: OpRead}, Call: 1, End: 2, Before: Register{7, 1}},
			{Op: Op{Kind: OpRead}, Call: 3, End: 4, Before: Register{0, 0}},
		})
	}},
	{"reads beside writes", "", func(s *script) {
		history := []Done{{Op: Op{Kind: OpPut, Argument: 7}, Call: 0, End: 99}}
		for i := range int64(40) { // in any order, the search would take for ever
			history = append(history, Done{Op: Op{Kind: OpRead}, Call: 1, End: 50 + i,
				Before: Register{7 * uint32(i%2), uint32(i % 2)}})
		}
		s.Linearizable(history)
	}},
	{"a read beside a write", "", func(s *script) {
		s.Linearizable([]Done{
			{Op: Op{Kind: OpPut, Argument: 7}, Call: 0, End: 5, Before: Register{0, 1}},
			{Op: Op{Kind: OpGet}, Call: 2, End: 3, Before: Register{0, 0}},
			{Op: Op{Kind: OpCompareAndSwap, Expected: 7, Argument: 8}, Call: 6, Unanswered: true,
				Before: Register{7, 2}},
			{Op: Op{Kind: OpGet}, Call: 7, End: 9, Before: Register{8, 3}},
		})
	}},
}

func TestRules(t *testing.T) {
	for _, a := range ruleTests {
		s := newScript()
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

// With disks and three learners, two learners must have what is trimmed.
func TestTrimWantsTwoDisks(t *testing.T) {
	for second, isWrong := range map[paxos.Instance]bool{4: true, 5: false} {
		s := newScriptOf(paxos.Members{Acceptors: []paxos.NodeID{1}, Proposers: []paxos.NodeID{4},
			Learners: []paxos.NodeID{6, 7, 8}, Durable: true})
		for _, id := range []paxos.NodeID{7, 8} {
			s.event(4, paxos.Event{Kind: paxos.EventLeaseExpired, Node: id})
		}
		s.hi(6, 5)
		s.hi(7, second)
		s.answers(1, ballot(1, 4))
		s.beats(4, ballot(1, 4), 5)
		if v := s.Violation(); (v != nil) != isWrong {
			t.Errorf("the second learner delivered %d: %v", second, v)
		}
	}
}

// A large value is proposed once all its fragments were sent; a fragment that changes is another
// value.
func TestFragments(t *testing.T) {
	piece := func(offset uint32, data string) paxos.Message {
		return paxos.Message{Kind: wire.KindAccept, Ballot: ballot(1, 4), Offset: offset, Total: 6,
			Data: []byte(data)}
	}
	s := newScript()
	s.step(4, nil, piece(0, "abc"))
	s.step(1, []paxos.Message{piece(0, "abc")}, accepted(ballot(1, 4), 0))
	if v := s.Violation(); v == nil || v.Rule != "votes" {
		t.Errorf("a vote for half a value: %v", v)
	}
	s = newScript()
	s.step(4, nil, piece(3, "def"), piece(0, "abc"))
	s.votes(1, piece(0, "abc"))
	if v := s.Violation(); v != nil {
		t.Errorf("a value in pieces: %v", v)
	}
	s = newScript() // a promise between two fragments: the value was not there yet
	s.step(4, nil, piece(3, "def"), piece(0, "abc"))
	s.step(1, []paxos.Message{piece(3, "def"), prepare(ballot(1, 4)), piece(0, "abc")},
		promise(ballot(1, 4), 0, 0, ""), accepted(ballot(1, 4), 0))
	if v := s.Violation(); v != nil {
		t.Errorf("a promise between two pieces: %v", v)
	}
	s.step(1, []paxos.Message{prepare(ballot(2, 5))}, promise(ballot(2, 5), 0, 0, ""))
	if v := s.Violation(); v == nil || v.Rule != "report" {
		t.Errorf("a promise in the next step leaves the value out: %v", v)
	}
	s = newScript()
	s.step(4, nil, piece(3, "def"), piece(0, "abc"))
	s.step(4, nil, piece(0, "abx"))
	if v := s.Violation(); v == nil || v.Rule != "ballot" {
		t.Errorf("a piece that changed: %v", v)
	}
}

// A chosen instance is hidden while an acceptor is down whose vote made the quorum.
func TestHidden(t *testing.T) {
	s := newScript()
	m := accept(ballot(1, 4), 0, "a")
	s.step(4, nil, m)
	s.votes(1, m)
	without := func(down paxos.NodeID) func(paxos.NodeID) bool {
		return func(id paxos.NodeID) bool { return id != down }
	}
	if s.Hidden(0, without(1)) || s.Hidden(1, without(1)) {
		t.Error("what is not chosen is hidden")
	}
	s.votes(2, m)
	for down, want := range []bool{false, true, true, false} {
		if got := s.Hidden(0, without(paxos.NodeID(down))); got != want {
			t.Errorf("without acceptor %d: %v", down, got)
		}
	}
}
