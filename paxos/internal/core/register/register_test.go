package register_test

import (
	"testing"

	"wirepaxos/paxos/internal/core/learnertest"
	"wirepaxos/paxos/internal/core/register"
	"wirepaxos/paxos/internal/core/wire"
)

const retry = learnertest.Retry

type rig struct{ *learnertest.Parts }

func (r rig) tick(now wire.Time) ([]wire.Message, wire.NodeSet) {
	r.Register.Tick(now, r.Out)
	return r.Sent()
}

func (r rig) ok(now wire.Time, from ...wire.NodeID) {
	for _, id := range from {
		r.Register.OnOK(now, &wire.Message{From: id}, r.Out)
	}
}

// registered returns a learner that all nodes have answered, and that has heard the leader.
func registered() rig {
	r := rig{learnertest.New()}
	r.tick(0)
	r.ok(1, 1, 2, 3)
	r.Heartbeat(1)
	r.tick(retry)
	return r
}

func TestAsksUntilAnsweredAndRenews(t *testing.T) {
	r := rig{learnertest.New()}
	for _, step := range []struct {
		at       wire.Time
		asked    int
		answers  []wire.NodeID
		knowsLow bool
	}{
		{0, 3, []wire.NodeID{1}, false},
		{retry - 1, 0, nil, false},
		{retry, 2, []wire.NodeID{2, 3}, true},
		{learnertest.Lease/8 - 1, 0, nil, true},
		{learnertest.Lease / 8, 3, nil, true},
	} {
		_, to := r.tick(step.at)
		r.ok(step.at, step.answers...)
		if to.Len() != step.asked || r.Register.KnowsLow() != step.knowsLow {
			t.Errorf("%+v: it asks %d, and knows: %v", step, to.Len(), r.Register.KnowsLow())
		}
	}
}

func TestReports(t *testing.T) {
	for _, c := range []struct {
		name             string
		durable          bool
		delivered, saved wire.Instance
		bytes            int
		due              bool
	}{
		{"little progress", false, register.ReportEvery, 0, 512 << 10, false},
		{"many instances", false, register.ReportEvery + 1, 0, 0, true},
		{"many bytes", false, 1, 0, 512<<10 + 1, true},
		{"not on disk", true, 999, 0, 0, false},
		{"partly on disk", true, 999, 500, 0, true},
	} {
		r := registered()
		r.tick(learnertest.Lease / 8) // the next periodic report is a retry time later
		r.Heartbeat(learnertest.Lease / 8)
		r.tick(learnertest.Lease / 8)
		r.Group.Durable = c.durable
		r.Window.SkipTo(c.delivered)
		r.Register.NoteSaved(c.saved)
		r.Register.NoteDelivered(c.bytes)
		sent, to := r.tick(learnertest.Lease/8 + 1)
		if to.Has(2) != c.due || c.due && c.durable && sent[0].Instance != c.saved {
			t.Errorf("%s: it sends %+v", c.name, sent)
		}
	}
}

// A learner that hears no leader asks not to be waited for, and takes that back at once.
func TestIsolation(t *testing.T) {
	r := registered()
	if sent, _ := r.tick(learnertest.Lease / 8); len(sent) == 0 || sent[0].Flags != wire.FlagAway {
		t.Errorf("without a leader it sends %+v", sent)
	}
	r.Heartbeat(learnertest.Lease/8 + 1)
	sent, to := r.tick(learnertest.Lease/8 + 1)
	if to != wire.SetOf(2) || sent[0].Flags != wire.FlagUpdate {
		t.Errorf("with a leader again it sends %+v", sent)
	}
}

// The round trip is that of the acceptor that completes a majority. A longer sample counts little.
func TestRoundTrip(t *testing.T) {
	r := rig{learnertest.New()}
	for round, c := range []struct{ first, second, want wire.Time }{
		{100, 800, 800}, {100, 8800, 1800}, {100, 400, 400},
		{100, 10e9, 400}, // a stall
	} {
		now := wire.Time(round) * learnertest.Lease
		r.tick(now)
		r.ok(now+c.first, 1)
		r.ok(now+c.second, 2)
		r.ok(now+1e6, 2, 3) // the second answer of a node is no sample
		if _, got := r.Register.Probe(); got != c.want {
			t.Errorf("%+v: it is %d", c, got)
		}
	}
}
