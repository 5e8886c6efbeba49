package paxos

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/level"
	"wirepaxos/paxos/internal/core/wire"
)

func rosterOf(version uint32, ids ...NodeID) wire.Roster {
	r := wire.Roster{Version: version}
	for _, id := range ids { // long enough to take several entries of a checkpoint
		r = r.With(wire.Replica{Node: id, Address: fmt.Sprint(strings.Repeat("n", 90), id)})
	}
	return r
}

func ownBatch(data []byte) []byte {
	batch := make([]byte, wire.ValueHeaderSize+len(data))
	wire.PutValue(batch, 0, &Value{Data: data})
	return batch
}

// G1: only the next version counts, at its level, and only if it keeps the voters. A checkpoint and
// the journal both bring it back.
func TestRosterInTheLog(t *testing.T) {
	j := newJournaled()
	supported := Level{Library: wire.LevelRoster}
	j.level = level.New(supported, false)
	empty, voter := j.State(nil), single.Acceptors[0]
	rise := make([]byte, wire.LevelBatchSize)
	wire.PutLevelBatch(rise, supported)
	for i, c := range []struct {
		what    string
		batch   []byte
		version uint32
	}{
		{"before its level", ownBatch(wire.EncodeRoster(rosterOf(1, voter))), 0},
		{"the level", rise, 0},
		{"the first", ownBatch(wire.EncodeRoster(rosterOf(1, voter, 8, 9))), 1},
		{"the same version", ownBatch(wire.EncodeRoster(rosterOf(1, voter))), 1},
		{"a later version", ownBatch(wire.EncodeRoster(rosterOf(3, voter))), 1},
		{"without the voter", ownBatch(wire.EncodeRoster(rosterOf(2, 8, 9))), 1},
		{"without a spare", ownBatch(wire.EncodeRoster(rosterOf(2, voter, 9))), 2},
	} {
		j.step(1<<16, chosen(Instance(i), c.batch)...)
		if j.Roster().Version != c.version || j.window.Next() != Instance(i+1) {
			t.Fatalf("after %s: version %d, instance %d", c.what, j.Roster().Version,
				j.window.Next())
		}
	}
	for _, state := range []LearnerState{empty, j.State(nil)} {
		back := newJournaled()
		back.level = level.New(supported, false)
		if err := back.Restore(&state); err != nil {
			t.Fatal(err)
		}
		for i := range j.records {
			back.Redeliver(&j.records[i], back.out)
		}
		if want := rosterOf(2, voter, 9); !reflect.DeepEqual(back.Roster(), want) {
			t.Errorf("from instance %d it comes back as %+v", state.Instance, back.Roster())
		}
	}
}

// shrinking returns three voters behind a spare, and the same without it: each voter moves up.
func shrinking() (before, after Members) {
	before = single
	before.Acceptors, before.Spares = []NodeID{1, 2, 3, 7}, SetOf(1)
	after = before
	after.Acceptors, after.Spares = before.Acceptors[1:], 0
	return before, after
}

func voteOf(id NodeID, b Ballot, i Instance) []Message {
	list := make([]byte, wire.AcceptedEntrySize)
	wire.PutAcceptedRange(list, wire.AcceptedRange{First: i, Count: 1})
	return []Message{{Kind: wire.KindAccepted, From: id, FromSeat: FirstEpoch, FromIncarnation: 1,
		Ballot: b, Data: list}}
}

// A vote that is repeated after its acceptor has moved in the list still counts once.
func TestLearnerCountsVotesAcrossANewList(t *testing.T) {
	before, after := shrinking()
	l := NewLearner(LearnerConfig{ID: 6, Members: before, Window: 64, ValueBytes: 1 << 20,
		MTU: 512, Lease: 1e9, Retry: 1e6, Repair: 1e6}, 0)
	out := NewOutbox()
	b := wire.MakeBallot(1, 4)
	l.Step(1, voteOf(2, b, 0), out)
	l.SetMembers(after)
	for _, c := range []struct {
		from   NodeID
		chosen bool
	}{{2, false}, {3, true}} {
		l.Step(2, voteOf(c.from, b, 0), out)
		if chosen, _ := l.window.Has(); chosen != c.chosen {
			t.Errorf("after the vote of %d chosen is %v", c.from, chosen)
		}
	}
}

// The same holds for the promises and the votes that a proposer counts.
func TestProposerCountsAcrossANewList(t *testing.T) {
	before, after := shrinking()
	p, out := NewProposer(ProposerConfig{ID: 4, Members: before, Window: 16, ValueBytes: 8192,
		QueueBytes: 8192, InFlight: 8, MTU: 512, Heartbeat: 1e6, Retry: 1e7, LeaderTimeout: 5e7,
		Lease: 1e9}, 0), NewOutbox()
	p.GrantRounds(1, 9)
	p.prepare(1, election.Reason{}, out)
	b := p.window.Ballot()
	promise := func(id NodeID) []Message {
		return []Message{{Kind: wire.KindPromise, Flags: wire.FlagLast, From: id,
			FromSeat: FirstEpoch, FromIncarnation: 1, Ballot: b}}
	}
	p.Step(2, append(promise(2), Message{Kind: wire.KindRefused, Reason: wire.ReasonOutOfWindow,
		From: 3, FromSeat: FirstEpoch, FromIncarnation: 1}), out)
	p.SetMembers(after)
	if p.Step(3, promise(2), out); p.phase != preparing {
		t.Fatal("it leads by the promise of one acceptor")
	}
	if p.Step(4, promise(3), out); p.phase != leading || !p.propose(4, 0, nil, out) {
		t.Fatal("it does not lead by the promises of two")
	}
	p.Step(5, voteOf(2, b, 0), out)
	p.SetMembers(before)
	if p.Step(6, voteOf(2, b, 0), out); p.window.Chosen() != 0 {
		t.Fatal("the vote of one acceptor has chosen a value")
	}
	if p.Step(7, voteOf(3, b, 0), out); p.window.Chosen() != 1 {
		t.Error("the votes of two have not")
	}
}
