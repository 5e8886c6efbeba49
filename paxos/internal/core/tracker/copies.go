package tracker

import (
	"fmt"

	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/window"
	"wirepaxos/paxos/internal/core/wire"
)

// Copies decides whether enough learners have delivered an instance to trim it. A vote is a copy of
// a value only until then. Afterwards the value lives on in the states of learners, and only a
// learner that runs the application can send that state to others. PROTOCOL.md, "Copies".
//
// The cluster file does not say which learners run the application. Each says so in its lease
// renewal (Hi), which every proposer receives.
type Copies struct {
	group  *group.View
	window *window.Window
	all    wire.NodeSet // the learners of the cluster file
	listed wire.NodeSet // its acceptors

	// As of the last Hi of each learner.
	plain      wire.NodeSet // cannot send the application's state
	noSnapshot wire.NodeSet // cannot install a snapshot
	witnesses  wire.NodeSet // their Hi proves that some learner runs an application
	Excused    wire.NodeSet // sent FlagAway: their state does not count as a copy
}

// note records a Hi. overtaken says that a later Hi with a higher watermark arrived first.
func (c *Copies) note(m *wire.Message, overtaken bool) {
	c.noSnapshot = wire.With(c.noSnapshot, m.From, m.Flags&wire.FlagLast != 0)
	// A learner whose LearnerConfig has neither TakesAll nor Plain sets neither flag. Without an
	// application it supports any feature level.
	holds := m.Flags&wire.FlagValues != 0
	anyLevel := !holds && wire.SupportedLevel(m).Application == wire.AnyLevel
	flagged := m.Flags&wire.FlagPlain != 0
	c.plain = wire.With(c.plain, m.From, flagged || anyLevel)
	// An application feature level above 0 proves that some learner runs an application, unless the
	// sender has FlagPlain and may have raised the level itself.
	raised := wire.LevelInForce(m).Application > 0 && (anyLevel || !flagged)
	c.witnesses = wire.With(c.witnesses, m.From, holds || raised)
	staysExcused := overtaken && c.Excused.Has(m.From)
	c.Excused = wire.With(c.Excused, m.From, m.Flags&wire.FlagAway != 0 || staysExcused)
}

// holders returns the learners that can send a complete snapshot. If there is an application, it
// excludes the learners that are known to be unable to send the application's state.
func (c *Copies) holders() wire.NodeSet {
	if c.witnesses == 0 || c.plain == c.all {
		return c.all
	}
	return c.all &^ c.plain
}

// replicas returns the nodes that keep the state, and can regain it after a loss.
func (c *Copies) replicas() wire.NodeSet { return c.holders() &^ c.noSnapshot }

// TakesSnapshots reports whether a learner can install a snapshot.
func (c *Copies) TakesSnapshots(id wire.NodeID) bool { return !c.noSnapshot.Has(id) }

// surplus returns how many of the learners in have could go before trimming stops under a set of
// voters. It is negative if there are too few. A voter that is not listed counts as a replica
// without the state (G9).
func (c *Copies) surplus(voters, have wire.NodeSet) int {
	if voters&c.listed&^c.replicas() == 0 {
		return (have & voters).Len() - wire.Quorum(voters.Len())
	}
	holders := c.holders()
	return min((have&holders).Len()-wire.CopiesAmong(holders.Len(), c.group.Durable),
		have.Len()-c.minDisks())
}

// minDisks returns how many learners must have an instance even if few run the application.
func (c *Copies) minDisks() int { return min(2, wire.CopiesAmong(c.all.Len(), c.group.Durable)) }

// Missing returns how many learners are needed to trim, in addition to have. During a membership
// change both the old and the new voters need their copies, unless the old ones are retired.
func (c *Copies) Missing(have wire.NodeSet) int {
	have &^= c.Excused
	return c.missingFrom(c.group.Open(c.window.Low()), have)
}

// missingFrom returns how many learners the voters of instance i and of all later ones need, in
// addition to have.
func (c *Copies) missingFrom(i wire.Instance, have wire.NodeSet) int {
	return max(0, -c.surplus(c.group.Nodes(i), have), -c.surplus(c.group.NodesNow, have))
}

// FewHolders returns how many learners can send a complete snapshot, if only one of them must have
// a trimmed instance although the cluster has learners for more copies. Otherwise it returns 0.
func (c *Copies) FewHolders() int {
	n := c.holders().Len()
	if wire.CopiesAmong(n, c.group.Durable) >= c.minDisks() {
		return 0
	}
	return n
}

// Stateless returns the replicas and learners that are not known to have all that is trimmed. The
// report of a replica counts only if it is from the same run as its acceptor's last message.
func (t *Learners) Stateless(a *Acceptors) wire.NodeSet {
	have := t.Leases.counting(t.window.Low()) &^ t.Copies.Excused
	for k, id := range t.group.Acceptors {
		if t.Leases.Of[id].Incarnation != a.Of[k].Incarnation {
			have &^= wire.SetOf(id)
		}
	}
	return t.Copies.all &^ have
}

// MayFail returns how many more machines may fail before the cluster stops for lack of votes or of
// copies. voting is the acceptors that answer and have their vote.
func (t *Learners) MayFail(voting, stateless wire.NodeSet) int {
	have, n := t.Copies.all&^stateless, wire.MaxAcceptors
	for _, voters := range [...]wire.NodeSet{t.group.Nodes(t.window.Low()), t.group.NodesNow} {
		n = min(n, (voters&voting).Len()-wire.Quorum(voters.Len()),
			t.Copies.surplus(voters, have&^(voters&^voting)))
	}
	return max(0, n)
}

// Awaited returns a replica that must catch up before a membership change, or 0. That is the one
// that joins, or one without which the new voters would have too few copies: nothing could be
// trimmed, so the change would stop the cluster for as long as a snapshot takes.
func (t *Learners) Awaited(a *Acceptors, c wire.Change, answering wire.NodeSet) wire.NodeID {
	stateless, voters := t.Stateless(a), t.group.NodesNow&^wire.SetOf(c.Out)
	if c.In != 0 {
		voters |= wire.SetOf(c.In)
	}
	late := voters & answering & stateless & t.Copies.replicas()
	switch {
	case late.Has(c.In):
		return c.In
	case late != 0 && t.Copies.surplus(voters, t.Copies.all&^stateless) < 0:
		return late.Least()
	}
	return 0
}

// CatchingUp is the error for a membership change that is possible once a replica has the state.
type CatchingUp struct{ Node wire.NodeID }

func (e CatchingUp) Error() string {
	return fmt.Sprintf("node %d is catching up, and the change needs its copy of the state", e.Node)
}
