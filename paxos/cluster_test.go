package paxos

import (
	"flag"
	"slices"
	"strconv"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/outbox"
)

var seeds = flag.Int64("seeds", 200, "how many seeds TestLongTrouble tries")

// Learners deliver one order while frames are lost, doubled and reordered.
func TestClusterAgrees(t *testing.T) {
	for seed := range int64(12) {
		b := newBench(t, seed, benchConfig{
			acceptors: 3 + 2*int(seed%2), proposers: 1 + int(seed%3), learners: 2, window: 256,
			batch: BatchMode(seed % 3),
		})
		b.loss, b.dup = 0.1, 0.1
		b.drive(200, 60e9, nil)
		b.settle(200)
	}
}

// Learners deliver one order and the cluster stays live under all faults: lost, duplicated and
// reordered frames, small windows and rings, a minority of acceptors without its promises, killed
// proposers and learners, partitions, stalled loops, handovers and spurious campaigns.
func TestTrouble(t *testing.T) { troubles(t, 0, 40) }

func TestLongTrouble(t *testing.T) {
	tier.Long(t)
	troubles(t, 40, *seeds)
}

func troubles(t *testing.T, first, end int64) {
	for seed := first; seed < end; seed++ {
		// Each seed is a test of its own, so that its cleanup frees the memory for the next.
		if !t.Run(strconv.FormatInt(1000+seed, 10), func(t *testing.T) { trouble(t, 1000+seed) }) {
			return
		}
	}
}

func trouble(t *testing.T, seed int64) {
	b := newBench(t, seed, benchConfig{
		acceptors: 3 + 2*int(seed/3%2), proposers: 1 + int(seed/6%3), learners: 2 + int(seed%2),
		batch:  BatchMode(seed % 3),
		window: 8 << (seed % 5), valueBytes: 1 << (13 + seed%4), inFlight: 4 << (seed % 4),
	})
	b.loss, b.dup = float64(seed%4)*0.05, float64(seed%3)*0.05
	b.check.longest = 64 + int(seed%2)*1000
	amnesiacs := 0
	b.drive(120, 60e9, func() {
		b.cut = [MaxNodes]bool{}
		b.drops = nil
		switch b.rng.Intn(11) {
		case 0:
			if amnesiacs < (len(b.members.Acceptors)-1)/2 {
				amnesiacs++
				b.startAcceptor(b.members.Acceptors[amnesiacs-1], true)
			}
		case 1:
			b.startProposer(b.any(b.members.Proposers))
		case 2:
			b.restartLearner()
		case 3:
			b.force(b.any(b.members.Proposers))
		case 4:
			b.cut[b.any(b.members.Acceptors)] = true
		case 5:
			b.cut[b.any(b.members.Proposers)] = true
		case 6:
			b.cut[b.any(b.members.Learners)] = true
		case 7:
			b.paused[b.any(b.members.Proposers)] = b.now + 20e6 + Time(b.rng.Intn(150e6))
		case 8:
			b.paused[b.any(b.members.Acceptors)] = b.now + 20e6 + Time(b.rng.Intn(80e6))
		case 9:
			if p := b.leader(); p != nil {
				_ = p.Handover(b.now, b.any(b.members.Proposers)) // perhaps to itself: refused
			}
		case 10:
			one, other := b.any(b.members.Proposers),
				b.any(slices.Concat(b.members.Proposers, b.members.Acceptors))
			b.drops = func(from NodeID, m *Message) bool {
				return (from == one && m.To == other) || (from == other && m.To == one)
			}
		}
	})
	b.settle(120)
}

func (b *bench) any(ids []NodeID) NodeID { return ids[b.rng.Intn(len(ids))] }

// force makes a proposer begin phase 1 for no reason.
func (b *bench) force(id NodeID) {
	least, want := b.proposers[id].WantRounds()
	if b.paused[id] > b.now || (want && least == 1) { // it was never granted a round
		return
	}
	out := b.outs[id]
	out.Reset()
	b.proposers[id].prepare(b.now, election.Reason{Cause: outbox.CauseFirst}, out)
	for i := range out.Now {
		b.check.sent(id, &out.Now[i])
		b.send(id, &out.Now[i])
	}
}

// leader returns the proposer that leads by the highest ballot, or nil.
func (b *bench) leader() (leader *Proposer) {
	for _, id := range b.members.Proposers {
		p := b.proposers[id]
		if _, leads := p.Leading(); leads &&
			(leader == nil || p.window.Ballot() > leader.window.Ballot()) {
			leader = p
		}
	}
	return leader
}

// restartLearner restarts a learner if another one has all the state that it needs.
func (b *bench) restartLearner() {
	id := b.any(b.members.Learners)
	for other, l := range b.learners {
		if other != id && !l.Behind() && l.window.Next() >= b.learners[id].window.Next() {
			b.startLearner(id)
			return
		}
	}
}

// Another proposer leads soon after the leader is killed, again and again.
func TestLeaderIsReplaced(t *testing.T) {
	b := newBench(t, 3, benchConfig{acceptors: 3, proposers: 3, learners: 2, window: 256})
	b.loss, b.dup = 0.05, 0.05
	b.drive(100, 60e9, nil)
	for round := range 6 {
		for _, id := range b.members.Proposers {
			if _, leads := b.proposers[id].Leading(); leads {
				b.startProposer(id) // killed and started again
			}
		}
		b.drive(uint64(150+50*round), 60e9, nil)
	}
	b.settle(400)
}

// Two proposers that start at once agree on one leader after few phases 1.
func TestDuelEnds(t *testing.T) {
	for seed := range int64(40) {
		b := newBench(t, seed, benchConfig{acceptors: 3, proposers: 2, learners: 1, window: 64})
		leaders := func() (n int) {
			for _, p := range b.proposers {
				if _, leads := p.Leading(); leads {
					n++
				}
			}
			return n
		}
		if !b.run(200e6, func() bool { return leaders() == 1 && b.now > 50e6 }) {
			b.fatalf("no single leader")
		}
		prepares := b.proposers[4].Counters.Prepares + b.proposers[5].Counters.Prepares
		if prepares > 6 {
			b.fatalf("%d phases 1", prepares)
		}
	}
}

// A learner that was restarted takes the trimmed part of the log from another one.
func TestRestartedLearnerTakesState(t *testing.T) {
	b := newBench(t, 4, benchConfig{acceptors: 3, proposers: 1, learners: 3, window: 64})
	b.loss = 0.05
	b.drive(600, 120e9, nil)
	b.startLearner(b.members.Learners[1])
	b.drive(700, 120e9, nil)
	b.settle(700)
	if b.learners[b.members.Learners[1]].Counters.Transfers == 0 {
		t.Error("the learner took no state, though the log was trimmed")
	}
}

// The cluster goes on if the acceptors' rings are far smaller than the window: an instance that was
// lost still finds room when it comes again.
func TestSmallRings(t *testing.T) {
	for seed := range int64(6) {
		b := newBench(t, seed, benchConfig{acceptors: 3, proposers: 1, learners: 2, window: 1024,
			valueBytes: 1 << 13, inFlight: 512, batch: BatchFrame})
		b.check.longest = 1300
		b.loss = 0.3
		b.drive(150, 60e9, nil)
		b.settle(150)
	}
}

// All acceptors lose their promises in turn, and the leader readmits each.
func TestAcceptorsComeBackInTurn(t *testing.T) {
	b := newBench(t, 5, benchConfig{acceptors: 3, proposers: 2, learners: 2, window: 64})
	values := 50
	b.drive(uint64(values), 60e9, nil)
	for round := range 4 {
		for _, id := range b.members.Acceptors {
			b.startAcceptor(id, true)
			values += 20
			b.drive(uint64(values), 60e9, nil)
			if !b.run(10e9, func() bool {
				return b.leader() != nil && b.leader().Voting(b.now,
					id)
			}) {
				b.fatalf("round %d: acceptor %d does not vote again", round, id)
			}
		}
	}
	b.settle(values)
	if m := b.learners[b.members.Learners[0]].Members(); m.Epoch < 13 || m.Size() != 3 {
		t.Errorf("%+v after 12 changes", m)
	}
}

// An acceptor without an identity, for example because of a wrong cluster file, is not admitted.
func TestAcceptorWithoutAnIdentityStaysOut(t *testing.T) {
	b := newBench(t, 5, benchConfig{acceptors: 3, proposers: 1, learners: 1, window: 64})
	b.drive(100, 60e9, nil)
	b.startAcceptor(1, true)
	b.acceptors[1].cfg.Identity = 0
	b.run(1e9, func() bool { return false })
	if m := b.proposers[4].Members(); m.Epoch != FirstEpoch {
		t.Errorf("epoch %d: it was let in", m.Epoch)
	}
	if err := b.proposers[4].Change(b.now, 1, 1); err == nil ||
		!strings.Contains(err.Error(), "acceptor 1 may not vote") {
		t.Errorf("people let it in: %v", err)
	}
}

// Once a majority of acceptors has lost its promises at once, nothing is chosen, and the leader
// says so.
func TestLostPromisesStopTheCluster(t *testing.T) {
	b := newBench(t, 5, benchConfig{acceptors: 3, proposers: 1, learners: 1, window: 64})
	b.drive(100, 60e9, nil)
	b.startAcceptor(1, true)
	b.startAcceptor(2, true)
	b.submit(101)
	b.run(1e9, func() bool { return b.proposers[4].Stopped() })
	if !b.proposers[4].Stopped() {
		b.fatalf("two of three acceptors lost their promises, but the proposer does not stop")
	}
	if b.replied[101] {
		b.fatalf("a value was chosen without a quorum")
	}
}
