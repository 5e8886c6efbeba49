package node

import (
	"slices"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// voter is acceptor 1 alone on a loop that spins. Learner 7 is registered, and proposer 9 sends
// accepts.
type voter struct {
	*rig
	next paxos.Instance
}

func newVoter(t *testing.T, batch cluster.Batch) *voter {
	return newVoterOn(t, batch, cluster.IdleSpin)
}

func newVoterOn(t *testing.T, batch cluster.Batch, idle cluster.Idle) *voter {
	f := rigFile(t)
	f.Batch = batch
	v := &voter{rig: newRig(t, f, "a", func(s *Spec) { s.Idle = idle })}
	v.receive("l", v.frame(learner7, acceptor1, paxos.Message{Kind: wire.KindHi, LeaseMs: 1000}))
	v.forget()
	return v
}

// accept runs a cycle that receives accepts of that many instances.
func (v *voter) accept(instances int) {
	v.t.Helper()
	m := make([]paxos.Message, instances)
	for i := range m {
		m[i] = paxos.Message{Kind: wire.KindAccept, Ballot: wire.MakeBallot(1, proposer9),
			Instance: v.next}
		v.next++
	}
	v.receive("p", v.frame(proposer9, acceptor1, m...))
}

func (v *voter) forget() {
	for _, p := range v.ports {
		p.Sent = nil
	}
}

// expect compares how many frames left for the learner and the proposer since the last call.
func (v *voter) expect(when string, learner, proposer int) {
	v.t.Helper()
	if l, p := len(v.ports["l"].Sent), len(v.ports["p"].Sent); l != learner || p != proposer {
		v.t.Errorf("%s: %d frames to the learner and %d to the proposer, want %d and %d", when, l,
			p, learner, proposer)
	}
	v.forget()
}

// A vote leaves for a learner in the same cycle. For a proposer it waits for more votes, or until
// it is due.
func TestVotesForProposersWait(t *testing.T) {
	v := newVoter(t, cluster.BatchInstance)
	v.accept(1)
	v.expect("a vote", 1, 0)
	if due := v.node.Deadline(); due != v.now+spinVoteDelay {
		t.Errorf("the vote is due %d ns from now, want %d", due-v.now, spinVoteDelay)
	}
	v.accept(1)
	v.expect("another", 1, 0)
	v.now += spinVoteDelay
	v.cycle()
	if got := v.kinds("p")[wire.KindAccepted]; got != 1 {
		t.Errorf("two consecutive votes take %d messages, want 1", got)
	}
	v.expect("after their time", 0, 1)
	v.cycle()
	v.expect("with nothing to say", 0, 0)
}

// Many votes leave at once: the proposer may need them to propose more.
func TestManyVotesLeave(t *testing.T) {
	v := newVoter(t, cluster.BatchInstance)
	const maxDelayedVotes = 16
	v.accept(maxDelayedVotes)
	v.expect("many votes of one cycle", 1, 1)
	for range maxDelayedVotes - 1 {
		v.accept(1)
	}
	v.expect("votes of many cycles", maxDelayedVotes-1, 0)
	v.accept(1)
	v.expect("and one more", 1, 1)
}

// Any other message to the proposer takes the waiting votes along.
func TestVotesLeaveWithOtherMessages(t *testing.T) {
	v := newVoter(t, cluster.BatchInstance)
	v.accept(1)
	v.expect("a vote", 1, 0)
	v.receive("p", v.frame(proposer9, acceptor1, paxos.Message{Kind: wire.KindHeartbeat,
		Ballot: wire.MakeBallot(1, proposer9)}))
	if kinds := v.kinds("p"); kinds[wire.KindAccepted] != 1 || kinds[wire.KindHeard] != 1 {
		t.Errorf("the proposer was sent %v, want its vote and an answer to the heartbeat", kinds)
	}
	v.expect("with the answer to a heartbeat", 0, 1)
}

// Votes do not wait with one message a frame, on a loop that sleeps, or when the process ends.
func TestVotesDoNotWait(t *testing.T) {
	v := newVoter(t, cluster.BatchOff)
	v.accept(1)
	v.expect("one message a frame", 1, 1)

	v = newVoterOn(t, cluster.BatchInstance, cluster.IdleBlock)
	v.accept(1)
	v.expect("on a loop that blocks", 1, 1)

	v = newVoter(t, cluster.BatchInstance)
	v.accept(1)
	v.expect("a vote", 1, 0)
	v.node.reports = nil // its last report would go to all
	v.node.Leave()
	v.expect("at the end", 0, 1)
}

// What a role may send at once leaves before what waits for its disk.
func TestNowLeavesBeforeAfter(t *testing.T) {
	for _, batch := range []cluster.Batch{cluster.BatchInstance, cluster.BatchOff} {
		f := rigFile(t)
		f.Batch = batch
		r := newRig(t, f, "m", nil)
		s := r.roleOf(acceptor3, cluster.Acceptor)
		s.out.Reset()
		ballot := wire.MakeBallot(1, proposer9)
		s.out.After = append(s.out.After, paxos.Message{Kind: wire.KindHeard, To: proposer9,
			Ballot: ballot})
		s.out.Now = append(s.out.Now, paxos.Message{Kind: wire.KindRefused, To: proposer9,
			Ballot: ballot})
		r.node.sendOutbox(s)
		r.node.net.Flush()
		var kinds []paxos.Kind
		for _, b := range r.ports["p"].Sent {
			_, rest, drop := r.node.parse(b)
			for len(rest) > 0 && drop == paxos.DropNone {
				var m paxos.Message
				rest, drop = paxos.Decode(rest, &m)
				kinds = append(kinds, m.Kind)
			}
		}
		if !slices.Equal(kinds, []paxos.Kind{wire.KindRefused, wire.KindHeard}) {
			t.Errorf("batch %s: %v left, want what may leave at once first", batch, kinds)
		}
	}
}
