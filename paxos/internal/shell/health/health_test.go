package health

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

func FuzzDecode(f *testing.F) {
	var b [ReportSize]byte
	want := Report{Delivered: 1, Behind: 2, Hears: 6, Voters: 14, Epoch: 5, Leader: 3,
		State: Doubtful, Votes: true, Blocked: true, Version: [48]byte{'v', '1'}}
	want.Encode(&b)
	if got, ok := Decode(append(b[:], 9)); !ok || got != want {
		f.Fatalf("decoded %+v, want %+v", got, want)
	}
	f.Add(b[:])
	f.Add(b[:ReportSize-1])
	f.Add(append(bytes.Repeat([]byte{0x3f}, offVersion+1), bytes.Repeat([]byte{0x1b}, 48)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		r, ok := Decode(data)
		if !ok {
			return
		}
		table := New(Config{Patience: 4, Copies: 1, Emit: func(outbox.Event) {}})
		table.Keep(wire.SetOf(1))
		table.Take(1, 1, 1, &r)
		h, _ := table.Status(2, func(wire.NodeID) string { return "" })
		for _, c := range h.Members[0].Version {
			if c <= ' ' || c > '~' {
				t.Fatalf("the version is %q", h.Members[0].Version)
			}
		}
	})
}

// With separate roles the scarcest one counts, and a spare may be down.
func TestSeparateRoles(t *testing.T) {
	acceptor, proposer, learner := Contact{Acceptor: true}, Contact{Proposer: true},
		Contact{Learner: true}
	roles := []Contact{1: acceptor, acceptor, acceptor, acceptor, proposer, proposer,
		learner, learner}
	for _, c := range []struct {
		down wire.NodeSet
		want string
	}{
		{0, "well 1 []"},
		{wire.SetOf(4), "well 1 []"},
		{wire.SetOf(3), "degraded 0 [peer-lost]"},
		{wire.SetOf(6), "degraded 0 [peer-lost]"},
		{wire.SetOf(7), "degraded 0 [peer-lost]"},
		{wire.SetOf(7) | wire.SetOf(8), "down 0 [peer-lost peer-lost]"},
	} {
		told := []outbox.EventKind{}
		table := New(Config{Patience: 4, Copies: 1,
			Emit: func(e outbox.Event) { told = append(told, e.Kind) }})
		table.Keep(0x1fe)
		report := Report{Hears: 0x1fe, Voters: 0xe, Epoch: 1, Leader: 5, Votes: true}
		for tick := wire.Time(1); tick < 10; tick++ {
			for id := wire.NodeID(1); id <= 8; id++ {
				if tick == 1 || !c.down.Has(id) {
					table.Take(tick*Interval, id, 1, &report)
				}
				table.Observe(tick*Interval, id, roles[id])
			}
		}
		h, _ := table.Status(10*Interval, func(wire.NodeID) string { return "" })
		if got := fmt.Sprint(h.Verdict, h.MayFail, told); got != c.want {
			t.Errorf("without %b: %s, want %s", c.down, got, c.want)
		}
	}
}

// An earlier release reports a candidate as its leader. The candidate knows better.
func TestLeaderMustAgree(t *testing.T) {
	for own, want := range map[wire.NodeID]control.Verdict{0: control.Down, 2: control.Well} {
		table := New(Config{Patience: 4, Copies: 1, Emit: func(outbox.Event) {}})
		table.Keep(0x6)
		for id, leader := range map[wire.NodeID]wire.NodeID{1: 2, 2: own} {
			table.Observe(1, id, Contact{Local: id == 2, Proposer: true, Learner: true})
			table.Take(1, id, 1, &Report{Hears: 0x6, Voters: 0x6, Epoch: 1, Votes: true,
				Leader: leader})
		}
		if h, _ := table.Status(2, func(wire.NodeID) string { return "" }); h.Verdict != want {
			t.Errorf("node 2 names the leader %d, and the verdict is %v", own, h.Verdict)
		}
	}
}

// Empty nodes that are a majority never get back in by themselves.
func TestEmptyMajorityNeedsTheRunbook(t *testing.T) {
	for _, empty := range []wire.NodeSet{0x8, 0xc} {
		table := New(Config{Patience: 1, Copies: 1, Emit: func(outbox.Event) {}})
		table.Keep(0xe)
		for id := wire.NodeID(1); id <= 3; id++ {
			if empty.Has(id) {
				table.Observe(1, id, Contact{Obstacle: Empty})
			} else {
				table.Take(1, id, 1, &Report{Hears: 0xe, Voters: 0xe, Epoch: 1, Votes: true})
			}
		}
		for range 3 {
			table.CheckQuorum(1)
		}
		h, _ := table.Status(2, func(wire.NodeID) string { return "" })
		if strings.Contains(h.Causes[0], "A lost quorum") != (empty.Len() == 2) {
			t.Errorf("%b are empty: %q", empty, h.Causes)
		}
	}
}

// At a first start the others are not heard yet, or still ask for their cluster. The status points
// to a disaster recovery only when the log tells of a lost quorum.
func TestFirstStartIsNoLostQuorum(t *testing.T) {
	const patience = 4
	for _, obstacle := range []State{OK, Empty} {
		table := New(Config{Patience: patience, Copies: 1, Emit: func(outbox.Event) {}})
		table.Keep(0xe)
		for tick := range wire.Time(2 * patience) {
			now := (tick + 1) * Interval
			table.Take(now, 1, 1, &Report{Hears: 0x2, Voters: 0xe, Epoch: 1, Votes: true})
			table.Observe(now, 2, Contact{Obstacle: obstacle})
			table.Observe(now, 3, Contact{Obstacle: obstacle})
			table.CheckQuorum(now)
			h, _ := table.Status(now, func(wire.NodeID) string { return "" })
			if strings.Contains(h.Causes[0], "A lost quorum") != (tick > patience) {
				t.Errorf("after %d intervals: %q", tick, h.Causes)
			}
		}
	}
}

// A node that is cut off looks as if it were down, unlike one that has said that it stops.
func TestSilenceMayBeTheNetwork(t *testing.T) {
	for _, last := range []State{OK, Stopped} {
		table := New(Config{Patience: 4, Copies: 1, Emit: func(outbox.Event) {}})
		table.Keep(0xe)
		table.Take(1, 3, 1, &Report{State: last})
		report := Report{Hears: 0x6, Voters: 0xe, Epoch: 1, Leader: 1, Votes: true}
		for now := Interval; now < 10*Interval; now += Interval {
			table.Take(now, 1, 1, &report)
			table.Take(now, 2, 1, &report)
			table.Observe(now, 3, Contact{})
		}
		h, _ := table.Status(10*Interval, func(wire.NodeID) string { return "" })
		if len(h.Causes) != 1 || strings.Contains(h.Causes[0], "network") != (last == OK) {
			t.Errorf("node 3 was last %v: %q", last, h.Causes)
		}
	}
}

// Node 1 sends its clients away while its link to the leader is cut, but not for one stale report.
func TestCutOffFromTheLeader(t *testing.T) {
	for _, hearsLeader := range []bool{false, true} {
		table := New(Config{Patience: 2, Copies: 1, Emit: func(outbox.Event) {}})
		table.Keep(0xe)
		now := Interval
		run := func(ticks int, cut, want bool) {
			t.Helper()
			for range ticks {
				now += Interval
				report := Report{Hears: 0xe, Voters: 0xe, Epoch: 1, Leader: 2, Votes: true}
				table.Take(now, 1, 1, &report)
				table.Take(now, 3, 1, &report)
				report.Hears = wire.With(report.Hears, 1, !cut)
				if hearsLeader || !cut {
					table.Take(now, 2, 1, &report)
				}
				table.Observe(now, 1, Contact{Local: true, Learner: true, Incarnation: 1})
				table.Observe(now, 2, Contact{})
				table.CheckQuorum(now)
			}
			if table.IsCutOff() != want {
				t.Errorf("it hears the leader: %t; cut off: %t", hearsLeader, !want)
			}
		}
		run(5, false, false)
		run(2, true, false)
		run(2, true, true)
		run(1, false, false)
	}
}

// A spare may be down, but it must not run another cluster.
func TestSpareOfAnotherCluster(t *testing.T) {
	for state, want := range map[State]control.Verdict{Silent: control.Well,
		OtherCluster: control.Degraded} {
		table := New(Config{Patience: 1, Copies: 1, Emit: func(outbox.Event) {}})
		table.Keep(0x6)
		table.Observe(1, 1, Contact{Local: true, Proposer: true, Learner: true})
		table.Take(1, 1, 1, &Report{Hears: 0x2, Voters: 0x2, Epoch: 1, Leader: 1, Votes: true})
		table.Observe(1, 2, Contact{Acceptor: true, Obstacle: state})
		if h, _ := table.Status(2, func(wire.NodeID) string { return "" }); h.Verdict != want {
			t.Errorf("with a spare that is %q the verdict is %v", state, h.Verdict)
		}
	}
}

// A node without a learner hears of a full session table too. An earlier release does not tell.
func TestFullSessionTableIsNotWell(t *testing.T) {
	for size, want := range map[int]control.Verdict{ReportSize: control.Degraded,
		offRefuses: control.Well} {
		table := New(Config{Patience: 4, Copies: 1, Emit: func(outbox.Event) {}})
		table.Keep(0x6)
		table.Observe(1, 1, Contact{Local: true, Acceptor: true, Proposer: true})
		table.Observe(1, 2, Contact{Learner: true})
		report := Report{Hears: 0x6, Voters: 0x2, Epoch: 1, Leader: 1, Votes: true}
		table.Take(1, 1, 1, &report)
		var b [ReportSize]byte
		report.Refuses = true
		report.Encode(&b)
		report, _ = Decode(b[:size])
		table.Take(1, 2, 1, &report)
		h, _ := table.Status(2, func(wire.NodeID) string { return "" })
		if h.Verdict != want || (len(h.Causes) == 0) != (want == control.Well) {
			t.Errorf("after a report of %d bytes: %v, %q", size, h.Verdict, h.Causes)
		}
	}
}

// A follower's verdict names the leader's narrow link. An earlier release does not tell.
func TestNarrowLeaderIsNotWell(t *testing.T) {
	for size, want := range map[int]control.Verdict{ReportSize: control.Degraded,
		offNarrow: control.Well} {
		table := New(Config{Patience: 4, Copies: 1, Emit: func(outbox.Event) {}})
		table.Keep(0x6)
		table.Observe(1, 1, Contact{Local: true, Acceptor: true, Learner: true})
		table.Observe(1, 2, Contact{Proposer: true})
		report := Report{Hears: 0x6, Voters: 0x2, Epoch: 1, Leader: 2, Votes: true}
		table.Take(1, 1, 1, &report)
		var b [ReportSize]byte
		report.Narrow = 1
		report.Encode(&b)
		report, _ = Decode(b[:size])
		table.Take(1, 2, 1, &report)
		h, _ := table.Status(2, func(wire.NodeID) string { return "" })
		causes := strings.Join(h.Causes, "\n")
		names := strings.Contains(causes, "node 2 leads, and values wait for its link to node 1") &&
			strings.Contains(causes, "admin handover")
		if h.Verdict != want || names != (want == control.Degraded) {
			t.Errorf("after a report of %d bytes: %v, %q", size, h.Verdict, h.Causes)
		}
	}
}

// In a rolling restart, node 3 stops when node 2 has its vote back, but has not reported that yet.
func TestOneStaleReportLosesNoQuorum(t *testing.T) {
	for ticksWithoutVote, wantLost := range map[int]bool{1: false, 2: true} {
		lost := false
		table := New(Config{Patience: 4, Copies: 1, Emit: func(e outbox.Event) {
			lost = lost || e.Kind == outbox.EventQuorumLost
		}})
		table.Keep(0xe)
		voting := Report{Hears: 0xe, Voters: 0xe, Epoch: 1, Leader: 1, Votes: true}
		for id := wire.NodeID(1); id <= 3; id++ {
			table.Take(1, id, 1, &voting)
		}
		table.CheckQuorum(Interval)

		table.Take(Interval, 3, 1, &Report{State: Stopped})
		for tick := range 4 {
			now := wire.Time(tick+2) * Interval
			restarted := voting
			if tick < ticksWithoutVote {
				restarted.Votes = false
				restarted.State = Starting
			}
			table.Take(now, 1, 1, &voting)
			table.Take(now, 2, 2, &restarted)
			table.CheckQuorum(now)
		}
		if lost != wantLost {
			t.Errorf("%d ticks without a vote: the quorum is lost: %v", ticksWithoutVote, lost)
		}
	}
}
