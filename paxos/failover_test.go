package paxos

import (
	"strings"
	"testing"

	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Failover in virtual time, on the network of network_test.go. A message takes up to 1 ms there.

const benchTimeout Time = 50e6 // the leader timeout

// newFailover returns a group with a leader that got values chosen, and one of its followers.
func newFailover(t *testing.T, seed int64) (b *bench, leader *Proposer, follower NodeID) {
	t.Helper()
	b = newBench(t, seed, benchConfig{acceptors: 3, proposers: 3, learners: 2, window: 256})
	b.drive(40, 60e9, nil)
	leader = b.leader()
	for _, id := range b.members.Proposers {
		if id != leader.cfg.ID {
			return b, leader, id
		}
	}
	return nil, nil, 0
}

func (b *bench) pass(d Time) { b.run(d, func() bool { return false }) }

// prepares returns how many phases 1 the proposers began, except one of them.
func (b *bench) prepares(except NodeID) (n uint64) {
	for id, p := range b.proposers {
		if id != except {
			n += p.Counters.Prepares
		}
	}
	return n
}

// A leader that is cut off is replaced within one and a half leader timeouts, with few phases 1. It
// stops by itself, and disturbs nobody when it is back.
func TestFailover(t *testing.T) {
	for seed := range int64(20) {
		b, old, _ := newFailover(t, seed)
		id, before := old.cfg.ID, b.prepares(old.cfg.ID)
		b.cut[id] = true
		gone := b.now
		if !b.run(benchTimeout*3/2+10e6,
			func() bool { return b.leader() != nil && b.leader() != old }) {
			b.fatalf("nobody took over within %d ms", (b.now-gone)/1e6)
		}
		if _, leads := old.Leading(); leads &&
			b.now-gone > election.ContactTimeouts*benchTimeout+5e6 {
			b.fatalf("a leader that nobody hears claims to lead after %d ms", (b.now-gone)/1e6)
		}
		b.pass(200e6)
		if b.leader() == nil || b.leader() == old {
			b.fatalf("the new leader did not last")
		}
		if n := b.prepares(id) - before; n > 3 {
			b.fatalf("it took %d phases 1", n)
		}
		if c := old.Leadership().Cause; c != outbox.CauseCutOff {
			b.fatalf("the old leader stopped because: %v", c)
		}
		if c := b.leader().Leadership().Cause; c != outbox.CauseSilence {
			b.fatalf("the new leader leads because: %v", c)
		}
		led := b.leader().window.Ballot()
		b.cut[id] = false
		b.pass(300e6)
		if b.leader().window.Ballot() != led || old.Leader() != led.Proposer() {
			b.fatalf("the old leader disturbs: ballot %v leads, was %v", b.leader().window.Ballot(),
				led)
		}
		b.drive(80, 60e9, nil)
		b.settle(80)
	}
}

// A follower that alone does not hear the leader learns from the acceptors who leads, and begins no
// phase 1.
func TestDeafFollowerDoesNotDisturb(t *testing.T) {
	b, leader, deaf := newFailover(t, 1)
	led, before := leader.window.Ballot(), b.prepares(0)
	p := b.proposers[deaf]
	b.drops = func(from NodeID, m *Message) bool { return from == leader.cfg.ID && m.To == deaf }
	b.pass(2e6)                                  // until the last heartbeats have arrived
	p.election.Leader, p.election.Highest = 0, 0 // as if it had never heard a leader
	p.election.History.Start(b.now)
	b.pass(2e9)
	if b.leader() != leader || leader.window.Ballot() != led || b.prepares(0) != before {
		b.fatalf("the leader was disturbed: %v leads", b.leader())
	}
	if p.Counters.Undisturbed < 10 || p.Leader() != leader.cfg.ID ||
		p.Leadership().Cause != outbox.CauseTold {
		b.fatalf("%+v, leader %d by %v", p.Counters, p.Leader(), p.Leadership().Cause)
	}
}

// A follower that is cut off from a quorum begins no phase 1, however long that lasts.
func TestCutOffFollowerRaisesNoRounds(t *testing.T) {
	b, leader, lonely := newFailover(t, 2)
	led, before := leader.window.Ballot(), b.proposers[lonely].Counters.Prepares
	b.drops = func(from NodeID, m *Message) bool {
		return (from == lonely || m.To == lonely) && from != 1 && m.To != 1
	}
	b.pass(2e9)
	if b.leader() != leader || leader.window.Ballot() != led ||
		b.proposers[lonely].Counters.Prepares != before {
		b.fatalf("it began phase 1")
	}
	if trouble := b.proposers[lonely].Trouble(b.now); trouble != "" {
		b.fatalf("it has a leader but reports trouble: %s", trouble)
	}
	// The leader is cut off too: only the third proposer can lead.
	b.cut[leader.cfg.ID] = true
	b.pass(2e9)
	if b.leader().cfg.ID == lonely || b.proposers[lonely].Counters.Prepares != before {
		b.fatalf("node %d leads", b.leader().cfg.ID)
	}
}

// A leader whose loop hung stops when it runs again: the answers in its port are to old heartbeats.
func TestLeaderThatHung(t *testing.T) {
	for seed := range int64(10) {
		b, old, _ := newFailover(t, seed)
		id := old.cfg.ID
		b.paused[id] = b.now + 200e6
		b.pass(199e6)
		if _, leads := old.Leading(); !leads || b.leader() == nil || b.leader() == old {
			b.fatalf("nobody took over from the leader that hangs")
		}
		b.pass(3e6)
		if _, leads := old.Leading(); leads {
			b.fatalf("it runs again and believes that it leads")
		}
		b.pass(100e6)
		if old.Leader() != b.leader().cfg.ID {
			b.fatalf("it follows %d", old.Leader())
		}
	}
}

// The only proposer stops as well when its loop hung, and leads again once it has asked.
func TestOnlyLeaderThatHung(t *testing.T) {
	b := newBench(t, 1, benchConfig{acceptors: 3, proposers: 1, learners: 1, window: 256})
	b.drive(40, 60e9, nil)
	p := b.leader()
	b.paused[4] = b.now + 200e6
	b.pass(202e6)
	if _, leads := p.Leading(); leads || p.Leadership().Cause != outbox.CauseAway {
		b.fatalf("it leads: %v, because: %v", leads, p.Leadership().Cause)
	}
	if !b.run(20e6, func() bool { return b.leader() == p }) {
		b.fatalf("it does not lead again: %s", p.Trouble(b.now))
	}
}

// A follower whose loop hung does not take its own absence for the leader's silence.
func TestFollowerThatHung(t *testing.T) {
	for seed := range int64(10) {
		b, leader, sleepy := newFailover(t, seed)
		led, before := leader.window.Ballot(), b.prepares(0)
		b.drops = func(_ NodeID, m *Message) bool { // so no heartbeat waits in its port
			return m.To == sleepy && b.paused[sleepy] > b.now
		}
		b.paused[sleepy] = b.now + 300e6
		for range 4 {
			leader.Wake(b.now) // a follower that misses the announcement of a pause has to ask
			b.pass(100e6)
		}
		if b.leader().window.Ballot() != led || b.prepares(0) != before {
			b.fatalf("the follower that hung began phase 1")
		}
		if asked := b.proposers[sleepy].Counters.Asked; asked > 1 {
			b.fatalf("it asked %d times", asked)
		}
	}
}

// A proposer gives a health warning only while leadership is flapping.
func TestRestlessLeaders(t *testing.T) {
	b, _, _ := newFailover(t, 1)
	for range election.LeadershipChanges {
		for _, id := range b.members.Proposers {
			if b.leader() == nil || b.leader().cfg.ID != id {
				b.force(id)
				break
			}
		}
		b.run(200e6, func() bool { return b.leader() != nil })
		b.pass(5e6)
	}
	p := b.leader()
	if trouble := p.Trouble(b.now); !strings.Contains(trouble,
		"saw leadership change 16 times within") {
		b.fatalf("%d changes: %q", len(p.LeadershipChanges()), trouble)
	}
	b.pass(restlessTimeouts * benchTimeout)
	if trouble := p.Trouble(b.now); trouble != "" {
		b.fatalf("%q", trouble)
	}
}

// After a handover the other proposer leads, without waiting for any timeout.
func TestHandover(t *testing.T) {
	for seed := range int64(10) {
		b, old, to := newFailover(t, seed)
		if err := old.Handover(b.now, to); err != nil {
			b.fatalf("%v", err)
		}
		tookOver := func() bool {
			return b.leader() != nil && b.leader().cfg.ID == to && old.Leader() == to
		}
		if !b.run(20e6, tookOver) {
			b.fatalf("node %d did not take over", to)
		}
		if old.HandoverTo() != 0 || old.Counters.HandedOver != 1 ||
			b.leader().Leadership().Cause != outbox.CauseAsked {
			b.fatalf("%+v, %v", old.Counters, b.leader().Leadership())
		}
		changes := old.LeadershipChanges()
		if last := changes[len(changes)-2]; last.Cause != outbox.CauseHandedOver ||
			last.Node != to {
			b.fatalf("the old leader recorded %v", changes)
		}
		b.drive(80, 60e9, nil)
		b.settle(80)
	}
}

// The leader gives up a handover to a proposer that does not answer, and leads on.
func TestHandoverInVain(t *testing.T) {
	b, leader, to := newFailover(t, 1)
	led := leader.window.Ballot()
	b.cut[to] = true
	if err := leader.Handover(b.now, to); err != nil {
		b.fatalf("%v", err)
	}
	b.pass(benchTimeout * (election.HandoverTimeouts + 1))
	if b.leader() != leader || leader.window.Ballot() != led || leader.HandoverTo() != 0 ||
		leader.Counters.HandoversFailed != 1 {
		b.fatalf("%v leads by %v, %+v", b.leader(), leader.window.Ballot(), leader.Counters)
	}
}

// A leader whose heartbeats are answered but whose Accepts are lost stops, and another one leads.
func TestStuckLeaderGivesUp(t *testing.T) {
	b, old, _ := newFailover(t, 3)
	b.drops = func(from NodeID, m *Message) bool {
		return from == old.cfg.ID && m.Kind == wire.KindAccept
	}
	b.submit(41)
	// Retries take time, and an election up to two leader timeouts more.
	b.pass(benchTimeout * (stuckTimeouts + 8))
	if b.leader() == nil || b.leader() == old ||
		old.election.History.Causes[outbox.CauseStuck] != 1 {
		b.fatalf("the leader whose accepts are lost leads on: %v", old.Leadership())
	}
	b.drive(80, 60e9, nil)
}

// A learner that holds everything back causes no election: another leader would not help.
func TestBackPressureElectsNobody(t *testing.T) {
	for seed := range int64(3) {
		b := newBench(t, seed, benchConfig{acceptors: 3, proposers: 3, learners: 2,
			window: 8 << seed, valueBytes: 1 << 13})
		b.check.longest = 1300
		b.drive(20, 60e9, nil)
		led, before := b.leader().window.Ballot(), b.prepares(0)
		slow := b.members.Learners[1]
		// it renews its lease and delivers nothing
		b.drops = func(_ NodeID, m *Message) bool {
			return m.To == slow && m.Kind == wire.KindAccepted
		}
		for n := uint64(21); n < 80; n++ {
			b.submit(n)
			b.pass(20e6)
		}
		if b.leader() == nil || b.leader().window.Ballot() != led || b.prepares(0) != before {
			b.fatalf("%d phases 1 because a learner holds everything back", b.prepares(0)-before)
		}
		b.drops = nil
		b.drive(80, 60e9, nil)
		b.settle(80)
	}
}

// A leader resigns if acceptors do not answer its Accepts. Backpressure never makes it resign.
func TestNoRoomIsNotStuck(t *testing.T) {
	for _, refusal := range []wire.Reason{wire.ReasonStoreFull, wire.ReasonOutOfWindow,
		wire.ReasonNone} {
		members := Members{Acceptors: []NodeID{1}, Proposers: []NodeID{4, 5}, Learners: []NodeID{6}}
		p := NewProposer(ProposerConfig{
			ID: 4, Members: members, Window: 64, ValueBytes: 1 << 14, QueueBytes: 1 << 13,
			InFlight: 8, MTU: 512, Heartbeat: 1e6, Retry: 1e7,
			LeaderTimeout: benchTimeout, Lease: 1e12,
		}, 0)
		p.GrantRounds(1, 9)
		out := NewOutbox()
		p.prepare(0, election.Reason{Cause: outbox.CauseFirst}, out)
		in := []Message{{Kind: wire.KindPromise, FromSeat: 1, From: 1, Ballot: p.window.Ballot(),
			Flags: wire.FlagLast},
			{Kind: wire.KindSubmit, From: 50, Data: benchValue}}
		for now := Time(1e6); now < 80*benchTimeout; now += 1e6 {
			out.Reset()
			p.Step(now, in, out)
			in = in[:0]
			for _, m := range out.Now {
				switch {
				case m.Kind == wire.KindHeartbeat && m.To == 1:
					in = append(in, Message{Kind: wire.KindHeard, FromSeat: 1, From: 1,
						Ballot: m.Ballot, Sent: m.Sent})
				case m.Kind == wire.KindAccept && m.To == 1 && refusal != wire.ReasonNone:
					in = append(in, Message{Kind: wire.KindRefused, FromSeat: 1, From: 1,
						Ballot: m.Ballot, Instance: m.Instance, Reason: refusal})
				}
			}
		}
		if _, leads := p.Leading(); leads != (refusal != wire.ReasonNone) ||
			p.Counters.Prepares != 1 {
			t.Errorf("%v: leads %v, %v", refusal, leads, p.Leadership().Why())
		}
	}
}

var benchValue = func() []byte {
	b := make([]byte, ValueOverhead+1)
	PutValue(b, 0, &Value{Client: 9, Sequence: 1, Oldest: 1, Generation: 1, Node: 50,
		Data: []byte("x")})
	return b
}()

// Pre-vote, election, handover and resignation allocate nothing.
func TestFailoverAllocatesNothing(t *testing.T) {
	s := newSteady(t, 20, 40, BatchFrame)
	p, out := s.proposer, NewOutbox()
	p.group.Proposer[9], p.group.Proposers = 1, []NodeID{4, 9}
	in := make([]Message, 2)
	step := func(d Time, kind Kind, m Message) {
		out.Reset()
		s.now += d
		for k := range in {
			in[k] = m
			in[k].Kind = kind
			in[k].From = NodeID(k + 1)
			in[k].FromIncarnation = p.acceptors.Of[k].Incarnation
			in[k].Ballot = p.window.Ballot()
			in[k].FromSeat = FirstEpoch
		}
		p.Step(s.now, in, out)
	}
	if n := testing.AllocsPerRun(20, func() {
		for range 3 {
			// Its loop was stalled: it resigns, waits, and starts a pre-vote.
			step(2e9, wire.KindHeard, Message{Sent: s.now})
		}
		p.GrantRounds(1, wire.MaxRound)
		p.election.Known = 0
		for !p.election.InPreVote() {
			step(1e6, wire.KindHeard, Message{})
		}
		step(0, wire.KindProbed, Message{Sent: s.now, Age: wire.Never})
		step(0, wire.KindPromise, Message{Instance: p.window.Low(), Until: p.window.Low(),
			Low:   p.window.Low(),
			Flags: wire.FlagLast})
		if p.phase != leading {
			t.Fatalf("phase %d", p.phase)
		}
		_ = p.Handover(s.now, 9)
		step(1e6, wire.KindHeard, Message{Sent: s.now})
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
	if p.Counters.Resigned < 20 || p.Counters.Asked < 20 {
		t.Errorf("%+v", p.Counters)
	}
}

// An inactive leader sends fewer heartbeats, and no follower starts a pre-vote. A proposal restores
// the normal interval.
func TestCalmLeader(t *testing.T) {
	const timeouts = 2 // before it pauses
	for seed := range int64(5) {
		b, leader, follower := newFailover(t, seed)
		b.pass(4 * election.QuietAfterBeats * leader.cfg.Heartbeat)
		before, asked := leader.heartbeats.Quiet, b.proposers[follower].Counters.Asked
		b.pass(timeouts * benchTimeout)
		if n := leader.heartbeats.Quiet - before; n < group.QuietBeatsPerTimeout*timeouts/2 ||
			n > group.QuietBeatsPerTimeout*timeouts {
			b.fatalf("%d heartbeats in %d leader timeouts", n, timeouts)
		}
		b.pass(20 * benchTimeout)
		if n := b.proposers[follower].Counters.Asked; n != asked || b.leader() != leader {
			b.fatalf("a follower asked for a leader %d times", n-asked)
		}
		b.drive(80, 60e9, nil)
		if leader.heartbeats.Quiet > election.QuietAfterBeats {
			b.fatalf("%d heartbeats ago there was news, just after a value",
				leader.heartbeats.Quiet)
		}
	}
}
