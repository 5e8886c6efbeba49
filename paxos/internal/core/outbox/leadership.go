package outbox

import (
	"fmt"

	"wirepaxos/paxos/internal/core/wire"
)

// Cause says why leadership changed.
type Cause uint8

// The causes of a leadership change. Node and For are fields of Leadership.
const (
	CauseNone Cause = iota // nothing has happened yet

	// A leadership begins.
	CauseFirst   // no leader was ever heard
	CauseSilence // neither this proposer nor a quorum of acceptors heard leader Node for For
	CauseAsked   // leader Node handed over
	CauseHeard   // a heartbeat of Node arrived
	CauseTold    // acceptors hear Node, but its heartbeats do not arrive here

	// A leadership ends.
	CausePreempted  // an acceptor promised a higher ballot of Node
	CauseHandedOver // Node took over as asked
	CauseCutOff     // no quorum of acceptors answered heartbeats for For
	CauseAway       // this proposer's own loop did not run for For
	CauseStuck      // acceptors answered heartbeats, but nothing was chosen for For
	CauseUnanswered // no quorum answered phase 1 for For

	// The leader restarts phase 1.
	CauseGap      // learner Node cannot learn an instance from the acceptors that voted for it
	CauseRecovery // no acceptor sent a reported value for For
	CauseMembers  // other acceptors vote, and have not promised its ballot

	// Learner Node has delivered more than this proposer proposed, or its quorum remembers.
	CauseForgotten

	AllCauses
)

var causeNames = [AllCauses]string{
	"none", "first", "silence", "asked", "heard", "told", "preempted", "handed over", "cut off",
	"away", "stuck", "unanswered", "gap", "recovery", "members", "forgotten",
}

func (c Cause) String() string {
	if c >= AllCauses {
		return "?"
	}
	return causeNames[c]
}

// Leadership says who leads, since when, and why.
type Leadership struct {
	Leader wire.NodeID // 0: nobody, as far as this proposer knows
	Ballot wire.Ballot // of the leader, or of the last one if nobody leads
	Since  wire.Time   // on the proposer's clock
	Cause  Cause
	Node   wire.NodeID // the node that Cause is about
	For    wire.Time   // how long Cause lasted
}

// Why returns the cause in words.
func (l Leadership) Why() string {
	const tenth = 1e5 // of a millisecond, in nanoseconds
	lasted := fmt.Sprintf("%v ms", float64((l.For+tenth/2)/tenth)/10)
	switch l.Cause {
	case CauseNone:
		return "no leader was heard of yet"
	case CauseFirst:
		return "no leader was ever heard of"
	case CauseSilence:
		if l.Node == 0 {
			return fmt.Sprintf("nobody led for %v", lasted)
		}
		return fmt.Sprintf("node %d was silent for %v", l.Node, lasted)
	case CauseAsked:
		return fmt.Sprintf("node %d handed over", l.Node)
	case CauseHeard:
		return fmt.Sprintf("node %d was heard", l.Node)
	case CauseTold:
		return fmt.Sprintf("acceptors hear node %d, but its heartbeats do not arrive here", l.Node)
	case CausePreempted:
		return fmt.Sprintf("an acceptor promised a higher ballot of node %d", l.Node)
	case CauseHandedOver:
		return fmt.Sprintf("handed over to node %d", l.Node)
	case CauseCutOff:
		return fmt.Sprintf("no quorum of acceptors answered for %v", lasted)
	case CauseAway:
		return fmt.Sprintf("its own loop did not run for %s", lasted)
	case CauseStuck:
		return fmt.Sprintf("acceptors answer heartbeats, but nothing was chosen for %v", lasted)
	case CauseUnanswered:
		return fmt.Sprintf("no quorum answered phase 1 for %v", lasted)
	case CauseGap:
		return fmt.Sprintf("learner %d could not learn an instance from the acceptors that voted for it",
			l.Node)
	case CauseRecovery:
		return fmt.Sprintf("no acceptor sent a reported value for %v", lasted)
	case CauseMembers:
		return "the voters have changed"
	case CauseForgotten:
		return fmt.Sprintf("learner %d has delivered more than it knows of", l.Node)
	}
	return "?"
}
