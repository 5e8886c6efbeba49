package phase1

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Furthest detects that a quorum has lost delivered values: their disks were rolled back, and no
// running node remembers their acknowledged WAL positions.
//
// A learner delivers only what a quorum accepted. So the promises of any quorum must reach every
// watermark that a learner reported before phase 1 began. PROTOCOL.md, L4.
type Furthest struct {
	Instance wire.Instance // highest delivered watermark of any learner
	Learner  wire.NodeID
	asked    wire.Instance // its value when phase 1 began
	Missing  wire.Instance // the watermark that a quorum's promises did not reach; 0: none
}

// Note records the watermark that a learner reports, and returns whether it is the highest so far.
func (f *Furthest) Note(learner wire.NodeID, watermark wire.Instance) bool {
	if watermark <= f.Instance {
		return false
	}
	f.Instance, f.Learner = watermark, learner
	return true
}

// Remembers reports whether the promises cover all that learners have delivered. If not, nobody may
// lead: the acceptors would choose different values for delivered instances.
func (rc *Recovery) Remembers(out *outbox.Outbox) bool {
	f := &rc.Furthest
	if max(rc.Reported, rc.group.Open(rc.window.Low())) >= f.asked {
		f.Missing = 0
		return true
	}
	if f.Missing != f.asked {
		f.Missing = f.asked
		outbox.Emit(out,
			outbox.Event{Kind: outbox.EventForgotten, Node: f.Learner, Instance: f.asked})
	}
	return false
}

// AwaitsVoters reports whether phase 1 goes on although a quorum has promised: because of a
// doubtful promise (E2, E5), or after a restart of all (S2). Only the former waits for an acceptor
// that has lost its votes: going on without them is an operator's decision.
func (rc *Recovery) AwaitsVoters(now wire.Time) bool {
	g, low := rc.group, rc.group.Open(rc.window.Low())
	var promised, refusing, doubtful wire.NodeSet
	for k, id := range g.Acceptors {
		r, a := &rc.promises[k], &rc.acceptors.Of[k]
		promised = wire.With(promised, id, r.done)
		refusing = wire.With(refusing, id, a.Incarnation != 0 && a.JoinEpoch == 0)
		doubtful = wire.With(doubtful, id, r.done && r.doubt)
	}
	missing := g.NodesFrom(low) &^ promised // also a voter that the roster lacks (G9)
	rc.Doubt = group.Doubt{Doubtful: doubtful, Missing: missing}
	if g.MayHide(low, rc.Doubt) && !rc.isWitness() {
		rc.Restart.Missing = 0
		return true
	}
	rc.Doubt.Missing = 0
	return rc.Restart.Waits(now, group.RestartWait(g.Lease), missing&^refusing)
}

// isWitness reports whether the proposer knows enough of the missing voters to end the wait for a
// doubt (E5).
func (rc *Recovery) isWitness() bool {
	rest := rc.Doubt
	rest.Missing &^= rc.excused(rest.Missing)
	return !rc.group.MayHide(rc.window.Low(), rest)
}

// YieldsTurn reports whether a wait for a doubt has lasted so long that another proposer should
// try. That one may reach the voters which this one does not.
func (rc *Recovery) YieldsTurn(now wire.Time) bool {
	return rc.Doubt.Missing != 0 && now-rc.began > group.RestartWait(rc.group.Lease)
}

// RestartFlag returns the flag for a leader's heartbeats. After a restart of all it is set until a
// quorum has accepted all reported values again (S3).
func (rc *Recovery) RestartFlag() uint8 {
	if rc.Restart.Active() && rc.ChosenByBallot() < rc.end {
		return wire.FlagRestarted
	}
	rc.Restart.End()
	return 0
}
