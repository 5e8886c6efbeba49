// Package tracker follows the progress of the other nodes, mostly for a leader: Acceptors their
// right to vote, Learners their leases and the trim point, Followers their flow control, and Levels
// their feature levels. Acceptors and learners use Leases too.
//
// Other packages read the exported fields, and change them only through methods.
package tracker

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/window"
	"wirepaxos/paxos/internal/core/wire"
)

// Acceptors tracks whether each acceptor is alive and still has its vote.
type Acceptors struct {
	group    *group.View
	window   *window.Window
	Of       [wire.MaxAcceptors]Acceptor
	Ledger   group.Ledger
	reported bool // that no quorum is left
}

// Acceptor is the last known state of one acceptor.
type Acceptor struct {
	Incarnation wire.Incarnation // in its last message
	JoinEpoch   wire.Epoch       // in its last message
	Identity    wire.Incarnation // in its last heartbeat response or refusal
	Heard       wire.Time        // when it was heard last
	LastVote    window.LastVote  // for loss detection
	refusedAt   wire.Time        // when it last refused or dropped a message; 0: never
}

// NewAcceptors returns a tracker that has heard from no acceptor.
func NewAcceptors(g *group.View, w *window.Window) Acceptors {
	return Acceptors{group: g, window: w, Ledger: group.Ledger{Durable: g.Durable}}
}

// Note records the join epoch and incarnation in a message of acceptor k. It reports whether the
// epoch has changed, which makes the acceptor a new voter.
func (a *Acceptors) Note(now wire.Time, k int, m *wire.Message,
	out *outbox.Outbox) (newVoter bool) {
	v := &a.Of[k]
	v.Heard = now
	joinEpoch, stale := m.FromSeat, v.JoinEpoch >= m.FromSeat
	if m.Kind == wire.KindRefused && m.Reason == wire.ReasonAmnesia {
		// An acceptor may lose its vote while it runs (W5). The refusal is stale only if its
		// identity was admitted since.
		joinEpoch, stale = 0, a.admitted(k, v.JoinEpoch)
	}
	if v.Incarnation == m.FromIncarnation && stale {
		return false
	}
	wasLost := a.LostVote(k)
	v.Incarnation = m.FromIncarnation
	newVoter, v.JoinEpoch = v.JoinEpoch != joinEpoch, joinEpoch
	if a.LostVote(k) && !wasLost {
		outbox.Emit(out, outbox.Event{Kind: outbox.EventAmnesia, Node: m.From})
	}
	a.ReportStopped(out)
	return newVoter
}

// Identify records the identity in a heartbeat reply or refusal of acceptor k.
func (a *Acceptors) Identify(k int, m *wire.Message) {
	a.Of[k].Identity = wire.AcceptorIdentity(m)
}

// NoteRefusal records that acceptor k has refused a message, or seems to have dropped one.
func (a *Acceptors) NoteRefusal(now wire.Time, k int) { a.Of[k].refusedAt = now }

// LostVote reports whether acceptor k is a member but has restarted without its promises.
func (a *Acceptors) LostVote(k int) bool { return a.lostEpoch(k, a.group.Current[k]) }

// lostEpoch reports whether acceptor k can no longer vote under a join epoch. If that epoch
// admitted its current identity, the acceptor has merely not learned of its admission yet (M6).
func (a *Acceptors) lostEpoch(k int, joinEpoch wire.Epoch) bool {
	return a.MissesEpoch(k, joinEpoch) && !a.admitted(k, joinEpoch)
}

// admitted reports whether a join epoch belongs to the last known identity of acceptor k.
func (a *Acceptors) admitted(k int, joinEpoch wire.Epoch) bool {
	for _, v := range a.group.Membership.Voters() {
		if v.Seat == joinEpoch && v.Identity != 0 && v.Identity == a.Of[k].Identity {
			return true
		}
	}
	return false
}

// MissesEpoch reports whether the last message of acceptor k lacked the expected join epoch. An
// epoch newer than this proposer's membership does not count as missing.
func (a *Acceptors) MissesEpoch(k int, joinEpoch wire.Epoch) bool {
	v := &a.Of[k]
	return joinEpoch != 0 && v.Incarnation != 0 && v.JoinEpoch != joinEpoch &&
		v.JoinEpoch <= a.group.Membership.Epoch
}

// Stopped reports whether so many acceptors have lost their votes that no quorum is left. A leader
// asks for each Submit, so it counts only after a report: a loss always comes with a message.
func (a *Acceptors) Stopped() bool { return a.reported && a.lostQuorum() != 0 }

// ReportStopped emits an event if Stopped has become true since the last call.
func (a *Acceptors) ReportStopped(out *outbox.Outbox) {
	lost := a.lostQuorum()
	if lost != 0 && !a.reported {
		outbox.Emit(out, outbox.Event{Kind: outbox.EventStopped, Count: lost})
	}
	a.reported = lost != 0
}

// HearLeader ends a stop, since another proposer has found a quorum. No acceptor answers a
// follower, so nothing else would tell it that one is back with its vote.
func (a *Acceptors) HearLeader() {
	if a.reported {
		clear(a.Of[:])
		a.reported = false
	}
}

// lostQuorum returns how many acceptors have lost their votes, if the rest is no quorum; else 0.
// Until everything below From is delivered, the old membership needs a quorum too. A voter that is
// silent, or not on the list of nodes, may still have its vote.
func (a *Acceptors) lostQuorum() int {
	g := a.group
	if lost := a.lostOf(&g.Current); g.NodesNow.Len()-lost < g.QuorumNow {
		return lost
	}
	if !g.NeedsOld(a.window.Low()) {
		return 0
	}
	if lost := a.lostOf(&g.Before); g.NodesBefore.Len()-lost < g.QuorumBefore {
		return lost
	}
	return 0
}

// lostOf returns how many acceptors of a membership are known to have lost their vote.
func (a *Acceptors) lostOf(joinEpochs *[wire.MaxAcceptors]wire.Epoch) (lost int) {
	for k := range a.group.Acceptors {
		if a.lostEpoch(k, joinEpochs[k]) {
			lost++
		}
	}
	return lost
}

// ReportFull reports that an acceptor is out of space: learners may be the cause.
func (t *Learners) ReportFull(now wire.Time, m *wire.Message, out *outbox.Outbox) {
	if now >= t.Slow.tellFull { // under load it refuses a hundred times a second
		t.Slow.tellFull = now + reportSlowEach*t.policy.SlowAfter
		outbox.Emit(out,
			outbox.Event{Kind: outbox.EventStoreFull, Node: m.From, Instance: m.Instance})
	}
}

// ForgetChanged resets the acceptors whose join epoch a new membership has changed.
func (a *Acceptors) ForgetChanged(was *[wire.MaxAcceptors]wire.Epoch) {
	for k, joinEpoch := range a.group.Current {
		if joinEpoch != was[k] {
			a.Of[k] = Acceptor{} // it may not know its join epoch yet
		}
	}
}
