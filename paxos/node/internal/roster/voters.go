package roster

import (
	"errors"
	"fmt"

	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/tracker"
)

// ChangeVoters advances a change of the voters by one step, on a leader. It needs no roster. It
// returns why the change is refused, or what it waits for.
func ChangeVoters(r *paxos.Proposer, now paxos.Time, leaves, joins paxos.NodeID) (refused,
	waits string) {
	m := r.Members()
	left := leaves == 0 || leaves == joins || !m.Has(leaves)
	joined := joins == 0 || m.Has(joins)
	answers, lost := r.Standing(now, joins)
	switch {
	case leaves|joins == 0:
	case !r.Wake(now):
		waits = election.WakingText
	case r.Changing():
		waits = "the leader waits until a quorum knows of the last change"
		if m.From > r.Low() {
			waits = "the leader " + ChangeText(&m, r.Low())
		}
	case !left || !joined:
		err := r.Change(now, leaves, joins)
		if errors.As(err, new(tracker.CatchingUp)) {
			return "", err.Error()
		}
		if err != nil {
			return err.Error(), ""
		}
		waits = "the leader proposes the change"
	case joins == 0 || r.Voting(now, joins):
	case r.Stopped():
		refused = "no quorum is left: `wirepaxos admin status` says why"
	case lost:
		waits = fmt.Sprintf("acceptor %d %s", joins, control.LostText)
	case !answers:
		waits = fmt.Sprintf("acceptor %d does not answer: is it running?", joins)
	}
	return refused, waits
}

// ChangeText describes the last membership change and when it takes effect.
func ChangeText(m *paxos.Membership, low paxos.Instance) string {
	e := paxos.Event{Kind: paxos.EventChanging}
	for _, v := range m.Voters() {
		switch {
		case !v.Now:
			e.Count = int(v.Node)
		case !v.Before:
			e.Node = v.Node
		}
	}
	return fmt.Sprintf("%v: %d instances to go", e, m.From-low)
}
